//! The files of `--plot` and `--decisions`.

use crate::{common, file, path, ratelimit, root};
use std::fs;

const OPTIONS: [&str; 2] = ["--plot", "--decisions"];

/// A shell expands `--plot access.log*` so that the first log is the output, and not among the inputs.
#[test]
fn a_log_that_is_not_replayed_is_not_overwritten() {
    let line = common("192.0.2.1", 1);
    let own = "1779012301|192.0.2.1\n";
    let utf16 = format!("\u{feff}{line}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let input = file("outputs-input.log", own);
    for (bytes, what) in [
        (own.into(), "a log"),
        (format!("a title\n{line}").into_bytes(), "a log"),
        (utf16, "a log"),
        (fs::read(root("tests/data/formats/iis-w3c.log")).unwrap(), "a log"),
        (br#"{"key":"ab","cost":1,"time":1779012301}"#.to_vec(), "a log"),
        (b"time,ip\n03/04/2024 10:00:00,192.0.2.1\n".to_vec(), "a log"),
        (b"\x1f\x8b\x08 cut off".to_vec(), "a compressed file"),
        (b"PK\x03\x04".to_vec(), "a compressed file"),
        (line.encode_utf16().flat_map(u16::to_le_bytes).collect(), "a binary file"),
        (b"PAR1\x15\x04\x15\xa0\x01".to_vec(), "a binary file"),
        (b"\x5d\0\0\x80\0".to_vec(), "a binary file"),
    ] {
        let output = file("outputs-other.log", &bytes);
        for option in OPTIONS {
            let args = ["replay", "-l", "1/s", "--format", "$msec|$remote_addr", option, &output, &input];
            let error = ratelimit(&args).failed(2);
            assert!(error.starts_with(&format!("error: {option} would write over {what}: {output}. ")), "{error}");
            assert_eq!(fs::read(&output).unwrap(), bytes);
        }
    }
}

#[test]
fn other_files_and_an_options_own_output_are_overwritten() {
    // With these arguments, a line of the option's output reads as a request.
    let plot = ("--plot", ["--format", "$a $b $msec $remote_addr"], "a b 1779012301 192.0.2.1");
    let decisions = ("--decisions", ["--time-field", "at_ms"], r#"{"at_ms":1779012301000,"ip":"192.0.2.1"}"#);
    for (option, args, line) in [plot, decisions] {
        let log = file("outputs-again.log", line);
        for before in ["", "some notes\n"] {
            let output = file("outputs-again.out", before);
            let run = |limit| {
                ratelimit(&[&["replay", &log, "-l", limit, option, &output], &args[..]].concat()).ok();
                fs::read_to_string(&output).unwrap()
            };
            let first = run("1/s");
            assert_ne!(first, before);
            assert_ne!(run("2/s"), first);
        }
    }
}

#[test]
fn nothing_is_written_if_a_log_or_a_directory_is_missing() {
    let log = file("outputs-missing.log", common("192.0.2.1", 1));
    let decisions = path("outputs-missing.ndjson");
    let directory = env!("CARGO_TARGET_TMPDIR");
    for args in [&["no/such.log"][..], &["--plot", "no/such.svg"], &["--plot", directory]] {
        let start = ["replay", "-l", "1/s", "--decisions", decisions.to_str().unwrap(), &log];
        let error = ratelimit(&[&start, args].concat()).failed(1);
        assert!(error.starts_with(&format!("error: {}: ", args.last().unwrap())), "{error}");
        assert!(!decisions.exists(), "{args:?}");
    }
}

#[cfg(unix)]
#[test]
fn an_output_can_be_a_pipe() {
    let log = file("outputs-pipe.log", common("192.0.2.1", 1));
    for (option, start) in OPTIONS.into_iter().zip(["<svg ", "{\"key\":"]) {
        let out = ratelimit(&["replay", "-l", "1/s", &log, option, "/dev/stdout"]).ok();
        assert!(out.starts_with(start), "{out}");
    }
}
