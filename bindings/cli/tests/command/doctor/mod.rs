//! Runs `ratelimit doctor`, `ratelimit limits` and `ratelimit key` against real servers and directories.

#![cfg(all(unix, feature = "stores"))]
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests may do it too")]

#[cfg(target_os = "linux")]
mod addresses;
mod catalog;
mod credentials;
#[cfg(target_os = "linux")]
mod directory;
mod key;
mod leases;
mod passwords;
mod redis;
#[cfg(target_os = "linux")]
mod unsearched;

use ratelimit_any::{Handle, Options};
use serde_json::Value;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

/// Every password in these tests contains it.
const SECRET: &str = "hidden";

/// Opens the limiter of a service, with a deadline that a busy machine does not reach.
fn open(limit: &str, name: &str, url: &str) -> Handle {
    Options::new().name(name).address(url).deadline(Duration::from_secs(60)).open_str(limit).unwrap()
}

fn command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ratelimit"));
    command.arg("doctor").env_remove("RATELIMIT_STORE");
    command
}

/// Returns the exit status, the output and the errors. Neither may contain a password.
fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let [out, err] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(!out.contains(SECRET) && !err.contains(SECRET), "{out}{err}");
    (status.code().unwrap(), out, err)
}

/// The checks in the output of `--json`.
struct Report(Vec<Value>);

impl Report {
    /// Runs the CLI, and asserts that its exit status and `ok` agree with the checks.
    fn of(url: &str) -> Report {
        let (status, out, err) = run(command().args([url, "--json"]));
        let json: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
        let checks = json["checks"].as_array().unwrap().clone();
        let has_failed = checks.iter().any(|check| check["status"] == "failed");
        assert_eq!((status, &json["ok"]), (has_failed.into(), &Value::Bool(!has_failed)), "{out}");
        Report(checks)
    }

    /// Asserts that a check has this status for every target, and that its detail or remedy contains `text`.
    #[track_caller]
    fn expect(&self, name: &str, status: &str, text: &str) -> &Report {
        let mut checks = self.0.iter().filter(|check| check["check"] == name).peekable();
        let fits = |check: &Value| {
            check["status"] == status && format!("{} {}", check["detail"], check["remedy"]).contains(text)
        };
        assert!(checks.peek().is_some() && checks.all(fits), "{name} is not {status} with {text:?}: {:#?}", self.0);
        self
    }

    /// Returns the target and name of each failed check.
    fn failed(&self) -> Vec<(&str, &str)> {
        let failed = self.0.iter().filter(|check| check["status"] == "failed");
        failed.map(|check| (check["target"].as_str().unwrap(), check["check"].as_str().unwrap())).collect()
    }
}

#[test]
fn a_url_that_cannot_be_checked_is_a_usage_error() {
    let is_linux = cfg!(target_os = "linux");
    for argument in ["--help", "memory://"] {
        let (_, out, err) = run(command().arg(argument));
        assert_eq!((out + &err).contains("file://"), is_linux, "{argument}");
    }
    for (arguments, expected) in [
        (&["memory://"][..], "store is memory://, which exists only inside the service; write redis://"),
        (&["cluster://127.0.0.1:1?secret=hidden"], "store is cluster://, which exists only inside the service"),
        (&["/run/app/limits"], "has no scheme; write redis://host:6379"),
        (&["mysql://ada:hidden@127.0.0.1"], "begins with mysql://, which is unknown"),
        (&["file://limits"], if is_linux { "needs its whole path" } else { "need Linux" }),
        (&["redis://:hidden/1@127.0.0.1"], "write / as %2F"),
        (&["redis://:a", "hidden@127.0.0.1"], "doctor takes one URL"),
        (&["--json=redis://:hidden@127.0.0.1"], "--json takes no value"),
        (&[], "<URL>"),
    ] {
        let (status, out, err) = run(command().args(arguments));
        assert!((status, &*out) == (2, "") && err.contains(expected), "{arguments:?}: {status} {out}{err}");
    }
}

#[test]
fn a_failed_check_sets_the_status_even_if_nobody_reads_the_report() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let url = format!("redis://127.0.0.1:{}", ratelimit_testkit::free_port());
    assert_eq!(command().arg(url).stdout(writer).stderr(Stdio::null()).status().unwrap().code(), Some(1));
}
