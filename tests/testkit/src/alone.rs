//! Gives a test a process of its own, which is much cheaper than building a test program for it.

use std::process::Command;
use std::{env, thread};

const IS_CHILD: &str = "RATELIMIT_TEST_ALONE";

/// Runs the current test in a child process, and returns the child's standard error. Returns `None` in the child.
///
/// # Panics
/// If the test fails in the child, or does not run there.
#[must_use]
pub fn stderr_alone() -> Option<String> {
    if env::var_os(IS_CHILD).is_some() {
        return None;
    }
    let test = thread::current();
    let output = Command::new(env::current_exe().expect("the test program is a file"))
        .args(["--exact", test.name().expect("the thread is named for its test"), "--include-ignored", "--nocapture"])
        .env(IS_CHILD, "1")
        .output()
        .expect("the test program starts");
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success() && stdout.contains(" 1 passed;"), "{}\n{stdout}{stderr}", output.status);
    Some(stderr.into_owned())
}

/// Isolates a test that forks or uses process-wide state. Such a test begins with `if ran_alone() { return; }`.
///
/// # Panics
/// As [`stderr_alone`] does.
#[must_use]
pub fn ran_alone() -> bool {
    stderr_alone().is_some()
}
