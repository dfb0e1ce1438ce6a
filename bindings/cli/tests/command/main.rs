//! Runs the `ratelimit` command and checks its output.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod calendar;
mod decisions;
mod doctor;
mod explain;
mod failures;
mod files;
mod formats;
mod forwarded;
mod keys;
mod mixed_formats;
mod order;
mod outputs;
mod plot;
mod prefixes;
mod report;
mod sample_log;
mod servers;
mod start_times;
mod tables;
mod warnings;

use serde_json::Value;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// The results of a run of the command.
struct Run {
    status: i32,
    out: String,
    err: String,
}

/// Runs the command with nothing on its standard input.
fn ratelimit(args: &[&str]) -> Run {
    ratelimit_with(args, b"")
}

/// Runs the command with bytes on its standard input.
fn ratelimit_with(args: &[&str], input: &[u8]) -> Run {
    let mut child = command(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    // This needs a thread, because the command can print before it has read all input. It can also stop reading early.
    let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    writer.join().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    Run { status: status.code().unwrap(), out: text(stdout), err: text(stderr) }
}

fn command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ratelimit"));
    command.args(args);
    command
}

impl Run {
    /// Returns the output. Fails if there was an error.
    #[track_caller]
    fn ok(self) -> String {
        assert_eq!((self.status, self.err.as_str()), (0, ""), "{}", self.out);
        self.out
    }

    /// Returns the error. Fails if the status is another one or there is other output.
    #[track_caller]
    fn failed(self, status: i32) -> String {
        assert_eq!((self.status, self.out.as_str()), (status, ""), "{}", self.err);
        self.err
    }
}

/// Replays with `--json` and returns the report.
#[track_caller]
fn replay(args: &[&str]) -> Value {
    replay_with(args, b"")
}

#[track_caller]
fn replay_with(args: &[&str], input: &[u8]) -> Value {
    let out = ratelimit_with(&[&["replay", "--json"], args].concat(), input).ok();
    serde_json::from_str(&out).unwrap()
}

/// Returns the path for a file of a test, and removes an old one.
fn path(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_file(&path);
    path
}

/// Writes a file for a test and returns its path.
fn file(name: &str, bytes: impl AsRef<[u8]>) -> String {
    let path = path(name);
    fs::write(&path, bytes).unwrap();
    path.into_os_string().into_string().unwrap()
}

/// Returns the path of a file of the project.
fn root(name: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(name).into_os_string().into_string().unwrap()
}

/// Returns a line of a common log.
fn common(address: &str, second: u32) -> String {
    let (minute, second) = (second / 60, second % 60);
    format!("{address} - - [17/May/2015:10:{minute:02}:{second:02} +0000] \"GET /a?b HTTP/1.1\" 200 500\n")
}
