//! Starts Redis, Valkey, Sentinel and twemproxy on loopback ports, and stops them. Every failure is a panic.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a failure here fails the test")]

use crate::{free_port, until};
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Follows the answer to a command.
const END: &str = "end-of-answer";

/// The name of the file with the configuration.
pub const FILE: &str = "server.conf";

/// A running server. It is stopped when this value is dropped.
#[derive(Debug)]
pub struct Server {
    process: Child,
    /// The port on 127.0.0.1.
    pub port: u16,
    _folder: TempDir,
}

/// Returns the program of Valkey, which `make test-valkey` unpacks.
pub fn valkey() -> String {
    std::env::var("VALKEY_SERVER").unwrap_or_else(|_| "valkey-server".to_owned())
}

impl Server {
    /// Starts a program that takes the options of `redis-server`.
    pub fn start(program: &str, options: &[&str]) -> Server {
        Server::start_at(free_port(), program, options)
    }

    /// Does the same on a given port.
    pub fn start_at(port: u16, program: &str, options: &[&str]) -> Server {
        let address = ["--port", &port.to_string(), "--bind", "127.0.0.1"];
        Server::spawn(
            port,
            program,
            "",
            &[&address, &["--save", "", "--repl-diskless-sync-delay", "0"], options].concat(),
        )
    }

    /// Starts a Sentinel that calls a server `main`.
    pub fn start_sentinel(program: &str, primary: &Server) -> Server {
        let (port, main) = (free_port(), primary.port);
        let file = format!("sentinel monitor main 127.0.0.1 {main} 1\nsentinel failover-timeout main 5000\n");
        Server::spawn(port, program, &file, &[FILE, "--sentinel", "--port", &port.to_string(), "--bind", "127.0.0.1"])
    }

    /// Starts twemproxy, which sends each command to the server of its first key.
    pub fn start_twemproxy(servers: &[Server]) -> Server {
        let port = free_port();
        let list: String = servers.iter().map(|server| format!("   - 127.0.0.1:{}:1\n", server.port)).collect();
        let file = format!("all:\n  listen: 127.0.0.1:{port}\n  redis: true\n  hash: murmur\n  servers:\n{list}");
        // Debian puts it where only root looks for programs.
        let program = Some("/usr/sbin/nutcracker").filter(|path| Path::new(path).exists()).unwrap_or("nutcracker");
        Server::spawn(
            port,
            program,
            &file,
            &["-c", FILE, "-o", "log", "-a", "127.0.0.1", "-s", &free_port().to_string()],
        )
    }

    /// Starts a program in a directory where [`FILE`] contains `file`, and waits until it listens.
    pub fn spawn(port: u16, program: &str, file: &str, options: &[&str]) -> Server {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), file).unwrap();
        let process = Command::new(program).args(options).current_dir(&folder).stdout(Stdio::null()).spawn();
        let process = process.unwrap_or_else(|error| panic!("{program} cannot be started: {error}"));
        let (server, start) = (Server { process, port, _folder: folder }, Instant::now());
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(start.elapsed() < Duration::from_secs(60), "{program} does not start at port {port}");
            sleep(Duration::from_millis(5));
        }
        server
    }

    /// Makes the user `limits` with the lines that the manual has for it.
    pub fn add_documented_user(&self) {
        let page =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/redis.md")).unwrap();
        for line in page.lines().filter(|line| line.starts_with("ACL SETUSER limits")) {
            assert_eq!(self.run(line), "+OK");
        }
    }

    /// Waits until the answer to a command contains a text.
    pub async fn wait_for(&self, command: &str, text: &str) {
        until(&format!("{command} answers {text}"), async || self.run(command).contains(text)).await;
    }

    /// Returns the number after a name in `INFO`, or 0.
    pub fn number(&self, name: &str) -> u64 {
        let info = self.run("INFO all");
        info.split_once(name).map_or(0, |(_, rest)| rest.split([',', '\r']).next().unwrap().parse().unwrap())
    }

    /// Sends the process STOP, CONT or KILL.
    pub fn signal(&self, name: &str) {
        crate::process::signal(&self.process, name);
    }

    /// Returns the server's URL, without a login.
    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    /// Sends one command and returns the answer as the server writes it.
    pub fn run(&self, command: &str) -> String {
        self.try_run(command).unwrap_or_else(|error| panic!("{command}: {error}"))
    }

    fn try_run(&self, command: &str) -> std::io::Result<String> {
        let mut socket = TcpStream::connect(("127.0.0.1", self.port))?;
        socket.set_read_timeout(Some(Duration::from_secs(60)))?;
        write!(socket, "{command}\r\nPING {END}\r\n")?;
        let mut lines = BufReader::new(socket);
        let mut answer = Vec::new();
        while !answer.ends_with(format!("{END}\r\n").as_bytes()) {
            if lines.read_until(b'\n', &mut answer)? == 0 {
                return Err(io::Error::other("the server closed the connection"));
            }
        }
        let answer = String::from_utf8_lossy(&answer).into_owned();
        Ok(answer
            .trim_end()
            .trim_end_matches(END)
            .trim_end()
            .rsplit_once("\r\n")
            .map_or("", |(answer, _)| answer)
            .to_owned())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
