//! Locks, cleanup and unusual rows.

use crate::{open, skip};
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_testkit::{PostgresServer, until};
use std::time::Duration;

const ROWS: &str = "SELECT count(*) FROM ratelimit.records_v1";

#[tokio::test]
#[ignore = "needs postgres"]
async fn overlapping_batches_create_the_tables_once_and_count_exactly_under_unusual_defaults() {
    let server = PostgresServer::start(&[]);
    for setting in ["default_transaction_isolation = 'repeatable read'", "bytea_output = escape", "search_path = ''"] {
        server.run(&format!("ALTER DATABASE postgres SET {setting}"));
    }
    for round in 0..5 {
        // Under a URL that it has used, this process would wait for a restore.
        let url = format!("{}?application_name=round{round}", server.url);
        let processes = [1, 7, 11, 99].map(|stride| (stride, open(&url, "sliding 30/day")));
        // Each process meets the keys in another order.
        let calls = processes.iter().flat_map(|(stride, counts)| {
            (0..1_000).map(move |number| counts.decide((number * stride % 100).to_string().as_key(), None, 1, true))
        });
        let decisions = join_all(calls).await.into_iter().map(Result::unwrap);
        assert_eq!(decisions.filter(|decision| decision.is_allowed()).count(), 3_000);
        assert_eq!(server.run(ROWS), "100");
        server.run("DROP SCHEMA ratelimit CASCADE");
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn keys_stay_data_and_clear_deletes_only_those_of_its_limit() {
    let server = PostgresServer::start(&[]);
    let (counts, other) = (open(&server.url, "sliding 1/day"), open(&server.url, "sliding 2/day"));
    let odd: [&[u8]; 5] = [b"'); DROP TABLE ratelimit.records_v1; --", b"\\'", b"\0", b"\xff\xfe", b""];
    let keys = Vec::from_iter(odd.map(Vec::from).into_iter().chain((0..600).map(|n| n.to_string().into_bytes())));
    for is_allowed in [true, false] {
        let decisions = join_all(keys.iter().map(|key| counts.decide(key.as_key(), None, 1, true))).await;
        assert!(decisions.into_iter().all(|decision| decision.unwrap().is_allowed() == is_allowed));
    }
    let _ = other.decide("ada".as_key(), None, 1, true).await.unwrap();
    assert_eq!(server.run(ROWS), "606");
    counts.clear().await.unwrap();
    assert_eq!(server.run(ROWS), "1");
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn an_unreadable_record_fails_only_its_own_key_until_a_reset() {
    let server = PostgresServer::start(&[]);
    let counts = open(&server.url, "sliding 5/day");
    let _ = counts.decide("ada".as_key(), None, 1, true).await.unwrap();
    server.run("UPDATE ratelimit.records_v1 SET record = '\\x7f00'");
    let both = join_all(["ada", "bob"].map(|key| counts.decide(key.as_key(), None, 1, true))).await;
    assert!(both[0].as_ref().unwrap_err().to_string().contains("from a later version") && both[1].is_ok());
    assert!(counts.reset("ada".as_key()).await.unwrap());
    assert_eq!(counts.decide("ada".as_key(), None, 1, true).await.unwrap().remaining, 4);
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn calls_delete_expired_rows_and_an_idle_process_disconnects() {
    let server = PostgresServer::start(&[]);
    let [counts, other] = [(); 2].map(|()| open(&server.url, "sliding 5/day"));
    let _ = counts.decide("ada".as_key(), None, 1, true).await.unwrap();
    // This call follows the first cleanup.
    let _ = counts.decide("ada".as_key(), None, 1, false).await.unwrap();
    server.run(
        "INSERT INTO ratelimit.records_v1 SELECT int4send(n), '', n FROM generate_series(1, 3500) n;
         INSERT INTO ratelimit.catalog_v1 VALUES ('', '', '', 0, 0)",
    );
    for _ in 0..5 {
        let _ = counts.decide("ada".as_key(), None, 1, false).await.unwrap();
    }
    assert_eq!(server.run(ROWS), "3501", "the next cleanup is due in a minute");

    let sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'ratelimit'";
    assert_eq!(server.run(sessions), "1");
    until("the idle session is closed", async || {
        // Lets the store read the reply to its last COMMIT first.
        tokio::time::sleep(Duration::from_millis(100)).await;
        skip(61).await;
        server.run(sessions) == "0"
    })
    .await;

    for _ in 0..5 {
        let both = join_all([&counts, &other].map(|counts| counts.decide("ada".as_key(), None, 1, false))).await;
        assert!(both.into_iter().all(|decision| decision.unwrap().remaining == 3));
    }
    until("expired rows are deleted", async || server.run(ROWS) == "1").await;
    assert_eq!(server.run("SELECT count(*) FROM ratelimit.catalog_v1"), "0");
}
