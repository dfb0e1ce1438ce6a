//! Calendar and stepped windows in `explain` and `replay`.

use crate::{file, ratelimit, replay};
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;

fn explain(limit: &str) -> Value {
    serde_json::from_str(&ratelimit(&["explain", "--json", limit]).ok()).unwrap()
}

#[test]
fn windows_are_explained_with_their_real_lengths() {
    for (limit, words) in [
        ("10000/month", "Calendar window: up to 10,000 in each month. It starts at 00:00 UTC on day 1."),
        ("10000/month", "worst case      20,000 within 2 ms"),
        ("10000/month", "at the start of the next window, at most 31 d"),
        ("5/month from day 31 in UTC-03:30", "00:00 UTC-03:30 on day 31, or on the last day of a shorter month."),
        ("5/week from sunday", "It starts at 00:00 UTC on Sunday."),
        ("5/s; 9/year", "9 permits every year, by \"fixed 9/year\""),
        ("sliding 1000000/day by minute", "A permit returns at most one minute late."),
        ("sliding 1000000/day by minute", "1,000,000 permits every day plus one minute"),
        ("sliding 1000000/day by minute", "at most 1 d plus one minute after the last allowed request"),
        ("sliding 100/day by hour", "worst case      100 in any day"),
    ] {
        let text = ratelimit(&["explain", limit]).ok();
        assert!(text.contains(words), "{words}\n{text}");
    }
    let fields = ["period", "step", "span_ms", "most_in_any_span", "empty_to_full_ms"];
    let json = explain("5/month; sliding 9/day by hour");
    let of = |index: usize| json!(fields.map(|field| &json["policies"][index][field]));
    // 31 days can hold all of February, and a moment of January and of March.
    assert_eq!(of(0), json!(["month", null, 31 * DAY_MS, 15, 31 * DAY_MS]));
    assert_eq!(of(1), json!([null, "hour", DAY_MS, 9, DAY_MS + 3_600_000]));
}

#[test]
fn a_policy_is_idle_only_if_no_period_can_exceed_it() {
    for (limit, is_idle) in [
        ("310/month; 10/day", true),
        ("309/month; 10/day", false),
        ("310/month in UTC+1; 10/day", false),
        ("310/month in UTC+1; 10/day in UTC+1", true),
        ("120/year; 10/month", true),
        ("119/year; 10/month", false),
        ("120/year; 10/month from day 2", false),
        ("11/week; 10/7d", false),
        ("11/week from thursday; 10/7d", true),
        ("50/month; 10/week", false),
        ("sliding 10/day by hour; sliding 10/day", false),
        ("sliding 10/day; sliding 10/day by hour", true),
        ("sliding 11/day by hour; sliding 10/day by hour", true),
    ] {
        assert_eq!(explain(limit)["policies"][0]["idle_beside"] == 1, is_idle, "{limit}");
    }
}

#[test]
fn the_step_advised_for_a_long_log_is_valid() {
    for (window, step) in [
        ("10m", "second"),
        ("5430s", "second"),
        ("day", "minute"),
        ("99999m", "minute"),
        ("366d", "hour"),
        ("100001ms", ""),
        ("100001m", ""),
    ] {
        let limit = format!("sliding 200000/{window}");
        let message = limit.parse::<ratelimit_core::Policy>().unwrap_err().to_string();
        let advised = message.split_once("\"by ").and_then(|(_, rest)| rest.split_once('"'));
        assert_eq!(advised.map_or("", |(step, _)| step), step, "{message}");
        if !step.is_empty() {
            explain(&format!("{limit} by {step}"));
        }
    }
}

#[test]
fn a_replay_follows_the_calendar() {
    let times = ["01-30T12:00:30", "01-31T23:00:00", "02-01T00:00:00"];
    let log = file("calendar.log", times.map(|time| format!("{{\"time\":\"2027-{time}Z\",\"ip\":\"a\"}}\n")).concat());
    for (limit, allowed, wait_ms) in
        [("1/month", 2, 3_600_000), ("1/month in UTC-2", 1, 3 * 3_600_000), ("sliding 1/2d by hour", 1, 14 * 3_600_000)]
    {
        let report = &replay(&["--limit", limit, &log])["limits"][0];
        assert_eq!([&report["allowed"], &report["first_refusals"][0]["retry_after_ms"]], [allowed, wait_ms], "{limit}");
    }
}
