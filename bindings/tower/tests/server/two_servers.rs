//! A concurrency limit that two servers share in Redis. The test decides in which order Redis gets their commands.
#![cfg(feature = "redis")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may do it too")]

use crate::concurrency::{ada, hello, open, until_free};
use crate::world::{DEADLINE, get, serve};
use ratelimit_any::Options;
use ratelimit_testkit::redis::Server;
use ratelimit_tower::ConcurrencyLayer;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// How the script's argument starts for a put and for a drop.
const LEASE_COMMANDS: [&[u8]; 2] = [b"\r\nP\x01", b"\r\nD\x01"];

/// A lease command on its way to Redis. Dropping this lets it pass.
type HeldCommand = oneshot::Sender<()>;

struct WebServer {
    address: SocketAddr,
    commands: mpsc::UnboundedReceiver<HeldCommand>,
}

impl WebServer {
    async fn start(redis_port: u16) -> WebServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (_, limit) = open(Options::new().address(&format!("redis://{}", listener.local_addr().unwrap())));
        let (sender, commands) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, redis_port, sender.clone()));
            }
        });
        WebServer { address: serve(hello().layer(ConcurrencyLayer::new(limit, ada()))).await, commands }
    }

    async fn next_command(&mut self) -> HeldCommand {
        timeout(DEADLINE, self.commands.recv()).await.unwrap().unwrap()
    }
}

async fn relay(client: TcpStream, redis_port: u16, commands: mpsc::UnboundedSender<HeldCommand>) -> io::Result<()> {
    let (from_client, mut to_client) = client.into_split();
    let (mut from_redis, mut to_redis) = TcpStream::connect(("127.0.0.1", redis_port)).await?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_redis, &mut to_client).await });
    let (mut from_client, mut bytes) = (BufReader::new(from_client), Vec::new());
    loop {
        let byte = from_client.read_u8().await?;
        bytes.push(byte);
        if LEASE_COMMANDS.iter().any(|start| bytes.ends_with(start)) {
            let (held, dropped) = oneshot::channel();
            let _ = commands.send(held);
            let _ = dropped.await;
        }
        to_redis.write_u8(byte).await?;
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_request_that_overtakes_the_release_of_the_previous_one_is_allowed() {
    let port = ratelimit_testkit::free_port();
    let redis = Server::start_at(port, "redis-server", &[]);
    let (jobs, _) = open(Options::new().address(&redis.url()));
    let (mut first, mut second) = (WebServer::start(port).await, WebServer::start(port).await);

    let response = tokio::spawn(get(first.address, "/"));
    drop(first.next_command().await);
    assert_eq!(response.await.unwrap().status, 200);
    let release = first.next_command().await;

    let response = tokio::spawn(get(second.address, "/"));
    drop(second.next_command().await);
    let repeated_check = second.next_command().await;
    assert_eq!(jobs.in_flight("ada").await, 1);
    drop(release);
    until_free(&jobs).await;
    drop(repeated_check);
    assert_eq!(response.await.unwrap().status, 200);
}
