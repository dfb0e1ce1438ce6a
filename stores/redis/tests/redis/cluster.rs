//! Clusters whose servers fail and whose slots move while limiters use them.

use crate::deadlines::{long_and_default, under_allow};
use crate::tls::Certificates;
use crate::{Direct, open, take, until};
use ratelimit_core::{AsKey, DecidedBy};
use ratelimit_shared::StoreError;
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::{Server, valkey};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const KEYS: usize = 60;
const LIMIT: u32 = 40;
/// A key of the first server, its slot, and a key of the third.
const FIRST: &str = "b";
const SLOT: u16 = 3300;
const THIRD: &str = "a";

fn last_line(server: &Server, command: &str) -> String {
    server.run(command).lines().last().unwrap().to_owned()
}

/// Starts a cluster. Three nodes have the slots. A fourth is the replica of the first.
pub(crate) async fn start_cluster(program: &str, size: usize) -> Vec<Server> {
    let node = |_| Server::start(program, &["--cluster-enabled", "yes", "--cluster-port", &free_port().to_string()]);
    let nodes: Vec<_> = (0..size).map(node).collect();
    for (node, slots) in nodes.iter().zip(["0 5460", "5461 10922", "10923 16383"]) {
        node.run(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
    }
    for (index, node) in nodes.iter().enumerate() {
        node.add_documented_user();
        node.run(&format!("CLUSTER SET-CONFIG-EPOCH {}", index + 1));
        for other in &nodes[..index] {
            other.run(&format!("CLUSTER MEET 127.0.0.1 {} {}", node.port, last_line(node, "CONFIG GET cluster-port")));
        }
    }
    for node in &nodes {
        node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    }
    if let Some(replica) = nodes.get(3) {
        replica.wait_for(&format!("CLUSTER REPLICATE {}", last_line(&nodes[0], "CLUSTER MYID")), "OK").await;
        replica.wait_for("INFO replication", "master_link_status:up").await;
    }
    nodes
}

fn url(seed: &Server) -> String {
    format!("redis+cluster://limits:password@127.0.0.1:{}", seed.port)
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_key_keeps_its_count_while_its_slot_moves() {
    let nodes = start_cluster("redis-server", 3).await;
    let [from, to, _] = &nodes[..] else { unreachable!() };
    let counts = open(&url(from), "moving", "100/360d");
    for key in [FIRST, THIRD, "", "}", "{x}", "x}y", "{", "203.0.113.7"] {
        assert_eq!(take(&counts, key).await, Ok(99));
    }
    assert!(nodes.iter().all(|node| node.number("errorstat_MOVED:count=") == 0), "each call went to its server");

    let name = last_line(from, &format!("CLUSTER GETKEYSINSLOT {SLOT} 1"));
    to.run(&format!("CLUSTER SETSLOT {SLOT} IMPORTING {}", last_line(from, "CLUSTER MYID")));
    from.run(&format!("CLUSTER SETSLOT {SLOT} MIGRATING {}", last_line(to, "CLUSTER MYID")));
    assert_eq!(take(&counts, FIRST).await, Ok(98));
    assert_eq!(from.run(&format!("MIGRATE 127.0.0.1 {} {name} 0 20000", to.port)), "+OK");
    to.run("SCRIPT FLUSH");
    assert_eq!(take(&counts, FIRST).await, Ok(97));
    for node in nodes.iter().rev() {
        node.run(&format!("CLUSTER SETSLOT {SLOT} NODE {}", last_line(to, "CLUSTER MYID")));
    }
    assert_eq!(take(&counts, FIRST).await, Ok(96));
    until("calls go straight to the new server", async || {
        from.run("CONFIG RESETSTAT");
        take(&counts, FIRST).await.is_ok() && from.number("errorstat_MOVED:count=") == 0
    })
    .await;

    let error = take(&open(&from.url(), "moving", "100/360d"), THIRD).await.unwrap_err();
    assert!(error.starts_with("MOVED") && error.contains("write redis+cluster://"), "{error}");
}

/// Assigns the empty slot of `FIRST` to the second node.
fn move_slot(nodes: &[Server]) {
    nodes[1].run("CLUSTER BUMPEPOCH");
    for node in [&nodes[1], &nodes[0], &nodes[2]] {
        assert_eq!(node.run(&format!("CLUSTER SETSLOT {SLOT} NODE {}", last_line(&nodes[1], "CLUSTER MYID"))), "+OK");
    }
}

#[tokio::test]
#[ignore = "slow, needs redis"]
async fn an_idle_client_learns_that_a_slot_has_moved() {
    let nodes = start_cluster("redis-server", 3).await;
    let counts = open(&url(&nodes[0]), "idle", "100/360d");
    assert_eq!(take(&counts, THIRD).await, Ok(99));
    move_slot(&nodes);
    let lookups = || nodes.iter().map(|node| node.number("cmdstat_cluster|slots:calls=")).sum::<u64>();
    let before = lookups();
    until("the slots are refreshed", async || lookups() > before).await;
    assert_eq!((take(&counts, THIRD).await, take(&counts, FIRST).await), (Ok(98), Ok(99)));
    assert_eq!(nodes[0].number("errorstat_MOVED:count="), 0);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_migration_to_an_unreachable_node_does_not_fail_open() {
    let mut nodes = start_cluster("redis-server", 3).await;
    let limiter = under_allow(&url(&nodes[0]), "100/360d");
    nodes[0].run(&format!("CLUSTER SETSLOT {SLOT} MIGRATING {}", last_line(&nodes[1], "CLUSTER MYID")));
    drop(nodes.remove(1));
    assert_eq!(limiter.check(FIRST).await.decided_by, DecidedBy::Local);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn nodes_that_lack_the_preferred_host_name_are_reached_by_ip() {
    let nodes = start_cluster("redis-server", 3).await;
    for node in &nodes {
        node.run("CONFIG SET cluster-preferred-endpoint-type hostname");
    }
    let counts = open(&url(&nodes[0]), "unnamed", "100/360d");
    assert_eq!(take(&counts, THIRD).await, Ok(99));
    nodes[0].run(&format!("CLUSTER SETSLOT {SLOT} MIGRATING {}", last_line(&nodes[1], "CLUSTER MYID")));
    let error = counts.decide(FIRST.as_key(), None, 1, true).await.unwrap_err();
    assert_eq!(error, StoreError::exhausted(&error), "ASK has no other source for the host");
    move_slot(&nodes);
    assert!(nodes[0].run(&format!("GET {FIRST}")).contains(" ?:"));
    assert_eq!((take(&counts, FIRST).await, nodes[1].number("db0:keys=")), (Ok(99), 1));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs valkey"]
async fn a_hung_valkey_primary_concerns_only_its_keys_until_it_is_replaced() {
    let nodes = start_cluster(&valkey(), 4).await;
    // The only node that the address names is the one that hangs.
    let [limiter, times_out] = long_and_default(&url(&nodes[0]), "100000/360d");
    assert!(!limiter.check(FIRST).await.degraded);
    nodes[0].signal("STOP");
    assert!(times_out.check_many(&[FIRST; 6], 1).await.unwrap().iter().all(|decision| decision.degraded));
    assert!(!limiter.check(THIRD).await.degraded);
    nodes[3].run("CLUSTER FAILOVER TAKEOVER");
    until("the replica decides", async || !times_out.check(FIRST).await.degraded).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_cluster_is_reached_with_tls() {
    let (certificates, bus) = (Certificates::new(), free_port().to_string());
    let options = ["--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", &bus];
    let (node, port) = certificates.serve("redis-server", &options);
    node.run("CLUSTER ADDSLOTSRANGE 0 16383");
    node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    let counts = open(&format!("rediss+cluster://127.0.0.1:{port}?{}", certificates.options()), "tls", "100/360d");
    assert_eq!(take(&counts, "ada").await, Ok(99));
}

/// Calls each key in turn until told to stop, and counts what is allowed.
async fn call_all(counts: Arc<Direct>, allowed: Arc<Vec<AtomicU32>>, is_over: Arc<AtomicU32>) {
    while is_over.load(Ordering::SeqCst) == 0 {
        for (index, allowed) in allowed.iter().enumerate() {
            // An error has an unknown outcome. Such a call must not be repeated.
            let answer = counts.decide(format!("client {index}").as_key(), None, 1, true).await;
            allowed.fetch_add(u32::from(answer.is_ok_and(|decision| decision.is_allowed())), Ordering::SeqCst);
        }
        sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_cluster_keeps_its_limits_during_a_failover() {
    let mut nodes = start_cluster("redis-server", 4).await;
    let url = format!("redis+cluster://127.0.0.1:{},127.0.0.1:{}", nodes[1].port, nodes[2].port);
    let limit = format!("{LIMIT}/360d");
    let counts = open(&url, "cluster", &limit);
    let allowed: Arc<Vec<_>> = Arc::new((0..KEYS).map(|_| AtomicU32::new(0)).collect());
    let is_over = Arc::new(AtomicU32::new(0));
    let callers: Vec<_> =
        (0..4).map(|_| tokio::spawn(call_all(counts.clone(), allowed.clone(), is_over.clone()))).collect();
    while allowed.iter().any(|allowed| allowed.load(Ordering::SeqCst) == 0) {
        sleep(Duration::from_millis(20)).await;
    }
    let lost = nodes.remove(0);
    let lost_keys = lost.run("KEYS *");
    drop(lost);
    nodes[2].run("CLUSTER FAILOVER TAKEOVER");
    // A new client sees the failover, too.
    let start = Instant::now();
    let other = open(&url, "cluster", &limit);
    let is_denied = |counts: Arc<Direct>, index: usize| async move {
        let answer = counts.decide(format!("client {index}").as_key(), None, 1, false).await;
        answer.is_ok_and(|decision| !decision.is_allowed())
    };
    for index in 0..KEYS {
        while !(is_denied(counts.clone(), index).await && is_denied(other.clone(), index).await) {
            assert!(start.elapsed() < Duration::from_secs(60), "client {index} is never denied");
            sleep(Duration::from_millis(20)).await;
        }
    }
    is_over.store(1, Ordering::SeqCst);
    for caller in callers {
        caller.await.unwrap();
    }
    let mut kept = 0;
    for (index, allowed) in allowed.iter().enumerate() {
        let allowed = allowed.load(Ordering::SeqCst);
        if lost_keys.contains(&format!("{{client {index}}}")) {
            // The replica can miss the last counts.
            assert!((1..2 * LIMIT).contains(&allowed), "client {index}: {allowed}");
        } else {
            assert!(allowed <= LIMIT, "client {index}: {allowed}");
            kept += 1;
        }
    }
    assert!((10..KEYS - 5).contains(&kept), "{kept} keys were on other servers");
    assert!(counts.reset("client 1".as_key()).await.unwrap());
    counts.clear().await.unwrap();
    for node in &nodes[..3] {
        assert_eq!(node.run("DBSIZE"), ":0", "clear deletes the keys of all servers");
    }
}
