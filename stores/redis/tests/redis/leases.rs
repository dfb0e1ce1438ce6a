//! Leases with IDs.

pub(crate) mod replay;

use crate::client::TextClient;
use crate::policies;
use futures_util::future::join_all;
use ratelimit_core::driver::LeaseAction::{Bury, Drop, Put};
use ratelimit_core::driver::{Backend, LeaseId, Operation, Query, Reply, StoreWarning};
use ratelimit_core::records::WrongClock;
use ratelimit_core::{AsKey, KeyRef};
use ratelimit_redis::Redis;
use ratelimit_redis::list::list_keys;
use ratelimit_redis_script::key;
use ratelimit_shared::{BackendContext, Store, wall_clock_ms};
use ratelimit_testkit::leases::cases;
use ratelimit_testkit::redis::Server;
use replay::{all_cases, lease, replay, send};
use std::sync::Arc;

pub(crate) const WIDE: &str = "sliding 99991/minute";

/// Logs in as the user of the manual.
pub(crate) fn open(server: &Server, limit: &str, options: &str) -> Arc<dyn Backend> {
    server.add_documented_user();
    let store = Redis::new(&format!("redis://limits:password@127.0.0.1:{}{options}", server.port)).unwrap();
    store.open_backend("jobs", &policies(limit), BackendContext::new(&store, None, false)).unwrap()
}

fn key_name() -> String {
    key::prefix("jobs", &policies(WIDE)) + "{ada}"
}

fn number(server: &Server, command: &str) -> u64 {
    server.run(&format!("{command} {}", key_name()))[1..].parse().unwrap()
}

/// A key without the field `s` has no log.
pub(crate) fn forget_log(server: &Server) {
    server.run("EVAL \"for _, key in ipairs(redis.call('KEYS', 'rl1:jobs:*')) do redis.call('HDEL', key, 's') end\" 0");
}

async fn put(backend: &dyn Backend, byte: u8, at_ms: Option<u64>) -> Option<u32> {
    let decision = send(backend, lease(Put, byte), at_ms).await.decision();
    decision.is_allowed().then_some(99_991 - decision.remaining)
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_built_in_client_agrees_with_the_model() {
    let server = Server::start("redis-server", &[]);
    for case in all_cases() {
        replay(&case, |limit| open(&server, limit, "")).await;
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_text_client_agrees_with_the_model() {
    let server = Server::start("redis-server", &[]);
    for case in all_cases() {
        replay(&case, |limit| TextClient::new([&server]).open("jobs", limit)).await;
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn unusual_servers_agree_with_the_model() {
    let server = Server::start("redis-server", &[]);
    for unusual in [TextClient::without_struct, TextClient::with_32_bit_format, TextClient::with_key_locking] {
        for case in cases().unwrap() {
            let open = |limit: &str| unusual(TextClient::new([&server])).open("jobs", limit);
            replay(&case, open).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn both_clients_find_the_same_id_also_after_the_server_has_lost_the_script() {
    let server = Server::start("redis-server", &[]);
    let backends = [open(&server, WIDE, ""), TextClient::new([&server]).open("jobs", WIDE)];
    let (key, id) = (KeyRef::plain(b"not UTF-8: \xff"), LeaseId(*b"\xff\x00 0123456\x80\xfe"));
    for (first, second) in [(0, 1), (1, 0), (0, 1)] {
        assert!(send(&*backends[first], Query::Lease { key, id, action: Put }, None).await.decision().is_allowed());
        server.run("SCRIPT FLUSH");
        assert_eq!(send(&*backends[second], Query::Lease { key, id, action: Drop }, None).await, Reply::Count(1));
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_burst_of_equal_actions_keeps_its_order_and_has_one_command_each() {
    let server = Server::start("redis-server", &[]);
    let backend = open(&server, WIDE, "?join_keys=true");
    let actions = [Put, Put, Drop, Drop].into_iter().flat_map(|action| [("ada", action), ("bob", action)]);
    let query = |(key, action): (&'static str, _)| Query::Lease { key: key.as_key(), id: LeaseId([1; 12]), action };
    let replies = join_all(actions.map(|action| send(&*backend, query(action), None))).await;
    assert!(replies[..4].iter().all(|reply| reply.decision().remaining == 99_990), "{replies:?}");
    assert_eq!(replies[4..], [1, 1, 0, 0].map(Reply::Count));
    assert_eq!(server.number("cmdstat_eval:calls=") + server.number("cmdstat_evalsha:calls="), 8);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn expired_ids_and_tombstones_leave_a_key_that_one_lease_keeps_alive() {
    let server = Server::start("redis-server", &[]);
    let backend = open(&server, WIDE, "");
    for byte in 0..=255 {
        send(&*backend, lease(if byte < 128 { Put } else { Bury }, byte), Some(0)).await;
    }
    assert_eq!(number(&server, "HLEN"), 2 + 64 + 1, "s, the log, the buckets and b");
    // All these times choose the same bucket for a new ID.
    for renewal in 1..=65 {
        assert!(put(&*backend, 7, Some(renewal * 32_000)).await.is_some());
    }
    assert_eq!(number(&server, "HLEN"), 2 + 1 + 1);
    assert_eq!(server.run(&format!("HSTRLEN {} i7", key_name())), ":20");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_expiry_covers_grants_tombstones_and_blocks() {
    let server = Server::start("redis-server", &[]);
    let backend = open(&server, WIDE, "");
    let expiry_after = async |query| {
        server.run(&format!("PERSIST {}", key_name()));
        let before_ms = wall_clock_ms();
        send(&*backend, query, None).await;
        number(&server, "PEXPIRETIME") - before_ms
    };
    assert!(expiry_after(lease(Bury, 1)).await > 60_000);
    assert!(expiry_after(lease(Put, 2)).await > 60_000);
    send(&*backend, Query::Apply(Operation::Block { key: "ada".as_key(), for_ms: 3_600_000 }), None).await;
    assert!(expiry_after(lease(Bury, 2)).await > 3_000_000);

    server.run("FLUSHALL");
    // A window ends 60,000 ms later, and the expiry moves in steps of 4,096.
    for (at_ms, had_expiry) in [(1, 1), (1_439, 0), (1_440, 1), (1_441, 0)] {
        put(&*backend, 1, Some(at_ms)).await.unwrap();
        assert_eq!(number(&server, "PERSIST"), had_expiry, "at {at_ms}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_key_with_only_a_tombstone_is_listed_as_unused() {
    let server = Server::start("redis-server", &[]);
    send(&*open(&server, WIDE, ""), lease(Bury, 1), None).await;
    let (redis, policies, mut found) = (Redis::new(&server.url()).unwrap(), policies(WIDE), Vec::new());
    list_keys(&redis, "jobs", [&policies; 2], 20_000, |_, _, usage| found.extend(usage), |_, _| ()).await.unwrap();
    assert_eq!(Vec::from_iter(found.iter().map(|usage| (usage.used, usage.blocked))), [(0, false)]);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn another_type_or_a_damaged_value_counts_as_empty() {
    let server = Server::start("redis-server", &[]);
    let (backend, name) = (open(&server, WIDE, ""), key_name());
    server.run(&format!("SET {name} text"));
    assert_eq!(send(&*backend, lease(Drop, 1), None).await, Reply::Count(0));
    assert_eq!(server.run(&format!("TYPE {name}")), "+string");
    assert_eq!(send(&*backend, lease(Bury, 2), None).await, Reply::Count(0));
    assert_eq!(put(&*backend, 2, None).await, None);
    server.run(&format!("SET {name} text"));
    assert_eq!(put(&*backend, 1, None).await, Some(1));
    // Without its ID, the first grant stays until it expires.
    for (field, used) in [("i1", 2), ("0", 1), ("s", 1)] {
        server.run(&format!("HSET {name} {field} damaged"));
        assert_eq!([put(&*backend, 1, None).await, put(&*backend, 1, None).await], [Some(used); 2], "{field}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_put_clamps_a_key_from_a_wrong_clock_and_a_drop_does_not() {
    let server = Server::start("redis-server", &[]);
    let (backend, ahead_ms) = (open(&server, WIDE, ""), wall_clock_ms() + 86_400_000);
    for byte in [1, 2] {
        put(&*backend, byte, Some(ahead_ms)).await.unwrap();
    }
    assert_eq!(send(&*backend, lease(Drop, 1), None).await, Reply::Count(1));
    assert!(backend.take_warning().is_none());
    let decision = send(&*backend, lease(Put, 3), None).await.decision();
    assert!(decision.remaining == 99_989 && decision.at_ms <= wall_clock_ms(), "{decision:?}");
    assert!(matches!(backend.take_warning(), Some(StoreWarning::Clock(WrongClock::Clamped))));
    assert!(number(&server, "PTTL") < 70_000);
}
