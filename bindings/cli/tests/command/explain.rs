use crate::ratelimit;
use serde_json::{Value, json};

fn explain(limit: &str) -> Value {
    serde_json::from_str(&ratelimit(&["explain", "--json", limit]).ok()).unwrap()
}

#[test]
fn a_fixed_window_is_explained_with_its_boundary() {
    let text = ratelimit(&["explain", "100/minute"]).ok();
    for words in [
        "Fixed window: up to 100 in each minute",
        "burst           100 permits at once",
        "sustained       100 permits every minute, about 1.666 a second",
        "worst case      200 within 2 ms: 100 at the end of a window",
        "empty to full   at the start of the next window, at most 1 min",
        "unused keys     are removed every 1 min",
    ] {
        assert!(text.contains(words), "{words}\n{text}");
    }
    let json = explain("100/minute");
    assert_eq!(json["policies"][0]["most_in_any_span"], json!(200));
    assert_eq!([&json["burst"], &json["sweep_interval_ms"]], [&json!(100), &json!(60_000)]);
}

#[test]
fn a_bucket_and_a_sliding_window_are_explained_by_what_they_are() {
    let text = ratelimit(&["explain", "bucket 10 + 1/30s"]).ok();
    assert!(
        text.contains("holds up to 10 permits and gains 1 every 30 s") && text.contains("empty to full   5 min"),
        "{text}"
    );
    assert!(text.contains("10 at once, and 1 more in the next 30 s"), "{text}");
    let text = ratelimit(&["explain", "sliding 3/h"]).ok();
    assert!(text.contains("worst case      3 in any hour\n"), "{text}");
    assert_eq!(explain("sliding 3/h")["policies"][0]["most_in_any_span"], json!(3));
}

#[test]
fn a_bucket_is_explained_with_the_rate_in_effect() {
    let text = ratelimit(&["explain", "bucket 2000000/30d"]).ok();
    assert!(text.starts_with("bucket 2000000 + 1/1296ms\n"), "{text}");
    assert!(text.contains("sustained       1 permit every 1.296 s, about 0.771 a second\n"), "{text}");
    let text = ratelimit(&["explain", "bucket 4294967295/366d"]).ok();
    assert!(text.contains("sustained       28,321 permits every 208,518 ms, about 135.82 a second\n"), "{text}");
}

#[test]
fn a_bucket_that_is_too_small_for_its_rate_gets_a_warning() {
    let warning = "the limit \"bucket 10 + 50000/second\" allows only about 10000 permits a second, because time is \
        counted in whole milliseconds; a capacity of 50 would reach its rate";
    let text = ratelimit(&["explain", "bucket 10 + 50000/second"]).ok();
    assert!(text.contains(&format!("\n  warning         {warning}\n")), "{text}");
    assert_eq!(explain("bucket 10 + 50000/second")["policies"][0]["warning"], json!(warning));
    assert_eq!(explain("bucket 50 + 50000/second")["policies"][0]["warning"], Value::Null);
}

#[test]
fn a_bucket_with_little_room_for_debt_gets_a_warning() {
    let text = ratelimit(&["explain", "bucket 2500001/30d"]).ok();
    assert!(text.contains("room for debt   15,273 permits") && !text.contains("ratelimit explain"), "{text}");
    let warning = explain("bucket 2500001/30d")["policies"][0]["warning"].to_string();
    assert!(warning.contains("can record only 15273 permits of debt"), "{warning}");
    assert_eq!(explain("bucket 2500000/30d")["policies"][0]["warning"], Value::Null);
}

#[test]
fn a_bucket_that_cannot_owe_its_capacity_gets_a_nearby_policy_that_can() {
    for (limit, nearby, difference) in [
        ("bucket 50000000/day", "bucket 50000000 + 125/216ms", "the same capacity and rate"),
        ("bucket 5806451/30d", "bucket 5806451 + 225/100441ms", "a rate within 0.001 %"),
        ("bucket 50000000 + 1/day", "bucket 26062497 + 1/day", "a lower capacity"),
    ] {
        let text = ratelimit(&["explain", limit]).ok();
        assert!(text.contains(&format!("remedy          \"{nearby}\"")) && text.contains(difference), "{text}");
        assert_eq!(explain(limit)["policies"][0]["debt"]["nearby_policy"], nearby);
        assert_eq!(explain(nearby)["policies"][0]["debt"], Value::Null);
    }
}

#[test]
fn a_stack_is_explained_as_a_whole() {
    let text = ratelimit(&["explain", "5/s; 1000/day"]).ok();
    assert!(text.contains("A denied request takes no permits."), "{text}");
    assert!(text.contains("burst           5 permits at once, the least of all policies"), "{text}");
    assert!(text.contains("sustained       1,000 permits every day, by \"fixed 1000/day\""), "{text}");
    assert!(text.contains("\"fixed 1000/day\" is used up after about 3 min 18 s"), "{text}");
    let json = explain("5/s; 1000/day");
    assert_eq!([&json["slowest"], &json["policies"][1]["used_up_after_ms"]], [&json!(1), &json!(198_001)]);
    assert_eq!([&json["burst"], &json["sweep_interval_ms"]], [&json!(5), &json!(60_000)]);
}

#[test]
fn the_time_to_use_up_a_policy_allows_for_bursts() {
    for (limit, expected) in [
        // One burst uses it up.
        ("100/day; 10000/month", Value::Null),
        ("1000/day; bucket 900 + 1/s", json!(100_000)),
        ("1000/day; sliding 500/hour", json!(3_600_000)),
        // On both sides of the end of an hour.
        ("1000/day; 500/hour", json!(1)),
        // The end of an hour is also that of a minute.
        ("150/minute; 100/hour", Value::Null),
        // The policy with the lowest rate has the largest burst.
        ("1000/day; bucket 1000 + 1/minute; sliding 10/s", json!(99_000)),
    ] {
        assert_eq!(explain(limit)["policies"][0]["used_up_after_ms"], expected, "{limit}");
    }
}

#[test]
fn a_policy_without_effect_is_pointed_out() {
    assert_eq!(explain("10/s; 5/s")["policies"][0]["idle_beside"], json!(1));
    assert_eq!(explain("5/s; 300/min")["policies"][1]["idle_beside"], json!(0));
    assert_eq!(explain("5/s; 299/min")["policies"][1]["idle_beside"], Value::Null);
    assert_eq!(
        explain("5/s; 5/s")["policies"][0]["idle_beside"],
        Value::Null,
        "of two equal policies the first one has an effect"
    );
    let text = ratelimit(&["explain", "bucket 10 + 1/s; 100/min"]).ok();
    assert!(text.contains("no effect: \"bucket 10 + 1/second\" is always stricter"), "{text}");
}

#[test]
fn a_limit_of_nothing_says_so() {
    assert!(ratelimit(&["explain", "0/s"]).ok().contains("It denies every request."));
}

#[test]
fn memory_is_given_for_one_key_and_for_all() {
    let json = explain("100/minute");
    let per_key = json["bytes_per_identity_at_worst"].as_u64().unwrap();
    assert_eq!(json["bytes_at_worst"], json!(per_key * 100_000));
    let text = ratelimit(&["explain", "100/minute", "--max-identities", "1"]).ok();
    assert!(text.contains(&format!("at most about {per_key} B with 1 key\n")), "{text}");
    let error = ratelimit(&["explain", "100/minute", "--max-identities", "0"]).failed(2);
    assert!(error.contains("max_identities is 0"), "{error}");
}

#[test]
fn a_limit_that_does_not_parse_is_shown_with_a_caret() {
    let error = ratelimit(&["explain", "5/parsec"]).failed(2);
    assert!(error.contains("\n  5/parsec\n    ^\n"), "{error}");
}
