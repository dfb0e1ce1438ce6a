//! The catalog of a name's policy strings. `stores/shared/tests/shared/catalog.rs` has the rules that all stores share.

use crate::deadlines::options;
use crate::{policies, until};
use futures_util::future::join_all;
use ratelimit_any::Handle;
use ratelimit_core::driver::stack_text;
use ratelimit_redis::{Redis, catalog};
use ratelimit_shared::catalog::{Catalog, header, updated};
use ratelimit_shared::{hex, identity, wall_clock_ms};
use ratelimit_testkit::redis::Server;
use redis::{Client, cmd};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

const DAY_MS: u64 = 86_400_000;
const OLD: &str = "fixed 100/minute; fixed 10000/month";
const NEW: &str = "fixed 200/minute; fixed 10000/month";
/// The catalog of the name `login` in version 1: its key, and the value of the field `c`.
const KEY: &str = "rl1:.catalog:login:4cede753f6e87bdf";
const FIXTURE: &str = include_str!("version-1-catalog.txt");

/// Returns a limiter and its warnings, which must come on this thread.
fn open(url: &str, name: &str, limit: &str) -> (Handle, Receiver<String>) {
    let ((sender, warnings), caller) = (channel(), thread::current().id());
    let options = options(url).name(name).on_warning(move |text| {
        assert_eq!(thread::current().id(), caller);
        let _ = sender.send(text.to_owned());
    });
    (options.open_str(limit).unwrap(), warnings)
}

/// Makes one check, as a short-lived process does, and returns its warnings.
async fn run(url: &str, name: &str, limit: &str) -> Vec<String> {
    let (limiter, warnings) = open(url, name, limit);
    let decision = limiter.check("ada").await;
    assert!(decision.is_allowed() && !decision.degraded, "{:?}", warnings.try_recv());
    warnings.try_iter().collect()
}

async fn listed(url: &str, name: &str) -> Vec<String> {
    let entries = catalog::read(&Redis::new(url).unwrap(), name, 20_000).await.unwrap();
    entries.iter().map(|entry| stack_text(&entry.policies)).collect()
}

fn set(server: &Server, text: &str) {
    let mut connection = Client::open(server.url()).unwrap().get_connection().unwrap();
    cmd("HSET").arg(KEY).arg("c").arg(text).exec(&mut connection).unwrap();
}

fn get(server: &Server) -> String {
    cmd("HGET").arg(KEY).arg("c").query(&mut Client::open(server.url()).unwrap().get_connection().unwrap()).unwrap()
}

fn days_to_live(server: &Server) -> u64 {
    server.run(&format!("PTTL {KEY}"))[1..].parse::<u64>().unwrap().div_ceil(DAY_MS)
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_first_call_warns_of_an_edit_under_the_documented_acl() {
    let server = Server::start("redis-server", &[]);
    server.add_documented_user();
    let url = format!("redis://limits:password@127.0.0.1:{}/2", server.port);
    assert_eq!(run(&url, "a*\n{b}", OLD).await, [""; 0]);
    let [warning] = &run(&url, "a*\n{b}", NEW).await[..] else { panic!("not one warning") };
    assert!(warning.ends_with(&format!("write shared(\"{OLD}\", ...).with_limits(\"{NEW}\")")), "{warning}");
    assert_eq!(listed(&url, "a*\n{b}").await, [NEW, OLD]);
    assert_eq!(run(&url, "a*\n{c}", "5/day").await, [""; 0]);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn only_the_first_call_writes_and_clear_leaves_it() {
    let server = Server::start("redis-server", &[]);
    let (limiter, _) = open(&server.url(), "login", OLD);
    assert_eq!(server.run("DBSIZE"), ":0");
    let _ = limiter.peek("ada").await.unwrap();
    limiter.clear().await.unwrap();
    assert_eq!((listed(&server.url(), "login").await, days_to_live(&server)), (vec![OLD.to_owned()], 32));
    server.run("FLUSHALL");
    let _ = limiter.peek("ada").await.unwrap();
    assert_eq!(server.run("DBSIZE"), ":0");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn it_returns_after_a_restart_without_data() {
    let server = Server::start("redis-server", &[]);
    let ((limiter, _), port) = (open(&server.url(), "login", OLD), server.port);
    assert!(!limiter.check("ada").await.degraded);
    drop(server);
    let server = Server::start_at(port, "redis-server", &[]);
    until("the store decides", async || !limiter.check("ada").await.degraded).await;
    // The first call may have been the one that found the connection closed.
    let _ = limiter.peek("ada").await.unwrap();
    until("the entry returns without a further call", async || listed(&server.url(), "login").await == [OLD]).await;
}

/// Returns how often a server has executed a command, also within scripts.
fn calls_of(server: &Server, command: &str) -> u64 {
    let mut connection = Client::open(server.url()).unwrap().get_connection().unwrap();
    let stats: String = cmd("INFO").arg("commandstats").query(&mut connection).unwrap();
    let calls = stats.split_once(&format!("cmdstat_{command}:calls="));
    calls.map_or(0, |(_, rest)| rest.split_once(',').unwrap().0.parse().unwrap())
}

/// Lets 20 limiters reconnect to these primaries: first with all data, then after each way of losing some.
async fn is_written_again_only_after_a_loss(url: &str, primaries: &[Server]) {
    let options = options(url);
    let open = |number| options.clone().name(&format!("tenant{number}")).open_str(OLD).unwrap();
    let limiters = Vec::from_iter((0..20).map(open));
    let total = |count: fn(&Server) -> u64| primaries.iter().map(count).sum::<u64>();
    let keys = || total(|server| server.run("DBSIZE")[1..].parse().unwrap());
    // A peek writes nothing itself.
    let use_all = async || {
        let mut is_decided = true;
        for limiter in &limiters {
            is_decided &= !limiter.peek("ada").await.unwrap().degraded;
        }
        is_decided
    };
    until("all are written", async || use_all().await && keys() == 20).await;
    for _ in 0..3 {
        primaries.iter().for_each(|server| drop(server.run("CLIENT KILL TYPE normal")));
        until("all have reconnected", use_all).await;
    }
    assert_eq!(total(|server| calls_of(server, "hset")), 20, "{url}");

    // As after a restart from a snapshot.
    let loses_newest = format!("DEL rl1:.catalog:tenant19:{}", hex(&identity("tenant19", &[])[..8]));
    for loss in [&loses_newest, "FLUSHALL"] {
        for server in primaries {
            server.run(loss);
            server.run("CLIENT KILL TYPE normal");
            until("the entries return", async || use_all().await && keys() == 20).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_reconnect_writes_only_after_a_loss() {
    let server = [Server::start("redis-server", &[])];
    is_written_again_only_after_a_loss(&server[0].url(), &server).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn through_a_sentinel_a_reconnect_writes_only_after_a_loss() {
    let server = [Server::start("redis-server", &[])];
    let sentinel = Server::start_sentinel("redis-server", &server[0]);
    is_written_again_only_after_a_loss(&format!("redis+sentinel://127.0.0.1:{}/main", sentinel.port), &server).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn in_a_cluster_a_reconnect_writes_only_after_a_loss_on_any_node() {
    let nodes = start_cluster(["0 8191", "8192 16383"]).await;
    is_written_again_only_after_a_loss(&format!("redis+cluster://127.0.0.1:{}", nodes[0].port), &nodes).await;
}

/// Starts two nodes with these ranges of slots.
async fn start_cluster(ranges: [&str; 2]) -> [Server; 2] {
    let buses = [(); 2].map(|()| ratelimit_testkit::free_port().to_string());
    let start = |bus| Server::start("redis-server", &["--cluster-enabled", "yes", "--cluster-port", bus]);
    let nodes = [start(&buses[0]), start(&buses[1])];
    for (node, range) in nodes.iter().zip(ranges) {
        node.run(&format!("CLUSTER ADDSLOTSRANGE {range}"));
    }
    nodes[0].run(&format!("CLUSTER MEET 127.0.0.1 {} {}", nodes[1].port, buses[1]));
    for node in &nodes {
        node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    }
    nodes
}

#[tokio::test]
#[ignore = "needs redis"]
async fn version_1_is_read_and_written() {
    let server = Server::start("redis-server", &[]);
    let now_ms = wall_clock_ms();
    // Only the dates are replaced, or the entries would have expired.
    let recent = FIXTURE.replace("1767225600000", &now_ms.to_string());
    set(&server, &recent.replace("1767139200000", &(now_ms - DAY_MS).to_string()));
    assert_eq!(listed(&server.url(), "login").await, [NEW, "bucket 10 + 1/hour"]);
    set(&server, FIXTURE);
    run(&server.url(), "login", NEW).await;
    let written = get(&server);
    let written_ms = Catalog::parse(written.as_bytes()).unwrap().entries[0].last_used_ms;
    assert_eq!(written, FIXTURE.replace("1767225600000", &written_ms.to_string()));
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_script_writes_what_the_shared_rule_does() {
    let (server, start) = (Server::start("redis-server", &[]), header("login"));
    let full = String::from_iter((0..20).map(|limit| format!("5 6 fixed {limit}/day\n")));
    let damaged = format!("{start}\n7 x y\n1 2 leaky 5/s\n 3 4 z\n{0} {0} 1/s\n8 9 cut", "9".repeat(400));
    for (limit, old) in (1..).zip([start.clone() + &full, damaged, header("other") + &full, "?".into()]) {
        set(&server, &old);
        let limit = format!("{limit}/day");
        run(&server.url(), "login", &limit).await;
        let written_ms = Catalog::parse(get(&server).as_bytes()).unwrap().entries[0].last_used_ms;
        assert_eq!(get(&server), updated(old.as_bytes(), "login", &policies(&limit), written_ms));
        assert!(days_to_live(&server) >= 2);
    }
    server.run(&format!("SET {KEY} another-type"));
    run(&server.url(), "login", OLD).await;
    assert_eq!(listed(&server.url(), "login").await, [OLD]);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_key_lasts_as_long_as_its_longest_entry_and_not_as_a_wrong_date() {
    let server = Server::start("redis-server", &[]);
    set(&server, &updated(&[], "login", &policies(OLD), wall_clock_ms() - 2 * DAY_MS));
    assert_eq!((run(&server.url(), "login", "5/second").await, days_to_live(&server)), (vec![], 30));
    set(&server, &updated(&[], "login", &policies(OLD), wall_clock_ms() + 365 * DAY_MS));
    assert_eq!(run(&server.url(), "login", "6/second").await, [""; 0]);
    assert!((32..=33).contains(&days_to_live(&server)));
    assert_eq!(listed(&server.url(), "login").await, [OLD, "fixed 6/second"]);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn concurrent_writers_lose_no_entry() {
    let (server, limits) = (Server::start("redis-server", &[]), Vec::from_iter((1..=16).map(|n| format!("{n}/day"))));
    let url = server.url();
    let warnings = join_all(limits.iter().map(|limit| run(&url, "login", limit))).await;
    assert_eq!(listed(&url, "login").await.len(), 16);
    assert!(warnings.concat().len() <= 1, "{warnings:?}");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_catalog_that_is_denied_is_no_failure_and_is_written_later() {
    let server = Server::start("redis-server", &[]);
    server.run("ACL SETUSER ada on >password ~rl1:login:* +@all");
    let (limiter, warnings) = open(&format!("redis://ada:password@127.0.0.1:{}", server.port), "login", OLD);
    assert!(!limiter.check("ada").await.degraded);
    assert_eq!(server.run("DBSIZE"), ":1");
    server.run("ACL SETUSER ada ~rl1:*");
    until("it is written", async || !limiter.peek("ada").await.unwrap().degraded && server.run("DBSIZE") == ":2").await;
    assert_eq!(warnings.try_recv().ok(), None);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_full_server_still_shows_the_edit() {
    let server = Server::start("redis-server", &[]);
    run(&server.url(), "login", OLD).await;
    server.run("CONFIG SET maxmemory 1");
    let (limiter, warnings) = open(&server.url(), "login", NEW);
    assert!(!limiter.peek("ada").await.unwrap().degraded);
    assert!(warnings.try_recv().unwrap().contains(OLD));
    assert_eq!(listed(&server.url(), "login").await, [OLD]);
}

#[tokio::test]
#[ignore = "needs twemproxy"]
async fn it_works_behind_a_proxy_and_through_a_sentinel() {
    let servers = [(); 2].map(|()| Server::start("redis-server", &[]));
    let (proxy, sentinel) = (Server::start_twemproxy(&servers), Server::start_sentinel("redis-server", &servers[0]));
    let through_sentinel = format!("redis+sentinel://127.0.0.1:{}/main/1", sentinel.port);
    for url in [proxy.url(), through_sentinel] {
        run(&url, "login", OLD).await;
        assert_eq!((run(&url, "login", NEW).await.len(), listed(&url, "login").await.len()), (1, 2), "{url}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn in_a_cluster_no_check_waits_for_the_node_of_the_catalog() {
    let slot = ratelimit_redis_script::key::slot(KEY.as_bytes());
    let nodes = start_cluster([&format!("0 {} {} 16383", slot - 1, slot + 1), &format!("{slot} {slot}")]).await;
    let url = format!("redis+cluster://127.0.0.1:{}", nodes[0].port);
    run(&url, "login", OLD).await;
    nodes[1].wait_for("DBSIZE", ":1").await;
    nodes[1].signal("STOP");
    let (limiter, warnings) = open(&url, "login", NEW);
    assert!(!limiter.check("ada").await.degraded);
    nodes[1].signal("CONT");
    let has_warned = async || limiter.peek("ada").await.is_ok() && warnings.try_iter().any(|text| text.contains(OLD));
    until("a later call warns", has_warned).await;
}
