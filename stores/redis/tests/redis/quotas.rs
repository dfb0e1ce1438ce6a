//! What views, charges and blocks need of a server, beyond right decisions.

use crate::{LONG_DEADLINE_MS, check_view, limiter, open, policies, take, until};
use futures_util::future::join_all;
use ratelimit_core::driver::{Operation, Transport};
use ratelimit_core::{AsKey, Policy};
use ratelimit_redis::Redis;
use ratelimit_shared::{BackendContext, Counts, OpenError, Store, Times};
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::Server;
use std::sync::Arc;

const TIMES: Times = Times { at_ms: None, deadline_ms: LONG_DEADLINE_MS, send_until_ms: u64::MAX };
const DAY_MS: u64 = 86_400_000;

#[tokio::test]
#[ignore = "needs redis"]
async fn calls_are_joined_only_if_their_limits_are_equal() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&server.url(), "plans", "sliding 5/day");
    let check = |limit| check_view(&counts, &format!("sliding {limit}/day"), None);
    let decisions = join_all([10, 10, 100, 100, 2, 10].map(check)).await;
    assert_eq!(Vec::from_iter(decisions.iter().map(|decision| decision.remaining)), [9, 8, 97, 96, 0, 5]);
    assert_eq!(server.number("cmdstat_eval:calls=") + server.number("cmdstat_evalsha:calls="), 4);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_key_of_a_faster_view_expires_at_the_rate_of_its_limiter() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&server.url(), "tenants", "bucket 1 + 1/day");
    assert!(check_view(&counts, "bucket 5 + 1/second", None).await.is_allowed());
    let left = server.run(&format!("PTTL {}", server.run("RANDOMKEY").lines().last().unwrap()));
    assert!(left[1..].parse::<u64>().unwrap().abs_diff(DAY_MS) < 60_000, "{left}");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn joined_charges_and_blocks_reach_each_key() {
    let server = Server::start("redis-server", &[]);
    let counts = open(&(server.url() + "?join_keys=true"), "joined", "sliding 10/day");
    for (keys, left) in [(["a", "b", "a"], [6, 6, 2]), (["c"; 3], [6, 2, 0])] {
        let charges = keys.map(|key| counts.apply(Operation::Charge { key: key.as_key(), cost: 4 }, TIMES));
        let blocks = keys.map(|key| counts.apply(Operation::Block { key: key.as_key(), for_ms: DAY_MS }, TIMES));
        for ((charge, block), left) in charges.into_iter().zip(blocks).zip(left) {
            let (charge, block) = (charge.await.unwrap().decision(), block.await.unwrap().decision());
            assert_eq!((charge.remaining, block.blocked, block.retry_after_ms), (left, true, Some(DAY_MS)));
        }
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_key_stays_until_its_block_and_its_debt_are_over() {
    let (server, key) = (Server::start("redis-server", &[]), "ada".as_key());
    let block = Operation::Block { key, for_ms: DAY_MS };
    for (limit, operation, stays_ms) in [
        ("5/s", block, DAY_MS),
        ("sliding 5/s", block, DAY_MS),
        ("bucket 5 + 1/s", block, DAY_MS),
        ("bucket 5 + 1/s", Operation::Charge { key, cost: 86_400 }, DAY_MS),
        ("bucket 5 + 1/day", Operation::Charge { key, cost: u32::MAX }, 1 << 52),
    ] {
        server.run("FLUSHALL");
        let counts = open(&server.url(), "expiry", limit);
        take(&counts, "ada").await.unwrap();
        // A shorter block does not shorten it.
        for operation in [operation, Operation::Block { key, for_ms: 1 }] {
            counts.apply(operation, TIMES).await.unwrap();
            let left = server.run(&format!("PTTL {}", server.run("RANDOMKEY").lines().last().unwrap()));
            assert!(left[1..].parse::<u64>().unwrap().abs_diff(stays_ms) < 60_000, "{limit}: {left}");
        }
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_view_of_a_limit_of_0_finds_its_server_again() {
    let port = free_port();
    let closed = limiter(&format!("redis://127.0.0.1:{port}"), "0/day");
    let view = closed.with_limits("1000/day").unwrap();
    let is_degraded = async || view.check("ada").await.degraded;
    for _ in 0..10 {
        assert!(is_degraded().await);
    }
    let _server = Server::start_at(port, "redis-server", &[]);
    until("the server decides", async || !is_degraded().await).await;
}

#[test]
#[ignore = "needs redis"]
fn a_store_that_delegates_open_keeps_all_features_and_its_description() {
    #[derive(Debug)]
    struct Prefixed(Redis);

    impl Store for Prefixed {
        fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
            self.0.open(&format!("tenant-{name}"), policies)
        }
    }

    let server = Server::start("redis-server", &[]);
    let store = Prefixed(Redis::new(&server.url()).unwrap());
    let backend = store.open_backend("plans", &policies("5/day"), BackendContext::new(&store, None, false)).unwrap();
    let view = backend.with_policies(&policies("9/day")).unwrap();
    let profile = view.profile();
    assert!(profile.has_quotas && profile.transport == Transport::Connections);
    assert_eq!(view.describe(), "your own store");
}
