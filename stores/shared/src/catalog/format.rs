//! The stored text of one name's catalog.
//!
//! A writer never judges another entry by its time, because its own clock may be wrong. Readers skip what has expired.

use super::DAY_MS;
use ratelimit_core::driver::stack_text;
use ratelimit_core::{Policy, Records};

/// The first line, with the format version.
const FIRST_LINE: &str = "ratelimit-catalog 1\n";
/// How many policy strings a name keeps. The one that was written longest ago is dropped first.
pub const MAX_ENTRIES: usize = 16;

/// The policy strings of one name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Catalog {
    pub name: String,
    pub entries: Vec<Entry>,
}

/// One policy string of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub policies: Vec<Policy>,
    /// Unix time.
    pub last_used_ms: u64,
}

impl Catalog {
    /// Returns `None` without a valid header. It skips lines that are damaged, or have policies of a later version.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Catalog> {
        let rest = bytes.strip_prefix(FIRST_LINE.as_bytes())?;
        let (length, rest) = rest.split_at(rest.iter().position(|byte| *byte == b':')?);
        let (name, rest) = rest[1..].split_at_checked(str::from_utf8(length).ok()?.parse().ok()?)?;
        let mut entries: Vec<Entry> = Vec::new();
        for Line { last_used, policy_string, .. } in lines(rest.strip_prefix(b"\n")?).take(MAX_ENTRIES) {
            if let (Ok(last_used_ms), Ok(policies)) = (last_used.parse(), Policy::parse_stack(policy_string))
                && entries.iter().all(|entry| entry.policies != policies)
            {
                entries.push(Entry { policies, last_used_ms });
            }
        }
        Some(Catalog { name: str::from_utf8(name).ok()?.to_owned(), entries })
    }

    /// Keeps the entries that have not expired at the store's time, the most recently used first. One from a clock that
    /// was ahead stays, because it can be the only one that a service uses.
    #[must_use]
    pub fn at(mut self, now_ms: u64) -> Catalog {
        self.entries.retain(|entry| now_ms.saturating_sub(entry.last_used_ms) < lifetime_ms(&entry.policies));
        self.entries.sort_by_key(|entry| now_ms.saturating_sub(entry.last_used_ms));
        self
    }

    /// Returns the entries of a catalog, or none if it is missing or belongs to another name with the same digest.
    #[must_use]
    pub fn entries_of(catalog: Option<Catalog>, name: &str) -> Vec<Entry> {
        catalog.filter(|catalog| catalog.name == name).map_or_else(Vec::new, |catalog| catalog.entries)
    }
}

/// Returns whether a time is so far ahead that it tells nothing about when something happened.
#[must_use]
pub fn is_future(time_ms: u64, now_ms: u64) -> bool {
    time_ms.saturating_sub(now_ms) > DAY_MS
}

/// Returns the longest window of valid policies. A bucket's is the time in which it fills.
pub(super) fn longest_window_ms(policies: &[Policy]) -> u64 {
    Records::new(policies).map_or(0, |records| records.period_ms())
}

/// Returns how long an entry outlives its last use.
#[must_use]
pub fn lifetime_ms(policies: &[Policy]) -> u64 {
    longest_window_ms(policies) + DAY_MS
}

/// Returns the text before the entries of a name.
#[must_use]
pub fn header(name: &str) -> String {
    format!("{FIRST_LINE}{}:{name}\n", name.len())
}

/// Returns the text that records a use of `policies`. The Redis store does the same in `catalog.lua`.
#[must_use]
pub fn updated(old: &[u8], name: &str, policies: &[Policy], now_ms: u64) -> String {
    let (header, own) = (header(name), stack_text(policies));
    let others = lines(old.strip_prefix(header.as_bytes()).unwrap_or_default());
    let others = others.filter(|line| line.policy_string != own).take(MAX_ENTRIES - 1).map(|line| line.text);
    format!("{header}{now_ms} {} {own}\n{}", lifetime_ms(policies), String::from_iter(others))
}

struct Line<'a> {
    text: &'a str,
    last_used: &'a str,
    policy_string: &'a str,
}

/// Returns the complete lines that have two numbers and a string.
fn lines(bytes: &[u8]) -> impl Iterator<Item = Line<'_>> {
    bytes.split_inclusive(|byte| *byte == b'\n').filter_map(|line| {
        let text = str::from_utf8(line).ok()?;
        let (last_used, rest) = text.strip_suffix('\n')?.split_once(' ')?;
        let (lifetime, policy_string) = rest.split_once(' ')?;
        let is_number = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
        (is_number(last_used) && is_number(lifetime)).then_some(Line { text, last_used, policy_string })
    })
}
