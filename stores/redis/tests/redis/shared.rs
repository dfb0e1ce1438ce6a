//! The limiter `Shared` while the server or the network to it stops.

use crate::network::Network;
use crate::{limiter, policies, until};
use ratelimit_redis::Redis;
use ratelimit_shared::{OnStoreError, SharedOptions};
use ratelimit_testkit::redis::Server;
use std::sync::mpsc;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn late_permits_of_refused_calls_are_given_back() {
    let server = Server::start("redis-server", &[]);
    let options = SharedOptions::new().on_store_error(OnStoreError::Deny);
    let limiter = options.open(&policies("4/360d"), "test", &Redis::new(&server.url()).unwrap()).unwrap();
    assert_eq!(limiter.check("ada").await.remaining, 3);
    server.signal("STOP");
    for _ in 0..3 {
        let decision = limiter.check("ada").await;
        assert!(decision.degraded && !decision.is_allowed());
    }
    server.signal("CONT");
    until("a late permit is taken", async || server.number("cmdstat_hset:calls=") > 1).await;
    until("it is given back", async || limiter.remaining("ada").await.unwrap() == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_hung_server_is_left_when_its_address_leads_to_another() {
    let (old, new) = (Server::start("redis-server", &[]), Server::start("redis-server", &[]));
    let network = Network::start(&old).await;
    let limiter = limiter(&network.url(), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    old.signal("STOP");
    assert!(limiter.check("ada").await.degraded);
    network.lead_to(&new);
    until("the new server decides", async || !limiter.check("ada").await.degraded).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_probe_does_not_go_to_the_connection_that_has_timed_out() {
    let server = Server::start("redis-server", &[]);
    let network = Network::start(&server).await;
    let limiter = limiter(&network.url(), "1000000/360d");
    assert!(!limiter.check("ada").await.degraded);
    for round in 1..=3 {
        network.silence();
        tokio::task::yield_now().await;
        // The call is written a moment after it starts, so its deadline expires before the connection counts as stalled.
        let (decision, ()) =
            tokio::join!(limiter.check("ada"), async { std::thread::sleep(Duration::from_millis(30)) });
        assert!(decision.degraded);
        until("the server decides", async || !limiter.check("ada").await.degraded).await;
        assert_eq!(network.lost_scripts(), round);
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn only_a_write_shows_that_a_read_only_server_works_again() {
    let (server, (warn, warnings)) = (Server::start("redis-server", &[]), mpsc::channel());
    let options = SharedOptions::new().on_warning(move |text| warn.send(text.ends_with("works again")).unwrap());
    let limiter = options.open(&policies("1/360d"), "test", &Redis::new(&server.url()).unwrap()).unwrap();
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
#[ignore = "slow, needs redis"]
async fn sparse_calls_to_a_slow_server_with_a_login_fail_open_only_once() {
    let server = Server::start("redis-server", &[]);
    let network = Network::start(&server).await;
    let limiter = limiter(&(network.url() + "/1"), "1000000/360d");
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
    let options = SharedOptions::new().on_warning(move |text| warn.send(text.ends_with("works again")).unwrap());
    let limiter = options.open(&policies("1000/360d"), "test", &Redis::new(&url).unwrap()).unwrap();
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
