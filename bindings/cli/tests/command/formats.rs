use crate::{common, file, ratelimit, replay, replay_with, root};
use serde_json::{Value, json};
use std::fs;

/// The figures for `--limit 5/minute`: requests, identities and denied requests.
fn figures(report: &Value) -> Value {
    json!([report["requests"], report["identities"], report["limits"][0]["denied"]])
}

/// Returns a sample. All have the same 17 requests of 3 clients, of which `5/minute` denies 4.
fn sample(name: &str) -> String {
    root(&format!("tests/data/formats/{name}.log"))
}

#[test]
fn the_same_requests_give_the_same_figures_in_every_format() {
    let titles = [
        ("apache-vhost_combined", "combined log with the client in word 2"),
        ("aws-alb", "AWS Application Load Balancer log"),
        ("aws-cloudfront", "W3C extended log"),
        ("aws-elb", "AWS Classic Load Balancer log"),
        ("aws-s3", "Amazon S3 log"),
        ("caddy-json", "JSON lines"),
        ("caddy-json-before-2.5", "JSON lines"),
        ("caddy-json-time-wall", "JSON lines"),
        ("cloudflare-logpush", "JSON lines"),
        ("combined", "combined log"),
        ("docker-compose-logs", "combined log after docker compose"),
        ("docker-compose-logs-timestamps", "combined log after docker compose and a timestamp"),
        ("docker-json-file", "combined log after JSON"),
        ("docker-logs-timestamps", "combined log after a timestamp"),
        ("envoy-default", "Envoy log"),
        ("filebeat-json", "combined log after JSON"),
        ("haproxy-httplog", "HAProxy HTTP log after syslog"),
        ("iis-w3c", "W3C extended log"),
        ("istio", "Istio log"),
        ("json-time-is-a-duration", "JSON lines"),
        ("json-time-with-a-blank", "JSON lines"),
        ("kubectl-logs-prefix", "combined log after kubectl"),
        ("kubectl-logs-prefix-timestamps", "combined log after kubectl and a timestamp"),
        ("kubernetes-cri", "combined log after Kubernetes"),
        ("nginx-host-first", "combined log with the client in word 2"),
        ("nginx-request_time-first", "combined log with the client in word 2"),
        ("nginx-time_iso8601", "combined log"),
        ("nginx-x_forwarded_for-first", "combined log"),
        ("syslog-rfc3164", "combined log after syslog"),
        ("syslog-rfc3164-priority", "combined log after syslog"),
        ("syslog-rfc5424", "combined log after syslog"),
        ("syslog-rsyslog-json", "JSON lines after syslog"),
        ("traefik-json", "JSON lines"),
    ];
    assert_eq!(fs::read_dir(root("tests/data/formats")).unwrap().count(), titles.len());
    for (name, title) in titles {
        let log = sample(name);
        let report = replay(&["--limit", "5/minute", &log]);
        assert_eq!(figures(&report), json!([17, 3, 4]), "{name}");
        assert_eq!([&report["bad_lines"], &report["warnings"]], [&json!(0), &json!([])], "{name}");
        let table = ratelimit(&["replay", "--limit", "5/minute", &log]).ok();
        assert!(table.starts_with(&format!("{log}: {title}, ")), "{table}");
        // The path is found in each format too. Each request has another one.
        assert_eq!(replay(&["--limit", "5/minute", "--key", "path", &log])["identities"], json!(17), "{name}");
    }
}

#[test]
fn the_format_of_common_combined_and_json_logs_is_in_the_json_report() {
    for (name, text, format) in [
        ("common", common("192.0.2.1", 1), "common"),
        ("combined", common("192.0.2.1", 1).replace(" 500\n", " 500 \"-\" \"agent\"\n"), "combined"),
        ("json", "{\"time\":1431857100,\"ip\":\"192.0.2.1\"}\n".to_owned(), "json_lines"),
    ] {
        let log = file(&format!("formats-{name}.txt"), text);
        let report = replay(&["--limit", "3/minute", &log]);
        assert_eq!(report["logs"][0], json!({"name": log, "format": format, "lines": 1, "bad_lines": 0}));
    }
    let log = &replay(&["--limit", "3/minute", &sample("syslog-rfc5424")])["logs"][0];
    assert_eq!(log["headers"], json!(["syslog"]));
    assert_eq!(replay(&["--limit", "3/minute", &sample("nginx-host-first")])["logs"][0]["client_word"], json!(2));
}

#[test]
fn behind_a_proxy_the_client_is_in_x_forwarded_for() {
    let text = fs::read_to_string(sample("combined")).unwrap();
    let line = |line: &str, end: fn(&str) -> String| {
        let (client, rest) = line.split_once(' ').unwrap();
        format!("10.0.0.5 {rest}{}\n", end(client))
    };
    let nginx: String = text.lines().map(|text| line(text, |client| format!(" \"{client}, 10.0.0.6\""))).collect();
    let json = fs::read_to_string(sample("json-time-with-a-blank")).unwrap();
    let json = json.replace("\"remote_addr\":", "\"remote_addr\":\"10.0.0.5\",\"http_x_forwarded_for\":");
    let own = "$remote_addr - - [$time_local] \"$request\" $status $size \"$a\" \"$b\" \"$http_x_forwarded_for\"";
    for (name, text, format) in [("nginx", &nginx, "combined"), ("json", &json, "json"), ("own", &nginx, own)] {
        let log = file(&format!("formats-proxy-{name}.log"), text);
        let report = replay(&["--limit", "5/minute", "--format", format, &log]);
        assert_eq!(
            [figures(&report), report["logs"][0]["forwarded"].clone()],
            [json!([17, 3, 4]), json!(17)],
            "{name}"
        );
        let table = ratelimit(&["replay", "--limit", "5/minute", "--format", format, &log]).ok();
        assert!(table.contains(", 17 lines; the client of 17 requests is in X-Forwarded-For\n"), "{table}");
    }
    // A client that connects directly cannot choose its address.
    let direct = nginx.replace("10.0.0.5 ", "198.51.100.9 ");
    assert_eq!(replay(&["--limit", "5/minute", &file("formats-direct.log", direct)])["identities"], json!(1));
    let proxies = replay(&["--limit", "5/minute", "--key", "ip:host", &file("formats-proxies.log", nginx)]);
    assert_eq!(proxies["identities"], json!(1), "the address of the proxy is still there");
}

#[test]
fn the_format_can_change_within_a_log() {
    let names = ["combined", "syslog-rfc5424", "iis-w3c", "caddy-json", "combined", "nginx-host-first", "aws-alb"];
    let all: String = names.map(|name| fs::read_to_string(sample(name)).unwrap()).concat();
    let report = replay(&["--limit", "5/minute", &file("formats-mixed.log", all)]);
    assert_eq!([&report["requests"], &report["identities"]], [&json!(17 * names.len()), &json!(3)]);
}

#[test]
fn a_format_can_be_named() {
    for (format, name) in [("combined", "nginx-host-first"), ("vhost-combined", "syslog-rfc3164"), ("iis", "iis-w3c")] {
        assert_eq!(figures(&replay(&["--limit", "5/minute", "--format", format, &sample(name)])), json!([17, 3, 4]));
    }
    let error = ratelimit(&["replay", "--limit", "5/minute", "--format", "alb", &sample("combined")]).failed(2);
    assert!(error.contains("the line does not match the format"), "{error}");
}

#[test]
fn a_named_format_is_found_after_any_number_of_other_lines() {
    let [json, combined] = ["caddy-json", "combined"].map(|name| fs::read_to_string(sample(name)).unwrap());
    let log = file("formats-late.log", json.repeat(60) + &combined);
    let report = replay(&["--limit", "5/minute", "--format", "combined", &log]);
    assert_eq!([figures(&report), report["bad_lines"].clone()], [json!([17, 3, 4]), json!(17 * 60)]);
    let error = ratelimit(&["replay", "--limit", "5/minute", "--format", "uwsgi", &log]).failed(2);
    assert!(error.contains("no line fits --format. Line 1: "), "{error}");
}

#[test]
fn giving_up_after_the_first_lines_names_the_option_that_reads_past_them() {
    const REMEDY: &str = "The replay stopped after 1,000 lines without a request; --format NAME reads past them.";
    let late = "starting\n".repeat(1000) + &fs::read_to_string(sample("combined")).unwrap();
    let log = file("formats-late-unnamed.log", late);
    let error = ratelimit(&["replay", "--limit", "5/minute", &log]).failed(2);
    assert!(error.ends_with(&format!("nginx's log_format.\n{REMEDY}\n")), "{error}");
    assert_eq!(figures(&replay(&["--limit", "5/minute", "--format", "combined", &log])), json!([17, 3, 4]));

    // All of a shorter file has been read.
    let short = file("formats-short.log", "starting\n".repeat(999));
    let error = ratelimit(&["replay", "--limit", "5/minute", &short]).failed(2);
    assert!(error.ends_with("nginx's log_format.\n"), "{error}");
}

#[test]
fn a_prefix_does_not_turn_envoys_lines_into_a_combined_log() {
    let [envoy, combined] = ["envoy-default", "combined"].map(|name| fs::read_to_string(sample(name)).unwrap());
    for prefix in ["web-1  | ", "web-1  | 2026-05-17T10:05:01.000000789Z ", "[pod/web-7d4b9/proxy] "] {
        let log: Vec<String> = envoy.lines().chain(combined.lines()).map(|line| format!("{prefix}{line}")).collect();
        let report = replay_with(&["-", "--limit", "5/minute", "--format", "combined"], log.join("\n").as_bytes());
        assert_eq!(figures(&report), json!([17, 3, 4]), "{prefix}");
    }
}

#[test]
fn a_format_can_be_described_as_in_nginx() {
    let text = fs::read_to_string(sample("combined")).unwrap();
    let line = |line: &str| {
        let (address, rest) = line.split_once(' ').unwrap();
        format!("{}|up 0.1, 0.2|{address}\n", &rest[5..31])
    };
    let log = file("formats-own.log", text.lines().map(line).collect::<String>());
    let error = ratelimit(&["replay", "--limit", "5/minute", &log]).failed(2);
    assert!(error.contains("the format is not known") && error.contains("--format"), "{error}");
    for format in ["$time_local|up $upstream_time|$remote_addr", "log_format x '$time_local|'\n '$up|$remote_addr';"] {
        let report = replay(&["--limit", "5/minute", "--format", format, &log]);
        assert_eq!(figures(&report), json!([17, 3, 4]), "{format}");
        assert_eq!(report["logs"][0]["format"], json!("custom"));
    }
    let report = replay(&["--limit", "5/minute", "--format", "$time_local|$up|$a", "--key", "ip:a", &log]);
    assert_eq!(figures(&report), json!([17, 3, 4]));
}

#[test]
fn a_format_that_cannot_be_read_is_explained() {
    for (format, reason) in [
        ("$remote_addr", "the time is missing: add $time_local"),
        ("$msec $host$request_uri", "Write one variable for both: $request_uri instead of $host$request_uri"),
        ("$msec $uri$is_args$args", "Write one variable for both: $uri instead of $uri$is_args"),
        ("$msec $pid$pipe", "Write one variable for both: $pid_pipe instead of $pid$pipe"),
        ("%h %l %u %t", "%h as $remote_addr, %t as [$time_local]"),
        ("apache2", "write a name, or variables as in nginx's log_format"),
    ] {
        let error = ratelimit(&["replay", "--limit", "5/minute", "--format", format, "x"]).failed(2);
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_first_usual_json_field_with_a_value_is_used() {
    for client in ["\"\"", "\"-\"", "null"] {
        let line = |second| format!("{{\"time\":{second},\"client_ip\":{client},\"remote_ip\":\"192.0.2.1\"}}\n");
        let text: String = (1_431_857_100..1_431_857_104).map(line).collect();
        let report = replay(&["--limit", "3/minute", &file("formats-empty-client.log", text)]);
        assert_eq!(figures(&report), json!([4, 1, 1]), "{client}");
    }
}

#[test]
fn a_json_logs_time_is_looked_for_where_it_is_said() {
    let line = "{\"time\":\"2015-05-17T10:05:03Z\",\"start\":{\"ms\":1000},\"ip\":\"a\"}\n";
    let log = file("formats-time.log", line);
    assert_eq!(replay(&["--limit", "1/s", &log])["from_ms"], json!(1_431_857_103_000_u64));
    assert_eq!(replay(&["--limit", "1/s", "--time-field", "start.ms", &log])["from_ms"], json!(1_000_000));
}

#[test]
fn an_unknown_json_field_for_the_time_is_asked_for() {
    let log = file("formats-when.log", "{\"level\":\"info\",\"when\":\"2015-05-17T10:05:03Z\",\"client\":\"a\"}\n");
    let error = ratelimit(&["replay", "--limit", "1/s", &log]).failed(2);
    assert!(
        error.contains("Line 1: no known time field. Its fields: level, when, client. Name it with --time-field when"),
        "{error}"
    );
    assert_eq!(
        replay(&["--limit", "1/s", "--time-field", "when", "--key", "field:client", &log])["requests"],
        json!(1)
    );
}

#[test]
fn help_has_the_thresholds_of_the_warnings() {
    assert!(ratelimit(&["replay", "--help"]).ok().contains("over 1% of the requests"));
    assert!(ratelimit(&["doctor", "--help"]).ok().contains("warns above 20 ms"));
}

#[test]
fn help_and_documentation_name_every_format() {
    let help = ratelimit(&["replay", "--help"]).ok();
    let page = fs::read_to_string(root("docs/reference/access-logs.md")).unwrap();
    for name in
        ["combined", "common", "json", "w3c", "alb", "elb", "s3", "haproxy", "envoy", "istio", "uwsgi", "granian"]
    {
        assert!(help.lines().any(|line| line.trim_start().starts_with(name)), "{name}: {help}");
        assert!(page.contains(&format!("`{name}`")), "{name}");
    }
}

#[test]
fn the_default_logs_of_frameworks_and_of_squid_are_read() {
    for line in [
        r#"203.0.113.7 - - [17/May/2026 10:05:01] "GET /p?q HTTP/1.1" 200 -"#,
        r#"203.0.113.7 - - [Sun, 17 May 2026 10:05:01 GMT] "GET /p HTTP/1.1" 200 5"#,
        r#"[GIN] 2026/05/17 - 10:05:01 | 404 |      31.5µs |     203.0.113.7 | POST     "/p?q""#,
        r#"{"time":1779012301000,"req":{"url":"/p","remoteAddress":"203.0.113.7"},"msg":"request completed"}"#,
        "1779012301.007      7 203.0.113.7 TCP_HIT/200 512 GET http://example.org/p - HIER_NONE/- text/css",
    ] {
        let report = replay(&["-l", "1/s", "-k", "ip,path", &file("formats-default.log", [line; 2].join("\n"))]);
        let refusal = &report["limits"][0]["first_refusals"][0];
        assert_eq!(refusal["key"], json!(["203.0.113.7", "/p"]), "{line}");
        assert_eq!(refusal["time_ms"], 1_779_012_301_000_u64, "{line}");
    }
}

#[test]
fn a_format_that_does_not_fit_names_the_column() {
    let log = file("formats-column.log", "192.0.2.1 2026-05-17 10:05:01 \"GET\"\n");
    for (format, reason) in [
        ("[$msec]", "column 1, '192.0.2.1 2026-05-17 10:05:01 \"GET\"': the line must begin with '['"),
        ("$ip $date $time|$a", "column 22, '10:05:01 \"GET\"': $time is not followed by '|'"),
        ("$ip $date $time $a", "column 31, '\"GET\"': $a would hold a quote"),
        ("$ip $msec $b \"$a\"", "column 11, '2026-05-17': in $msec the time is not like"),
    ] {
        let error = ratelimit(&["replay", "-l", "1/s", "--format", format, &log]).failed(2);
        assert!(error.contains(reason), "{error}");
    }
    assert_eq!(replay(&["-l", "1/s", "--format", "$ip $date $time \"$a\"", &log])["requests"], 1);
}

/// Replays a line twice, and returns the key that was denied, with its time.
fn denied(line: &str, args: &[&str]) -> Value {
    let report = replay_with(&[&["-", "-l", "1/s"], args].concat(), [line; 2].join("\n").as_bytes());
    let denial = &report["limits"][0]["first_refusals"][0];
    json!([denial["key"], denial["time_ms"]])
}

#[test]
fn the_port_in_a_load_balancers_log_is_not_part_of_an_ipv6_address() {
    for name in ["aws-alb", "aws-elb"] {
        let log = fs::read_to_string(sample(name)).unwrap();
        for (client, address) in [
            ("2001:db8:1:2:a:b:c:d:41342", "2001:db8:1:2:a:b:c:d"),
            ("2001:db8::1:8080", "2001:db8::1"),
            ("[2001:db8::1]:8080", "2001:db8::1"),
        ] {
            let line = log.lines().next().unwrap().replace("203.0.113.7:41342", client);
            assert_eq!(denied(&line, &["--ipv6-prefix", "128"])[0], address, "{name}: {client}");
        }
    }
}

#[test]
fn a_space_within_an_unquoted_value_does_not_shift_the_fields() {
    let ips = "198.51.100.1, unknown, 203.0.113.7";
    for (format, line, key, expected) in [
        ("$time_local $request_method $uri $status", "17/May/2026:12:05:01 +0200 GET /p 200", "path", "/p"),
        ("$time_local $uri $status", "17/May/2026:10:05:01 /p 200", "path", "/p"),
        ("$msec $http_x_forwarded_for $status", &format!("1779012301 {ips} 200"), "forwarded", "203.0.113.7"),
        ("$msec,$proxy_add_x_forwarded_for,$status", &format!("1779012301,{ips},200"), "forwarded", "203.0.113.7"),
        ("$msec $http_x_forwarded_for, $status", "1779012301 203.0.113.7, 200", "field:status", "200"),
        ("$upstream_status $msec $uri", "502, 504 : 200 1779012301 /p", "path", "/p"),
        ("$msec $request $status", "1779012301 GET /p HTTP/1.1 200", "path", "/p"),
        ("$msec $request $status", "1779012301 - 400", "field:status", "400"),
        ("$msec $uri $status", "1779012301 /p, 200", "path", "/p,"),
    ] {
        let found = denied(line, &["--format", format, "--key", key]);
        assert_eq!(found, json!([expected, 1_779_012_301_000_u64]), "{format}");
    }
}

#[test]
fn a_format_can_begin_and_end_with_white_space() {
    for (format, line) in [
        ("log_format main '$msec \"$uri\" ';", "1779012301 \"/p\" "),
        ("' $msec $uri '", " 1779012301 /p "),
        ("$msec\\t$uri\\t", "1779012301\t/p\t"),
    ] {
        assert_eq!(denied(line, &["--format", format, "--key", "path"])[0], "/p", "{format}");
    }
}
