//! Failovers behind a TCP proxy that keeps the connections to a hung server open. The tests move tokio's clock.

use crate::host_of;
use ratelimit_core::driver::{Operation, Query, Times};
use ratelimit_core::{AsKey, Policy};
use ratelimit_postgres::{Postgres, inspect};
use ratelimit_shared::{BackendContext, Store};
use ratelimit_testkit::{PostgresServer, until};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{Instant, advance, pause, resume};

const DEADLINE_MS: u64 = 2_000;
/// `AuthenticationOk` and `ReadyForQuery`.
const LOGGED_IN: &[u8] = b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I";
const TERMINATE: &[u8] = b"X\0\0\0\x04";

/// What a new connection finds behind the proxy.
#[derive(Clone)]
enum Upstream {
    /// A real server.
    Healthy(String),
    HangsInLogin,
    HangsInQuery,
    /// Answers no query, but closes after `Terminate`.
    PoolerOfHungServer,
    Silent,
    Absent,
}

struct Proxy {
    host: String,
    upstream: watch::Sender<Upstream>,
    accepted: Arc<Mutex<Vec<Instant>>>,
}

impl Proxy {
    async fn start() -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let proxy = Proxy { host, upstream: watch::Sender::new(Upstream::Absent), accepted: Arc::default() };
        let (upstream, accepted) = (proxy.upstream.clone(), Arc::clone(&proxy.accepted));
        tokio::spawn(async move {
            loop {
                let (client, _) = listener.accept().await.unwrap();
                accepted.lock().unwrap().push(Instant::now());
                tokio::spawn(serve(client, upstream.borrow().clone()));
            }
        });
        proxy
    }
}

async fn serve(mut client: TcpStream, upstream: Upstream) -> io::Result<()> {
    client.set_nodelay(true)?;
    match upstream {
        Upstream::Healthy(host) => {
            let mut server = TcpStream::connect(host).await?;
            return copy_bidirectional(&mut client, &mut server).await.map(drop);
        }
        Upstream::HangsInLogin => decline_tls(&mut client).await?,
        Upstream::HangsInQuery => accept_login(&mut client).await?,
        Upstream::PoolerOfHungServer => {
            accept_login(&mut client).await?;
            let mut received = Vec::new();
            while !received.ends_with(TERMINATE) {
                received.push(client.read_u8().await?);
            }
            return Ok(());
        }
        Upstream::Silent => {}
        Upstream::Absent => return Ok(()),
    }
    copy(&mut client, &mut sink()).await.map(drop)
}

async fn decline_tls(client: &mut TcpStream) -> io::Result<()> {
    client.read_u64().await?;
    client.write_all(b"N").await
}

async fn accept_login(client: &mut TcpStream) -> io::Result<()> {
    decline_tls(client).await?;
    client.read_u32().await?;
    client.write_all(LOGGED_IN).await
}

/// A limit whose store is behind the proxy.
struct Deployment {
    proxy: Proxy,
    url: String,
}

impl Deployment {
    async fn start(url: &str) -> Deployment {
        let proxy = Proxy::start().await;
        let url = url.replace(host_of(url), &proxy.host);
        Deployment { proxy, url }
    }

    async fn without_server() -> Deployment {
        Deployment::start("postgres://app@proxy/app").await
    }

    /// Starts a peek at once, and returns whether the store decides it. Each has a new store, because a store's
    /// backoff after a failure follows the real clock.
    fn peek(&self) -> impl Future<Output = bool> + use<> {
        let store = Postgres::existing(&self.url).unwrap();
        let policies = Policy::parse_stack("5/day").unwrap();
        let backend = store.open_backend("api", &policies, BackendContext::new(&store, None, false)).unwrap();
        let peek = Query::Apply(Operation::Decide { key: "ada".as_key(), cost: 1, take: false });
        let sent = backend.send(peek, Times { at_ms: None, deadline_ms: DEADLINE_MS, send_until_ms: u64::MAX });
        async { sent.into_task().await.is_ok() }
    }

    /// Switches the proxy, and makes one call at a time. Returns the seconds at which the store has connected. A real
    /// server needs real time, so a connection to it ends the run.
    async fn run(&self, upstream: Upstream, seconds: u64) -> Vec<u64> {
        let is_real = matches!(upstream, Upstream::Healthy(_));
        self.proxy.upstream.send_replace(upstream);
        let accepted = || self.proxy.accepted.lock().unwrap();
        accepted().clear();
        let began = Instant::now();
        let mut call = tokio::spawn(self.peek());
        for _ in 0..4 * seconds {
            if call.is_finished() {
                call = tokio::spawn(self.peek());
            }
            // Each turn polls the sockets.
            for _ in 0..8 {
                yield_now().await;
            }
            if is_real && !accepted().is_empty() {
                break;
            }
            advance(Duration::from_millis(250)).await;
        }
        accepted().iter().map(|at| (*at - began).as_secs()).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_hung_connection_is_replaced_after_one_minute_and_after_four_more() {
    for (upstream, minutes) in [(Upstream::HangsInLogin, &[0, 1, 5][..]), (Upstream::HangsInQuery, &[0, 0, 1, 5])] {
        let connected = Deployment::without_server().await.run(upstream, 10 * 60).await;
        assert_eq!(Vec::from_iter(connected.iter().map(|seconds| seconds / 60)), minutes, "{connected:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replacement_that_keeps_no_client_slot_is_repeated_within_seconds() {
    for upstream in [Upstream::Absent, Upstream::Silent, Upstream::PoolerOfHungServer] {
        let deployment = Deployment::without_server().await;
        deployment.run(Upstream::HangsInQuery, 50).await;
        let connected = deployment.run(upstream, 120).await;
        assert!(connected.last() > Some(&100), "{connected:?}");
        assert!(connected.windows(2).all(|pair| (1..20).contains(&(pair[1] - pair[0]))), "{connected:?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "needs postgres"]
async fn each_failover_is_followed_and_the_pause_starts_over() {
    let server = PostgresServer::start(&[]);
    server.run(inspect::migration().split("--").next().unwrap());
    let deployment = Deployment::start(&server.url).await;
    for hung in [Upstream::HangsInQuery, Upstream::HangsInLogin] {
        for (hang_s, followed_s) in [(100, 310), (16, 70)] {
            deployment.run(hung.clone(), hang_s).await;
            let healthy = Upstream::Healthy(host_of(&server.url).into());
            assert!(!deployment.run(healthy, followed_s - hang_s).await.is_empty(), "after a hang of {hang_s} s");
            resume();
            until("the store decides", async || deployment.peek().await).await;
            until("only the proxy runs", async || Handle::current().metrics().num_alive_tasks() == 1).await;
            pause();
        }
    }
}
