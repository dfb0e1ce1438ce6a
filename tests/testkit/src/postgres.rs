//! A throwaway PostgreSQL server, run by `scripts/postgres.py`.

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Mutex;

/// A server that stops when this value is dropped.
#[derive(Debug)]
pub struct PostgresServer {
    /// The superuser's URL, with a password.
    pub url: String,
    helper: Mutex<(Child, BufReader<ChildStdout>)>,
}

impl PostgresServer {
    /// Starts a server with the script's arguments, and panics if that fails.
    #[must_use]
    pub fn start(arguments: &[&str]) -> PostgresServer {
        let mut command = Command::new(env::var("PYTHON").unwrap_or_else(|_| "python3".into()));
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/postgres.py")).args(arguments);
        let mut helper = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Python is installed");
        let mut replies = BufReader::new(helper.stdout.take().expect("it is piped"));
        PostgresServer { url: read_line(&mut replies), helper: Mutex::new((helper, replies)) }
    }

    /// Sends a signal such as `-STOP`, promotes the standby for `failover`, or runs SQL and returns its rows, separated
    /// by semicolons. Panics if that fails.
    pub fn run(&self, line: &str) -> String {
        let (helper, replies) = &mut *self.helper.lock().expect("no command has failed");
        writeln!(helper.stdin.as_ref().expect("it is piped"), "{}", line.replace('\n', " ")).expect("the helper runs");
        read_line(replies)
    }
}

fn read_line(replies: &mut impl BufRead) -> String {
    replies.lines().next().and_then(Result::ok).expect("the helper replies")
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        // Waiting closes the helper's input.
        let _ = self.helper.get_mut().unwrap_or_else(std::sync::PoisonError::into_inner).0.wait();
    }
}
