//! A process that ends when it is dropped.

use std::io::{BufRead, BufReader, Error, Result};
use std::process::{Child, Command, Stdio};

pub(crate) struct Process(Child);

impl Process {
    /// Starts it, and waits for the first line that it prints.
    pub(crate) fn start(command: &mut Command) -> Result<(Process, String)> {
        let mut process = Process(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?);
        let line = process.0.stdout.take().and_then(|output| BufReader::new(output).lines().next());
        Ok((process, line.ok_or_else(|| Error::other(format!("{command:?} printed nothing")))??))
    }

    pub(crate) fn id(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that the process has ended already.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
