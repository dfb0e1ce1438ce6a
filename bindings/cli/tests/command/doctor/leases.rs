//! `ratelimit key` on a concurrency limit.

use super::run;
use ratelimit_any::Options;
use ratelimit_testkit::redis::Server;
use serde_json::{Value, json};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

fn shows_and_resets(url: &str) {
    let key = |words: &[&str]| {
        run(Command::new(env!("CARGO_BIN_EXE_ratelimit")).arg("key").args(words).args(["--store", url, "--name=jobs"]))
    };
    let ok = |words: &[&str]| {
        let (status, out, err) = key(words);
        assert_eq!((status, &*err), (0, ""), "{out}");
        out
    };
    let json = |verb| serde_json::from_str::<Value>(&ok(&[verb, "ada", "--json"])).unwrap();
    let usage = |used| json!([{ "policy": 0, "used": used, "blocked": false }]);
    let minute = Duration::from_secs(60);
    let jobs = Options::new().name("jobs").address(url).deadline(minute).open_concurrency(2, Some(3_600_000)).unwrap();
    let acquire = || jobs.try_acquire("ada").wait();
    let leases = [acquire().unwrap(), acquire().unwrap()];
    // The catalog is written in the background.
    let start = Instant::now();
    while key(&["show", "ada"]).0 != 0 && start.elapsed() < minute {
        thread::sleep(Duration::from_millis(20));
    }

    assert_eq!(ok(&["show", "ada"]), "ada in jobs: 2 places used (concurrency limit)\n");
    assert_eq!(
        json("show"),
        json!({ "blocked": false, "blocked_until_ms": null, "policies": null, "usage": usage(2) })
    );
    let all =
        |words: &[&str]| run(Command::new(env!("CARGO_BIN_EXE_ratelimit")).args(words).env("RATELIMIT_STORE", url)).1;
    assert_eq!(all(&["key", "show", "ada"]), ok(&["show", "ada"]));
    for text in [all(&["limits"]), ok(&["list"])] {
        assert!(text.contains("  concurrency limit, leases of 1 h  ") && !text.contains(['%', '/']), "{text}");
    }
    assert!(all(&["limits", "--json"]).contains(r#""lease_ms":3600000"#));
    assert_eq!(serde_json::from_str::<Value>(&ok(&["list", "--json"])).unwrap()["keys"][0]["usage"], usage(2));
    assert_eq!(ok(&["reset", "bob"]), "bob in jobs: no place was used\n");
    assert!(ok(&["reset", "ada"]).starts_with("ada in jobs: reset\n  freed 2 places; "));
    assert_eq!(json("show")["usage"], usage(0));
    // A process counts its own live leases, whatever the store says.
    drop(leases);
    let _third = acquire().unwrap();
    assert_eq!(json("reset"), json!({ "was_stored": true, "policies": null, "usage": usage(1) }));

    let blocked: Value = serde_json::from_str(&ok(&["block", "ada", "--force", "--json"])).unwrap();
    assert_eq!(blocked["limit"], Value::Null);
    assert!(ok(&["show", "ada"]).starts_with("ada in jobs: blocked until ") && acquire().is_err());
    assert!(ok(&["reset", "ada"]).contains("lifted a block") && acquire().is_ok());
}

#[test]
#[cfg(target_os = "linux")]
fn places_in_a_file_are_shown_and_reset() {
    let directory = tempfile::tempdir().unwrap();
    shows_and_resets(&format!("file://{}/limits", directory.path().display()));
}

#[test]
#[ignore = "needs redis"]
fn places_in_redis_are_shown_and_reset() {
    let port = ratelimit_testkit::free_port();
    let _server = Server::start_at(port, "redis-server", &[]);
    shows_and_resets(&format!("redis://127.0.0.1:{port}"));
}
