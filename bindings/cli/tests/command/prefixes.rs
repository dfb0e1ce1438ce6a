//! Text around a client's address that must not become its key.

use crate::{common, ratelimit_with, replay_with, root};
use serde_json::{Value, json};
use std::fs;

/// What `grep` over several files, `cat -n`, and `grep -n` over one or several files write before the line with a number.
const PREFIXES: [fn(usize) -> String; 4] = [
    |number| format!("logs/access.log.{}:", number % 2),
    |number| format!("{number:6}\t"),
    |number| format!("{number}:"),
    |number| format!("access.log:{number}:"),
];

fn prefixed(log: &str, prefix: impl Fn(usize) -> String) -> String {
    (1..).zip(log.lines()).map(|(number, line)| format!("{}{line}\n", prefix(number))).collect()
}

fn samples() -> impl Iterator<Item = (String, String)> {
    let folders = ["formats", "servers"].map(|name| fs::read_dir(root(&format!("tests/data/{name}"))).unwrap());
    let paths = folders.into_iter().flatten().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.display().to_string(), fs::read_to_string(path).unwrap()))
}

/// Returns the digest of the decisions and the number of bad lines, or the error.
fn decisions(log: &str) -> Result<Value, String> {
    let run = ratelimit_with(&["replay", "-", "--limit", "2/minute", "--digest", "--json"], log.as_bytes());
    if run.status != 0 {
        return Err(run.failed(2));
    }
    let report: Value = serde_json::from_str(&run.out).unwrap();
    assert!(report["limits"][0]["digest"].is_string(), "{report}");
    Ok(json!([report["limits"][0]["digest"], report["bad_lines"]]))
}

#[test]
fn colours_change_nothing() {
    let colours = |number| format!("\x1b[2K\x1b[3{}m\x1b[0m", number % 8);
    for (name, log) in samples() {
        assert_eq!(decisions(&prefixed(&log, colours)), decisions(&log), "{name}");
    }
    let log = common("203.0.113.7", 1).repeat(3);
    let compose = prefixed(&log, |number| format!("\x1b[3{number}mweb-{number}  | \x1b[0m"));
    assert_eq!(decisions(&compose), decisions(&log));
    let wrapped = String::from_iter(log.lines().map(|line| format!("{}\n", json!({ "log": colours(1) + line }))));
    assert_eq!(decisions(&wrapped), decisions(&log));
}

#[test]
fn a_prefix_does_not_make_the_host_of_syslog_the_client() {
    let log = "<190>1 2015-05-17T10:00:01Z 10.0.0.9 nginx 812 - - ".to_owned() + &common("203.0.113.7", 1);
    for prefix in PREFIXES {
        assert!(decisions(&prefixed(&log, prefix)).unwrap_err().contains("use grep -h"), "{}", prefix(1));
    }
}

#[test]
fn a_sample_with_a_prefix_has_the_same_decisions_or_is_refused_for_it() {
    for (name, log) in samples() {
        let clean = decisions(&log).unwrap();
        for prefix in PREFIXES {
            match decisions(&prefixed(&log, prefix)) {
                Ok(found) => assert_eq!(found, clean, "{name} after {}", prefix(1)),
                Err(error) => assert!(error.contains("use grep -h"), "{name} after {}: {error}", prefix(1)),
            }
        }
    }
}

#[test]
fn before_each_kind_of_client_a_prefix_is_removed_or_named() {
    for client in [
        "203.0.113.7",
        "203.0.113.7:51234",
        "2001:db8::1",
        "::1",
        "::ffff:203.0.113.7",
        "client.example.org",
        "203.0.113.7, 10.0.0.5",
        "203.0.113.7 10.0.0.5",
    ] {
        let log = common(client, 1).repeat(3);
        assert_eq!(decisions(&log).unwrap()[1], 0, "{client}");
        for prefix in &PREFIXES[..2] {
            assert_eq!(decisions(&prefixed(&log, prefix)), decisions(&log), "{client} after {}", prefix(1));
        }
        for prefix in &PREFIXES[2..] {
            let (error, shown) = (decisions(&prefixed(&log, prefix)).unwrap_err(), prefix(1));
            assert!(error.contains(&format!("line 1: the line begins with \"{shown}\"")), "{client}: {error}");
        }
    }
}

#[test]
fn a_file_name_can_contain_spaces_and_commas() {
    let log = common("203.0.113.7", 1).repeat(3) + &common("2001:db8::1", 1).repeat(3);
    for name in ["My Logs/access.log", "access (1).log", "(standard input)", "a,b.log"] {
        assert_eq!(decisions(&prefixed(&log, |number| format!("{name}{}:", number % 2))), decisions(&log), "{name}");
    }
}

#[test]
fn a_prefix_is_removed_from_the_clients_raw_field() {
    let log = prefixed(&common("203.0.113.7", 1).repeat(4), PREFIXES[0]);
    let report = replay_with(&["-", "--limit", "1/minute", "--key", "field:remote_addr"], log.as_bytes());
    assert_eq!(json!([report["identities"], report["requests"]]), json!([1, 4]));
}

#[test]
fn line_numbers_that_can_begin_an_ipv6_address_are_found_by_the_other_lines() {
    let log = common("2001:db8::1", 1).repeat(3) + &common("203.0.113.7", 1);
    let error = decisions(&prefixed(&log, |number| format!("240{number}:"))).unwrap_err();
    assert!(error.contains("line 4: the line begins with \"2404:\""), "{error}");
}

#[test]
fn a_prefix_is_found_under_a_format_and_is_harmless_without_an_address_in_the_key() {
    let log = "7:203.0.113.7 1431857103 /a\n";
    let replay = ["replay", "-", "--limit", "1/minute", "--format", "$remote_addr $msec $uri"];
    assert!(ratelimit_with(&replay, log.as_bytes()).failed(2).contains("begins with \"7:\""));
    assert_eq!(replay_with(&[&replay[1..], &["--key", "path"]].concat(), log.as_bytes())["requests"], 1);
}

#[test]
fn a_prefix_is_found_in_the_rows_of_a_table() {
    assert!(decisions("ip,time\n7:203.0.113.7,1431857103\n").unwrap_err().contains("begins with \"7:\""));
}

#[test]
fn a_few_lines_with_a_prefix_are_bad_lines() {
    let log = common("203.0.113.7", 1).repeat(20) + "access.log-" + &common("203.0.113.7", 1);
    let report = replay_with(&["-", "--limit", "1/minute"], log.as_bytes());
    assert_eq!(json!([report["identities"], report["requests"], report["bad_lines"]]), json!([1, 20, 1]));
    assert!(report["first_bad_lines"][0]["reason"].as_str().unwrap().contains("\"access.log-\""), "{report}");
}

#[test]
fn addresses_and_names_with_colons_have_no_prefix() {
    for client in
        ["2001:2030::1", "0:0:0:0:0:0:0:1", "64:ff9b::192.0.2.1", "[::1]:80", "unix:", "web-10.0.0.5 203.0.113.7"]
    {
        assert_eq!(decisions(&common(client, 1)).unwrap()[1], 0, "{client}");
    }
}
