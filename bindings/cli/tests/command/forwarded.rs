//! Logs of servers behind a CDN or a load balancer.

use crate::{ratelimit_with, replay_with};
use serde_json::{Value, json};

const CDN: &str = "198.51.100.1";
const NGINX: &str = r#"PEER - - [17/May/2026:10:05:01 +0000] "GET / HTTP/1.1" 200 5 "-" "curl" "LIST""#;

const HAPROXY: &str =
    r#"PEER:4711 [17/May/2026:10:05:01.000] in a/b 0/0/1/2/3 200 5 - - ---- 1/1/0/0/0 0/0 {LIST|curl} {} "GET /""#;

/// A line of each format, after its header if it needs one.
const FORMATS: [&str; 17] = [
    NGINX,
    r#"web-1  | PEER - - [17/May/2026:10:05:01 +0000] "GET / HTTP/1.1" 200 5 "-" "a \"b\"" "LIST" 0.012"#,
    r#"{"ts":1779012301.5,"request":{"remote_ip":"PEER","client_ip":"PEER","headers":{"X-Forwarded-For":["LIST"]}}}"#,
    r#"{"ts":1779012301.5,"request":{"remote_addr":"PEER:4711","headers":{"Cf-Connecting-Ip":["LIST"]}}}"#,
    r#"{"StartUTC":"2026-05-17T10:05:01Z","ClientHost":"PEER","request_X-Forwarded-For":"LIST"}"#,
    r#"{"StartUTC":"2026-05-17T10:05:01Z","ClientHost":"LIST, PEER","request_X-Real-Ip":"PEER"}"#,
    r#"{"time":1779012301500,"req":{"remoteAddress":"PEER","headers":{"x-forwarded-for":"LIST"}}}"#,
    r#"{"time":1779012301500,"ip":"PEER","req.headers.x-forwarded-for":"LIST"}"#,
    r#"{"msec":1779012301.5,"remote_addr":"PEER","http_x_forwarded_for":"-","http_x_real_ip":"LIST"}"#,
    r#"{"time":1779012301,"ip":"PEER","headers":{"forwarded":"for=\"LIST:4711\";proto=https"}}"#,
    r#"{"EdgeStartTimestamp":1779012301,"ClientIP":"PEER","RequestHeaders":{"true-client-ip":"LIST"}}"#,
    r#"[2026-05-17T10:05:01.000Z] "GET / HTTP/2" 200 - 0 5 12 11 "LIST,PEER" "curl" "id" "host" "10.0.2.1:80""#,
    r#"[2026-05-17T10:05:01.000Z] "GET / HTTP/2" 200 - via - "-" 0 5 12 11 "LIST,PEER" "curl" "id" "host" "-" a"#,
    "#Fields: date time c-ip x-forwarded-for\n2026-05-17\t10:05:01\tPEER\tLIST,%2010.0.0.9",
    "#Fields: date time c-ip cs(X-FORWARDED-FOR)\n2026-05-17 10:05:01 PEER LIST,+10.0.0.9",
    r#"{"date":"2026-05-17","time":"10:05:01","c-ip":"PEER","x-forwarded-for":"LIST,%2010.0.0.9"}"#,
    "Time,Client IP,X Forwarded For\n2026-05-17 10:05:01,PEER,LIST",
];

/// Returns a log of 8 visitors with one request each. `VISITOR` in the peer or the list stands for their addresses.
fn log(format: &str, peer: &str, list: &str) -> String {
    let (header, line) = format.split_once('\n').unwrap_or(("", format));
    let line = line.replace("PEER", peer).replace("LIST", list);
    let lines = (1..=8).map(|visitor| line.replace("VISITOR", &format!("203.0.113.{visitor}")) + "\n");
    format!("{header}\n{}", lines.collect::<String>())
}

fn replay(log: &str, args: &[&str]) -> Value {
    replay_with(&[&["-", "--limit", "5/minute"], args].concat(), log.as_bytes())
}

/// Returns the identities, the denials and the warnings.
fn outcome(log: &str, args: &[&str]) -> Value {
    let report = replay(log, args);
    json!([report["identities"], report["limits"][0]["denied"], report["warnings"]])
}

/// Returns the key that the only warning recommends.
#[track_caller]
fn advice(log: &str, args: &[&str]) -> String {
    let report = replay(log, args);
    assert_eq!(report["warnings"].as_array().unwrap().len(), 1, "{log}{report}");
    // A proxy logs the header before it appends to it, so its log does not tell the application's number.
    assert!(!report["warnings"].to_string().contains("trusted_proxies"), "{report}");
    report["warnings"][0].as_str().unwrap().split_once("pass --key ").unwrap().1.to_owned()
}

#[test]
fn behind_a_cdn_the_warning_names_the_key_that_finds_the_visitors() {
    for format in FORMATS.into_iter().chain([HAPROXY]) {
        let log = log(format, CDN, "VISITOR");
        assert_eq!(outcome(&log, &["--key", &advice(&log, &[])]), json!([8, 0, []]), "{log}");
    }
}

#[test]
fn behind_a_private_proxy_the_visitors_are_found_without_an_option() {
    for format in FORMATS {
        assert_eq!(outcome(&log(format, "10.0.0.5", "VISITOR"), &[]), json!([8, 0, []]), "{format}");
    }
}

#[test]
fn a_template_names_the_header_as_nginx_does() {
    let log = log("1779012301.5 PEER <LIST>", CDN, "VISITOR");
    for header in ["http_x_forwarded_for", "http_cf_connecting_ip", "http_x_real_ip"] {
        let format = format!("$msec $remote_addr <${header}>");
        assert_eq!(advice(&log, &["--format", &format]), "forwarded");
        assert_eq!(outcome(&log, &["--format", &format, "--key", "forwarded"]), json!([8, 0, []]));
    }
}

#[test]
fn the_advice_counts_the_proxies_and_keeps_the_other_parts_of_the_key() {
    let two = log(NGINX, "198.51.100.2", &format!("VISITOR, {CDN}"));
    assert_eq!(advice(&two, &["--key", "path, ip"]), "path,forwarded:2");
    let table = ratelimit_with(&["replay", "-", "--limit", "5/minute"], two.as_bytes()).ok();
    assert!(table.contains("\nwarning: 8 of 8 requests have a forwarded address"), "{table}");
    assert!(table.contains("To limit each visitor, pass --key forwarded:2\n"), "{table}");
    let some_forged = log(NGINX, CDN, "VISITOR").repeat(2) + &log(NGINX, CDN, "192.0.2.66, VISITOR");
    assert_eq!(advice(&some_forged, &[]), "forwarded");
}

#[test]
fn a_forged_address_is_not_the_key() {
    let report = replay(&log(NGINX, CDN, "VISITOR, 192.0.2.66"), &["--key", "forwarded"]);
    assert_eq!(report["limits"][0]["most_refused"], json!([{"key": "192.0.2.66", "refused": 3, "requests": 8}]));
}

#[test]
fn behind_a_private_proxy_the_key_is_the_first_address() {
    let caddy = FORMATS[2];
    let only_header = r#"{"time":1779012301,"x_forwarded_for":"LIST"}"#;
    let header_first = NGINX.replace(r#" "LIST""#, "").replace("PEER", "LIST");
    for format in [NGINX, caddy, only_header, &header_first] {
        assert_eq!(outcome(&log(format, "10.0.0.5", "VISITOR, unknown"), &[]), json!([8, 0, []]), "{format}");
        let log = log(format, "10.0.0.5", &format!("VISITOR, {CDN}"));
        let report = replay(&log, &[]);
        assert_eq!(report["identities"], 8, "{log}");
        assert!(report["warnings"].to_string().contains("The middleware counts from the right"), "{report}");
        assert_eq!(advice(&log, &[]), "forwarded:2");
    }
    let some_forged = log(NGINX, "10.0.0.5", "VISITOR").repeat(2) + &log(NGINX, "10.0.0.5", "192.0.2.66, VISITOR");
    assert_eq!(advice(&some_forged, &[]), "forwarded");
}

#[test]
fn a_header_that_ends_with_the_peer_is_pointed_out() {
    let log = log(NGINX, CDN, "VISITOR, 198.51.100.1");
    assert_eq!(outcome(&log, &["--key", &advice(&log, &[])]), json!([8, 0, []]));
}

#[test]
fn visitors_in_an_unknown_value_after_the_agent_are_pointed_out() {
    for after in ["LIST", r#"0.012 "LIST""#, r#""example.com" "LIST""#, r#"rt=0.012 xff="LIST""#, "xff:LIST"] {
        let line = NGINX.replace(r#""LIST""#, after);
        let behind_cdn = log(&line, CDN, "VISITOR");
        for key in ["ip", "forwarded"] {
            assert!(replay(&behind_cdn, &["--key", key])["warnings"].to_string().contains("--format"), "{line}");
        }
        let format = r#"$remote_addr - - [$time_local] "$request" $status $bytes "$referer" "$agent" "#.to_owned()
            + &after.replace("LIST", "$http_x_forwarded_for");
        let args = ["--format", &format, "--key", &advice(&behind_cdn, &[])];
        assert_eq!(outcome(&behind_cdn, &args), json!([8, 0, []]), "{line}");
    }
    for server in ["192.0.2.80", "10.0.0.80:8080, 10.0.0.81:8080", "VISITOR"] {
        for line in [NGINX, &NGINX.replace(r#""LIST""#, "0.012 LIST")] {
            assert_eq!(outcome(&log(line, "VISITOR", server), &[]), json!([8, 0, []]), "{server} in {line}");
        }
    }
    let one_scanner = log(NGINX, "VISITOR", "example.com") + &log(NGINX, "192.0.2.66", "192.0.2.80");
    assert_eq!(replay(&one_scanner, &[])["warnings"], json!([]));
    let pods = log(&NGINX.replace(r#""LIST""#, "0.012 LIST"), "VISITOR", "pod-VISITOR:8080");
    assert_eq!(outcome(&pods.replace("pod-203.0.113", "100.96.1"), &[]), json!([8, 0, []]));
}

#[test]
fn visitors_beside_the_peer_or_in_a_common_log_are_pointed_out() {
    let common = NGINX.replace(r#" "-" "curl" "LIST""#, "");
    let lines = [format!(r#"{common} "LIST""#), format!("LIST {common}"), common.replace("PEER", "PEER (LIST)")];
    for line in lines {
        assert_eq!(advice(&log(&line, CDN, "VISITOR"), &[]), "forwarded", "{line}");
    }
    let referer = log(&format!(r#"{common} "LIST""#), CDN, "http://VISITOR/");
    assert_eq!(replay(&referer, &[])["warnings"], json!([]));
}

#[test]
fn a_visitor_that_only_the_header_of_the_cdn_has_is_pointed_out() {
    let caddy = concat!(
        r#"{"ts":1779012301.5,"request":{"remote_ip":"10.0.0.5","#,
        r#""headers":{"X-Forwarded-For":["PEER"],"Cf-Connecting-Ip":["LIST"]}}}"#
    );
    let table = "time,ip,xff,True Client IP\n2026-05-17 10:05:01,10.0.0.5,PEER,LIST";
    for (format, inner_proxy) in [(caddy, CDN), (caddy, "172.18.0.1"), (table, CDN)] {
        let log = log(format, inner_proxy, "VISITOR");
        for key in ["ip", "forwarded"] {
            assert_eq!(outcome(&log, &["--key", &advice(&log, &["--key", key])]), json!([8, 0, []]), "{log}");
        }
    }
}

#[test]
fn a_few_private_addresses_look_like_proxies() {
    for (peer, key) in [("10.0.0.5", "ip"), ("::1", "ip"), ("10.0.0.5", "path,ip")] {
        let report = replay(&log(NGINX, peer, "-"), &["--key", key]);
        assert!(report["warnings"].to_string().contains("8 of 8 requests come from private addresses"), "{report}");
    }
    let health_checks = log(NGINX, "10.0.0.5", "-").repeat(10) + &log(NGINX, "10.0.0.5", "VISITOR");
    assert_eq!(replay(&health_checks, &[])["warnings"], json!([]));
    let intranet = log(NGINX, "VISITOR", "-").replace("203.0.113", "10.0.0");
    assert_eq!(outcome(&intranet, &[]), json!([8, 0, []]));
}

#[test]
fn a_wrong_number_of_proxies_is_pointed_out() {
    assert_eq!(advice(&log(NGINX, "10.0.0.5", "VISITOR, 198.51.100.1"), &["--key", "forwarded"]), "forwarded:2");
    assert_eq!(advice(&log(NGINX, CDN, "VISITOR"), &["--key", "forwarded:2"]), "forwarded");
    let report = replay(&(log(NGINX, CDN, "VISITOR") + &log(NGINX, CDN, "-").repeat(4)), &["--key", "forwarded"]);
    assert!(report["warnings"].to_string().contains("32 of 40 requests have no forwarded address"), "{report}");
}

#[test]
fn a_client_that_prepends_addresses_does_not_change_the_advice() {
    for (peer, key) in [(CDN, "forwarded"), ("VISITOR", "ip")] {
        let log = log(NGINX, peer, "VISITOR").repeat(2) + &log(NGINX, peer, "192.0.2.66, VISITOR");
        assert_eq!(outcome(&log, &["--key", key]), json!([8, 0, []]), "{key}");
    }
}

#[test]
fn a_captured_host_is_not_taken_for_the_client() {
    let public = log(HAPROXY, "VISITOR", "192.0.2.80");
    assert_eq!(outcome(&public, &[]), json!([8, 0, []]));
    assert_eq!(advice(&public, &["--key", "forwarded"]), "ip");
    let private = log(HAPROXY, "VISITOR", "10.0.0.80:8080").replace("203.0.113", "10.1.0");
    assert_eq!(outcome(&private, &[]), json!([8, 0, []]));
    let report = replay(&log(HAPROXY, "10.0.0.5", "VISITOR"), &[]);
    assert_eq!(report["identities"], 1);
    assert!(report["warnings"].to_string().contains("a captured header"), "{report}");
}

#[test]
fn there_is_no_warning_if_the_logged_address_is_the_visitor() {
    for list in ["-", "", "VISITOR", "VISITOR, 198.51.100.1", "192.168.1.7", "unknown", "0.012"] {
        assert_eq!(outcome(&log(NGINX, "VISITOR", list), &[]), json!([8, 0, []]), "{list}");
    }
    let stray = log(NGINX, "VISITOR", "-").repeat(100) + &log(NGINX, "VISITOR", "192.0.2.66");
    assert_eq!(replay(&stray, &[])["warnings"], json!([]));
}

#[test]
fn a_named_field_is_used_as_it_is() {
    let nginx = log(NGINX, CDN, "VISITOR");
    assert_eq!(outcome(&nginx, &["--key", "ip:host"]), json!([1, 3, []]));
    assert_eq!(outcome(&nginx, &["--key", "ip:http_x_forwarded_for"]), json!([8, 0, []]));
    let caddy = log(FORMATS[3], CDN, "VISITOR");
    assert_eq!(outcome(&caddy, &["--key", "ip:request.headers.Cf-Connecting-Ip"]), json!([8, 0, []]));
}

#[test]
fn asking_for_a_header_that_is_not_logged_is_pointed_out() {
    let report = replay(&log(NGINX, CDN, "-"), &["--key", "forwarded"]);
    assert_eq!(report["identities"], 1);
    assert!(report["warnings"][0].as_str().unwrap().starts_with("no line has a forwarded address"), "{report}");
}

#[test]
fn traefiks_client_host_is_the_forwarded_address_unless_it_is_the_peer() {
    let plain = r#"{"StartUTC":"2026-05-17T10:05:01Z","ClientAddr":"PEER:4711","ClientHost":"LIST"}"#;
    let with_real_ip = plain.replace('}', r#","request_X-Real-Ip":"PEER"}"#);
    let with_inner_proxy = plain.replace('}', r#","request_X-Real-Ip":"10.0.0.9"}"#);
    for format in [plain, &with_real_ip, &with_inner_proxy] {
        for (peer, key) in [(CDN, "forwarded"), (CDN, "ip"), ("10.0.0.5", "forwarded"), ("10.0.0.5", "ip")] {
            assert_eq!(outcome(&log(format, peer, "VISITOR"), &["--key", key]), json!([8, 0, []]), "{key}: {format}");
        }
    }
    for (peer, host) in [(CDN, CDN), ("[2001:db8::1]", "2001:db8::1")] {
        let report = replay(&log(plain, peer, host), &["--key", "forwarded"]);
        assert!(report["warnings"].to_string().contains("no line has a forwarded address"), "{report}");
    }
}

#[test]
fn a_proxy_in_traefiks_client_host_does_not_hide_the_visitor() {
    let line = r#"{"StartUTC":"2026-05-17T10:05:01Z","ClientAddr":"10.0.0.5:4711","ClientHost":"PEER"}"#;
    for header in ["X-Real-Ip", "Cf-Connecting-Ip"] {
        let format = line.replace('}', &format!(r#","request_{header}":"LIST"}}"#));
        for (proxy, key) in [("10.0.0.9", "ip"), ("10.0.0.9", "forwarded"), (CDN, "forwarded")] {
            assert_eq!(outcome(&log(&format, proxy, "VISITOR"), &["--key", key]), json!([8, 0, []]), "{key}: {format}");
        }
    }
    let report = replay(&log(line, "10.0.0.9", "").repeat(20), &[]);
    assert!(report["warnings"].to_string().contains("private addresses"), "{report}");
}

#[test]
fn the_host_header_of_lighttpd_is_not_the_client() {
    let replay = |before: fn(u32) -> String| {
        let line = |number| format!("{} - [17/May/2026:10:05:01 +0000] \"GET / HTTP/1.1\" 200 5\n", before(number));
        crate::replay_with(&["-", "--limit", "10/minute"], String::from_iter((1..=40).map(line)).as_bytes())
    };
    let report = replay(|number| format!("203.0.113.{number} 192.0.2.10"));
    assert_eq!(json!([report["identities"], report["limits"][0]["denied"], report["warnings"]]), json!([40, 0, []]));
    let behind_cdn = replay(|number| format!("192.0.2.10 203.0.113.{number}"));
    assert!(behind_cdn["warnings"][0].as_str().unwrap().contains("--format"), "{behind_cdn}");
}
