//! Parses a policy string from the command line.

use crate::text;
use ratelimit_core::Policy;
use std::fmt;
use std::str::FromStr;

/// One or more policies, displayed in canonical form.
#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) policies: Vec<Policy>,
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, policy) in self.policies.iter().enumerate() {
            write!(f, "{}{policy}", if index == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}

/// The longest input that an error repeats with a caret.
const MAX_POINTED_BYTES: usize = 300;

impl FromStr for Limit {
    type Err = String;

    /// Parses a policy string. An error with an offset shows the input with a caret under that position.
    fn from_str(text: &str) -> Result<Limit, String> {
        let policies = Policy::parse_stack(text).map_err(|error| match error.offset() {
            Some(offset) if text.len() <= MAX_POINTED_BYTES => format!("{error}\n\n{}", pointed(text, offset)),
            _ => error.to_string(),
        })?;
        Ok(Limit { policies })
    }
}

/// Returns the text, and below it a caret under the byte at `offset`.
fn pointed(text: &str, offset: usize) -> String {
    let before = text.get(..offset).unwrap_or(text);
    let column = text::printable(before.as_bytes()).chars().count();
    format!("  {}\n  {:column$}^", text::printable(text.as_bytes()), "")
}

/// Reads a number. The core checks its range.
pub(crate) fn rows(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(|_| "must be a whole number from 1 to 4294967295")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_prints_in_one_spelling() {
        let limit: Limit = "5/S;bucket 10+1/s ; sliding 3 per 90s".parse().unwrap();
        assert_eq!(limit.to_string(), "fixed 5/second; bucket 10 + 1/second; sliding 3/90s");
    }

    #[test]
    fn the_caret_stands_under_what_is_wrong() {
        for (text, lines) in [
            ("5/s; 10/0s", "  5/s; 10/0s\n          ^"),
            ("5/s;", "  5/s;\n      ^"),
            ("\t5/parsec", "  \\t5/parsec\n      ^"),
            ("é/s", "  é/s\n  ^"),
        ] {
            let error = text.parse::<Limit>().unwrap_err();
            assert!(error.ends_with(&format!("\n\n{lines}")), "{error}");
        }
    }
}
