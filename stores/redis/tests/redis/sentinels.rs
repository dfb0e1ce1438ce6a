//! A primary, its replica and the Sentinels that choose between them.

use crate::deadlines::long_and_default;
use crate::{open, take, until};
use ratelimit_core::AsKey;
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::{Server, valkey};

/// Returns the primary, the replica and a Sentinel.
async fn start(program: &str) -> [Server; 3] {
    let primary = Server::start(program, &[]);
    let replica = Server::start(program, &["--replicaof", "127.0.0.1", &primary.port.to_string()]);
    replica.wait_for("INFO replication", "master_link_status:up").await;
    primary.add_documented_user();
    replica.add_documented_user();
    let sentinel = Server::start_sentinel(program, &primary);
    sentinel.wait_for("SENTINEL REPLICAS main", "master-link-status\r\n$2\r\nok").await;
    [primary, replica, sentinel]
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_planned_failover_is_followed_while_the_old_primary_still_answers() {
    let [old, new, sentinel] = start("redis-server").await;
    // Now the Sentinel can neither make it a replica nor end its connections.
    old.run("ACL SETUSER default -slaveof -replicaof -client|kill");
    let counts = open(&format!("redis+sentinel://limits:password@127.0.0.1:{}/main/2", sentinel.port), "n", "100/360d");
    assert_eq!(take(&counts, "ada").await, Ok(99));
    new.wait_for("INFO keyspace", "db2:keys=1").await;
    sentinel.run("SENTINEL SET main failover-timeout 60000");
    sentinel.wait_for("SENTINEL FAILOVER main", "+OK").await;
    // The promotion ends all connections of the replica, also those of this test.
    sentinel.wait_for("SENTINEL GET-MASTER-ADDR-BY-NAME main", &new.port.to_string()).await;
    until("the new primary is asked", async || {
        let _ = counts.decide("ada".as_key(), None, 1, false).await.unwrap();
        new.number("cmdstat_hget:calls=") > 0
    })
    .await;
    assert_eq!(take(&counts, "ada").await, Ok(98));
    assert!(old.run("ROLE").contains("master"));
    counts.clear().await.unwrap();
    assert_eq!(new.number("db2:keys="), 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs valkey"]
async fn a_hung_valkey_primary_is_left_although_two_sentinels_are_gone() {
    let [old, new, sentinel] = start(&valkey()).await;
    let hung = Server::start("redis-server", &[]);
    hung.signal("STOP");
    let nodes = [free_port(), hung.port, sentinel.port].map(|port| format!("127.0.0.1:{port}")).join(",");
    let [limiter, times_out] = long_and_default(&format!("redis+sentinel://{nodes}/main"), "100/360d");
    assert!(!limiter.check("ada").await.degraded);
    new.wait_for("DBSIZE", ":2").await;
    old.signal("STOP");
    sentinel.run("SENTINEL SET main down-after-milliseconds 1500");
    until("the replica decides", async || !times_out.check("eve").await.degraded).await;
    drop(sentinel);
    assert_eq!(limiter.check("ada").await.remaining, 98, "it has the count, and needs no Sentinel");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn sentinels_that_name_a_replica_or_a_hung_server_are_passed_over() {
    let [primary, hung] = [(); 2].map(|()| Server::start("redis-server", &[]));
    let replica = Server::start("redis-server", &["--replicaof", "127.0.0.1", &free_port().to_string()]);
    let sentinels = [&replica, &hung, &primary].map(|server| Server::start_sentinel("redis-server", server));
    hung.signal("STOP");
    let nodes = sentinels.each_ref().map(|sentinel| format!("127.0.0.1:{}", sentinel.port)).join(",");
    assert_eq!(take(&open(&format!("redis+sentinel://{nodes}/main"), "n", "100/360d"), "ada").await, Ok(99));
    assert_eq!(primary.number("db0:keys="), 1);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn polling_a_sentinel_does_not_reconnect_to_the_primary() {
    let primary = Server::start("redis-server", &[]);
    let sentinel = Server::start_sentinel("redis-server", &primary);
    sentinel.run("ACL SETUSER default -subscribe");
    let counts = open(&format!("redis+sentinel://127.0.0.1:{}/main", sentinel.port), "n", "100/360d");
    assert_eq!(take(&counts, "ada").await, Ok(99));
    tokio::time::sleep(std::time::Duration::from_millis(3_500)).await;
    let connections = primary.number("cmdstat_role:calls=");
    assert!(connections <= 4, "{connections}: only the first lookups, the calls and the eviction policy need one");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn an_unknown_service_is_named() {
    let primary = Server::start("redis-server", &[]);
    let sentinel = Server::start_sentinel("redis-server", &primary);
    sentinel.run("ACL SETUSER ada on >secret +sentinel");
    sentinel.run("ACL SETUSER default off");
    let url =
        format!("redis+sentinel://127.0.0.1:{}/other?sentinel_username=ada&sentinel_password=secret", sentinel.port);
    let error = take(&open(&url, "n", "1/s"), "ada").await.unwrap_err();
    assert!(error.ends_with("the Sentinel knows no service \"other\""), "{error}");
}
