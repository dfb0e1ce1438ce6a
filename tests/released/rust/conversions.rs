//! Keys, durations, policy strings and clocks as Rust's own types.

use ratelimit_any::{Handle, OpenError, Options};
use ratelimit_core::{AsKey, Clock, Decision, Key, Usage};
use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

fn is_key<T: AsKey>() {}

macro_rules! convert_to_keys {
    ($($from:ty),*) => {$(let _: fn($from) -> Key = |value| Key::from(value);)*};
}

#[test]
#[allow(clippy::type_complexity, reason = "the longest tuple is named")]
fn common_types_are_keys() {
    is_key::<Arc<str>>();
    is_key::<Rc<String>>();
    is_key::<Cow<'_, [u8]>>();
    is_key::<Box<str>>();
    is_key::<Box<[u8]>>();
    convert_to_keys!(u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize);
    convert_to_keys!(&str, &String, String, &[u8], Vec<u8>, IpAddr, Ipv4Addr, Ipv6Addr);
    convert_to_keys!((u8,), (&str, u64), (u8, u8, u8), (u8, u8, u8, u8), (u8, u8, u8, u8, u8));
    convert_to_keys!((u8, u8, u8, u8, String, IpAddr));
    convert_to_keys!([u8; 16], &[u8; 4], &u64, Box<str>, Rc<str>, Arc<[u8]>, Cow<'_, str>);
}

#[test]
fn waits_are_durations() {
    let _: fn(&Decision) -> Option<Duration> = Decision::retry_after;
    let _: fn(&Decision) -> Duration = Decision::reset_after;
    let _: fn(&Usage) -> Duration = Usage::reset_after;
    let _: fn() -> Clock = Clock::tokio;
}

#[test]
fn options_open_a_policy_string() {
    let opened: Result<Handle, OpenError> = Options::new().open_str("5/second; 1000/day");
    assert_eq!(opened.unwrap().policies().len(), 2);
}

#[test]
fn serde_reads_a_policy_from_its_string() {
    let policy: ratelimit_core::Policy = serde_json::from_str(r#""sliding 5/minute""#).unwrap();
    assert_eq!(policy.to_string(), "sliding 5/minute");
}
