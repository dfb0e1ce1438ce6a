use crate::{command, common, file, path, ratelimit, ratelimit_with, replay};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;

#[test]
fn bad_lines_are_counted_and_the_first_are_shown_with_their_reasons() {
    let bad = (1..=7).map(|number| format!("bad line {number}\n")).collect::<String>();
    let log = file("failures-bad.log", common("a", 1) + "{\"time\":1\n" + &bad + &common("a", 2));
    let report = replay(&["--limit", "1/day", &log]);
    assert_eq!([&report["requests"], &report["bad_lines"]], [&json!(2), &json!(8)]);
    let shown = report["first_bad_lines"].as_array().unwrap();
    let lines: Vec<_> = shown.iter().map(|bad| bad["line"].as_u64().unwrap()).collect();
    assert_eq!(lines, [2, 3, 4, 5, 6]);
    assert!(shown[0]["reason"].as_str().unwrap().starts_with("the JSON object does not end on this line"));
    assert_eq!(shown[1], json!({"log": log, "line": 3, "reason": "no time in [brackets]"}));
    let table = ratelimit(&["replay", "--limit", "1/day", &log]).ok();
    assert!(table.contains(&format!("8 bad lines:\n  {log}:2: the JSON object")), "{table}");
    assert!(table.contains(&format!("  {log}:6: no time in [brackets]\n  ...\n")), "{table}");
}

#[test]
fn of_all_logs_together_the_first_five_bad_lines_are_shown() {
    let logs = [1, 2].map(|number| file(&format!("failures-bad-{number}.log"), "bad\n".repeat(4) + &common("a", 1)));
    let report = replay(&["--limit", "1/day", &logs[0], &logs[1]]);
    assert_eq!(report["bad_lines"], json!(8));
    let shown = report["first_bad_lines"].as_array().unwrap();
    let places: Vec<_> =
        shown.iter().map(|bad| (bad["log"].as_str().unwrap(), bad["line"].as_u64().unwrap())).collect();
    let (one, two) = (logs[0].as_str(), logs[1].as_str());
    assert_eq!(places, [(one, 1), (one, 2), (one, 3), (one, 4), (two, 1)]);
}

#[test]
fn a_file_that_is_not_a_log_ends_with_status_2() {
    for (name, bytes, reason) in [
        (
            "one.txt",
            b"hello".to_vec(),
            "the format is not known. Line 1: no time in [brackets].\nKnown formats:\n  combined ",
        ),
        ("text.txt", b"\nworld, hello\n".to_vec(), "the format is not known. Line 2: no time"),
        ("binary", (0..=255).cycle().take(100_000).collect(), "the format is not known"),
        ("empty.log", Vec::new(), "there are no requests"),
        ("blank.log", b"\n\n".to_vec(), "there are no requests"),
        ("long.txt", "nothing\n".repeat(1_000_000).into_bytes(), "the format is not known"),
        (
            "pretty.json",
            b"[\n  {\n    \"time\": 1\n  }\n]\n".to_vec(),
            "Line 2: the JSON object does not end on this line. Write",
        ),
        ("uvicorn.log", b"INFO:     192.0.2.1:50000 - \"GET / HTTP/1.1\" 200 OK\n".to_vec(), "no time in [brackets]"),
    ] {
        let log = file(&format!("failures-{name}"), bytes);
        let error = ratelimit(&["replay", "--limit", "1/day", &log]).failed(2);
        assert!(error.starts_with("error: ") && error.contains(&log) && error.contains(reason), "{error}");
    }
    let error = ratelimit_with(&["replay", "--limit", "1/day", "-"], b"hello\n").failed(2);
    assert!(error.starts_with("error: standard input: the format is not known"), "{error}");
}

#[test]
fn an_empty_log_beside_another_is_fine_but_another_kind_of_file_is_not() {
    let (log, empty) = (file("failures-a.log", common("a", 1)), file("failures-b.log", ""));
    assert_eq!(replay(&["--limit", "1/day", &empty, &log])["requests"], json!(1));
    let text = file("failures-c.txt", "hello\n");
    ratelimit(&["replay", "--limit", "1/day", &log, &text]).failed(2);
}

#[test]
fn a_log_that_is_not_there_is_a_failure_of_reading() {
    let error = ratelimit(&["replay", "--limit", "1/day", "no/such.log"]).failed(1);
    assert!(error.starts_with("error: no/such.log: "), "{error}");
}

#[test]
fn a_limit_that_does_not_parse_is_shown_with_a_caret() {
    let error = ratelimit(&["replay", "--limit", "5/s; 10/0s", "x"]).failed(2);
    assert!(error.contains("the window is 0 ms"), "{error}");
    assert!(error.contains("\n  5/s; 10/0s\n          ^\n"), "{error}");
}

#[test]
fn arguments_that_cannot_be_used_end_with_status_2() {
    let log = file("failures-usage.log", common("a", 1));
    for (args, reason) in [
        (&["--limit", "1/s"][..], "required"),
        (&[&log[..]], "--limit"),
        (&["--limit", "1/s", &log, "--key", "ips"], "is not ip, path"),
        (&["--limit", "1/s", &log, "--ipv6-prefix", "31"], "must be a whole number from 32 to 128"),
        (&["--limit", "1/s", &log, "--ipv6-prefix", "129"], "'129' for '--ipv6-prefix <BITS>': must be a whole number"),
        (&["--limit", "1/s", &log, "--ipv6-prefix", "half"], "must be a whole number from 32 to 128"),
        (&["--limit", "1/s", &log, "--max-identities", "0"], "max_identities is 0, must be from 1 to"),
        (&["--limit", "1/s", &log, "--max-identities", "many"], "must be a whole number from 1 to 4294967295"),
        (&["--limit", "1/s", "--limit", "2/s", &log, "--decisions", "x"], "--decisions takes one --limit, there are 2"),
    ] {
        let error = ratelimit(&[&["replay"], args].concat()).failed(2);
        assert!(error.contains(reason), "{args:?}: {error}");
    }
    assert_eq!(ratelimit(&[]).status, 2);
    assert!(ratelimit(&["man", "nothing"]).failed(2).contains("no subcommand \"nothing\""));
}

#[test]
fn some_mistakes_on_the_command_line_are_answered_with_what_to_write() {
    let error = ratelimit(&["replay", "x", "--rate", "10/minute"]).failed(2);
    assert!(error.starts_with("error: there is no option --rate. Limits are given with --limit."), "{error}");
    let error = ratelimit(&["explain", "10", "per", "minute"]).failed(2);
    assert_eq!(error, "error: put the limit in quotes: ratelimit explain \"10 per minute\"\n");
    assert!(ratelimit(&["replay", "x", "--limt", "1/s"]).failed(2).contains("--limit"), "a similar name is suggested");
}

#[test]
fn a_guess_at_lifting_a_block_is_answered_with_reset() {
    for guess in [&["key", "unblock", "ada"][..], &["key", "Unlock"], &["key", "help", "un-block"], &["unblock"]] {
        let error = ratelimit(guess).failed(2);
        assert!(error.ends_with("use ratelimit key reset\n"), "{error}");
    }
    assert!(ratelimit(&["key", "blok", "ada"]).failed(2).contains("'block'"), "a typo still gets the similar name");
}

#[test]
fn a_file_that_cannot_be_written_is_a_failure() {
    let log = file("failures-write.log", common("a", 1));
    for option in ["--decisions", "--plot"] {
        let error = ratelimit(&["replay", "--limit", "1/s", &log, option, "/no/such/folder/file"]).failed(1);
        assert!(error.starts_with("error: /no/such/folder/file: "), "{error}");
    }
}

/// The log can have another name or a link, or be standard input.
#[test]
fn a_log_is_never_written_over() {
    let log = file("failures-over.log", common("a", 1));
    let before = std::fs::read(&log).unwrap();
    let link = path("failures-over.link");
    std::fs::hard_link(&log, &link).unwrap();
    let other_name = link.parent().unwrap().join(".").join("failures-over.log");
    for name in [&log, link.to_str().unwrap(), other_name.to_str().unwrap()] {
        for option in ["--decisions", "--plot"] {
            let error = ratelimit(&["replay", "--limit", "1/s", &log, option, name]).failed(2);
            assert!(error.starts_with(&format!("error: {option} would write over a log: ")), "{error}");
        }
    }
    let mut from_stdin = command(&["replay", "--limit", "1/s", "-", "--decisions", &log]);
    let output = from_stdin.stdin(std::fs::File::open(&log).unwrap()).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(std::fs::read(&log).unwrap(), before);
    let one = path("failures-over.out");
    let one = one.to_str().unwrap();
    let error = ratelimit(&["replay", "--limit", "1/s", &log, "--decisions", one, "--plot", one]).failed(2);
    assert!(error.starts_with("error: --plot would write over --decisions: "), "{error}");
}

#[test]
fn a_reader_that_ends_early_is_no_failure() {
    let mut child = command(&["completions", "bash"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), &b""[..]));
}

#[test]
fn completions_and_manual_pages_name_every_option() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = ratelimit(&["completions", shell]).ok();
        assert!(script.contains("max-identities") && script.contains("completions"), "{shell}");
    }
    assert!(ratelimit(&["man"]).ok().contains(".TH ratelimit 1"));
    let page = ratelimit(&["man", "replay"]).ok();
    let help = ratelimit(&["replay", "--help"]).ok();
    for option in BufReader::new(help.as_bytes()).lines().map_while(Result::ok) {
        if let Some(name) = option.split_whitespace().find_map(|word| word.strip_prefix("--")) {
            assert!(page.contains(&name.replace('-', "\\-")), "{name}");
        }
    }
    assert!(ratelimit(&["--version"]).ok().starts_with("ratelimit "));
}

/// The command gets less memory than a tenth of the lines needs.
#[cfg(target_os = "linux")]
#[test]
fn memory_does_not_grow_with_lines() {
    let line = common("192.0.2.1", 1);
    let script = format!("ulimit -v 40000 && exec {} replay --json --limit 1/day -", env!("CARGO_BIN_EXE_ratelimit"));
    let mut shell = std::process::Command::new("bash");
    shell.args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = shell.spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let block = line.repeat(10_000);
    let blocks = 60;
    let written = (0..blocks).all(|_| stdin.write_all(block.as_bytes()).is_ok());
    drop(stdin);
    let output = child.wait_with_output().unwrap();
    assert!(written && output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["requests"], json!(blocks * 10_000));
}

#[test]
fn the_bar_is_not_drawn_where_there_is_no_terminal() {
    let log = path("failures-large.log");
    let line = common("192.0.2.1", 1);
    std::fs::write(&log, line.repeat((17 << 20) / line.len())).unwrap();
    ratelimit(&["replay", "--limit", "1/s", log.to_str().unwrap()]).ok();
    std::fs::remove_file(&log).unwrap();
}
