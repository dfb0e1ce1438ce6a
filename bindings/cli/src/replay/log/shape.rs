//! The values of a template that contain spaces, even without quotes or brackets around them.

use super::names::{self, IPS};
use super::time;

/// What nginx writes between the entries of a list. The colon separates groups of upstream servers.
const LIST_SEPARATORS: [&[u8]; 2] = [b", ", b" : "];

/// The form of a variable's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// Nothing is known about it.
    Plain,
    /// `17/May/2015:10:05:03 +0000`.
    LocalTime,
    /// `GET /a HTTP/1.1`.
    Request,
    /// `203.0.113.7, 10.0.0.5`.
    List,
}

impl Shape {
    /// Returns the shape of the variable with this name.
    pub(super) fn of(name: &str) -> Shape {
        let is_forwarded = || names::forwarding_headers().iter().any(|header| header == name);
        match name {
            "time_local" => Shape::LocalTime,
            "request" => Shape::Request,
            _ if name.starts_with("upstream_") || IPS.contains(&name) || is_forwarded() => Shape::List,
            _ => Shape::Plain,
        }
    }

    /// Returns the positions of `until` at which the value at the front of `text` can end.
    pub(super) fn ends(self, text: &[u8], until: &[u8]) -> impl Iterator<Item = usize> {
        // This is found once, because the search can take as long as the line.
        let least_length = match self {
            Shape::LocalTime => time::zoned_length(text).unwrap_or(0),
            Shape::Request => protocol_start(text).unwrap_or(0),
            Shape::Plain | Shape::List => 0,
        };
        let continues = move |at: usize| match self {
            Shape::Plain => false,
            Shape::LocalTime => at < least_length,
            Shape::Request => at < least_length && text[at] == b' ',
            Shape::List => LIST_SEPARATORS.iter().any(|separator| {
                // If the format has the same separator after the list, only a single entry can be told from the rest.
                let mut starts = at.saturating_sub(separator.len() - 1)..=at;
                !until.starts_with(separator) && starts.any(|start| text[start..].starts_with(separator))
            }),
        };
        memchr::memmem::find_iter(text, until).filter(move |&at| !continues(at))
    }
}

/// Returns the position of `HTTP/`, if the text begins with a request line.
fn protocol_start(text: &[u8]) -> Option<usize> {
    let start = memchr::memchr_iter(b' ', text).nth(1)? + 1;
    text[start..].starts_with(b"HTTP/").then_some(start)
}
