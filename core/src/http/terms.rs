//! How a limiter appears in responses: policy names, header style and denial status.

use super::names::{distinct, quoted};
use crate::decimal::Decimal;
use crate::decision::Decision;
use crate::error::{Error, Field};
use crate::policy::{Period, Policy, PolicyData, Window};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::str::FromStr;
use core::time::Duration;

/// Which rate limit headers to send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FieldStyle {
    /// `RateLimit-Policy` and `RateLimit` as in draft-ietf-httpapi-ratelimit-headers-12.
    #[default]
    Standard,
    /// The standard headers plus `X-RateLimit-Limit`, `-Remaining` and `-Reset` (in seconds from now).
    Legacy,
    /// No rate limit headers. A denial still has `Retry-After`.
    Off,
}

/// Parses `standard`, `legacy` or `off`.
impl FromStr for FieldStyle {
    type Err = Error;

    fn from_str(word: &str) -> Result<FieldStyle, Error> {
        match word {
            "standard" => Ok(FieldStyle::Standard),
            "legacy" => Ok(FieldStyle::Legacy),
            "off" => Ok(FieldStyle::Off),
            _ => Err(Error::malformed_text(Field::Fields, word, "standard, legacy or off")),
        }
    }
}

/// The options of [`Terms::new`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TermsOptions {
    /// The policy names that clients see: one per policy, unique, in printable ASCII. If empty, the name is `default`,
    /// or `default-0`, `default-1` and so on for several policies.
    pub names: Vec<String>,
    /// Which rate limit headers to send.
    pub fields: FieldStyle,
    /// The status for a saturated decision: 429 (the default) or 503. Load balancers take a server that returns 503 out
    /// of rotation.
    pub saturated_status: u64,
}

impl Default for TermsOptions {
    fn default() -> TermsOptions {
        TermsOptions { names: Vec::new(), fields: FieldStyle::Standard, saturated_status: 429 }
    }
}

/// How a limiter appears in HTTP responses: policy names, header style and denial status. Create it once per limiter.
#[derive(Clone, Debug)]
pub struct Terms {
    /// The policies' names as configured, in quotes as structured fields and JSON write them.
    pub(super) names: Vec<String>,
    pub(super) names_are_given: bool,
    /// The names as responses show them if this is the only limit.
    pub(super) shown: Vec<String>,
    /// What follows each name in `RateLimit-Policy`: `;q=100;w=60`.
    pub(super) quotas: Vec<String>,
    /// The value of `RateLimit-Policy` if this is the only limit.
    pub(super) policies: String,
    pub(super) style: FieldStyle,
    pub(super) saturated_status: u16,
    pub(super) is_concurrency_limit: bool,
}

impl Terms {
    /// Validates the options for a limiter with these policies.
    ///
    /// # Errors
    /// If a policy is out of range; if there are names, but not one for each policy; if a name is empty, repeated or
    /// not printable ASCII; if the status is neither 429 nor 503.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    /// use ratelimit_core::http::{Terms, TermsOptions};
    ///
    /// let limiter: Limiter = "5/second; 1000/day".parse()?;
    /// let names = vec!["burst".to_owned(), "burst".to_owned()];
    /// let error = Terms::new(limiter.policies(), &TermsOptions { names, ..TermsOptions::default() }).unwrap_err();
    /// assert_eq!(error.to_string(), "names is \"burst\", must be unique");
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn new(policies: &[Policy], options: &TermsOptions) -> Result<Terms, Error> {
        if policies.is_empty() {
            return Err(Error::PolicyCount { count: 0, offset: None });
        }
        let names = quoted_names(&options.names, policies.len())?;
        let quotas = policies.iter().map(quota).collect::<Result<Vec<_>, _>>()?;
        let saturated_status = match options.saturated_status {
            429 => 429,
            503 => 503,
            other => {
                return Err(Error::malformed_text(Field::SaturatedStatus, Decimal::of(other).as_str(), "429 or 503"));
            }
        };
        let shown: Vec<String> = distinct(names.iter().map(String::as_str)).into_iter().map(Into::into).collect();
        let policies = policy_items(&shown, &quotas);
        let names_are_given = !options.names.is_empty();
        let style = options.fields;
        Ok(Terms {
            names,
            names_are_given,
            shown,
            quotas,
            policies,
            style,
            saturated_status,
            is_concurrency_limit: false,
        })
    }

    /// Validates the options for a concurrency limit. Its policy has the unit `concurrent-requests`, and no window.
    ///
    /// # Errors
    /// If there is more than one name, or the name or the status is invalid, as for [`Terms::new`].
    pub fn concurrency(limit: u32, options: &TermsOptions) -> Result<Terms, Error> {
        let terms = Terms::new(&[Policy::sliding_window(1, Duration::from_secs(1))], options)?;
        let quotas = Vec::from([[";q=", Decimal::of(limit.into()).as_str(), ";qu=\"concurrent-requests\""].concat()]);
        Ok(Terms { policies: policy_items(&terms.shown, &quotas), quotas, is_concurrency_limit: true, ..terms })
    }
}

/// Writes the items of `RateLimit-Policy`.
pub(super) fn policy_items(names: &[String], quotas: &[String]) -> String {
    let mut items = String::new();
    for (name, quota) in names.iter().zip(quotas) {
        items.extend([if items.is_empty() { "" } else { ", " }, name, quota]);
    }
    items
}

/// Picks the name of the policy that a decision refers to.
pub(super) fn of_policy<'a>(names: &'a [String], decision: &Decision) -> &'a str {
    names.get(usize::from(decision.policy)).or(names.first()).map_or("", String::as_str)
}

fn quoted_names(names: &[String], count: usize) -> Result<Vec<String>, Error> {
    if names.is_empty() {
        return Ok(match count {
            1 => Vec::from(["\"default\"".to_string()]),
            _ => (0..count).map(|index| ["\"default-", Decimal::of(index as u64).as_str(), "\""].concat()).collect(),
        });
    }
    if names.len() != count {
        let rule = "one for each policy, or none";
        return Err(Error::malformed_text(
            Field::Names,
            &[Decimal::of(names.len() as u64).as_str(), " names"].concat(),
            rule,
        ));
    }
    for (index, name) in names.iter().enumerate() {
        if name.is_empty() || !name.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            return Err(Error::malformed_text(Field::Names, name, "printable ASCII and not empty"));
        }
        if names[..index].contains(name) {
            return Err(Error::malformed_text(Field::Names, name, "unique"));
        }
    }
    Ok(names.iter().map(|name| quoted(name)).collect())
}

/// Writes how many permits a policy grants in how many seconds: `;q=100;w=60`.
///
/// A bucket's window is its time from empty to full. A window below one second is scaled to one second. Months
/// and years differ in length, so they have no `w`.
fn quota(policy: &Policy) -> Result<String, Error> {
    policy.validate()?;
    let PolicyData { limit, refill, .. } = policy.data();
    let window_ms = match policy.window() {
        Window::Calendar { period: Period::Month { .. } | Period::Year, .. } => {
            return Ok([";q=", Decimal::of(limit).as_str()].concat());
        }
        window => window.length_ms(),
    };
    // The window is `window / parts` milliseconds. Both numbers are below 2^53.
    let (window, parts) = refill.map_or((window_ms, 1), |refill| (limit * window_ms, refill));
    let [permits, seconds] = match window < 1000 * parts {
        true if limit == 0 => [0, 1],
        // A bucket's capacity is not needed: it gains `refill` permits in each period.
        true => [1000 * refill.unwrap_or(limit) / window_ms, 1],
        false => [limit, window.div_ceil(parts).div_ceil(1000)],
    };
    Ok([";q=", Decimal::of(permits).as_str(), ";w=", Decimal::of(seconds).as_str()].concat())
}
