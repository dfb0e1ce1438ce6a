//! The tables are a stored format. Never change a fixture: a later format gets a file of its own.

use crate::replay::{lease, send};
use crate::{leases, open};
use ratelimit_core::driver::LeaseAction::{Bury, Drop, Put};
use ratelimit_core::driver::{Operation, Query, Reply, Sent, Times};
use ratelimit_core::{AsKey, Key, Policy};
use ratelimit_postgres::Postgres;
use ratelimit_postgres::inspect::read_catalogs;
use ratelimit_shared::{BackendContext, Store};
use ratelimit_testkit::PostgresServer;

const LIMIT: &str = "fixed 10/month; sliding 8/hour; bucket 6 + 1/day";
const AT_MS: u64 = 1_767_225_600_000;
const ROWS: &str = "SELECT encode(key, 'escape'), record FROM ratelimit.records_v1 ORDER BY key;
    SELECT key, name, policies FROM ratelimit.catalog_v1";
const COLUMNS: &str = "SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns
    WHERE table_schema = 'ratelimit' ORDER BY table_name, ordinal_position";

#[tokio::test]
#[ignore = "needs postgres"]
async fn version_1_is_read_and_written() {
    let server = PostgresServer::start(&[]);
    let (store, policies) = (Postgres::new(&server.url).unwrap(), Policy::parse_stack(LIMIT).unwrap());
    let (backend, parts) = (
        store.open_backend("api", &policies, BackendContext::new(&store, None, true)).unwrap(),
        Key::parts(&["a", "b"]),
    );
    for (operation, after_ms) in [
        (Operation::Decide { key: "ada".as_key(), cost: 2, take: true }, 0),
        (Operation::Decide { key: "ada".as_key(), cost: 1, take: true }, 1_000),
        (Operation::Block { key: parts.as_key(), for_ms: 60_000 }, 0),
    ] {
        let times = Times { at_ms: Some(AT_MS + after_ms), deadline_ms: 60_000, send_until_ms: u64::MAX };
        let Sent::Later(reply) = backend.send(Query::Apply(operation), times) else { unreachable!() };
        reply.await.unwrap();
    }
    let written = [ROWS, COLUMNS].map(|sql| server.run(sql));
    server.run("DROP SCHEMA ratelimit CASCADE");
    server.run(include_str!("version-1.sql"));
    server.run(include_str!("version-1-records-2.sql"));
    assert_eq!(written, [ROWS, COLUMNS].map(|sql| server.run(sql)));

    server.run("DROP SCHEMA ratelimit CASCADE");
    server.run(include_str!("version-1.sql"));
    let counts = open(&server.url, LIMIT);
    assert_eq!(counts.decide("ada".as_key(), Some(AT_MS + 2_000), 1, true).await.unwrap().remaining, 2);
    assert_eq!(counts.decide(parts.as_key(), Some(AT_MS + 2_000), 1, true).await.unwrap().retry_after_ms, Some(58_000));
    let catalogs = read_catalogs(&store, Some("api"), 60_000).await.unwrap();
    assert_eq!((&*catalogs[0].name, &catalogs[0].entries[0].policies), ("api", &policies));
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn lease_ids_are_read_and_written() {
    let server = PostgresServer::start(&[]);
    let backend = leases::open(&server, leases::WIDE);
    for (at_ms, (action, byte)) in (AT_MS..).zip([(Put, 1), (Put, 2), (Bury, 3)]) {
        send(&*backend, lease(action, byte), Some(at_ms)).await;
    }
    let written = server.run(ROWS);
    server.run("DELETE FROM ratelimit.records_v1");
    server.run(include_str!("version-1-leases.sql"));
    server.run(include_str!("version-1-records-2.sql"));
    assert_eq!(written, server.run(ROWS));

    server.run("DELETE FROM ratelimit.records_v1");
    server.run(include_str!("version-1-leases.sql"));
    let now_ms = Some(AT_MS + 1_000);
    assert!(!send(&*backend, lease(Put, 3), now_ms).await.decision().is_allowed());
    assert_eq!(send(&*backend, lease(Put, 1), now_ms).await.decision().remaining, 99_989);
    assert_eq!(send(&*backend, lease(Drop, 2), now_ms).await, Reply::Count(1));
}

/// Processes of different versions exclude each other only if they agree on this number.
#[tokio::test]
#[ignore = "needs postgres"]
async fn the_lock_of_a_key_is_the_first_63_bits_of_its_sha_256() {
    let server = PostgresServer::start(&[]);
    let counts = open(&server.url, LIMIT);
    let _ = counts.decide("ada".as_key(), None, 1, true).await.unwrap();
    // The trigger fails a write unless its transaction holds that lock.
    server.run(
        "CREATE FUNCTION assert_locked() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
           ASSERT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()
             AND classid::bigint << 32 | objid::bigint = ('x' || encode(sha256(NEW.key), 'hex'))::bit(63)::bigint);
           NEW.expires_ms = 4102444800000; RETURN NEW; END $$;
         CREATE TRIGGER locked BEFORE UPDATE ON ratelimit.records_v1 FOR EACH ROW EXECUTE FUNCTION assert_locked()",
    );
    let _ = counts.decide("ada".as_key(), None, 1, true).await.unwrap();
    assert_eq!(server.run("SELECT expires_ms FROM ratelimit.records_v1"), "4102444800000");
}
