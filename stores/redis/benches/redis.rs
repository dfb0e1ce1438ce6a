//! Decisions through Redis with 64 in flight, beside the least that a script can do and beside other rate limiters.

use ratelimit_bench::{at_most, note, write};
use ratelimit_core::Policy;
use ratelimit_redis::Redis;
use ratelimit_shared::Shared;
use std::error::Error;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;
use tokio::runtime::Runtime;

const IN_FLIGHT: u32 = 64;
const CALLS: u32 = IN_FLIGHT * 300;
const CLIENTS: u32 = 1000;
const JOIN_KEYS: &str = "?join_keys=true";

struct Server {
    process: Child,
    port: u16,
}

impl Server {
    fn start() -> io::Result<Server> {
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let mut command = Command::new("redis-server");
        command.args(["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]);
        let server = Server { process: command.stdout(Stdio::null()).spawn()?, port };
        for _ in 0..500 {
            sleep(Duration::from_millis(10));
            if TcpStream::connect(("127.0.0.1", port)).is_ok() {
                return Ok(server);
            }
        }
        Err(io::Error::other("redis-server does not answer"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}

/// A limiter of another language. For each number that it reads, it makes so many calls and writes a line.
struct Peer {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Peer {
    fn start(program: &Path, script: &str, port: u16) -> io::Result<Peer> {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("benches").join(script);
        let mut command = Command::new(program);
        command.arg(script).arg(port.to_string()).arg(IN_FLIGHT.to_string()).arg(CLIENTS.to_string());
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let (input, output) = (process.stdin.take(), process.stdout.take().map(BufReader::new));
        let none = || io::Error::other("the process has no pipes");
        Ok(Peer { process, input: input.ok_or_else(none)?, output: output.ok_or_else(none)? })
    }

    fn call(&mut self, calls: u32) {
        let mut line = String::new();
        let done = writeln!(self.input, "{calls}").and_then(|()| self.output.read_line(&mut line));
        assert!(done.is_ok() && line.trim() == "done", "the other limiter failed: {line}");
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}

/// Makes all calls, `IN_FLIGHT` at a time.
fn run<F: Future<Output = ()> + Send>(runtime: &Runtime, call: impl Fn(u32) -> F + Clone + Send + 'static) {
    runtime.block_on(async {
        let each = |first: u32| {
            let call = call.clone();
            tokio::spawn(async move {
                for index in (first..CALLS).step_by(IN_FLIGHT as usize) {
                    call(index % CLIENTS).await;
                }
            })
        };
        for task in (0..IN_FLIGHT).map(each).collect::<Vec<_>>() {
            task.await.expect("a call does not panic");
        }
    });
}

fn main() -> Result<(), Box<dyn Error>> {
    let runtime = Runtime::new()?;
    let server = match Server::start() {
        Ok(server) => server,
        Err(error) => {
            note(&format!("not measured: redis-server cannot be started: {error}"));
            return Ok(());
        }
    };
    let url = format!("redis://127.0.0.1:{}", server.port);
    let open = |limit: &str, options: &str| -> Result<Arc<Shared>, Box<dyn Error>> {
        Ok(Arc::new(Shared::new(&Policy::parse_stack(limit)?, "bench", &Redis::new(&format!("{url}{options}"))?)?))
    };
    let check = |limiter: &Arc<Shared>| {
        let limiter = limiter.clone();
        run(&runtime, move |client| {
            let limiter = limiter.clone();
            async move { assert!(!limiter.check(format!("203.0.113.{client}")).await.degraded) }
        });
    };

    // The least that a client can do: a script that returns a number.
    let client = redis::Client::open(url.as_str())?;
    let connection = runtime.block_on(client.get_multiplexed_async_connection())?;
    let hash: String =
        runtime.block_on(redis::cmd("SCRIPT").arg("LOAD").arg("return 1").query_async(&mut connection.clone()))?;
    let bare = || {
        let (connection, hash) = (connection.clone(), hash.clone());
        run(&runtime, move |client| {
            let (mut connection, mut command) = (connection.clone(), redis::cmd("EVALSHA"));
            command.arg(&hash).arg(1).arg(format!("203.0.113.{client}"));
            async move { assert_eq!(command.query_async::<u32>(&mut connection).await, Ok(1)) }
        });
    };
    let mut ratios = Vec::new();
    for (name, limit) in [
        ("redis-window-joined-beside-bare-script", "4000000000/hour"),
        ("redis-bucket-joined-beside-bare-script", "bucket 1000000 + 1000000/s"),
        ("redis-sliding-joined-beside-bare-script", "sliding 100000/s"),
    ] {
        let limiter = open(limit, JOIN_KEYS)?;
        ratios.push(at_most(name, 1.0 / 0.9, CALLS, || check(&limiter), bare));
    }

    for (name, bound, options, program, script) in [
        ("redis-beside-rate-limiter-flexible", 0.7, "", "REDIS_BENCH_NODE", "flexible.mjs"),
        ("redis-joined-beside-rate-limiter-flexible", 0.41, JOIN_KEYS, "REDIS_BENCH_NODE", "flexible.mjs"),
        ("redis-beside-limits", 0.25, "", "REDIS_BENCH_PYTHON", "limits_async.py"),
    ] {
        let limiter = open("4000000000/hour", options)?;
        let Some(program) = std::env::var_os(program) else {
            note(&format!("not measured: {name}. Run make bench-shared"));
            continue;
        };
        let mut peer = Peer::start(Path::new(&program), script, server.port)?;
        ratios.push(at_most(name, bound, CALLS, || check(&limiter), || peer.call(CALLS)));
    }
    write("redis", &ratios)?;
    Ok(())
}
