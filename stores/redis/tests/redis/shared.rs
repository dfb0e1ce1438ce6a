//! A limiter while the server or the network to it stops.

use crate::deadlines::{default_options, long_and_default, options, with_long_deadline};
use crate::network::Network;
use crate::until;
use ratelimit_any::OnStoreError;
use ratelimit_testkit::redis::Server;
use std::sync::mpsc;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn late_permits_of_refused_calls_are_given_back() {
    let server = Server::start("redis-server", &[]);
    let default = default_options(&server.url());
    let [limiter, times_out] = [with_long_deadline(default.clone()), default.on_store_error(OnStoreError::Deny)]
        .map(|options| options.open_str("4/360d").unwrap());
    assert_eq!(limiter.check("ada").await.remaining, 3);
    let earlier_writes = server.number("cmdstat_hset:calls=");
    server.signal("STOP");
    for _ in 0..3 {
        let decision = times_out.check("ada").await;
        assert!(decision.degraded && !decision.is_allowed());
    }
    server.signal("CONT");
    until("a late permit is taken", async || server.number("cmdstat_hset:calls=") > earlier_writes).await;
    until("it is given back", async || limiter.remaining("ada").await.unwrap() == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_hung_server_is_left_when_its_address_leads_to_another() {
    let (old, new) = (Server::start("redis-server", &[]), Server::start("redis-server", &[]));
    let network = Network::start(&old).await;
    let [limiter, times_out] = long_and_default(&network.url(), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    old.signal("STOP");
    assert!(times_out.check("ada").await.degraded);
    network.lead_to(&new);
    until("the new server decides", async || !times_out.check("ada").await.degraded).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_connection_that_the_network_has_dropped_is_replaced() {
    let server = Server::start("redis-server", &[]);
    let network = Network::start(&server).await;
    let [limiter, times_out] = long_and_default(&network.url(), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    network.silence().await;
    assert!(times_out.check("ada").await.degraded);
    until("the server decides", async || !times_out.check("ada").await.degraded).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn only_a_write_shows_that_a_read_only_server_works_again() {
    let (server, (warn, warnings)) = (Server::start("redis-server", &[]), mpsc::channel());
    let options = options(&server.url()).on_warning(move |text| warn.send(text.ends_with("works again")).unwrap());
    let limiter = options.open_str("1/360d").unwrap();
    assert!(limiter.check("eve").await.is_allowed());
    server.run("CONFIG SET min-replicas-to-write 1");
    assert!(limiter.check("ada").await.degraded);
    assert!(!limiter.peek("ada").await.unwrap().degraded && !limiter.check("eve").await.degraded);
    assert_eq!(Vec::from_iter(warnings.try_iter()), [false]);
    server.run("CONFIG SET min-replicas-to-write 0");
    assert!(!limiter.check("ada").await.degraded);
    assert_eq!(Vec::from_iter(warnings.try_iter()), [true]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "burst"]
async fn sparse_calls_to_a_slow_server_with_a_login_fail_open_only_once() {
    let server = Server::start("redis-server", &[]);
    let network = Network::start(&server).await;
    let [_, limiter] = long_and_default(&(network.url() + "/1"), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    network.delay_replies(1_300);
    for pause_ms in [0, 4_000, 2_500, 2_500, 2_500] {
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        assert!(limiter.check("ada").await.degraded);
    }
    assert!(limiter.stats().failed <= 1, "{:?}", limiter.stats());
    assert!(network.connections() <= 5, "the slow connection is kept");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn recovery_is_reported_if_no_sentinel_was_reachable_at_the_start() {
    let (server, (warn, warnings)) = (Server::start("redis-server", &[]), mpsc::channel());
    let (sentinel, network) = (Server::start_sentinel("redis-server", &server), Network::start(&server).await);
    let url = network.url().replace("redis:", "redis+sentinel:") + "/main";
    let options = options(&url).on_warning(move |text| warn.send(text.ends_with("works again")).unwrap());
    let limiter = options.open_str("1000/360d").unwrap();
    // The circuit breaker opens, so a probe finds the primary.
    for _ in 0..6 {
        assert!(limiter.check("ada").await.degraded);
    }
    network.lead_to(&sentinel);
    server.wait_for("INFO commandstats", "cmdstat_role").await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    until("the recovery is reported", async || {
        !limiter.check("ada").await.degraded && warnings.try_iter().any(|is_recovery| is_recovery)
    })
    .await;
}
