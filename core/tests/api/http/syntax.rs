//! Checks the syntax of the fields with a parser for structured fields (RFC 9651).

use ratelimit_core::http::HeaderField;
use sfv::{BareItem, List, ListEntry, Parser};

/// Parses the two fields of the draft and checks their items.
pub(crate) fn judge(fields: &[HeaderField<'_>]) {
    for (name, value) in fields {
        match *name {
            "ratelimit-policy" => items(value, &[&["q", "w"], &["q"], &["q", "qu"]]),
            "ratelimit" => items(value, &[&["a", "w", "r", "t"], &["a", "r"]]),
            "retry-after" | "x-ratelimit-limit" | "x-ratelimit-remaining" | "x-ratelimit-reset" => {
                assert!(value.parse::<u64>().is_ok_and(|number| number.to_string() == **value), "{name}: {value}");
            }
            _ => assert_eq!((*name, &**value), ("x-ratelimit-saturated", "true")),
        }
    }
}

/// Checks that each item is a String with one of these lists of parameters, and that no two names are the same without
/// regard to case.
fn items(value: &str, parameters: &[&[&str]]) {
    let read = Parser::new(value).parse::<List>();
    assert!(read.as_ref().is_ok_and(|list| !list.is_empty()), "no list: {value}: {read:?}");
    let mut seen = Vec::new();
    for entry in read.into_iter().flatten() {
        assert!(matches!(entry, ListEntry::Item(_)), "{value}: an item is no list");
        let ListEntry::Item(item) = entry else { continue };
        assert!(matches!(item.bare_item, BareItem::String(_)), "{value}: a name is a String");
        let BareItem::String(name) = item.bare_item else { continue };
        let name = name.as_str().to_ascii_lowercase();
        assert!(!seen.contains(&name), "{value}: {name} is there twice");
        seen.push(name);
        let names: Vec<&str> = item.params.keys().map(|key| key.as_str()).collect();
        assert!(parameters.contains(&names.as_slice()), "{value}: {names:?}");
        for (name, number) in &item.params {
            if name.as_str() == "qu" {
                assert!(matches!(number, BareItem::String(_)), "{value}: a unit is a String");
                continue;
            }
            let least = u8::from(name.as_str() == "w" && names[0] == "q");
            assert!(matches!(number, BareItem::Integer(number) if *number >= least.into()), "{value}: {number:?}");
        }
    }
}

#[test]
#[should_panic(expected = "a name is a String")]
fn a_name_without_quotes_is_found() {
    judge(&[("ratelimit", "default;a=1;r=1".into())]);
}

#[test]
#[should_panic(expected = "no list")]
fn a_name_whose_quotes_are_not_escaped_is_found() {
    judge(&[("ratelimit", "\"a\"b\";a=1;r=1".into())]);
}

#[test]
#[should_panic(expected = "api is there twice")]
fn a_name_that_differs_only_in_case_is_found() {
    judge(&[("ratelimit", "\"api\";a=1;r=1, \"API\";a=1;r=1".into())]);
}
