//! Which connections prepare their statements, and that no count depends on it.

use crate::{Direct, host_of, open, skip};
use futures_util::future::join_all;
use ratelimit_core::AsKey;
use ratelimit_postgres::inspect;
use ratelimit_testkit::{PostgresServer, until};
use std::sync::Arc;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

const LIMIT: &str = "sliding 1000/day";
const PROBE: &str = "WHERE pg_backend_pid() =";
/// How the server logs the run of a prepared statement.
const PREPARED: &str = "execute ratelimit_";

/// Starts a server that has the tables, and logs each statement.
fn start(arguments: &[&str]) -> PostgresServer {
    let server = PostgresServer::start(&[&["--set", "log_statement=all"], arguments].concat());
    create_tables(&server);
    server
}

fn create_tables(server: &PostgresServer) {
    server.run(inspect::migration().split("--").next().unwrap());
}

fn log(server: &PostgresServer) -> String {
    server.run("SELECT pg_read_file(current_setting('data_directory') || '/../log')")
}

async fn check(counts: &Arc<Direct>, key: &str) -> u32 {
    counts.decide(key.as_key(), None, 1, true).await.unwrap().remaining
}

/// Checks a new key three times, and returns whether that has run a prepared statement.
async fn prepares(server: &PostgresServer, counts: &Arc<Direct>, key: &str) -> bool {
    let before = log(server).len();
    for remaining in [999, 998, 997] {
        assert_eq!(check(counts, key).await, remaining);
    }
    log(server)[before..].contains(PREPARED)
}

/// Lets four processes check one key, and asserts that each check sees all earlier ones.
async fn assert_exact_counts(url: &str) {
    let process = async |_| {
        let (counts, mut seen) = (open(url, LIMIT), Vec::new());
        for _ in 0..10 {
            seen.push(check(&counts, "shared").await);
        }
        seen
    };
    let mut seen = join_all((0..4).map(process)).await.concat();
    seen.sort_unstable();
    assert_eq!(seen, Vec::from_iter(960..1000));
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_direct_connection_prepares_unless_the_url_says_otherwise() {
    let server = start(&["--tls"]);
    for (query, expected) in [("sslmode=disable", true), ("sslmode=require", true), ("ratelimit_prepare=off", false)] {
        let counts = open(&format!("{}?{query}", server.url), LIMIT);
        assert_eq!(prepares(&server, &counts, query).await, expected, "{query}");
    }
    assert_eq!(log(&server).matches(PROBE).count(), 2, "one probe for each connection without the parameter");
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn the_probe_follows_the_first_check_and_the_cleanup() {
    let server = start(&[]);
    assert!(prepares(&server, &open(&server.url, LIMIT), "ada").await);
    let log = log(&server);
    let round_trips = Vec::from_iter(log.split("statement: ").skip_while(|text| !text.starts_with("BEGIN")));
    assert!(round_trips[1].starts_with("INSERT") && round_trips[1].contains("COMMIT"), "{log}");
    assert!(round_trips[2].contains("DELETE"), "a process that exits now would leave expired rows: {log}");
    assert!(round_trips[3].contains(PROBE), "{log}");
    assert!(!log[..log.find("statement: BEGIN").unwrap()].contains(PROBE), "{log}");
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_session_that_prepares_by_default_has_a_short_keepalive() {
    let server = start(&[]);
    let counts = open(&server.url, LIMIT);
    check(&counts, "first").await;
    server.run(
        "ALTER TABLE ratelimit.records_v1 ADD CHECK (current_setting('tcp_keepalives_idle') = '5'
         AND current_setting('tcp_keepalives_interval') = '5') NOT VALID",
    );
    assert!(prepares(&server, &counts, "ada").await);
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_probe_that_is_forbidden_or_finds_another_session_prepares_nothing() {
    let server = start(&[]);
    server.run(
        "CREATE ROLE app LOGIN PASSWORD 'hunter2' IN ROLE pg_read_all_data, pg_write_all_data;
         REVOKE EXECUTE ON FUNCTION pg_backend_pid FROM PUBLIC",
    );
    assert!(!prepares(&server, &open(&server.url.replace("test:", "app:"), LIMIT), "forbidden").await);

    let url = format!("{}?options=-c+search_path%3Dpublic,pg_catalog", server.url);
    for (function, value) in
        [("pg_backend_pid", "1"), ("inet_client_addr", "'127.0.0.2'::inet"), ("inet_client_port", "1")]
    {
        let kind = server.run(&format!("SELECT pg_typeof({value})"));
        server.run(&format!("CREATE FUNCTION public.{function}() RETURNS {kind} AS $$SELECT {value}$$ LANGUAGE sql"));
        assert!(!prepares(&server, &open(&url, LIMIT), function).await, "{function}");
        server.run(&format!("DROP FUNCTION public.{function}"));
    }
    assert!(prepares(&server, &open(&url, LIMIT), "direct").await);
}

#[tokio::test]
#[ignore = "needs pgbouncer"]
async fn nothing_is_prepared_behind_pgbouncer_in_either_mode() {
    for mode in ["pool_mode = transaction", "pool_mode = session"] {
        let server = start(&["--pooler", "--pooler-set", mode, "--pooler-set", "default_pool_size = 4"]);
        assert_exact_counts(&server.url).await;
        assert!(!log(&server).contains(PREPARED), "{mode}");
    }
}

#[tokio::test]
#[ignore = "needs pgpool"]
async fn nothing_is_prepared_behind_pgpool_with_or_without_a_standby() {
    // With these settings, Pgpool would send prepared reads to the standby.
    let balanced =
        ["--standby", "--pooler-set", "disable_load_balance_on_write = off", "--pooler-set", "backend_weight0 = 0"];
    for arguments in [&[][..], &["--standby"], &balanced] {
        let server = start(&[&["--pgpool"], arguments].concat());
        assert_exact_counts(&server.url).await;
        assert!(!log(&server).contains(PREPARED), "{arguments:?}");
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_tcp_proxy_or_a_unix_socket_prepares_only_if_the_url_says_so() {
    let server = start(&[]);
    let host = host_of(&server.url).to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxied = server.url.replace(&host, &listener.local_addr().unwrap().to_string()) + "?sslmode=disable";
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut server = TcpStream::connect(&host).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    let socket = server.run("SELECT current_setting('unix_socket_directories') || '&port=' || current_setting('port')");
    for url in [proxied, format!("postgres://test@/postgres?host={socket}")] {
        assert!(!prepares(&server, &open(&url, LIMIT), &url).await, "{url}");
        let url = url + "&ratelimit_prepare=on";
        assert!(prepares(&server, &open(&url, LIMIT), &url).await, "{url}");
    }
}

/// Makes each session run `action` whenever it commits a write, as if a pooler had swapped it for another.
fn on_commit(server: &PostgresServer, action: &str) {
    server.run(&format!(
        "CREATE OR REPLACE FUNCTION swap() RETURNS trigger LANGUAGE plpgsql AS $$
         DECLARE each text; BEGIN {action}; RETURN NULL; END $$;
         DROP TRIGGER IF EXISTS swap ON ratelimit.records_v1;
         CREATE CONSTRAINT TRIGGER swap AFTER INSERT OR UPDATE ON ratelimit.records_v1 INITIALLY DEFERRED
         FOR EACH ROW EXECUTE FUNCTION swap()"
    ));
}

/// Asserts that a store counts exactly across one `error`, and that it prepares nothing on its next connection.
async fn assert_recovers(server: &PostgresServer, case: &str, error: &str, peeks: bool) {
    let counts = open(&format!("{}?application_name={case}", server.url), LIMIT);
    let before = log(server).len();
    for remaining in (996..1000).rev() {
        assert_eq!(check(&counts, case).await, remaining, "{case}");
        if peeks {
            assert!(counts.decide(case.as_key(), None, 1, false).await.unwrap().is_allowed(), "{case}");
        }
    }
    server.run(&format!("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '{case}'"));
    until("the session has ended", async || {
        server.run(&format!("SELECT count(*) FROM pg_stat_activity WHERE application_name = '{case}'")) == "0"
    })
    .await;
    assert!(!prepares(server, &counts, &format!("{case}, later")).await, "{case}");
    assert_eq!(log(server)[before..].matches(error).count(), 1, "{case}");
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_batch_is_repeated_unprepared_after_a_missing_statement() {
    let server = start(&[]);
    // A peek has its reply before its commit fails.
    for (start, peeks) in [("BEGIN", false), ("SELECT", false), ("INSERT", false), ("COMMIT", false), ("COMMIT", true)]
    {
        let names = format!("SELECT name FROM pg_prepared_statements WHERE statement LIKE '{start}%'");
        on_commit(&server, &format!("FOR each IN {names} LOOP EXECUTE 'DEALLOCATE ' || each; END LOOP"));
        assert_recovers(&server, &format!("{start}-{peeks}"), "\" does not exist", peeks).await;
    }
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn a_batch_is_repeated_unprepared_after_a_duplicate_statement() {
    let server = start(&[]);
    for (case, text) in [("first", "BEGIN ISOLATION LEVEL READ COMMITTED"), ("last", "COMMIT")] {
        let names = format!(
            "SELECT 'ratelimit_' || left(encode(sha256('{text}'), 'hex'), 16) || '_' || generate_series(1, 20)
             EXCEPT SELECT name FROM pg_prepared_statements"
        );
        on_commit(&server, &format!("FOR each IN {names} LOOP EXECUTE 'PREPARE ' || each || ' AS SELECT'; END LOOP"));
        assert_recovers(&server, case, "\" already exists", false).await;
    }
}

#[tokio::test]
#[ignore = "slow, needs postgres"]
async fn the_promoted_standby_has_the_counts_and_prepares_again() {
    let server = start(&["--standby"]);
    let counts = open(&server.url, LIMIT);
    assert!(prepares(&server, &counts, "ada").await);
    server.run("failover");
    assert_eq!(check(&counts, "ada").await, 996);
    assert!(prepares(&server, &counts, "bob").await);
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn prepared_statements_outlast_their_tables() {
    let server = start(&[]);
    let counts = open(&server.url, LIMIT);
    assert!(prepares(&server, &counts, "ada").await);
    server.run("DROP SCHEMA ratelimit CASCADE");
    create_tables(&server);
    assert!(prepares(&server, &counts, "ada").await, "after a migration");

    server.run("DROP SCHEMA ratelimit CASCADE");
    // A store's backoff after a failure follows the real clock.
    until("the store has created the tables", async || {
        let result = counts.decide("bob".as_key(), None, 1, true).await;
        if let Err(error) = &result {
            assert!(error.to_string().contains("have been dropped"), "{error}");
            skip(6).await;
        }
        result.is_ok()
    })
    .await;
    assert!(prepares(&server, &counts, "ada").await, "after the store has created them");
    assert_eq!(log(&server).matches(PROBE).count(), 1, "connections");
}

#[tokio::test]
#[ignore = "slow, needs postgres"]
async fn a_plan_for_an_empty_table_does_not_scan_a_million_rows() {
    // Autovacuum would make the server plan again.
    let server = start(&["--set", "autovacuum=off"]);
    let counts = open(&server.url, LIMIT);
    let batches_of_each_size = async || {
        for size in 1..=8 {
            let keys = Vec::from_iter((0..size).map(|number: u8| number.to_string()));
            join_all(keys.iter().map(|key| check(&counts, key))).await;
            for result in join_all(keys.iter().map(|key| counts.reset(key.as_key()))).await {
                result.unwrap();
            }
        }
    };
    // With a page in the table, the planner believes that it is empty.
    batches_of_each_size().await;
    server.run("ANALYZE ratelimit.records_v1");
    // The server keeps a plan from a statement's sixth run on.
    for _ in 0..6 {
        batches_of_each_size().await;
    }
    server.run(
        "INSERT INTO ratelimit.records_v1 SELECT int4send(number), '', 1e15 FROM generate_series(1, 1000000) number",
    );
    let before = log(&server).len();
    batches_of_each_size().await;
    assert!(log(&server)[before..].contains(PREPARED));

    // A session reports its statistics when it ends.
    drop(counts);
    let table =
        |columns| server.run(&format!("SELECT {columns} FROM pg_stat_user_tables WHERE relname = 'records_v1'"));
    until("all deletions are reported", async || table("n_tup_del") == (8 * 36).to_string()).await;
    let rows_read: u64 = table("seq_tup_read + idx_tup_fetch").parse().unwrap();
    assert!(rows_read < 10_000, "{rows_read} rows were read");
}
