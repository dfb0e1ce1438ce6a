//! Files as people save, pack and rotate them.

use crate::{common, file, ratelimit, replay, replay_with, root};
use flate2::Compression;
use flate2::write::GzEncoder;
use lzma_rust2::{XzOptions, XzWriter};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};
use std::fs;
use std::io::Write;

/// Four requests of one address within a minute. `3/minute` refuses the last one.
fn four() -> String {
    (0..4).map(|second| common("192.0.2.1", second)).collect()
}

fn gzip(text: &str) -> Vec<u8> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::default());
    packer.write_all(text.as_bytes()).unwrap();
    packer.finish().unwrap()
}

fn bzip2(text: &str) -> Vec<u8> {
    let mut packer = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    packer.write_all(text.as_bytes()).unwrap();
    packer.finish().unwrap()
}

fn xz(text: &str) -> Vec<u8> {
    let mut packer = XzWriter::new(Vec::new(), XzOptions::with_preset(0)).unwrap();
    packer.write_all(text.as_bytes()).unwrap();
    packer.finish().unwrap()
}

fn zstd(text: &str) -> Vec<u8> {
    compress_to_vec(text.as_bytes(), CompressionLevel::Fastest)
}

/// Returns the numbers of requests, allowed requests and denied requests.
fn counts(report: &Value) -> Value {
    json!([report["requests"], report["limits"][0]["allowed"], report["limits"][0]["denied"]])
}

#[test]
fn packed_logs_are_read_in_all_their_parts() {
    let four = four();
    let (first, second) = four.split_at(four.len() / 2);
    for (name, pack) in [("gzip", gzip as fn(&str) -> Vec<u8>), ("bzip2", bzip2), ("xz", xz), ("zstd", zstd)] {
        let log = file(&format!("files-{name}.log"), [pack(first), pack(second)].concat());
        assert_eq!(counts(&replay(&["--limit", "3/minute", &log])), json!([4, 3, 1]), "{name}");
        assert_eq!(counts(&replay_with(&["--limit", "3/minute", "-"], &pack(&four))), json!([4, 3, 1]), "{name}");
        // A file that ends too early is a failure, not the end of the log.
        let whole = pack(&four);
        let log = file(&format!("files-broken.{name}"), &whole[..whole.len() - 10]);
        let error = ratelimit(&["replay", "--limit", "3/minute", &log]).failed(1);
        assert!(error.starts_with(&format!("error: {log}: ")), "{error}");
    }
}

#[test]
fn zstd_may_begin_with_a_skippable_frame_of_any_length() {
    for (magic, length) in [(0x184D_2A50_u32, 0_u32), (0x184D_2A50, 250), (0x184D_2A50, 251), (0x184D_2A5F, 100_000)] {
        let frame = [&magic.to_le_bytes()[..], &length.to_le_bytes(), &vec![0; length as usize]].concat();
        let log = [frame.clone(), frame, zstd(&four())].concat();
        assert_eq!(counts(&replay_with(&["--limit", "3/minute", "-"], &log)), json!([4, 3, 1]), "{length}");
    }
}

#[test]
fn an_archive_is_named_with_what_to_do() {
    let log = file("files-zip.log", b"PK\x03\x04\x14\0\0\0");
    let error = ratelimit(&["replay", "--limit", "3/minute", &log]).failed(2);
    assert!(error.contains(&format!("{log}: the file is a zip archive. Unpack it first.")), "{error}");
}

#[test]
fn a_log_is_the_same_however_it_was_saved() {
    let four = four();
    let utf16 = |text: &str| "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    for (name, bytes, lines, bad) in [
        ("windows", format!("\u{feff}{}\r\n\r\n  \n", four.trim_end().replace('\n', "\r\n")).into_bytes(), 6, 0),
        ("old-mac", four.replace('\n', "\r").into_bytes(), 4, 0),
        ("utf-16", utf16(&four), 4, 0),
        ("utf-16-big", format!("\u{feff}{four}").encode_utf16().flat_map(u16::to_be_bytes).collect(), 4, 0),
        ("utf-16-joined", utf16(&four.replace('\n', "\n\u{feff}")), 5, 0),
        ("utf-16-windows", utf16(&four.replace('\n', "\r\n")), 4, 0),
        ("title", format!("Requests of May\n\n{four}").into_bytes(), 6, 1),
        ("truncated", [vec![0; 3_000_000], four.clone().into_bytes()].concat(), 4, 0),
        ("joined", four.replace('\n', "\n\u{feff}").into_bytes(), 5, 0),
        ("one-line", four.replace(" 500\n", " 500 ").into_bytes(), 1, 0),
        ("one-line-combined", four.replace(" 500\n", " 500 \"-\" \"agent\"").into_bytes(), 1, 0),
    ] {
        let report = replay(&["--limit", "3/minute", &file(&format!("files-{name}.log"), bytes)]);
        assert_eq!(counts(&report), json!([4, 3, 1]), "{name}");
        assert_eq!([&report["logs"][0]["lines"], &report["bad_lines"]], [&json!(lines), &json!(bad)], "{name}");
    }
}

#[test]
fn utf_16_without_a_byte_order_mark_is_named() {
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let log = file("files-unmarked.log", Vec::from_iter(four().encode_utf16().flat_map(order)));
        for format in [&[][..], &["--format", "common"]] {
            let error = ratelimit(&[&["replay", "--limit", "3/minute", &log], format].concat()).failed(2);
            assert!(error.contains("UTF-16 without a byte order mark. Convert it to text in UTF-8"), "{error}");
        }
    }
}

#[test]
fn json_objects_can_be_in_an_array_or_share_a_line() {
    let object = |second| format!("{{\"time\":{second},\"ip\":\"192.0.2.1\"}}");
    let objects: Vec<String> = (1_431_857_100..1_431_857_104).map(object).collect();
    for text in [
        objects.concat(),
        format!("[{}]", objects.join(", ")),
        format!("[\n  {}\n]\n", objects.join(",\n  ")),
        format!("[{}]\n", objects.join("\n,")),
    ] {
        let report = replay(&["--limit", "3/minute", &file("files-array.log", &text)]);
        assert_eq!([counts(&report), report["bad_lines"].clone()], [json!([4, 3, 1]), json!(0)], "{text}");
    }
}

#[test]
fn an_array_on_one_line_loses_no_event() {
    let event = |line: &str| json!({"timestamp": 1_431_857_100, "message": line, "tenant": "a"}).to_string();
    let mut events: Vec<String> = four().lines().map(event).collect();
    let read = |events: &[String], key| {
        let log = file("files-events.log", format!("[{}]", events.join(",")));
        let report = replay(&["--limit", "3/minute", "--key", key, &log]);
        json!([report["requests"], report["bad_lines"]])
    };
    assert_eq!(read(&events, "ip"), json!([4, 0]));
    assert_eq!(read(&events, "field:tenant"), json!([4, 0]));
    for at in [2, 0] {
        events.insert(at, json!({"message": "started"}).to_string());
    }
    assert_eq!(read(&events, "ip"), json!([4, 2]), "two events have no time");
}

// Searching the rest of a line for each of its items takes quadratic time. These tests see the search by what it finds.
#[test]
fn an_object_is_read_without_the_objects_after_it() {
    let log = file("files-objects.log", four() + r#"[{"a":1},{"a":2},{"a":[3]}]"#);
    let report = replay(&["--limit", "3/minute", "--format", "common", &log]);
    assert_eq!(report["first_bad_lines"][1]["reason"], "no time in [brackets]", "the third object has brackets");
}

#[test]
fn a_request_is_read_without_the_requests_after_it() {
    // The virtual host changes the layout, so detection runs. It would skip all words before an object.
    let request = common("192.0.2.1", 1).replace('\n', r#" "-" "-" "#);
    let line = format!(r#"{request}example.com {request}{request}{{"time":1431857100,"ip":"192.0.2.1"}}"#);
    assert_eq!(replay(&["--limit", "3/minute", &file("files-requests.log", four() + &line)])["requests"], 4 + 3);
}

#[test]
fn the_error_for_indented_json_names_a_section_of_the_manual() {
    let log = file("files-indented.log", format!("{:#}", json!([{"time": 1_431_857_100, "ip": "192.0.2.1"}])));
    let error = ratelimit(&["replay", "--limit", "3/minute", &log]).failed(2);
    let section = error.split_once("see \"").unwrap().1.split_once('"').unwrap().0;
    let page = fs::read_to_string(root("docs/reference/access-logs.md")).unwrap();
    assert!(page.contains(&format!("\n### {section}\n")), "{error}");
}

#[test]
fn a_user_name_can_have_brackets() {
    let log = four().replace(" - - ", " - a [17/May/2015:10:05:03 +0000] [b ");
    let report = replay(&["--limit", "3/minute", &file("files-user.log", log)]);
    assert_eq!([counts(&report), report["bad_lines"].clone()], [json!([4, 3, 1]), json!(0)]);
}

#[test]
fn rotated_logs_can_be_given_in_any_order() {
    let day = fs::read_to_string(root("tests/data/formats/combined.log")).unwrap();
    let log = |name: &str, date: &str| file(name, day.replace("17/May/2026", date));
    let logs = [
        log("files-rotated.log", "17/May/2026"),
        log("files-rotated.log.1", "16/May/2026"),
        log("files-rotated.log.2", "15/May/2026"),
    ];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let [one, two, three] = order.map(|index| &logs[index][..]);
        let report = replay(&["--limit", "5/minute", one, two, three]);
        assert_eq!(counts(&report), json!([51, 39, 12]), "{order:?}");
        assert_eq!(report["backward"], json!(0), "{order:?}");
        assert_eq!(report["logs"][0]["name"], json!(one), "the report has the order of the command line");
    }
}

#[test]
fn logs_of_several_servers_are_merged_by_time() {
    let lines: Vec<String> = (0..300).map(|second| common(&format!("192.0.2.{}", second % 7), second)).collect();
    let part = |server: usize| lines.iter().skip(server).step_by(3).map(String::as_str).collect::<String>();
    let logs = [0, 1].map(|server| file(&format!("files-server-{server}.log"), part(server)));
    let whole = replay(&["--limit", "5/minute", &file("files-whole.log", lines.concat())]);
    let report = replay_with(&["--limit", "5/minute", &logs[1], "-", &logs[0]], part(2).as_bytes());
    assert_eq!(counts(&report), counts(&whole));
    assert_eq!([&report["backward"], &report["identities"]], [&json!(0), &json!(7)]);
    // Refusals name the log and the line in it.
    let first = &whole["limits"][0]["first_refusals"][0];
    let line = first["line"].as_u64().unwrap() - 1;
    let names = [json!(logs[0]), json!(logs[1]), json!("standard input")];
    let merged = &report["limits"][0]["first_refusals"][0];
    assert_eq!([&merged["log"], &merged["line"]], [&names[usize::try_from(line % 3).unwrap()], &json!(line / 3 + 1)]);
}

#[test]
fn times_that_go_back_can_be_replayed_in_the_order_of_the_lines() {
    let log = file("files-back.log", [59, 61, 60, 62].map(|second| common("192.0.2.1", second)).concat());
    let report = replay(&["--limit", "2/minute", "--order", "file", &log]);
    // The third request is decided at the time of the second one, in the new minute, and is the last that fits.
    assert_eq!(counts(&report), json!([4, 3, 1]));
    assert_eq!(report["limits"][0]["first_refusals"][0]["line"], json!(4));
    assert_eq!([&report["backward"], &report["backward_ms"]], [&json!(1), &json!(1000)]);
}

#[test]
fn a_line_far_ahead_of_its_neighbours_is_left_out_and_reported() {
    let lines: Vec<String> = (0..9000).map(|number| common("192.0.2.1", number / 3)).collect();
    let ahead = |line: &String| line.replace("2015", "2016");
    for at in [0, 1, 400, 495, 496, 497, 511, 512, 5000] {
        let mut log = lines.clone();
        log.splice(at..at, [ahead(&lines[at]), ahead(&lines[at])]);
        let report = replay(&["--limit", "1000/minute", &file("files-ahead.log", log.concat())]);
        assert_eq!([counts(&report), report["bad_lines"].clone()], [json!([9000, 9000, 0]), json!(2)], "{at}");
        let first = &report["first_bad_lines"][0];
        assert_eq!(first["line"], json!(at + 1));
        assert!(first["reason"].as_str().unwrap().starts_with("left out: 2016-05-17 "), "{first}");
    }
}

#[test]
fn a_first_line_far_ahead_does_not_delay_its_log_among_others() {
    let lines = |seconds: std::ops::Range<u32>| seconds.map(|second| common("192.0.2.1", second)).collect::<String>();
    let early = file("files-ahead-early.log", common("192.0.2.1", 0).replace("2015", "2016") + &lines(0..30));
    let late = file("files-ahead-late.log", lines(30..60));
    let report = replay(&["--limit", "1/s", "--order", "file", &late, &early]);
    assert_eq!([counts(&report), report["bad_lines"].clone()], [json!([60, 60, 0]), json!(1)]);
}

#[cfg(unix)]
#[test]
fn more_logs_can_overlap_than_there_are_descriptors() {
    let log = |lines: u32| (0..lines).map(|line| common("192.0.2.1", line * 59 / lines)).collect::<String>();
    let mut paths: Vec<_> = (0..300).map(|number| file(&format!("files-many-{number}.log"), log(3))).collect();
    paths.extend([file("files-many-long.log", log(5_000)), file("files-many.gz", gzip(&log(100)))]);
    let script = r#"ulimit -n 256 && exec "$0" replay --json --limit 1/day "$@""#;
    let mut shell = std::process::Command::new("bash");
    let output = shell.args(["-c", script, env!("CARGO_BIN_EXE_ratelimit")]).args(paths).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap()["requests"], json!(6_000));
}
