//! What happens after many seconds. The tests move tokio's clock.

use crate::{host_of, open, skip};
use ratelimit_core::driver::{Failure, Operation, Query, Times};
use ratelimit_core::{AsKey, Policy};
use ratelimit_postgres::{Postgres, inspect};
use ratelimit_shared::{BackendContext, Store, now_ms};
use ratelimit_testkit::{PostgresServer, ran_alone, until};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio::time::{pause, resume, sleep};
use tokio_postgres::{Config, NoTls};

const LIMIT: &str = "sliding 5/day";

/// Each check has a new store, as in a program that creates a limiter for each of its rare requests.
async fn check(url: &str) -> Result<(), String> {
    open(url, LIMIT).decide("ada".as_key(), None, 1, true).await.map(drop).map_err(|error| error.to_string())
}

/// Lets the store run meanwhile. The server would end a session that idles for a second in its transaction.
async fn count_sessions(server: &Arc<PostgresServer>, condition: &str) -> String {
    let (server, sql) = (Arc::clone(server), format!("SELECT count(*) FROM pg_stat_activity WHERE {condition}"));
    spawn_blocking(move || server.run(&sql)).await.unwrap()
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn tables_that_were_seen_are_recreated_only_after_ten_seconds() {
    let server = PostgresServer::start(&[]);
    check(&server.url).await.unwrap();
    // After a long gap, the second call may have met another restore.
    for gaps in [[5, 5], [3600, 3600], [5, 5]] {
        let sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'ratelimit'";
        until("the cleanup has ended", async || server.run(sessions) == "0").await;
        server.run("DROP SCHEMA ratelimit CASCADE");
        for seconds in gaps {
            let error = check(&server.url).await.unwrap_err();
            assert!(error.contains("have been dropped") && !error.contains("--sql"), "{error}");
            skip(seconds).await;
        }
        check(&server.url).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_new_database_gets_its_tables_at_once_unless_it_may_be_restored() {
    let server = Arc::new(PostgresServer::start(&[]));
    let url = server.url.replace("/postgres", "/app");
    let run = async |sql: &'static str| {
        let server = Arc::clone(&server);
        spawn_blocking(move || server.run(sql)).await.unwrap()
    };
    let recreate = "DROP DATABASE IF EXISTS app WITH (FORCE); CREATE DATABASE app";
    for _ in 0..2 {
        run(recreate).await;
        check(&url).await.unwrap();
    }

    // `pg_restore --create` is connected to another database at first.
    let mut login = server.url.parse::<Config>().unwrap();
    run(recreate).await;
    // It connects just after the store has looked for it. The paused clock stands still while a blocking task runs.
    let (guard, released) = mpsc::channel::<()>();
    spawn_blocking(move || released.recv());
    pause();
    let early = tokio::spawn(open(&url, LIMIT).decide("ada".as_key(), None, 1, true));
    let has_looked = "datname = 'app' AND state = 'idle' AND query LIKE '%pg_restore%'";
    while !early.is_finished() && count_sessions(&server, has_looked).await == "0" {}
    let socket = TcpStream::connect(host_of(&url)).await.unwrap();
    let restore = login.application_name("pg_restore").connect_raw(socket, NoTls).await.unwrap();
    resume();
    drop(guard);
    assert!(early.await.unwrap().unwrap_err().to_string().contains("have been dropped"));
    assert!(check(&url).await.unwrap_err().contains("have been dropped"));
    drop(restore);
    until("the restore has ended", async || check(&url).await.is_ok()).await;

    // Under traffic, a restore may follow `dropdb` and `createdb`.
    run("DROP DATABASE app WITH (FORCE)").await;
    assert!(check(&url).await.unwrap_err().contains("does not exist"));
    run("CREATE DATABASE app").await;
    assert!(check(&url).await.unwrap_err().contains("have been dropped"));
    skip(10).await;
    until("the wait is over", async || check(&url).await.is_ok()).await;
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn rotating_tokens_displace_what_is_known_about_unused_urls() {
    if ran_alone() {
        return;
    }
    let server = PostgresServer::start(&[]);
    let [used, unused] = ["used", "unused"].map(|name| format!("{}?application_name={name}", server.url));
    let _store = Postgres::new(&used).unwrap();
    check(&used).await.unwrap();
    check(&unused).await.unwrap();
    until("the workers have ended", async || Handle::current().metrics().num_alive_tasks() == 0).await;
    server.run("DROP SCHEMA ratelimit CASCADE");
    for token in 0..1_000 {
        Postgres::new(&format!("{}?sslmode=disable&password={token}", server.url)).unwrap();
    }
    assert!(check(&used).await.unwrap_err().contains("have been dropped"));
    check(&unused).await.unwrap();
}

#[tokio::test]
#[ignore = "needs pgbouncer"]
async fn fewer_than_ten_logins_are_rejected_in_150_seconds() {
    for (arguments, logged) in [(&[][..], "FATAL:  password auth"), (&["--pooler"], "pooler error: SASL auth")] {
        let server = PostgresServer::start(arguments);
        let log = "pg_read_file(current_setting('data_directory') || '/../log')";
        let count = format!("SELECT count(*) FROM regexp_matches({log}, '{logged}', 'g')");
        let rejected = || server.run(&count).parse::<u32>().unwrap();
        let host = host_of(&server.url);
        let wrong = server.url.replace("hunter2", "rotated");
        for hosts in [3, 1] {
            let (url, before) = (wrong.replace(host, &vec![host; hosts].join(",")), rejected());
            for _ in 0..75 {
                assert!(check(&url).await.unwrap_err().contains("authentication failed"));
                assert!(open(&url, LIMIT).clear().await.is_err());
                skip(2).await;
            }
            let logins = rejected() - before;
            assert!((4..10).contains(&logins), "{logins} logins to {hosts} hosts");
        }
        if arguments.is_empty() {
            server.run("ALTER ROLE test PASSWORD 'rotated'");
            skip(150).await;
            check(&wrong).await.unwrap();
        }
    }
}

#[tokio::test]
#[ignore = "needs pgbouncer"]
async fn a_commit_that_waits_for_an_absent_standby_is_cancelled() {
    let [direct, pooled] = [&["--tls"], &["--pooler"]].map(|arguments| Arc::new(PostgresServer::start(arguments)));
    let socket = direct.run("SELECT current_setting('unix_socket_directories') || '&port=' || current_setting('port')");
    for server in [&direct, &pooled] {
        check(&server.url).await.unwrap();
        server.run("ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()");
        until("the setting is loaded", async || server.run("SHOW synchronous_standby_names") == "absent").await;
        // Commits wait only once the checkpointer has loaded it too.
        server.run("CHECKPOINT");
    }
    for (server, url) in [
        (&direct, format!("{}?sslmode=require", direct.url)),
        (&direct, format!("postgres://test@/postgres?host={socket}")),
        (&pooled, format!("{}?sslmode=disable", pooled.url)),
    ] {
        let store = Postgres::new(&format!("{url}&synchronous_commit=on")).unwrap();
        let policies = Policy::parse_stack("sliding 1000/day").unwrap();
        let backend = store.open_backend("api", &policies, BackendContext::new(&store, None, false)).unwrap();
        let waiting = || count_sessions(server, "wait_event = 'SyncRep'");
        let take = Query::Apply(Operation::Decide { key: "ada".as_key(), cost: 1, take: true });
        let _reply = backend.send(take, Times { at_ms: None, deadline_ms: 60_000, send_until_ms: u64::MAX });
        until("the commit waits", async || waiting().await == "1").await;
        if url.contains("require") {
            // This batch is abandoned for a new connection first. The others time out on the current one.
            skip(46).await;
            let idle = "application_name = 'ratelimit' AND query = ''";
            until("there is a new session", async || count_sessions(server, idle).await != "0").await;
        }
        skip(61).await;
        until("the commit is cancelled", async || waiting().await == "0").await;
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_rejected_reading_backs_off_without_delaying_the_other_and_is_not_tried_again() {
    let server = PostgresServer::start(&[]);
    server.run("CREATE ROLE web LOGIN PASSWORD 'a b' CONNECTION LIMIT 0");
    let log = "pg_read_file(current_setting('data_directory') || '/../log')";
    let rejected = || server.run(&format!("SELECT count(*) FROM regexp_matches({log}, 'FATAL:  password auth', 'g')"));
    let url = format!("{}?user=web&password=a+b", server.url);
    for _ in 0..15 {
        assert!(check(&url).await.unwrap_err().contains("too many connections"));
        skip(5).await;
    }
    server.run("ALTER ROLE web SUPERUSER");
    check(&url).await.unwrap();
    let logins = rejected();
    assert!((1..10).contains(&logins.parse::<u32>().unwrap()), "{logins} logins");
    skip(150).await;
    check(&url).await.unwrap();
    assert_eq!(rejected(), logins);
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn simultaneous_rejections_pause_logins_for_at_most_150_seconds() {
    let server = PostgresServer::start(&[]);
    let (hosts, addresses) = ("a,b,c,d,e,f,g,h", ["127.0.0.1"; 8].join(","));
    let url = format!("{}?host={hosts}&hostaddr={addresses}", server.url.replace("hunter2", "rotated"));
    assert!(check(&url).await.is_err());
    server.run("ALTER ROLE test PASSWORD 'rotated'");
    skip(60).await;
    assert!(check(&url).await.unwrap_err().contains("authentication failed"));
    skip(90).await;
    check(&url).await.unwrap();
}

/// Runs `sql`, stops both hosts of a connected store, and returns how a call would fail if the worker ran only once.
async fn failure_of_stopped_hosts(sql: &str) -> Failure {
    const DEADLINE_MS: u64 = 60_000;
    let server = PostgresServer::start(&[]);
    let host = host_of(&server.url);
    let store = Postgres::existing(&server.url.replace(host, &format!("{host},{host}"))).unwrap();
    server.run(inspect::migration().split("--").next().unwrap());
    let policies = Policy::parse_stack(LIMIT).unwrap();
    // The second call follows the connection's probe, so the worker is idle afterwards.
    for _ in 0..2 {
        let _ = store.open("api", &policies).unwrap().decide("ada".as_key(), None, 1, true).await.unwrap();
    }
    let backend = store.open_backend("api", &policies, BackendContext::new(&store, None, false)).unwrap();
    server.run(sql);
    server.run("-STOP");
    // Each sleep gives the runtime, which has one thread, a turn.
    sleep(Duration::from_millis(1)).await;
    let (began_ms, take) = (now_ms(), Query::Apply(Operation::Decide { key: "ada".as_key(), cost: 1, take: true }));
    backend.health(None).asked(began_ms);
    let _reply = backend.send(take, Times { at_ms: None, deadline_ms: DEADLINE_MS, send_until_ms: u64::MAX });
    sleep(Duration::from_millis(1)).await;
    let failure = backend.health(None).explain(began_ms, DEADLINE_MS, began_ms + DEADLINE_MS);
    server.run("-CONT");
    failure
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn with_several_hosts_the_fallback_decides_even_if_the_worker_had_no_time_to_notice_a_stall() {
    let failure = failure_of_stopped_hosts("SELECT 1").await;
    assert!(failure.is_busy(), "{failure:?}");
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_closed_connection_does_not_delay_the_circuit_breaker() {
    let close = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'ratelimit'";
    let failure = failure_of_stopped_hosts(close).await;
    assert!(matches!(failure, Failure::Silence(_)), "{failure:?}");
}
