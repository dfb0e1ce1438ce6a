//! Rust's types as keys, compared with the keys of the model, which every language shares.

use ratelimit_core::{AsKey, Key, KeyRef};
use ratelimit_testkit::http::{Question, http_cases};
use std::borrow::Cow;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

fn questions() -> impl Iterator<Item = Question> {
    http_cases().expect("the vectors are readable").into_iter().map(|case| case.question)
}

#[test]
fn a_string_is_the_same_key_in_every_container() {
    fn assert_ada(key: impl AsKey) {
        assert_eq!(key.as_key(), KeyRef::plain(b"ada"));
    }
    assert_ada(Arc::<str>::from("ada"));
    assert_ada(Rc::new("ada".to_owned()));
    assert_ada(Cow::Borrowed("ada"));
    assert_ada(Cow::<[u8]>::Owned(b"ada".to_vec()));
    assert_ada(Box::<str>::from("ada"));
    assert_ada(Box::<[u8]>::from(*b"ada"));
    let text = "ada".to_owned();
    [Key::from("ada"), Key::from(&text), Key::from(text.as_bytes()), Key::from(text)].into_iter().for_each(assert_ada);
}

#[test]
fn an_integer_is_its_decimal_digits() {
    let cases = [
        (Key::from(0_u8), "0"),
        (Key::from(-42), "-42"),
        (Key::from(u64::MAX), "18446744073709551615"),
        (Key::from(i128::MIN), "-170141183460469231731687303715884105728"),
    ];
    for (key, digits) in cases {
        assert_eq!(key.as_key(), digits.as_key());
    }
}

#[test]
fn an_ip_address_has_the_key_of_the_vectors() {
    let mut compared = 0;
    for question in questions() {
        let Question::Address { text, ipv6_prefix: 64, expect } = question else { continue };
        let Ok(address) = String::from_utf8_lossy(&text.0).parse::<IpAddr>() else { continue };
        let of_version = match address {
            IpAddr::V4(address) => Key::from(address),
            IpAddr::V6(address) => Key::from(address),
        };
        for key in [Key::from(address), of_version] {
            assert_eq!(Some(key.as_key()), expect.key.as_ref().map(AsKey::as_key), "{address}");
        }
        compared += 1;
    }
    assert!(compared >= 10, "only {compared} addresses");
}

#[test]
fn a_tuple_has_the_key_of_the_vectors() {
    let mut compared = 0;
    for question in questions() {
        let Question::Parts { parts, expect } = question else { continue };
        let parts: Option<Vec<_>> = parts.iter().map(|part| Some(&part.as_ref()?.0[..])).collect();
        let key = match parts.as_deref() {
            Some(&[a]) => Key::from((a,)),
            Some(&[a, b]) => Key::from((a, b)),
            Some(&[a, b, c]) => Key::from((a, b, c)),
            _ => continue,
        };
        assert_eq!(Some(key.as_key()), expect.joined.as_ref().map(|joined| KeyRef::parts(&joined.0)));
        compared += 1;
    }
    assert!(compared >= 3, "only {compared} tuples");
}

#[test]
fn the_parts_of_a_tuple_can_have_different_types() {
    let key = Key::from(("ada", -7, IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, 1]), vec![b'x'], String::new(), 6_u64));
    assert_eq!(key.as_key(), KeyRef::parts(b"3:ada2:-713:2001:db8::/641:x0:1:6"));
}

#[test]
fn arrays_references_and_containers_convert_alone_and_as_parts() {
    macro_rules! assert_all_are {
        ($text:literal: $($value:expr),*) => {$(
            assert_eq!(Key::from($value).as_key(), $text.as_key(), stringify!($value));
            assert_eq!(Key::from(($value, 1)), Key::parts(&[$text, "1"]), stringify!($value));
        )*};
    }
    let shared = Arc::<str>::from("ada");
    assert_all_are!("ada": b"ada", *b"ada", &b"ada".to_vec(), &shared, Arc::clone(&shared), Rc::<str>::from("ada"));
    assert_all_are!("ada": Cow::Borrowed("ada"), Cow::<[u8]>::Owned(b"ada".to_vec()), Box::<str>::from("ada"));
    assert_all_are!("5": &5_u64, &&5_i8);
    assert_all_are!("192.0.2.1": &IpAddr::from([192, 0, 2, 1]));
}

#[test]
fn a_program_can_convert_its_own_types() {
    struct UserId(u64);
    impl From<&UserId> for Key {
        fn from(id: &UserId) -> Key {
            id.0.into()
        }
    }
    assert_eq!(Key::from(&UserId(7)), Key::from("7"));
}
