//! Listing reads a page of keys with one command, and finds every key where that does not work.

use crate::cluster::start_cluster;
use crate::{open, policies};
use futures_util::future::try_join_all;
use ratelimit_core::AsKey;
use ratelimit_redis::Redis;
use ratelimit_redis::list::list_keys;
use ratelimit_testkit::redis::{Server, valkey};
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

const LIMIT: &str = "sliding 1000/day; bucket 1000 + 1/day";
const KEYS: u32 = 500;

/// Takes as many permits from each key as its name says.
async fn fill(url: &str) {
    let counts = open(url, "api", LIMIT);
    try_join_all((1..=KEYS).map(|key| counts.decide(key.to_string().as_key(), None, key, true))).await.unwrap();
}

async fn assert_listed(url: &str) {
    let (redis, policies, mut found) = (Redis::new(url).unwrap(), policies(LIMIT), BTreeMap::new());
    let listed = list_keys(
        &redis,
        "api",
        [&policies; 2],
        20_000,
        |_, key, usage| {
            found.insert(str::from_utf8(key).unwrap().parse().unwrap(), Vec::from_iter(usage.iter().map(|it| it.used)));
        },
        |_, _| (),
    );
    listed.await.unwrap();
    assert_eq!(found, (1..=KEYS).map(|key| (key, vec![key; 2])).collect());
}

async fn a_cluster_reads_whole_pages(program: &str) {
    let nodes = start_cluster(program, 3).await;
    let url = format!("redis+cluster://127.0.0.1:{}", nodes[0].port);
    fill(&url).await;
    for node in &nodes {
        node.run("CONFIG RESETSTAT");
    }
    assert_listed(&url).await;
    for node in &nodes {
        let scripts = node.number("cmdstat_eval:calls=") + node.number("cmdstat_evalsha:calls=");
        assert!(scripts <= 2 * node.number("cmdstat_scan:calls="), "{scripts}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_redis_cluster_reads_whole_pages() {
    a_cluster_reads_whole_pages("redis-server").await;
}

#[tokio::test]
#[ignore = "needs valkey"]
async fn a_valkey_cluster_reads_whole_pages() {
    a_cluster_reads_whole_pages(&valkey()).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn keys_are_read_one_by_one_if_a_page_is_rejected() {
    let server = Server::start("redis-server", &[]);
    fill(&server.url()).await;
    server.run("ACL SETUSER default -eval");
    assert_listed(&server.url()).await;
}

/// Starts a proxy that sends the commands for pages to `other`, and all others to `owner`. Returns its URL.
fn start_proxy(owner: &Server, other: &Server) -> String {
    let (listener, ports) = (TcpListener::bind("127.0.0.1:0").unwrap(), [owner.port, other.port]);
    let url = format!("redis://{}", listener.local_addr().unwrap());
    let relay = move |mut client: TcpStream| -> io::Result<()> {
        let mut servers = ports.map(|port| TcpStream::connect(("127.0.0.1", port)).unwrap());
        for server in &servers {
            let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
            thread::spawn(move || io::copy(&mut from, &mut to));
        }
        let (mut bytes, mut has_scanned) = (vec![0; 65536], false);
        while let length @ 1.. = client.read(&mut bytes)? {
            let text = String::from_utf8_lossy(&bytes[..length]);
            // Pages are read on the connection of the scan.
            let is_scan = text.contains("\r\nSCAN\r\n");
            has_scanned |= is_scan;
            servers[usize::from(has_scanned && !is_scan)].write_all(&bytes[..length])?;
        }
        Ok(())
    };
    thread::spawn(move || listener.incoming().flatten().for_each(|client| drop(thread::spawn(move || relay(client)))));
    url
}

#[tokio::test]
#[ignore = "needs redis"]
async fn keys_are_read_one_by_one_if_a_page_reaches_another_shard() {
    let [owner, other] = [(); 2].map(|()| Server::start("redis-server", &[]));
    fill(&owner.url()).await;
    assert_listed(&start_proxy(&owner, &other)).await;
    assert!(other.number("cmdstat_eval:calls=") > 0);
}
