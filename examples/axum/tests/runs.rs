//! The example and the quick start run, and have the limits that they describe.

use ratelimit_testkit::redis;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

struct Server {
    process: Child,
    address: String,
}

impl Server {
    fn start() -> Server {
        Server::spawn(&mut Command::new(env!("CARGO_BIN_EXE_example-axum")))
    }

    fn quick_start(url: Option<&str>) -> Server {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quickstart"));
        Server::spawn(command.env_remove("LIMITS").envs(url.map(|url| ("LIMITS", url))))
    }

    fn spawn(command: &mut Command) -> Server {
        let mut process = command.arg("127.0.0.1:0").stdout(Stdio::piped()).spawn().expect("the example starts");
        let mut line = String::new();
        let output = process.stdout.take().expect("its output is read");
        BufReader::new(output).read_line(&mut line).expect("it says where it listens");
        let address = line.trim().trim_start_matches("listening on ").to_owned();
        Server { process, address }
    }

    fn ask(&self, request: &str) -> String {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        let request = format!("{request}\r\nhost: localhost\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("the request is sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("an answer comes");
        answer
    }

    fn six_statuses(&self) -> String {
        [(); 6].map(|()| self.ask("GET / HTTP/1.1")["HTTP/1.1 ".len()..][..3].to_owned()).join(" ")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // If it has ended already, the test has failed before.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[test]
fn the_sixth_report_is_denied_and_the_site_stays_open() {
    let server = Server::start();
    for _ in 0..5 {
        assert!(server.ask("POST /reports HTTP/1.1").starts_with("HTTP/1.1 202"));
    }
    let denied = server.ask("POST /reports HTTP/1.1");
    assert!(denied.starts_with("HTTP/1.1 429") && denied.contains("\"violated-policies\":[\"reports\"]"), "{denied}");
    assert!(denied.contains("\r\nratelimit-policy: \"site\";q=100;w=60, \"reports\";q=5;w=3600\r\n"), "{denied}");
    let hello = server.ask("GET / HTTP/1.1");
    assert!(hello.ends_with("\r\n\r\nhello\n") && hello.contains("\r\nratelimit: \"site\";a="), "{hello}");
}

#[test]
fn scripts_on_other_sites_can_read_refusals_and_preflights_cost_nothing() {
    let server = Server::start();
    let origin = "origin: https://example.com";
    for _ in 0..200 {
        let preflight = format!("OPTIONS /reports HTTP/1.1\r\n{origin}\r\naccess-control-request-method: POST");
        assert!(server.ask(&preflight).starts_with("HTTP/1.1 200"));
    }
    for status in [202, 202, 202, 202, 202, 429] {
        let answer = server.ask(&format!("POST /reports HTTP/1.1\r\n{origin}"));
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
        assert!(answer.contains("\r\naccess-control-allow-origin: *\r\n"), "{answer}");
        assert!(answer.contains("\r\naccess-control-expose-headers: retry-after,ratelimit,ratelimit-policy\r\n"));
    }
}

#[test]
fn the_quick_start_is_the_program_of_its_page_and_needs_only_the_crates_listed_there() {
    let (page, source) = (include_str!("../../../docs/quickstart/rust.md"), include_str!("../src/quickstart.rs"));
    let program = &source[source.find("use ").unwrap()..];
    assert!(page.contains(&format!("```rust,no_run\n{program}```")), "the page has another program");
    let dependencies = include_str!("../Cargo.toml").lines().skip_while(|line| *line != "[dependencies]").skip(1);
    let names = dependencies.map_while(|line| Some(line.split_once(" = ")?.0));
    let used: BTreeSet<_> = names.filter(|name| program.contains(&name.replace('-', "_"))).collect();
    assert_eq!(used, page.lines().filter_map(|line| line.strip_prefix("cargo add ")?.split(' ').next()).collect());
}

#[test]
fn the_quick_start_denies_the_sixth_request() {
    let server = Server::quick_start(None);
    assert_eq!(server.six_statuses(), "200 200 200 200 200 429");
    assert!(server.ask("GET / HTTP/1.1").contains("\r\nratelimit-policy: \"api\";q=5;w=60\r\n"));
}

/// The program of the page has the default deadline.
#[test]
#[ignore = "burst"]
fn the_quick_start_keeps_its_counters_in_redis_and_limits_locally_without_it() {
    let redis = redis::Server::start("redis-server", &[]);
    let url = redis.url();
    assert_eq!(Server::quick_start(Some(&url)).six_statuses(), "200 200 200 200 200 429");
    assert_eq!(Server::quick_start(Some(&url)).six_statuses(), "429 429 429 429 429 429");
    drop(redis);
    assert_eq!(Server::quick_start(Some(&url)).six_statuses(), "200 200 200 200 200 429");
}
