//! Which commands the calls become, and in which order.

use crate::{open, take};
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_core::driver::Operation;
use ratelimit_shared::{StoreError, Times, now_ms};
use ratelimit_testkit::redis::Server;
use std::time::Duration;
use tokio::time::timeout;

#[tokio::test]
#[ignore = "needs twemproxy"]
async fn limits_hold_behind_a_proxy_that_shards() {
    let servers = [(); 3].map(|()| Server::start("redis-server", &[]));
    let proxy = Server::start_twemproxy(&servers);
    let counts = open(&proxy.url(), "proxy", "sliding 50/hour");
    for round in 0..50 {
        let answers = join_all((0..60).map(|index| take(&counts, &((round + index) % 60).to_string()))).await;
        assert_eq!(answers, vec![Ok(49 - round); 60]);
    }
    assert!(servers.iter().all(|server| server.number("db0:keys=") > 0));
    assert!(counts.clear().await.unwrap_err().to_string().starts_with("SCAN"), "the proxy has no such command");
    assert_eq!(counts.reset("7".as_key()).await, Ok(true));
}

#[tokio::test]
#[ignore = "needs redis"]
async fn different_keys_are_joined_only_if_the_address_says_so() {
    let server = Server::start("redis-server", &[]);
    for (options, commands) in [("?", 4), ("?join_keys=true", 1)] {
        server.run("CONFIG RESETSTAT");
        let counts = open(&(server.url() + options), options, "100/360d");
        let answers = join_all((0..100).map(|index| take(&counts, &(index % 4).to_string()))).await;
        assert_eq!(answers, Vec::from_iter((0..100).map(|index| Ok(99 - index / 4))));
        assert_eq!(server.number("cmdstat_eval:calls=") + server.number("cmdstat_evalsha:calls="), commands);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn the_calls_of_a_key_keep_their_order_when_the_script_is_lost() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&server.url(), "order", "100000/360d");
    for _ in 0..5 {
        let (mut answers, mut left) = (Vec::new(), 0);
        for index in 0..3000 {
            if index % 700 == 0 {
                // It is sent although nobody waits for it.
                drop(counts.reset("ada".as_key()));
                left = 100_000;
            }
            let cost = 1 + index / 3 % 2;
            left -= cost;
            answers.push((counts.decide("ada".as_key(), None, cost, true), left));
        }
        for (answer, left) in answers {
            assert_eq!(answer.await.unwrap().remaining, left);
        }
        server.run("SCRIPT FLUSH");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_backlog_stays_in_the_process_and_is_not_sent_after_its_time() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&server.url(), "backlog", "1/360d");
    server.signal("STOP");
    // With this deadline the connection is not replaced, which would make room.
    let start = |key: u32, send_until_ms| {
        let times = Times { at_ms: None, deadline_ms: 60_000, send_until_ms };
        counts.apply(Operation::Decide { key: key.to_string().as_key(), cost: 1, take: true }, times)
    };
    let backlog: Vec<_> = (0..10_000).map(|key| start(key, u64::MAX)).collect();
    let last = start(10_000, now_ms() + 900);
    assert_eq!(timeout(Duration::from_secs(30), last).await, Ok(Err(StoreError::not_sent())));
    server.signal("CONT");
    assert!(join_all(backlog).await.iter().all(Result::is_ok));
    assert_eq!(server.number("db0:keys="), 10_000);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_full_server_is_busy_and_still_refuses() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&server.url(), "full", "1/360d");
    take(&counts, "ada").await.unwrap();
    server.run("CONFIG SET maxmemory 1");
    let [new, used] = ["eve", "ada"].map(|key| counts.decide(key.as_key(), None, 1, true));
    let error = new.await.unwrap_err();
    assert_eq!(error, StoreError::exhausted(&error));
    assert!(!used.await.unwrap().is_allowed());
    assert_eq!(counts.reset("ada".as_key()).await, Ok(true));
}
