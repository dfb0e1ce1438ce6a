//! Locks, cleanup and unusual rows.

use crate::{host_of, open, open_with_default_deadline, skip};
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_testkit::{PostgresServer, until};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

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

/// Starts a proxy and returns its URL. It holds each reply about a missing table until the test drops that reply's gate.
async fn hold_missing_tables(url: &str, gates: mpsc::UnboundedSender<oneshot::Sender<()>>) -> String {
    let host = host_of(url).to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = url.replace(&host, &listener.local_addr().unwrap().to_string());
    tokio::spawn(async move {
        loop {
            let (mut from_client, mut to_client) = listener.accept().await.unwrap().0.into_split();
            let (mut from_server, mut to_server) = TcpStream::connect(&host).await.unwrap().into_split();
            let (gates, mut buffer) = (gates.clone(), vec![0; 65_536]);
            tokio::spawn(async move { copy(&mut from_client, &mut to_server).await });
            tokio::spawn(async move {
                while let Ok(length @ 1..) = from_server.read(&mut buffer).await {
                    if String::from_utf8_lossy(&buffer[..length]).contains("C42P01\0") {
                        let (gate, opened) = oneshot::channel();
                        let _ = gates.send(gate);
                        let _ = opened.await;
                    }
                    let _ = to_client.write_all(&buffer[..length]).await;
                }
            });
        }
    });
    url
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_late_error_from_before_the_tables_were_created_is_not_taken_for_a_restore() {
    let server = PostgresServer::start(&[]);
    let (sender, mut gates) = mpsc::unbounded_channel();
    let url = hold_missing_tables(&server.url, sender).await;
    let [slow, fast] = [(); 2].map(|()| open(&url, "sliding 5/day"));
    let late = tokio::spawn(async move { slow.decide("ada".as_key(), None, 1, true).await });
    let gate = gates.recv().await.unwrap();
    drop(gates);
    assert_eq!(fast.decide("bob".as_key(), None, 1, true).await.unwrap().remaining, 4);
    drop(gate);
    assert_eq!(late.await.unwrap().unwrap().remaining, 4);
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_late_login_with_the_other_reading_of_a_url_does_not_move_the_process_to_other_counters() {
    let servers = [(); 2].map(|()| PostgresServer::start(&[]));
    let [literal, alternative] = servers.each_ref().map(|server| host_of(&server.url));
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = servers[0].url.replace(literal, &proxy.local_addr().unwrap().to_string());
    let url = format!("{url}?sslmode=disable&port={}", alternative.split_once(':').unwrap().1);
    let check = || {
        let counts = open_with_default_deadline(&url, "sliding 5/day");
        tokio::spawn(async move { counts.decide("ada".as_key(), None, 1, true).await.unwrap().remaining })
    };
    let late = check();
    let (mut held, _) = proxy.accept().await.unwrap();
    tokio::spawn(async move { while proxy.accept().await.is_ok() {} });
    let first = check().await.unwrap();
    let mut server = TcpStream::connect(literal).await.unwrap();
    tokio::spawn(async move { copy_bidirectional(&mut held, &mut server).await });
    assert_eq!(first + late.await.unwrap(), 4 + 3);
    assert_eq!(check().await.unwrap(), 2);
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
