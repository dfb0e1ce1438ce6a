//! Decisions over a store of the caller's own, which can only count.

use crate::decision::Decision;
use crate::driver::hex;
use crate::error::Error;
use crate::key::KeyRef;
use crate::policy::Policy;
use crate::records::Records;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use sha2::{Digest, Sha256};

/// How much longer than its window a count is kept. The clocks of two machines can differ by less than that.
const MARGIN_MS: u64 = 300_000;

/// Decides by counts that the caller keeps, for example in a database.
///
/// The store needs one operation: add 1 to the count of a key in a window, and return the new count. This type says what
/// to count, and what the count means.
///
/// ```
/// use ratelimit_core::{AsKey, Increments, Policy};
///
/// let limit = Increments::new("login", &["2/minute".parse::<Policy>()?])?;
/// let hit = limit.hit("ada".as_key(), 65_000);
/// assert_eq!((hit.key.as_str(), hit.window, hit.expires_at_ms), ("login:ada", 1, 420_000));
///
/// // The store says: this is the third hit in the window.
/// let decision = limit.decide(3, 65_000);
/// assert!(!decision.is_allowed());
/// assert_eq!(decision.retry_after_ms, Some(55_000));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Increments {
    records: Records,
    /// The name and a colon.
    prefix: String,
    limit: u64,
    window_ms: u64,
}

/// What a store counts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hit {
    /// The name, a colon and the key, in printable ASCII without spaces. Long and other keys are replaced by a digest.
    pub key: String,
    /// The number of the window. If the store has a later window for the key, the hit counts there.
    pub window: u64,
    /// Unix time in milliseconds from which the count can be deleted.
    pub expires_at_ms: u64,
}

/// Why a store that can only count cannot decide.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum IncrementsError {
    /// A number of a policy is out of range.
    Argument(Error),
    /// There are several policies, or one that is no fixed window.
    NotOneFixedWindow,
}

impl fmt::Display for IncrementsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IncrementsError::Argument(error) => error.write_to(f),
            IncrementsError::NotOneFixedWindow => {
                f.write_str("a store that only counts needs one fixed window, such as \"100/minute\"")
            }
        }
    }
}

impl core::error::Error for IncrementsError {}

impl From<Error> for IncrementsError {
    fn from(error: Error) -> IncrementsError {
        IncrementsError::Argument(error)
    }
}

impl Increments {
    /// Makes it for one fixed window.
    ///
    /// # Errors
    /// If there is not exactly one policy, it is no fixed window, or a number is out of range.
    pub fn new(name: &str, policies: &[Policy]) -> Result<Increments, IncrementsError> {
        let records = Records::new(policies)?;
        let [Policy::FixedWindow { .. }] = policies else { return Err(IncrementsError::NotOneFixedWindow) };
        let data = policies[0].data();
        let mut prefix = String::new();
        for byte in name.bytes() {
            if byte.is_ascii_graphic() && byte != b':' && byte != b'%' {
                prefix.push(char::from(byte));
            } else {
                prefix.push('%');
                prefix.push_str(&hex(&[byte]));
            }
        }
        prefix.push(':');
        Ok(Increments { records, prefix, limit: data.limit, window_ms: data.window_ms })
    }

    /// Returns a view: it counts the same hits, and judges them by another limit.
    ///
    /// # Errors
    /// If the limit is out of range, or more than the limit differs.
    pub fn with_policies(&self, policies: &[Policy]) -> Result<Increments, Error> {
        let records = self.records.with_policies(policies)?;
        Ok(Increments { records, prefix: self.prefix.clone(), limit: policies[0].data().limit, ..*self })
    }

    /// Returns what to count for a call at `now_ms`, in Unix time.
    #[must_use]
    pub fn hit(&self, key: KeyRef<'_>, now_ms: u64) -> Hit {
        let window = now_ms / self.window_ms;
        let mut name = self.prefix.clone();
        let bytes = key.bytes();
        // A list of parts begins with a colon, so a plain key that does is replaced too.
        let is_short = bytes.len() <= 64 && bytes.iter().all(u8::is_ascii_graphic);
        match core::str::from_utf8(bytes) {
            Ok(text) if is_short && key.is_parts() => name.extend([":", text]),
            Ok(text) if is_short && !text.starts_with(':') => name.push_str(text),
            _ => {
                name.push(if key.is_parts() { '&' } else { '#' });
                name.push_str(&hex(&Sha256::digest(bytes)));
            }
        }
        Hit { key: name, window, expires_at_ms: (window + 1) * self.window_ms + MARGIN_MS }
    }

    /// Decides a call at `now_ms` that is number `count` in its window.
    #[must_use]
    pub fn decide(&self, count: u64, now_ms: u64) -> Decision {
        let (mut record, before) = (Vec::new(), count.saturating_sub(1).min(self.limit));
        if before > 0 {
            let _ = self.records.decide(&mut record, now_ms, before, true);
        }
        // The record is whole, and a time after the year 100,000 is no time of a clock.
        self.records.decide(&mut record, now_ms, 1, true).unwrap_or_default()
    }

    /// Returns the policy, in a list of one.
    #[must_use]
    pub fn policies(&self) -> &[Policy] {
        self.records.policies()
    }
}

#[cfg(test)]
mod tests {
    use super::{Increments, IncrementsError};
    use crate::key::{AsKey, Key, KeyRef};
    use crate::policy::Policy;
    use alloc::string::String;
    use alloc::vec::Vec;

    fn increments(name: &str, text: &str) -> Result<Increments, IncrementsError> {
        Increments::new(name, &Policy::parse_stack(text).expect("the text is a limit"))
    }

    #[cfg(feature = "std")]
    #[test]
    fn counts_give_the_decisions_of_a_limiter() {
        use crate::limiter::Limiter;
        let limit = increments("login", "3/minute").expect("one fixed window");
        let limiter: Limiter = "3/minute".parse().expect("a limit");
        for (index, now_ms) in [60_000, 60_001, 61_000, 75_000, 119_999].into_iter().enumerate() {
            assert_eq!(limit.decide(index as u64 + 1, now_ms), limiter.check_at("ada", now_ms, 1).expect("in range"));
        }
        let none = increments("login", "0/minute").expect("one fixed window").decide(1, 5);
        assert_eq!(none, "0/minute".parse::<Limiter>().expect("a limit").check_at("ada", 5, 1).expect("in range"));
    }

    #[test]
    fn different_keys_never_have_the_same_name() {
        let limit = increments("a:b c", "3/minute").expect("one fixed window");
        let (long, parts) = ("x".repeat(65), Key::parts(&["ada", "7"]));
        let keys = [
            "ada".as_key(),
            ":3:ada1:7".as_key(),
            "3:ada1:7".as_key(),
            parts.as_key(),
            "two words".as_key(),
            long.as_key(),
            KeyRef::parts(long.as_bytes()),
            "".as_key(),
        ];
        let names: Vec<String> = keys.iter().map(|key| limit.hit(*key, 0).key).collect();
        assert_eq!((names[0].as_str(), names[3].as_str()), ("a%3ab%20c:ada", "a%3ab%20c::3:ada1:7"));
        assert!(names[5].starts_with("a%3ab%20c:#") && names[5].len() == 11 + 64, "{}", names[5]);
        for (index, name) in names.iter().enumerate() {
            assert!(name.bytes().all(|byte| byte.is_ascii_graphic()), "{name}");
            assert!(!names[..index].contains(name), "{name}");
        }
    }

    #[test]
    fn only_one_fixed_window_can_be_counted() {
        for text in ["sliding 3/minute", "bucket 3 + 1/s", "3/minute; 9/hour"] {
            assert_eq!(increments("login", text).err(), Some(IncrementsError::NotOneFixedWindow), "{text}");
        }
    }
}
