//! `ratelimit limits`, and `ratelimit key` with what the catalog knows.

use super::{open, run};
use ratelimit_any::Handle;
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::Server;
use serde_json::{Value, json};
use std::process::Command;
use std::time::Duration;

/// No window can end during a test.
const OLD: &str = "sliding 100/day; sliding 10000/30d by day";
const NEW: &str = "sliding 200/day; sliding 10000/30d by day";

pub(super) fn cli(url: &str, words: &[&str]) -> (i32, String, String) {
    run(Command::new(env!("CARGO_BIN_EXE_ratelimit")).args(words).env("RATELIMIT_STORE", url))
}

#[track_caller]
pub(super) fn ok(url: &str, words: &[&str]) -> String {
    let (status, out, err) = cli(url, words);
    assert_eq!(status, 0, "{err}");
    out + &err
}

#[track_caller]
pub(super) fn fails(url: &str, words: &[&str], status: i32) -> String {
    let (found, out, err) = cli(url, words);
    assert_eq!((found, &*out), (status, ""), "{err}");
    err
}

fn limits(url: &str) -> Vec<Value> {
    let json: Value = serde_json::from_str(&ok(url, &["limits", "--json"])).unwrap();
    json["limits"].as_array().unwrap().iter().map(|entry| json!([entry["name"], entry["limit"]])).collect()
}

pub(super) fn service(url: &str, name: &str, limit: &str) -> Handle {
    let handle = open(limit, name, url);
    handle.ready(Duration::from_secs(60)).wait().unwrap();
    handle
}

fn an_operator_needs_only_the_url(url: &str) {
    assert!(ok(url, &["limits"]).starts_with("The catalog is empty"));
    assert!(fails(url, &["key", "show", "ada", "--name", "api"], 2).contains("no limit named \"api\""));
    assert!(ok(url, &["key", "show", "ada"]).starts_with("The catalog is empty"));
    let api = service(url, "api", OLD);
    let _ = api.with_limits("sliding 5/day; sliding 50/30d by day").unwrap().charge("ada", 7).wait().unwrap();
    let _other = service(url, "a b\n\u{1b}[2J", "5/second");
    assert_eq!(limits(url), [json!(["a b\n\u{1b}[2J", "fixed 5/second"]), json!(["api", OLD])]);
    let text = ok(url, &["limits", url]);
    let [_, first, second] = text.lines().collect::<Vec<_>>()[..] else { panic!("{text}") };
    assert!(first.ends_with(r"  $'a\x20b\x0a\x1b\x5b2J'") && second.ends_with(&format!("  {OLD}  api")), "{text}");

    assert!(ok(url, &["key", "list", "--name", "api"]).starts_with("api: 1 key in use"));
    assert!(ok(url, &["key", "block", "ada", "--name", "api"]).starts_with("ada in api: blocked"));
    assert!(api.peek("ada").wait().unwrap().blocked);
    for verb in ["block", "reset"] {
        let error = fails(url, &["key", verb, "ada", "--name", "api", "--limit", NEW], 2);
        assert!(error.contains(&format!("\n  --limit \"{OLD}\"  # last used 20")), "{error}");
    }
    assert_eq!(
        ok(url, &["key", "reset", "ada", "--name", "api"]),
        "ada in api: reset\n  sliding 100/day: erased 7 used\n  sliding 10000/30d by day: erased 7 used\n  lifted a block; the numbers above are those at its end\n"
    );
    let _ = api.charge("bob", 3).wait().unwrap();
    let json: Value = serde_json::from_str(&ok(url, &["key", "reset", "bob", "--name", "api", "--json"])).unwrap();
    assert_eq!((&json["was_stored"], &json["usage"][1]["used"]), (&json!(true), &json!(3)));

    let error = fails(url, &["key", "block", "idle", "--name", "api", "--limit", NEW], 2);
    assert!(error.contains("has only:"), "a wrong limit comes before the advice for an idle key: {error}");

    let _edited = service(url, "api", NEW);
    let error = fails(url, &["key", "show", "ada", "--name", "api"], 2);
    assert!(error.contains(OLD) && error.contains(NEW), "{error}");
    // From the second command on, the key is in use.
    for verb in [&["block", "--force"][..], &["block"], &["block", "--json"], &["reset"]] {
        let (status, _, err) = cli(url, &[&["key"], verb, &["eve", "--name", "api", "--limit", OLD]].concat());
        assert!(status == 0 && err.contains("warning: \"api\" has several") && err.contains(NEW), "{verb:?}: {err}");
    }
    assert_eq!(limits(url).len(), 3);
}

#[test]
#[ignore = "needs redis"]
fn in_redis_an_operator_needs_only_the_url() {
    let server = Server::start("redis-server", &[]);
    server.add_documented_user();
    an_operator_needs_only_the_url(&format!("redis://limits:password@127.0.0.1:{}/2", server.port));
}

#[test]
#[cfg(target_os = "linux")]
fn in_a_directory_an_operator_needs_only_the_url() {
    let directory = tempfile::tempdir().unwrap();
    an_operator_needs_only_the_url(&format!("file://{}", directory.path().display()));
}

fn one_command_shows_a_key_under_all_limits(url: &str) {
    let (plan, quota) = ("sliding 5000000/30d by day", service(url, "quota", "sliding 20000/30d by day"));
    assert!(quota.with_limits(plan).unwrap().check_cost("globex", 28_000).wait().unwrap().is_allowed());
    let _ = service(url, "bans", "bucket 10 + 1/day").block("globex", 3_600_000).wait().unwrap();
    let _login = service(url, "login", "sliding 5/day");

    let text = ok(url, &["key", "show", "globex"]);
    let starts = [
        "globex in bans: blocked until 20",
        "  bucket 10 + 1/day: 0 used at this refill rate when the block ends\n",
        "  if it has no plan (--with-limits): the next call passes in ",
        "globex in quota: not blocked\n",
        "  sliding 20000/30d by day: 28,000 used\n",
        "  if it has no plan (--with-limits): 0 of 20,000 left, the next call passes in ",
        "no counts in: login\n",
        "Keys with more parts",
        "  ratelimit key list --name login --top 100000\n",
    ];
    assert_eq!(text.lines().count(), starts.len(), "{text}");
    assert!(text.split_inclusive('\n').zip(starts).all(|(line, start)| line.starts_with(start)), "{text}");

    let json = |words: &[&str]| -> Value {
        serde_json::from_str(&ok(url, &[&["key", "show", "globex", "--json"], words].concat())).unwrap()
    };
    let verdict = |json: &Value| json!([json["policies"], json["kind"], json["remaining"], json["usage"][0]["used"]]);
    let (all, without_plan) = (json(&[]), json!([["sliding 20000/30d by day"], "denied", 0, 28_000]));
    let names = json!([all["limits"][0]["name"], all["limits"][1]["name"], all["no_counts"]]);
    assert_eq!((names, &verdict(&all["limits"][1])), (json!(["bans", "quota", ["login"]]), &without_plan));
    assert_eq!(verdict(&json(&["--name", "quota"])), without_plan);
    let with_plan = json(&["--name", "quota", "--with-limits", plan]);
    assert_eq!(verdict(&with_plan), json!([[plan], "allowed", 4_972_000, 28_000]));
    let blocked = ok(url, &["key", "block", "globex", "--name", "quota"]);
    assert!(blocked.starts_with("globex in quota: blocked until ") && !blocked.contains("passes"), "{blocked}");

    let unused = ok(url, &["key", "show", "2001:db8::1"]);
    assert!(unused.starts_with("no counts in: bans, login, quota\n") && unused.contains("2001:db8::/64"), "{unused}");
    let _ = service(url, "login", "sliding 6/day").check("ada").wait();
    assert!(ok(url, &["key", "show", "ada"]).starts_with("ada in login (limit last used 20"));
    let _closed = service(url, "closed", "0/hour");
    assert!(ok(url, &["key", "show", "ada"]).contains("a limit is 0, so no call passes"));
    for words in [&["reset", "ada"][..], &["block", "ada"], &["list"], &["show", "ada", "--with-limits", plan]] {
        assert!(fails(url, &[&["key"], words].concat(), 2).contains("--name"), "{words:?}");
    }
}

#[test]
#[ignore = "needs redis"]
fn in_redis_one_command_shows_a_key_under_all_limits() {
    let server = Server::start("redis-server", &[]);
    server.add_documented_user();
    one_command_shows_a_key_under_all_limits(&format!("redis://limits:password@127.0.0.1:{}/2", server.port));
}

#[test]
#[cfg(target_os = "linux")]
fn in_a_directory_one_command_shows_a_key_under_all_limits() {
    let directory = tempfile::tempdir().unwrap();
    one_command_shows_a_key_under_all_limits(&format!("file://{}", directory.path().display()));
}

#[test]
#[ignore = "needs redis"]
fn a_limit_that_is_not_in_the_catalog_needs_force_or_an_existing_key() {
    let server = Server::start("redis-server", &[]);
    let (url, block) = (&server.url(), ["key", "block", "ada", "--name", "api", "--limit", NEW]);
    ok(url, &["key", "block", "bob", "--name", "api", "--limit", NEW, "--force"]);
    assert!(limits(url).is_empty(), "the CLI never writes the catalog");
    let _service = service(url, "api", OLD);
    assert!(fails(url, &block, 2).contains("--force"));
    let shown = ok(url, &["key", "show", "ada", "--name", "api", "--limit", NEW]);
    assert!(shown.contains(": 200 of 200 left") && shown.contains(OLD), "{shown}");
    assert!(ok(url, &[&block[..], &["--force"]].concat()).starts_with("ada in api: blocked"));
    assert!(ok(url, &["key", "reset", "bob", "--name", "api", "--limit", NEW]).starts_with("bob in api: reset"));
    assert_eq!(limits(url), [json!(["api", OLD])]);
}

#[test]
#[ignore = "needs redis"]
fn a_catalog_that_cannot_be_read_is_needed_only_without_a_limit() {
    let server = Server::start("redis-server", &[]);
    server.run("ACL SETUSER ada on >hidden ~rl1:api:* +@all");
    let (url, block) =
        (&format!("redis://ada:hidden@127.0.0.1:{}", server.port), ["key", "block", "192.0.2.1", "--name", "api"]);
    assert!(fails(url, &block, 1).contains("add --limit"));
    assert!(ok(url, &[&block[..], &["--limit", OLD]].concat()).contains("warning: the catalog cannot be read"));
    assert!(fails("", &["limits", "redis://:a", "hidden@127.0.0.1"], 2).contains("limits takes one URL"));
    assert!(fails("memory://", &["limits"], 2).contains("write redis://"));
}

#[test]
#[ignore = "needs twemproxy"]
fn behind_a_proxy_a_name_works_but_a_list_does_not() {
    let servers = [(); 2].map(|()| Server::start("redis-server", &[]));
    let proxy = Server::start_twemproxy(&servers);
    let _service = service(&proxy.url(), "api", OLD);
    assert!(ok(&proxy.url(), &["key", "show", "ada", "--name", "api"]).contains("100 of 100 left"));
    assert!(fails(&proxy.url(), &["limits"], 1).contains("a proxy may not have SCAN"));
}

#[tokio::test]
#[ignore = "needs redis"]
async fn one_node_of_a_cluster_is_not_listed_as_the_whole() {
    let buses = [(); 2].map(|()| free_port().to_string());
    let nodes =
        buses.each_ref().map(|bus| Server::start("redis-server", &["--cluster-enabled", "yes", "--cluster-port", bus]));
    nodes[0].run("CLUSTER ADDSLOTSRANGE 0 6 8 16383");
    nodes[1].run("CLUSTER ADDSLOTS 7");
    nodes[0].run(&format!("CLUSTER MEET 127.0.0.1 {} {}", nodes[1].port, buses[1]));
    for node in &nodes {
        node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    }
    nodes[1].run("ACL SETUSER ada on >hidden ~* +@all -cluster");
    let whole = |node: &Server| format!("redis+cluster://127.0.0.1:{}", node.port);
    std::thread::scope(|scope| drop(scope.spawn(|| service(&whole(&nodes[0]), "api", OLD))));
    assert_eq!(limits(&whole(&nodes[1])), [json!(["api", OLD])]);
    for (node, user) in [(&nodes[0], ""), (&nodes[1], "ada:hidden@")] {
        for words in [&["limits"][..], &["key", "list", "--name", "api", "--limit", OLD]] {
            let error = fails(&format!("redis://{user}127.0.0.1:{}", node.port), words, 1);
            assert!(error.ends_with(&format!("write {}\n", whole(node))), "{error}");
        }
    }
}
