//! The time of a request is its start, as precisely as the log has it.

use crate::{common, ratelimit_with, replay, replay_with, root};
use serde_json::{Value, json};

/// 2026-05-17 10:05:00 UTC.
const MINUTE_MS: u64 = 1_779_012_300_000;

fn replay_text(log: &str, limit: &str, args: &[&str]) -> Value {
    replay_with(&[&["-", "--limit", limit], args].concat(), log.as_bytes())
}

/// Returns the time of a log's request, counted from the minute.
fn time_ms(log: &str, args: &[&str]) -> u64 {
    replay_text(log, "5/minute", args)["from_ms"].as_u64().unwrap() - MINUTE_MS
}

fn traefik(start: &str, written: &str) -> String {
    format!(
        "{{\"ClientHost\":\"192.0.2.1\",\"StartUTC\":\"2026-05-17T{start}Z\",\"time\":\"2026-05-17T{written}Z\"}}\n"
    )
}

#[test]
fn the_start_is_read_or_computed_in_each_format() {
    let alb =
        r#"h2 2026-05-17T10:05:09.000000Z app/a 192.0.2.1:1 10.0.0.1:80 0.0 7.7 0.0 200 200 3 5 "GET / HTTP/2" "a b""#;
    let caddy = |duration: &str| {
        format!(r#"{{"ts":1779012309.5,"logger":"http.log.access.log0","ip":"a","duration":{duration}}}"#)
    };
    for (log, expected_ms) in [
        (&traefik("10:05:01.25", "10:05:09")[..], 1250),
        (&format!(r#"{alb} - - arn "Root=1" "-" "-" 0 2026-05-17T10:05:01.250000Z "forward""#), 1250),
        (alb, 9000),
        (&caddy("8.25"), 1250),
        (&caddy("\"8.25s\""), 1250),
        (&caddy("8250"), 9500),
        (r#"{"time":"2026-05-17T10:05:09Z","start_time":"2026-05-17T10:05:01.250Z","ip":"a","duration":7750}"#, 9000),
        (r#"{"start_time":"2026-05-17T10:05:01.250Z","ip":"a","duration":7750}"#, 1250),
        (
            r#"{"time_local":"17/May/2026:10:05:09 +0000","msec":"1779012309.500","request_time":"8.250","ip":"a"}"#,
            1250,
        ),
        (r#"{"time":1779012309500,"responseTime":8250,"req":{"remoteAddress":"a"}}"#, 1250),
        ("1779012309.500   8250 192.0.2.1 TCP_HIT/200 5 GET http://a/ - HIER_NONE/- text/css", 1250),
        ("time,start_time,ip\n2026-05-17 10:05:09,2026-05-17 10:05:01.25,a", 9000),
        // An end in whole seconds gives a start in whole seconds.
        ("#Fields: date time c-ip time-taken\n2026-05-17\t10:05:09\t192.0.2.1\t7.750", 1000),
        ("#Fields: date time c-ip time-taken\n2026-05-17 10:05:09 192.0.2.1 7750", 1000),
        ("#Fields: date time c-ip time-taken\n2026-05-17 10:05:09 192.0.2.1 12", 9000),
        (r#"[GIN] 2026/05/17 - 10:06:09 | 200 |   1m8s |   192.0.2.1 | GET   "/""#, 1000),
        // These timestamps are the start already, or the other field is not known to be a duration.
        (r#"[2026-05-17T10:05:09.000Z] "GET / HTTP/2" 200 - 0 5 7750 11 "192.0.2.1" "a" "id" "host" "-""#, 9000),
        (r#"{"time":1779012309.5,"ip":"a","duration":8.25}"#, 9500),
        (r#"{"time":1779012309.5,"ip":"a","request_time":8.125,"responseTime":8250}"#, 9500),
        (r#"{"msec":1779012309.5,"ip":"a","request_time":8.25}"#, 9500),
        ("time,ip,request_time,time taken\n2026-05-17 10:05:09,a,8.250,8250", 9000),
        (r#"{"time":1779012309.5,"ip":"a","request_time":1779012301.25}"#, 9500),
        (r#"{"time":1779012309.5,"ip":"a","request_time":-1.5,"start_time":3}"#, 9500),
        (r#"{"time":1779012309.5,"ip":"a","start_time":"2026-05-18T09:00:00Z"}"#, 9500),
    ] {
        assert_eq!(time_ms(log, &[]), expected_ms, "{log}");
    }
    assert_eq!(time_ms("a 1779012309.500 8.250", &["--format", "$remote_addr $msec $request_time"]), 1250);
    assert_eq!(time_ms(&caddy("8.25"), &["--time-field", "ts"]), 9500);
}

#[test]
fn cloudfronts_json_is_read_with_each_choice_of_time_fields() {
    let date_and_time = r#""date":"2026-05-17","time":"10:05:09""#;
    let milliseconds = r#""timestamp(ms)":"1779012309500""#;
    for (times, start_ms, written_ms) in [
        (date_and_time, 1000, 9000),
        (milliseconds, 1250, 9500),
        (&format!("{date_and_time},{milliseconds}"), 1250, 9500),
        (&format!(r#""timestamp":"1779012309",{date_and_time},{milliseconds}"#), 1250, 9000),
    ] {
        let log =
            format!(r#"{{{times},"c-ip":"192.0.2.1","cs-uri-stem":"/a","x-forwarded-for":"-","time-taken":"8.250"}}"#);
        assert_eq!([time_ms(&log, &[]), time_ms(&log, &["--order", "file"])], [start_ms, written_ms], "{log}");
        let report = replay_text(&log, "5/minute", &["--key", "ip,path"]);
        assert_eq!(json!([report["requests"], report["warnings"]]), json!([1, []]), "{log}");
    }
}

#[test]
fn requests_are_decided_in_the_order_of_their_starts() {
    // They start 250 ms apart and end together, the last one first.
    let start = |at: u32| format!("10:05:{:02}.{:03}", at / 4, at % 4 * 250);
    let log: String = (0..24).rev().map(|at| traefik(&start(at), "10:05:07")).collect();
    let report = replay_text(&log, "bucket 2 + 10/s", &[]);
    assert_eq!(json!([report["limits"][0]["denied"], report["backward"], report["warnings"]]), json!([0, 23, []]));
}

#[test]
fn the_report_says_where_the_times_are_from() {
    let caddy = r#"{"ts":1779012309.5,"logger":"http.log.access","ip":"192.0.2.1","duration":8.25}"#;
    for (log, source) in [(&traefik("10:05:01", "10:05:09")[..], "StartUTC"), (caddy, "the timestamp minus duration")] {
        assert_eq!(replay_text(log, "5/minute", &[])["logs"][0]["time_source"], source);
        let table = ratelimit_with(&["replay", "-", "--limit", "5/minute"], log.as_bytes()).ok();
        assert!(table.contains(&format!("; times are from {source}\n")), "{table}");
    }
    assert_eq!(replay_text(caddy, "5/minute", &["--time-field", "ts"])["logs"][0].get("time_source"), None);
}

#[test]
fn a_digest_in_the_order_of_the_file_is_that_of_the_timestamps() {
    let log = traefik("10:05:05", "10:05:06") + &traefik("10:05:01", "10:05:09");
    let digest = |args: &[&str]| {
        let report = replay_text(&log, "5/minute", &[&["--digest"], args].concat());
        assert_eq!(report["warnings"], json!([]));
        report["limits"][0]["digest"].clone()
    };
    assert_eq!(digest(&[]), digest(&["--time-field", "time"]));
    assert_ne!(digest(&[]), digest(&["--order", "time"]));
}

#[test]
fn a_request_that_took_hours_does_not_make_its_neighbours_bad_lines() {
    let log = [("08:00:00", "08:00:00"), ("10:05:00", "10:05:00"), ("08:00:01", "10:05:01")];
    let report = replay_text(&log.map(|(start, written)| traefik(start, written)).concat(), "5/minute", &[]);
    assert_eq!(json!([report["requests"], report["bad_lines"], report["warnings"]]), json!([3, 0, []]));
}

#[test]
fn a_policy_that_is_finer_than_the_timestamps_is_pointed_out() {
    let log: String = (0..20).map(|at| common("192.0.2.1", at / 4)).collect();
    for limit in [
        "bucket 2 + 10/s",
        "bucket 9 + 10/s",
        "100/minute; 1/100ms",
        "3/1500ms",
        "sliding 5/s",
        "bucket 1 + 40/minute",
        "sliding 1/1500ms",
    ] {
        let report = replay_text(&log, limit, &[]);
        let warning = report["warnings"][0].as_str().unwrap();
        assert!(warning.contains("are whole seconds, too coarse for") && warning.contains("$msec"), "{warning}");
        assert!(!warning.contains("100/minute"), "{warning}");
        let table = ratelimit_with(&["replay", "-", "--limit", limit], log.as_bytes()).ok();
        assert!(table.contains(&format!("\nwarning: {warning}\n")), "{table}");
    }
    for limit in ["100/minute", "5/s", "sliding 30/10s", "bucket 20 + 1/s; 2000/hour", "bucket 5 + 1/s", "9/month"] {
        assert_eq!(replay_text(&log, limit, &[])["warnings"], json!([]), "{limit}");
    }
}

#[test]
fn the_log_with_whole_seconds_is_named_among_several() {
    let [fine, coarse] = ["traefik-json", "iis-w3c"].map(|name| root(&format!("tests/data/formats/{name}.log")));
    let report = replay(&["--limit", "bucket 2 + 10/s", &fine, &coarse]);
    assert!(report["warnings"][0].as_str().unwrap().starts_with(&format!("the timestamps of {coarse} ")), "{report}");
}

#[test]
fn the_manuals_format_with_milliseconds_denies_nothing_of_an_even_client() {
    let page = std::fs::read_to_string(root("docs/reference/access-logs.md")).unwrap();
    let section = page.split_once("### Test a per-second limit").unwrap().1;
    let limit = section.split_once("--limit \"").unwrap().1.split_once('"').unwrap().0;
    let format = section.split_once("--format '").unwrap().1.split_once('\'').unwrap().0;
    let line = |at: u32| format!("192.0.2.1 {}.{}50 0.050 \"GET / HTTP/1.1\"\n", 1_779_012_300 + at / 5, at % 5 * 2);
    let fine = replay_text(&(0..20).map(line).collect::<String>(), limit, &["--format", format]);
    assert_eq!(json!([fine["requests"], fine["limits"][0]["denied"], fine["warnings"]]), json!([20, 0, []]));
    let coarse = replay_text(&(0..20).map(|at| common("192.0.2.1", at / 5)).collect::<String>(), limit, &[]);
    assert_eq!(coarse["limits"][0]["denied"], 12);
}
