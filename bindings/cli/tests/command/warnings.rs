use crate::{common, file, path, ratelimit, replay};
use serde_json::json;

/// Returns the only warning of a replay.
#[track_caller]
fn warning(args: &[&str]) -> String {
    let report = replay(&[&["--limit", "5/minute"], args].concat());
    let warnings = report["warnings"].as_array().unwrap();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    warnings[0].as_str().unwrap().to_owned()
}

#[test]
fn keys_that_are_not_addresses_are_named() {
    let log =
        file("warnings-keys.log", ["web1", "web2", "web3", "web4", "192.0.2.1"].map(|host| common(host, 1)).concat());
    let text = warning(&[&log]);
    assert!(text.starts_with("most keys are not addresses: \"web1\", \"web2\", \"web3\". If"), "{text}");
    assert_eq!(warning(&["--key", "path,ip", &log]), text, "as a part of a key too");
    assert_eq!(replay(&["--limit", "1/s", "--key", "field:host", &log])["warnings"], json!([]));
    let table = ratelimit(&["replay", "--limit", "1/s", &log]).ok();
    assert!(table.contains(&format!("\nwarning: {text}\n")), "{table}");
    let half =
        file("warnings-half.log", ["web1", "192.0.2.1", "2001:db8::1", "web2"].map(|host| common(host, 1)).concat());
    assert_eq!(replay(&["--limit", "1/s", &half])["warnings"], json!([]));
}

#[test]
fn a_value_that_no_line_has_is_named_with_those_that_it_has() {
    let log = file("warnings-field.log", common("192.0.2.1", 1));
    let fields = "host, ident, user, request, method, target, path, protocol, status, bytes, referer, agent";
    let expected = |name: &str| format!("no line has a value for \"{name}\". Fields of this log: {fields}");
    assert_eq!(warning(&["--key", "user", &log]), expected("user"));
    assert_eq!(warning(&["--cost", "size", &log]), expected("size"));
    let json = file("warnings-json.log", "{\"time\":1431857100,\"a\":1,\"b\":2}\n");
    assert_eq!(warning(&[&json]), "no line has a value for \"ip\". Fields of this log: time, a, b");
}

#[test]
fn great_disorder_is_pointed_out_even_if_the_order_of_the_file_was_chosen() {
    let log = file("warnings-sorted.log", (0..400).rev().map(|second| common("192.0.2.1", second)).collect::<String>());
    let text = warning(&["--order", "file", &log]);
    assert!(text.starts_with("the log is not sorted by time: 399 of 400 requests came after a later one"), "{text}");
}

#[test]
fn a_log_of_1970_has_its_time_elsewhere() {
    let log =
        file("warnings-1970.log", "{\"time\":\"0.012\",\"when\":\"2015-05-17T10:05:03Z\",\"ip\":\"192.0.2.1\"}\n");
    let text = warning(&[&log]);
    assert!(text.contains("dated 1970-01-01 00:00:00") && text.contains("--time-field"), "{text}");
}

#[test]
fn a_plot_with_the_name_of_another_picture_is_pointed_out() {
    let log = file("warnings-plot.log", common("192.0.2.1", 1));
    let png = path("warnings-plot.png");
    let text = warning(&["--plot", png.to_str().unwrap(), &log]);
    assert!(text.starts_with("--plot writes SVG: name the file ") && text.ends_with("warnings-plot.svg"), "{text}");
}
