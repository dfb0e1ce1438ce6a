use super::{Report, command, open, run};
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::{Server, valkey};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

const FIT: [&str; 4] = ["--maxmemory", "100000000", "--appendonly", "yes"];

fn redis(options: &[&str]) -> Server {
    Server::start("redis-server", options)
}

/// Returns the URL for the user that the manual defines, after changing its ACL.
fn as_user(server: &Server, rules: &str) -> String {
    server.run("ACL DELUSER limits");
    server.add_documented_user();
    assert_eq!(server.run(&format!("ACL SETUSER limits >hidden {rules}")), "+OK");
    format!("redis://limits:hidden@127.0.0.1:{}", server.port)
}

#[test]
#[ignore = "needs redis"]
fn a_fit_server_passes_with_one_line_per_check() {
    let server = redis(&FIT);
    let (status, out, err) = run(command().env("RATELIMIT_STORE", as_user(&server, "+info")));
    assert_eq!((status, &*err), (0, ""), "{out}");
    let lines: Vec<_> = out.lines().collect();
    assert_eq!(lines.len(), 10, "{out}");
    assert_eq!(lines[0], server.url());
    assert_eq!(lines[1], "  ok       connection   connected without TLS");
    assert_eq!(lines[2], "  ok       permissions  all of the limiter's commands are allowed");
    assert_eq!(lines[3], "  ok       write        a test key was written and deleted");
    assert!(lines[4].contains(" round trip ") && lines[4].contains(" ms"), "{out}");
    assert_eq!(lines[5], "  ok       eviction     noeviction");
    assert_eq!(lines[6], "  ok       persistence  append-only file");
    assert!(lines[7].starts_with("  ok       free space ") && lines[7].contains("of 100.00 MB free"), "{out}");
    assert!(lines[8].starts_with("  ok       clock ") && lines[8].ends_with(" this machine"), "{out}");
    assert_eq!(lines[9], "  ok       calendar     calendar limits have the append-only file");
}

#[test]
#[ignore = "needs redis"]
fn a_calendar_limit_without_an_append_only_file_is_a_warning() {
    let server = redis(&["--save", "3600 1"]);
    let check = |limit, name| open(limit, name, &server.url()).check("ada").wait();
    assert!(check("5/30d", "plain").is_allowed());
    Report::of(&server.url()).expect("calendar", "ok", "no calendar limit");
    assert!(check("5/second; 100/month", "quota").is_allowed());
    Report::of(&as_user(&server, "+info")).expect("calendar", "warning", "loses counts of quota\"");
    Report::of(&as_user(&server, "-scan")).expect("calendar", "unknown", "SCAN");
}

#[test]
#[ignore = "needs redis"]
fn only_its_own_keys_are_touched_and_none_is_left() {
    let server = redis(&[]);
    server.run("SET other 1");
    let mut monitor = TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    monitor.write_all(b"MONITOR\r\n").unwrap();
    let mut lines = BufReader::new(monitor).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "+OK");
    Report::of(&server.url()).expect("write", "ok", "");
    assert_eq!(server.run("DBSIZE"), ":1");
    let commands: Vec<_> = lines.take_while(|line| !line.contains("DBSIZE")).map(|line| line.to_lowercase()).collect();
    assert!(commands.iter().any(|line| line.contains("lua] \"hset\"")), "{commands:#?}");
    for line in commands {
        let has_no_key =
            ["] \"time\"", "] \"info\"", "] \"ping\"", "] \"cluster\""].iter().any(|command| line.contains(command));
        let reads_catalog = line.contains(" \"rl1:.catalog:") && ["hget", "scan"].iter().any(|it| line.contains(it));
        assert!(has_no_key || reads_catalog || line.contains(" \"rl1:ratelimit-doctor:"), "{line}");
    }
}

#[test]
#[ignore = "needs redis"]
fn a_server_without_bounds_or_persistence_has_warnings() {
    let server = redis(&["--maxmemory-policy", "allkeys-lru"]);
    let report = Report::of(&server.url());
    report.expect("free_space", "warning", "set maxmemory").expect("persistence", "warning", "appendonly");
    report.expect("eviction", "ok", "no effect");
    assert_eq!(report.failed(), []);
    server.run("CONFIG SET save \"3600 1\"");
    Report::of(&server.url()).expect("persistence", "ok", "snapshots");
}

#[test]
#[ignore = "needs redis"]
fn an_evicting_server_fails() {
    let server = redis(&[&FIT[..], &["--maxmemory-policy", "volatile-lru"]].concat());
    let (status, out, err) = run(command().arg(server.url()));
    assert_eq!((status, &*err), (1, "error: 1 check failed\n"));
    let line = "  failed   eviction     volatile-lru drops counters and blocks when the server is full; \
        set maxmemory-policy to noeviction\n";
    assert!(out.contains(line), "{out}");
}

#[test]
#[ignore = "needs redis"]
fn a_full_server_fails() {
    let server = redis(&["--maxmemory", "1"]);
    Report::of(&server.url()).expect("write", "failed", "raise maxmemory").expect("free_space", "failed", "0 B of");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_replica_fails() {
    let primary = redis(&[]);
    let replica = redis(&["--replicaof", "127.0.0.1", &primary.port.to_string()]);
    replica.wait_for("INFO replication", "master_link_status:up").await;
    Report::of(&replica.url()).expect("permissions", "ok", "").expect("write", "failed", "connect to the primary");
}

#[test]
#[ignore = "needs redis"]
fn wrong_credentials_fail_the_connection() {
    let server = redis(&[]);
    let with = |credentials| Report::of(&format!("redis://{credentials}127.0.0.1:{}", server.port));
    with(":hidden@").expect("connection", "failed", "remove the password");
    server.run("CONFIG SET requirepass hidden");
    with(":hidden-too@").expect("connection", "failed", "correct the user and password").expect("write", "unknown", "");
    with("").expect("connection", "failed", "add the password");
    with(":hidden@").expect("connection", "ok", "");
}

#[test]
#[ignore = "needs redis"]
fn a_server_that_is_down_or_hung_fails_the_connection() {
    Report::of(&format!("redis://:hidden@127.0.0.1:{}", free_port())).expect("connection", "failed", "refused");
    let server = redis(&[]);
    server.signal("STOP");
    Report::of(&server.url()).expect("connection", "failed", "no answer").expect("eviction", "unknown", "not run");
}

fn missing_permissions_are_listed(program: &str) {
    let server = Server::start(program, &[]);
    let with = |rules: &str| Report::of(&as_user(&server, rules));
    let report = with("-info");
    report.expect("permissions", "ok", "").expect("write", "ok", "");
    for check in ["eviction", "persistence", "free_space"] {
        report.expect(check, "unknown", "allow INFO");
    }
    assert_eq!(report.failed(), []);
    with("+info").expect("eviction", "ok", "").expect("persistence", "unknown", "CONFIG GET");
    with("-scan -unlink").expect("permissions", "warning", "add +scan +unlink to").expect("write", "ok", "");
    with("resetkeys ~other:*").expect("permissions", "failed", "add ~rl1:* to");
    for command in ["eval", "evalsha", "hget", "hset", "hdel", "pexpire", "time", "del"] {
        with(&format!("-{command}")).expect("permissions", "failed", &format!("add +{command} to"));
        assert_eq!(server.run("DBSIZE"), ":0", "without {command}");
    }
}

#[test]
#[ignore = "needs redis"]
fn missing_permissions_are_listed_for_redis() {
    missing_permissions_are_listed("redis-server");
}

#[test]
#[ignore = "needs valkey"]
fn missing_permissions_are_listed_for_valkey() {
    missing_permissions_are_listed(&valkey());
}

#[test]
#[ignore = "needs twemproxy"]
fn behind_a_proxy_what_it_rejects_is_unknown() {
    let servers = [redis(&[]), redis(&[])];
    let proxy = Server::start_twemproxy(&servers);
    let report = Report::of(&proxy.url());
    report
        .expect("write", "ok", "")
        .expect("clock", "ok", "")
        .expect("permissions", "unknown", "accept time, scan\"")
        .expect("eviction", "unknown", "");
    assert_eq!(report.failed(), []);
}

#[test]
#[ignore = "needs redis"]
fn tls_is_reported_with_what_was_verified() {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port().to_string());
    let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test \
        -addext subjectAltName=IP:127.0.0.1 -keyout key -out certificate";
    let openssl = std::process::Command::new("openssl").args(arguments.split(' ')).current_dir(&directory).output();
    assert!(openssl.unwrap().status.success());
    let [key, certificate] = ["key", "certificate"].map(|name| directory.path().join(name).display().to_string());
    let server = redis(&[
        "--tls-port",
        &port,
        "--tls-cert-file",
        &certificate,
        "--tls-key-file",
        &key,
        "--tls-auth-clients",
        "no",
    ]);
    server.run("PING");
    let (url, trust) = (format!("rediss://127.0.0.1:{port}"), format!("ssl_ca_certs={certificate}"));
    Report::of(&format!("{url}?{trust}")).expect("connection", "ok", "certificate verified").expect("write", "ok", "");
    Report::of(&format!("{url}?{trust}&ssl_check_hostname=false")).expect("connection", "ok", "except for its name");
    Report::of(&format!("{url}?ssl_cert_reqs=none")).expect("connection", "warning", "not verified");
    let report = Report::of(&format!("{url}?ssl_check_hostname=false"));
    report.expect("connection", "failed", "set ssl_ca_certs").expect(
        "options",
        "warning",
        "ignores ssl_check_hostname",
    );
    Report::of(&format!("redis://127.0.0.1:{port}")).expect("connection", "failed", "write rediss://");
    Report::of(&format!("rediss://127.0.0.1:{}?{trust}", server.port)).expect(
        "connection",
        "failed",
        "only for a TLS port",
    );
}

#[test]
#[ignore = "needs redis"]
fn the_primary_of_a_sentinel_is_checked() {
    let (primary, down) = (redis(&["--maxmemory", "1"]), free_port());
    let sentinel = Server::start_sentinel("redis-server", &primary);
    let url = format!("redis+sentinel://127.0.0.1:{down},127.0.0.1:{}", sentinel.port);
    let (report, target) = (Report::of(&format!("{url}/main")), format!("127.0.0.1:{}", primary.port));
    assert_eq!(report.failed(), [(&*target, "write"), (&*target, "free_space")]);
    report.expect("discovery", "warning", &format!("127.0.0.1:{down}"));
    Report::of(&format!("{url}/other")).expect("connection", "failed", "sentinel monitor");
    Report::of(&sentinel.url()).expect("connection", "failed", "redis+sentinel://");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn unassigned_slots_fail_although_the_cluster_is_up() {
    let bus = free_port().to_string();
    let node = redis(&["--cluster-enabled", "yes", "--cluster-port", &bus, "--cluster-require-full-coverage", "no"]);
    node.run("CLUSTER ADDSLOTSRANGE 0 99 200 16383");
    node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    Report::of(&format!("redis+cluster://127.0.0.1:{}", node.port)).expect("discovery", "failed", "100 slots have no");
}

#[tokio::test]
#[ignore = "needs redis"]
async fn every_primary_of_a_cluster_is_written_to() {
    let buses = [(); 3].map(|()| free_port().to_string());
    let nodes = buses.each_ref().map(|bus| redis(&["--cluster-enabled", "yes", "--cluster-port", bus]));
    // A random key would almost always be on the first.
    for (node, slots) in nodes.iter().zip(["0 16381", "16382 16382", "16383 16383"]) {
        node.run(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
        node.run(&format!("CLUSTER MEET 127.0.0.1 {} {}", nodes[0].port, buses[0]));
    }
    for node in &nodes {
        node.wait_for("CLUSTER INFO", "cluster_state:ok").await;
    }
    let url = format!("redis+cluster://127.0.0.1:{}", nodes[0].port);
    Report::of(&url).expect("permissions", "ok", "").expect("write", "ok", "");
    assert_eq!(nodes.each_ref().map(|node| node.run("DBSIZE")), [":0"; 3]);
    nodes[1].run("CONFIG SET min-replicas-to-write 1");
    assert_eq!(Report::of(&url).failed(), [(&*format!("127.0.0.1:{}", nodes[1].port), "write")]);
    Report::of(&nodes[0].url()).expect("connection", "failed", "write redis+cluster://");
}
