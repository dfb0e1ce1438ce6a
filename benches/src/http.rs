//! CPU time of an axum server for a whole request, with our layer and with tower_governor's. Both send headers.
//!
//! Each server is a process with one thread on one core. The client runs on another core. A round measures each server
//! in turn, in changing order, and reads its CPU time from the system. No limit is reached.

use crate::process::Process;
use crate::rounds::{report, rounds};
use axum::Router;
use axum::routing::get;
use ratelimit_tower::{ClientOptions, Handle, KeyFrom, OpenError, RateLimitLayer};
use std::io::{Error, Result};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tower_governor::GovernorLayer;
use tower_governor::governor::GovernorConfigBuilder;

const SERVERS: [&str; 2] = ["ours", "governor"];
const CONNECTIONS: u8 = 16;
/// Turns of each server in a round, and requests on each connection in a turn. Short turns distribute other load on the
/// machine evenly.
const TURNS: u16 = 25;
const REQUESTS: u32 = 60;

fn app(kind: &str) -> std::result::Result<Router, OpenError> {
    let app = Router::new().route("/", get(|| async { "hello" }));
    if kind == "ours" {
        let handle = Handle::open("4000000000/hour", "default", "memory://")?;
        return Ok(app.layer(RateLimitLayer::from_handle(handle, KeyFrom::ip(&ClientOptions::default())?)?));
    }
    let config = GovernorConfigBuilder::default().per_nanosecond(1).burst_size(u32::MAX).use_headers().finish();
    Ok(app.layer(GovernorLayer::new(config.expect("the quota is right"))))
}

fn on_this_thread() -> Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

#[expect(clippy::print_stdout, reason = "it prints its address")]
pub(crate) fn serve(kind: &str) -> Result<()> {
    let app = app(kind).map_err(Error::other)?;
    on_this_thread()?.block_on(async {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        println!("{}", listener.local_addr()?);
        axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await
    })
}

struct Server {
    process: Process,
    clients: Vec<TcpStream>,
}

impl Server {
    async fn start(kind: &str) -> Result<Server> {
        let (process, line) =
            Process::start(Command::new("taskset").args(["-c", "0"]).arg(env::current_exe()?).args(["serve", kind]))?;
        let address = line.parse().map_err(Error::other)?;
        let mut server = Server { process, clients: Vec::new() };
        for client in 1..=CONNECTIONS {
            let socket = TcpSocket::new_v4()?;
            // Each client has its own address.
            socket.bind((Ipv4Addr::new(127, 0, 1, client), 0).into())?;
            let stream = socket.connect(address).await?;
            stream.set_nodelay(true)?;
            server.clients.push(stream);
        }
        Ok(server)
    }

    /// Returns the CPU time of the server's thread in seconds.
    fn ran(&self) -> Result<f64> {
        let line = fs::read_to_string(format!("/proc/{}/schedstat", self.process.id()))?;
        let nanoseconds = line.split(' ').next().and_then(|word| word.parse().ok()).unwrap_or_default();
        Ok(Duration::from_nanos(nanoseconds).as_secs_f64())
    }

    /// Sends requests from all clients at once, and returns the server's CPU time for one.
    async fn measure(&mut self) -> Result<f64> {
        let before = self.ran()?;
        let asking: Vec<_> = self.clients.drain(..).map(|client| tokio::spawn(ask(client))).collect();
        for client in asking {
            self.clients.push(client.await??);
        }
        Ok((self.ran()? - before) / f64::from(REQUESTS * u32::from(CONNECTIONS)))
    }
}

/// Sends the requests of one client.
async fn ask(mut stream: TcpStream) -> Result<TcpStream> {
    let mut answer = [0; 1024];
    for _ in 0..REQUESTS {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await?;
        let mut length = 0;
        while !answer[..length].ends_with(b"hello") {
            length += match stream.read(&mut answer[length..]).await? {
                0 => return Err(Error::other("the server ended the connection")),
                count => count,
            };
        }
        assert!(answer.starts_with(b"HTTP/1.1 200"), "a limit was reached");
    }
    Ok(stream)
}

/// Measures each server in all its turns, and returns its CPU time for one request.
async fn round(servers: &mut [Server], turns: u16) -> Result<[f64; SERVERS.len()]> {
    let mut times = [0.0; SERVERS.len()];
    for turn in 0..usize::from(turns) {
        for at in [turn % 2, 1 - turn % 2] {
            times[at] += servers[at].measure().await? / f64::from(turns);
        }
    }
    Ok(times)
}

async fn compare() -> Result<()> {
    for _ in 0..rounds() {
        // New processes in each round: their memory layout changes the result by some percent.
        let mut servers = Vec::new();
        for kind in SERVERS {
            servers.push(Server::start(kind).await?);
        }
        round(&mut servers, TURNS / 4).await?;
        let [ours, theirs] = round(&mut servers, TURNS).await?;
        report("Rust, whole axum request", "tower_governor", "s", ours, Some(theirs));
    }
    Ok(())
}

pub(crate) fn run() -> Result<()> {
    on_this_thread()?.block_on(compare())
}
