//! `ratelimit key` with keys that look like addresses.

use super::{open, run};
use ratelimit_any::Handle;
use serde_json::Value;
use std::process::Command;
use tempfile::TempDir;

struct Service {
    directory: TempDir,
    handle: Handle,
}

impl Service {
    fn start() -> Service {
        let directory = tempfile::tempdir().unwrap();
        let handle = open("sliding 100/day", "bans", &format!("file://{}", directory.path().display()));
        Service { directory, handle }
    }

    /// Runs `ratelimit key`, which must succeed, and returns its warnings.
    fn warnings(&self, verb: &str, words: &[&str]) -> String {
        let url = format!("file://{}", self.directory.path().display());
        let mut command = Command::new(env!("CARGO_BIN_EXE_ratelimit"));
        command.args(["key", verb, "--store", &url, "--name", "bans", "--limit", "sliding 100/day"]).args(words);
        let (status, out, err) = run(&mut command);
        assert_eq!(status, 0, "{err}");
        assert_eq!(serde_json::from_str::<Value>(&out).is_ok(), words.contains(&"--json"), "{out}");
        err
    }
}

#[test]
fn a_key_that_no_limit_by_address_has_is_answered_with_the_right_one() {
    let service = Service::start();
    let denylist = "to deny a network, use a denylist: see \"Deny some addresses\" in the manual";
    let each = "run the command once for each of 192.0.2.1, 2001:db8::/64";
    for (parts, advice) in [
        (&["203.0.113.0/24"][..], denylist),
        (&["::ffff:203.0.113.0/120"], denylist),
        (&["203.0.113.0/255.255.255.0"], denylist),
        (&["203.0.113.*"], denylist),
        (&["192.0.2.1;2001:db8::7"], each),
        (&["2001:DB8::/16"], denylist),
        (&["192.0.2.1/32"], "write 192.0.2.1"),
        (&["::ffff:192.0.2.1"], "write 192.0.2.1"),
        (&["192.0.2.1:443"], "write 192.0.2.1"),
        (&["192.0.2.1 "], "write 192.0.2.1"),
        (&["2001:db8:1:4::7/64"], "write 2001:db8:1:4::/64"),
        (&["2001:db8:7:0::/64"], "write 2001:db8:7::/64"),
        (&["2001:DB8:7::/48"], "with an IPv6 prefix of 48, write 2001:db8:7::/48"),
        (&["2001:DB8::7"], "with the default IPv6 prefix, write 2001:db8::/64"),
        (&["2001:db8::7/128"], "with the default IPv6 prefix, write 2001:db8::/64"),
        (&["192.0.2.1, 2001:db8::7"], each),
        (&["192.0.2.1", "2001:db8::/64"], each),
        (&["192.0.2.1", "203.0.113.0/24"], denylist),
    ] {
        let expected = format!("warning: no limit by address has the key \"{}\"; {advice}\n", parts.join(" "));
        assert_eq!(service.warnings("block", parts), expected);
    }
}

#[test]
fn a_full_ipv6_address_is_answered_with_its_network_also_as_a_part_of_a_key() {
    let service = Service::start();
    let expected = "warning: a limit by address has the key \"2001:db8::7\" only with an IPv6 prefix of 128; \
                    with the default IPv6 prefix, write 2001:db8::/64\n";
    assert_eq!(service.warnings("block", &["2001:db8::7"]), expected);
    assert_eq!(service.warnings("reset", &["2001:db8::7", "ada"]), expected);
}

#[test]
fn each_command_warns_until_the_key_has_counts_and_uses_it_as_it_is_written() {
    let (service, key) = (Service::start(), "192.0.2.1/32");
    for words in [&[key][..], &[key, "--json"]] {
        for (verb, is_blocked) in [("block", true), ("block", true), ("show", true), ("reset", false)] {
            assert!(service.warnings(verb, words).ends_with("write 192.0.2.1\n"), "{verb} {words:?}");
            assert_eq!(service.handle.usage(key).wait().unwrap()[0].blocked, is_blocked, "{verb} {words:?}");
        }
    }
    let _ = service.handle.charge(key, 1).wait().unwrap();
    for verb in ["show", "block", "reset"] {
        assert_eq!(service.warnings(verb, &[key]), "", "{verb}");
    }
}

#[test]
fn the_key_of_a_client_and_a_key_that_is_no_address_get_no_warning() {
    let service = Service::start();
    for key in ["192.0.2.1", "2001:db8:7::/64", "2001:db8::/48", "2001::/16", "ada", "192.0.2.1/login", "192.0.2.1/99"]
    {
        assert_eq!(service.warnings("block", &[key, "--force"]), "", "{key}");
    }
    assert_eq!(service.warnings("block", &["192.0.2.1", "ada"]), "");
}
