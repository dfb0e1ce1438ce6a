//! `ratelimit key show` says what it has not searched.

use super::catalog::{cli, fails, ok, service};
use super::run;
use ratelimit_any::Key;
use ratelimit_any::catalog::MAX_ENTRIES;
use ratelimit_testkit::redis::Server;
use serde_json::{Value, json};
use std::process::Command;

const CLIENT: &str = "203.0.113.5";

/// Returns the commands under the note about keys with more parts.
fn commands(text: &str) -> Vec<&str> {
    let (_, rest) = text.split_once("were not searched. Look for them in:\n").unwrap_or_else(|| panic!("{text}"));
    rest.lines().map(str::trim).collect()
}

/// Runs a printed command in a shell, and returns its output.
fn pasted(command: &str) -> String {
    let script = command.replacen("ratelimit", "\"$0\"", 1);
    let mut shell = Command::new("sh");
    let (status, out, err) = run(shell.args(["-c", &script, env!("CARGO_BIN_EXE_ratelimit")]).env_clear());
    assert_eq!(status, 0, "{command}: {err}");
    out
}

#[test]
fn the_printed_commands_find_a_key_with_more_parts() {
    let directory = tempfile::tempdir().unwrap();
    let url = &format!("file://{}", directory.path().display());
    let _ = service(url, "site", "sliding 9/day").check(CLIENT).wait();
    for (name, limit) in [("-a b", "sliding 2/day"), ("plans", "sliding 2/day"), ("plans", "sliding 3/day")] {
        let handle = service(url, name, limit);
        let _ = handle.charge(Key::parts(&["/report", CLIENT]), 3).wait().unwrap();
        // More than a list shows by default.
        for number in 0..30 {
            let _ = handle.charge(format!("heavier-{number}"), 9).wait().unwrap();
        }
    }
    let show = |words: &[&str]| ok("", &[&["key", "show", CLIENT, "--store", url], words].concat());
    for (words, count) in [(&[][..], 3), (&["--name=-a b"], 1), (&["--name", "plans", "-l", "sliding 3/day"], 1)] {
        let text = show(words);
        assert_eq!(commands(&text).len(), count, "{text}");
        for command in commands(&text) {
            assert!(pasted(command).contains("  /report 203.0.113.5\n"), "{command}");
        }
    }
    let json: Value = serde_json::from_str(&show(&["--json"])).unwrap();
    assert_eq!(json["list_commands"], json!(commands(&show(&[]))));
    assert!(!show(&["--name", "site"]).contains("not searched"));
}

#[test]
#[ignore = "needs redis"]
fn a_printed_command_has_no_password() {
    let server = Server::start("redis-server", &[]);
    server.run("ACL SETUSER ada on >hidden ~* +@all");
    let url = &format!("redis://ada:hidden@127.0.0.1:{}", server.port);
    let _api = service(url, "api", "sliding 2/day");
    let text = ok("", &["key", "show", CLIENT, "--store", url]);
    assert_eq!(commands(&text), ["ratelimit key list --store URL --name api --top 100000"]);
}

#[test]
fn a_full_catalog_is_named_wherever_its_limits_are_listed() {
    let directory = tempfile::tempdir().unwrap();
    let url = &format!("file://{}", directory.path().display());
    let mut plans = Vec::new();
    for count in [MAX_ENTRIES - 1, MAX_ENTRIES + 1] {
        while plans.len() < count {
            plans.push(service(url, "plans", &format!("sliding {}/day", plans.len() + 1)));
        }
        let is_full = count > MAX_ENTRIES;
        let choices = fails(url, &["key", "show", "ada", "--name", "plans"], 2);
        for text in [ok(url, &["limits"]), ok(url, &["key", "show", "ada"]), choices] {
            assert_eq!(text.contains("catalog of \"plans\" is full, so limits may be missing"), is_full, "{text}");
        }
        for words in [&["limits", "--json"][..], &["key", "show", "ada", "--json"]] {
            let json: Value = serde_json::from_str(&cli(url, words).1).unwrap();
            assert_eq!(json["full_catalogs"], if is_full { json!(["plans"]) } else { json!([]) });
        }
    }
}

#[test]
fn the_plans_of_a_name_cause_no_warning() {
    let directory = tempfile::tempdir().unwrap();
    let url = &format!("file://{}", directory.path().display());
    let _plans = ["sliding 2/day", "sliding 5/day"].map(|limit| service(url, "plans", limit));
    for words in [&["show", "ada"][..], &["list", "--name", "plans", "--limit", "sliding 2/day"]] {
        let (status, _, err) = cli(url, &[&["key"], words].concat());
        assert_eq!((status, &*err), (0, ""));
    }
}
