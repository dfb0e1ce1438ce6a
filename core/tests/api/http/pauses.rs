//! The pause that a response asks for: the vectors, and properties of random responses.

use proptest::prelude::*;
use ratelimit_core::http::{pause_ms, pause_with_backoff_ms};
use ratelimit_testkit::http::{PauseQuestion, pause_cases};

const YEAR_MS: u64 = 366 * 86_400_000;

#[test]
fn every_response_has_the_pause_of_the_model() {
    let cases = pause_cases().unwrap();
    assert!(cases.len() > 100);
    for case in cases {
        let PauseQuestion { status, headers, now_ms, max_pause_ms, backoff_ms, expect, .. } = case.question;
        let headers: Vec<_> = headers.iter().map(|(name, value)| (&name.0[..], &value.0[..])).collect();
        let ms = pause_with_backoff_ms(status, &headers, now_ms, max_pause_ms, backoff_ms);
        assert_eq!(ms, expect.pause_ms, "{}: {}", case.place, case.why);
        assert!(backoff_ms != 1_000 || pause_ms(status, &headers, now_ms, max_pause_ms) == ms, "{}", case.place);
    }
}

fn pause(status: u16, headers: &[(impl AsRef<str>, String)], now_ms: u64, max_pause_ms: u64) -> u64 {
    let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_ref().as_bytes(), value.as_bytes())).collect();
    pause_ms(status, &headers, now_ms, max_pause_ms)
}

fn header() -> impl Strategy<Value = (String, String)> {
    let name = "age|date|retry-after(-ms)?|ratelimit|x-ratelimit-(limit|remaining|reset)(-requests|-tokens)?";
    (name, r#"0|[0-9]{1,25}|([0-9]{1,22}|ms|[hms.,;" \\]|;r=0|;t=|Tue, 14 Nov | 22:13:20 GMT){0,5}"#)
}

proptest! {
    #[test]
    fn a_duration_is_read_as_it_was_written(ms in 0..YEAR_MS) {
        let seconds = format!("{}.{:03}", ms / 1000, ms % 1000);
        prop_assert_eq!(pause(429, &[("retry-after", seconds)], 0, u64::MAX), ms);
        let duration = format!("{}h{}m{}.{:03}s", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000);
        let headers = [("x-ratelimit-remaining-tokens", "0".to_owned()), ("x-ratelimit-reset-tokens", duration)];
        prop_assert_eq!(pause(200, &headers, 0, u64::MAX), ms);
    }

    #[test]
    fn the_maximum_only_cuts_a_pause_and_the_case_of_names_does_not_matter(
        status in prop::sample::select(vec![200_u16, 403, 429, 503, 529]),
        headers in prop::collection::vec(header(), 0..8),
        now_ms: u64,
        max_pause_ms in 0..100_000_u64,
    ) {
        let uncut = pause(status, &headers, now_ms, u64::MAX);
        prop_assert!(uncut <= YEAR_MS);
        let upper: Vec<_> = headers.into_iter().map(|(name, value)| (name.to_uppercase(), value)).collect();
        prop_assert_eq!(pause(status, &upper, now_ms, max_pause_ms), uncut.min(max_pause_ms));
    }
}

#[test]
fn every_day_of_four_centuries_follows_the_one_before() {
    let mut expected_ms = 0;
    for year in 1970..2370 {
        for (number, month) in (1..).zip("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(' ')) {
            for day in 1..=31 {
                let date = format!("Day, {day:02} {month} {year} 00:00:07 GMT");
                let ms = pause(503, &[("retry-after", date)], expected_ms, u64::MAX);
                let timestamp = format!("{year}-{number:02}-{day:02}T01:30:07+01:30");
                let window = [("ratelimit-remaining", "0".to_owned()), ("ratelimit-reset", timestamp)];
                assert_eq!(pause(200, &window, expected_ms, u64::MAX), ms, "{day} {month} {year}");
                match ms {
                    0 => assert!(day > 28, "{day} {month} {year}"),
                    ms => {
                        assert_eq!(ms, 7_000, "{day} {month} {year}");
                        expected_ms += 86_400_000;
                    }
                }
            }
        }
    }
    assert_eq!(expected_ms, 146_097 * 86_400_000);
}
