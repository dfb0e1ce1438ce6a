//! Each form of address reaches its server.

use crate::{open, take, until};
use ratelimit_core::AsKey;
use ratelimit_redis::Redis;
use ratelimit_testkit::redis::Server;
use std::sync::Mutex;

async fn remaining(url: &str) -> Result<u32, String> {
    take(&open(url, "addresses", "100/360d"), "ada").await
}

#[tokio::test]
#[ignore = "needs redis"]
async fn databases_passwords_and_unix_sockets_work() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("redis.sock");
    let socket = socket.to_str().unwrap();
    let server = Server::start("redis-server", &["--unixsocket", socket]);
    let port = server.port;
    assert_eq!(remaining(&format!("redis://127.0.0.1:{port}/1")).await, Ok(99));
    assert_eq!(remaining(&format!("unix://{socket}?db=1")).await, Ok(98));
    assert_eq!(remaining(&format!("redis+socket://{socket}")).await, Ok(99), "another database");
    server.run("CONFIG SET requirepass p@ss/word");
    assert_eq!(remaining(&format!("redis://:p%40ss%2Fword@127.0.0.1:{port}/1")).await, Ok(97));
    let error = remaining(&format!("redis://:hidden@127.0.0.1:{port}/1")).await.unwrap_err();
    assert!(error.to_lowercase().contains("password") && !error.contains("hidden"), "{error}");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_documented_rights_are_enough() {
    let server = Server::start("redis-server", &[]);
    server.add_documented_user();
    let counts = open(&format!("redis://limits:password@127.0.0.1:{}/2", server.port), "rights", "sliding 50/minute");
    // The log grows beyond a chunk, which the last call deletes.
    for now_ms in (1..40).chain([300_000]) {
        let _ = counts.decide("ada".as_key(), Some(now_ms), 1, true).await.unwrap();
    }
    assert_eq!((take(&counts, "eve").await, counts.reset("eve".as_key()).await), (Ok(49), Ok(true)));
    assert_eq!(server.number("db2:keys="), 1);
    counts.clear().await.unwrap();
    assert_eq!((server.number("db2:keys="), server.run("ACL LOG").as_str()), (0, "*0"));
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_renewed_password_is_sent_on_the_open_connection() {
    let (server, file) = (Server::start("redis-server", &[]), tempfile::NamedTempFile::new().unwrap());
    server.run("ACL SETUSER ada on >first ~* +@all");
    std::fs::write(&file, "first").unwrap();
    let url = format!("redis://ada@127.0.0.1:{}?password_file={}", server.port, file.path().display());
    let counts = open(&url, "renewed", "100000/360d");
    let until_logins = async |count| {
        let has_logins = async || take(&counts, "ada").await.map(|_| server.number("cmdstat_auth:calls=") >= count);
        until("AUTH is sent", async || has_logins().await.unwrap()).await;
    };
    // One connection is for the eviction policy.
    until_logins(2).await;
    // The server rejects the new password at first. No call fails meanwhile.
    std::fs::write(&file, "second").unwrap();
    until_logins(3).await;
    server.run("ACL SETUSER ada >second");
    until_logins(server.number("errorstat_WRONGPASS:count=") + 3).await;
    tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
    take(&counts, "ada").await.unwrap();
    assert_eq!(server.number("cmdstat_auth:calls=") - server.number("errorstat_WRONGPASS:count="), 3);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_renewed_password_is_read_from_its_file() {
    let (server, file) = (Server::start("redis-server", &[]), tempfile::NamedTempFile::new().unwrap());
    let url = format!("redis://ada@127.0.0.1:{}?password_file={}", server.port, file.path().display());
    let counts = open(&url, "renewed", "100/360d");
    for (password, left) in [("first", 99), ("second", 98)] {
        server.run(&format!("ACL SETUSER ada on resetpass >{password} ~* +@all"));
        server.run("CLIENT KILL USER ada");
        assert!(take(&counts, "ada").await.unwrap_err().contains("WRONGPASS"));
        std::fs::write(&file, format!("{password}\n")).unwrap();
        assert_eq!(take(&counts, "ada").await, Ok(left));
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn an_error_does_not_quote_the_password() {
    let server = Server::start("redis-server", &["--rename-command", "AUTH", "OTHER"]);
    let answer = remaining(&format!("redis://:hidden@127.0.0.1:{}", server.port)).await;
    let error = answer.unwrap_err();
    assert!(error.contains("unknown command") && !error.contains("hidden"), "{error}");
}

#[tokio::test]
async fn an_error_does_not_name_a_node_that_may_be_part_of_the_password() {
    let node = format!("127.0.0.1:{}", ratelimit_testkit::free_port());
    for (scheme, path) in [("redis", ""), ("redis+cluster", ""), ("redis+sentinel", "/main")] {
        let error = remaining(&format!("{scheme}://:a@{node}{path}#b@{node}")).await.unwrap_err();
        assert!(!error.contains(&node), "{error}");
    }
}

struct Warnings(Mutex<Vec<String>>);

impl log::Log for Warnings {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        self.0.lock().unwrap().push(format!("{}: {}", record.target(), record.args()));
    }

    fn flush(&self) {}
}

#[test]
fn options_for_tls_without_tls_cause_a_warning() {
    static WARNINGS: Warnings = Warnings(Mutex::new(Vec::new()));
    log::set_logger(&WARNINGS).unwrap();
    log::set_max_level(log::LevelFilter::Warn);
    for url in
        ["redis://:hidden@cache?ssl_cert_reqs=none", "redis://cache?ssl=true&ssl_cert_reqs=none", "redis://cache"]
    {
        Redis::new(url).unwrap();
    }
    let warnings = WARNINGS.0.lock().unwrap().clone();
    assert_eq!(
        Vec::from_iter(warnings.iter().filter(|text| text.contains("cache"))),
        ["ratelimit: redis://cache:6379 does not use TLS and ignores ssl_cert_reqs; for TLS write rediss://"]
    );
}
