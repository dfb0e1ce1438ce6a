//! A full server still denies, so it must also take permits back. It must accept nothing new.

use crate::client::TextClient;
use crate::leases::replay::{lease, send};
use crate::leases::{WIDE, forget_log, open};
use ratelimit_core::driver::LeaseAction::{Bury, Drop, Put};
use ratelimit_core::driver::{Backend, Operation, Query, Reply, Times};
use ratelimit_core::{AsKey, KeyRef};
use ratelimit_testkit::redis::{Server, valkey};

async fn assert_rejected(backend: &dyn Backend, query: Query<KeyRef<'_>>, at_ms: u64) {
    let times = Times { at_ms: Some(at_ms), deadline_ms: 60_000, send_until_ms: u64::MAX };
    let error = backend.send(query, times).into_task().await.unwrap_err();
    assert!(format!("{error:?}").contains("when used memory"), "{error:?}");
}

fn empty(server: &Server) {
    server.run("CONFIG SET maxmemory 0");
    server.run("FLUSHALL");
}

fn fill(server: &Server) {
    server.run("CONFIG SET maxmemory 1");
}

async fn held_leases_are_renewed_and_released(server: &Server, backend: &dyn Backend) {
    empty(server);
    // The log has several chunks, and IDs share buckets.
    for byte in 0..200 {
        send(backend, lease(Put, byte), Some(byte.into())).await;
    }
    fill(server);
    // This order leaves runs of empty chunks for later searches to skip.
    for byte in (0..190).rev().chain(190..200) {
        let renewal = send(backend, lease(Put, byte), Some(1_000)).await.decision();
        assert!(renewal.is_allowed() && renewal.remaining == 99_991 - 200, "{renewal:?}");
    }
    for byte in 0..200 {
        let release = lease(if byte % 3 == 0 { Bury } else { Drop }, byte);
        for count in [1, 0] {
            assert_eq!(send(backend, release, Some(60_500)).await, Reply::Count(count));
        }
    }
    assert!(!send(backend, lease(Put, 0), Some(60_500)).await.decision().is_allowed(), "it has a tombstone");
}

async fn an_id_without_a_grant_gets_no_place(server: &Server, backend: &dyn Backend) {
    empty(server);
    for (byte, at_ms) in [(1, 0), (2, 30_000), (66, 30_000), (3, 30_000)] {
        send(backend, lease(Put, byte), Some(at_ms)).await;
    }
    fill(server);
    send(backend, lease(Drop, 3), Some(30_000)).await;
    // These have expired, were released, and are new.
    for byte in [1, 3, 4] {
        assert_rejected(backend, lease(Put, byte), 60_000).await;
        assert_rejected(backend, lease(Bury, byte), 60_000).await;
    }
    forget_log(server);
    assert_rejected(backend, lease(Put, 2), 60_000).await;
    assert_eq!(send(backend, lease(Drop, 2), Some(60_000)).await, Reply::Count(0));
}

async fn permits_are_refunded_and_released(server: &Server, backend: &dyn Backend) {
    empty(server);
    let key = "ada".as_key();
    let check = Query::Apply(Operation::Decide { key, cost: 1, take: true });
    let first = send(backend, check, Some(1)).await.decision();
    let second = send(backend, check, Some(1)).await.decision();
    fill(server);
    assert!(!send(backend, check, Some(1)).await.decision().is_allowed());
    for operation in [Operation::Refund { key, decision: second }, Operation::Release { key, decision: first }] {
        assert_eq!(send(backend, Query::Apply(operation), Some(1)).await, Reply::Count(1));
        assert_rejected(backend, check, 1).await;
    }
}

async fn takes_permits_back_and_grants_none(program: &str) {
    let server = Server::start(program, &[]);
    let backends = |limit| [open(&server, limit, ""), TextClient::new([&server]).open("jobs", limit)];
    for backend in backends(WIDE) {
        held_leases_are_renewed_and_released(&server, &*backend).await;
        an_id_without_a_grant_gets_no_place(&server, &*backend).await;
    }
    for limit in ["2/day", "sliding 2/day", "bucket 2/day", "2/day; sliding 2/hour"] {
        for backend in backends(limit) {
            permits_are_refunded_and_released(&server, &*backend).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_full_redis_takes_permits_back_and_grants_none() {
    takes_permits_back_and_grants_none("redis-server").await;
}

#[tokio::test]
#[ignore = "needs valkey"]
async fn a_full_valkey_takes_permits_back_and_grants_none() {
    takes_permits_back_and_grants_none(&valkey()).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_server_with_free_memory_runs_no_extra_command() {
    let server = Server::start("redis-server", &[]);
    let backend = open(&server, WIDE, "");
    for (action, at_ms) in [(Put, 1), (Put, 2), (Drop, 3)] {
        send(&*backend, lease(action, 1), Some(at_ms)).await;
    }
    assert_eq!(server.number("cmdstat_hdel:calls="), 1, "only the empty bucket is deleted");
}
