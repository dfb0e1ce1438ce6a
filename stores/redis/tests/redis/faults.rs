//! What other programs do to the server, and servers that restart.

use crate::{Direct, open};
use ratelimit_core::{AsKey, Decision};
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::Server;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

async fn take(counts: &Arc<Direct>, key: &str) -> Decision {
    counts.decide(key.as_key(), None, 1, true).await.expect("the server answers")
}

/// Returns the names of all keys in the server.
fn keys(server: &Server) -> Vec<String> {
    server.run("KEYS *").lines().filter(|line| line.starts_with("rl1:")).map(str::to_owned).collect()
}

#[tokio::test]
#[ignore = "needs redis"]
async fn connections_and_limiters_share_exact_totals() {
    let server = Server::start("redis-server", &[]);
    for limit in ["500/360d", "bucket 500 + 1/day", "sliding 500/hour", "500/360d; sliding 600/day"] {
        let tasks: Vec<_> = (0..8)
            .map(|_| {
                let counts = open(&server.url(), "shared", limit);
                tokio::spawn(async move {
                    let mut allowed = 0;
                    for _ in 0..100 {
                        allowed += u32::from(take(&counts, "ada").await.is_allowed());
                    }
                    allowed
                })
            })
            .collect();
        let mut total = 0;
        for task in tasks {
            total += task.await.unwrap();
        }
        assert_eq!(total, 500, "{limit}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_deleted_or_foreign_value_counts_as_a_new_key() {
    let server = Server::start("redis-server", &[]);
    for limit in ["2/360d", "bucket 2 + 1/hour", "sliding 2/hour"] {
        let counts = open(&server.url(), "junk", limit);
        let _ = take(&counts, "ada").await;
        let key = keys(&server).pop().unwrap();
        for junk in [
            format!("DEL {key}"),
            format!("SET {key} junk"),
            format!("LPUSH {key} junk"),
            format!("HSET {key} s junk 0 junk"),
            format!("HSET {key} s junkjunkjunkju"),
            format!("HSET {key} s junkjunkjunkju 0 junkjunkjunkjunkjunkjunkj"),
        ] {
            if !junk.starts_with("HSET") {
                server.run(&format!("DEL {key}"));
            }
            server.run(&junk);
            let peeked = counts.decide("ada".as_key(), None, 1, false).await.unwrap();
            assert_eq!((peeked.is_allowed(), peeked.remaining), (true, 1), "{limit}: a peek after {junk}");
            let taken: Vec<_> = [take(&counts, "ada").await, take(&counts, "ada").await, take(&counts, "ada").await]
                .map(|decision| decision.is_allowed())
                .into();
            assert_eq!(taken, [true, true, false], "{limit}: after {junk}");
            assert!(!server.run(&format!("PTTL {key}")).contains('-'), "{limit}: no expiry after {junk}");
        }
        server.run("FLUSHALL");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn every_key_expires_and_reset_and_clear_delete_them() {
    let server = Server::start("redis-server", &[]);
    let limit = "300/360d; bucket 300 + 1/s; sliding 300/s";
    let (login, other) = (open(&server.url(), "login", limit), open(&server.url(), "other", limit));
    let unused = |counts: &Arc<Direct>| counts.reset("nobody".as_key());
    for index in 0..2500 {
        let _ = take(&login, &format!("{{{index}}}*")).await;
    }
    for _ in 0..150 {
        let _ = take(&login, "{7}*").await;
        let _ = take(&other, "{7}*").await;
    }
    for key in keys(&server).iter().step_by(50) {
        let ttl: u64 = server.run(&format!("PTTL {key}")).trim_start_matches(':').parse().expect("the key expires");
        assert!((1..=360 * 86_400_000 + 6000).contains(&ttl), "{key} expires in {ttl} ms");
    }
    // Each policy ends at another time. The key stays for the longest one.
    let key = keys(&server).into_iter().find(|key| key.starts_with("rl1:login:") && key.ends_with("{{7}*}")).unwrap();
    let window_ms = 360 * 86_400_000;
    let ttl: u64 = server.run(&format!("PTTL {key}")).trim_start_matches(':').parse().expect("the key expires");
    let now_ms = u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    assert!(ttl + now_ms % window_ms >= window_ms, "{key} expires in {ttl} ms");
    assert!(login.reset("{7}*".as_key()).await.unwrap() && !login.reset("{7}*".as_key()).await.unwrap());
    assert!(!unused(&login).await.unwrap());
    assert_eq!(keys(&server).len(), 2500);
    login.clear().await.unwrap();
    assert_eq!(keys(&server).len(), 1, "only the other limiter has a key");
    assert_eq!(take(&other, "{7}*").await.remaining, 149);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_store_starts_before_its_server_and_survives_a_restart() {
    let port = free_port();
    let counts = open(&format!("redis://127.0.0.1:{port}"), "early", "2/360d");
    let error = counts.decide("ada".as_key(), None, 1, true).await.unwrap_err();
    assert!(error.to_string().to_lowercase().contains("refused"), "{error}");
    for _ in 0..2 {
        let server = Server::start_at(port, "redis-server", &[]);
        assert_eq!(take(&counts, "ada").await.remaining, 1);
        server.run("SCRIPT FLUSH");
        assert_eq!(take(&counts, "ada").await.remaining, 0);
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn users_without_rights_for_scripts_can_use_eval() {
    let server = Server::start("redis-server", &[]);
    server.run("ACL SETUSER noscript on >secret ~* +@all -script");
    server.run("ACL SETUSER onlyeval on >secret ~* +@all -@scripting +eval");
    server.run("ACL SETUSER nothing on >secret ~* +ping");
    let url = |user| format!("redis://{user}:secret@127.0.0.1:{}", server.port);
    for (user, remaining) in [("noscript", 2), ("onlyeval", 1)] {
        server.run("SCRIPT FLUSH");
        assert_eq!(take(&open(&url(user), "rights", "3/360d"), "ada").await.remaining, remaining, "{user}");
    }
    let error = open(&url("nothing"), "rights", "3/360d").decide("ada".as_key(), None, 1, true).await.unwrap_err();
    assert!(error.to_string().contains("permission"), "{error}");
}
