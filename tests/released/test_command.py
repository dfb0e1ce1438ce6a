"""Runs the command `ratelimit` with every documented flag, and compares its output with the files in `command`."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
FIXTURES = HERE / "command"
LOG = "tests/data/sample.log"

# One line for each command; every flag is in one of them, in its long and its short form.
COMMANDS = """
replay --limit 5/hour --key ip --ipv6-prefix 64 --max-identities 1000 --json --digest {log}
replay -l 5/hour -l 10/hour -k ip,path --plot {folder}/plot.svg {log}
replay --limit 5/hour --key field:ip --cost size --time-field when --decisions {folder}/decisions {json}
explain --max-identities 50 --json 5/hour
completions bash
completions elvish
completions fish
completions powershell
completions zsh
man
man replay
help
help explain
--help
-h
--version
-V
replay -l 5/hour --key forwarded {log}
replay -l 5/hour --key ip:host {log}
replay -l 5/hour --key forwarded:2,ip:x_forwarded_for,ip:http_x_forwarded_for {log}
replay -l 5/hour --format combined --order time --date-format dmy --key user {log}
"""

# These are parsed only: `--help` ends the run before a log or store is opened.
VALUES = {
    "--format": "combined vhost_combined common json json_lines caddy traefik cloudflare w3c iis cloudfront alb "
    "aws_alb elb aws_elb s3 aws_s3 haproxy envoy istio gin squid csv tsv",
    "--date-format": "dmy mdy ymd days",
    "--order": "time sort file",
}
KEY_COMMANDS = ["show", "reset", "block --for 15m"]


def missing(released: object, found: object, path: str = "") -> list[str]:
    """Names what the released output has and the output of today has not: members, or another type."""
    if isinstance(released, dict) and isinstance(found, dict):
        gone = [f"{path}.{name}" for name in released.keys() - found.keys()]
        return gone + [
            line
            for name in released.keys() & found.keys()
            for line in missing(released[name], found[name], f"{path}.{name}")
        ]
    if isinstance(released, list) and isinstance(found, list) and released:
        return missing(released[0], found[0], f"{path}[0]") if found else [f"{path}[0]"]
    return [] if type(released) is type(found) else [f"{path}: {type(released).__name__}"]


class Released(unittest.TestCase):
    def ratelimit(self, *arguments: str) -> str:
        done = subprocess.run([BUILT / "ratelimit", *arguments], cwd=ROOT, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, f"{arguments}: {done.stderr}")
        return done.stdout

    def test_every_flag_is_accepted(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for line in COMMANDS.strip().splitlines():
                words = line.format(log=LOG, json=FIXTURES / "log.json", folder=folder).split()
                with self.subTest(command=line):
                    self.assertNotEqual(self.ratelimit(*words), "")
            self.assertIn("<svg", (Path(folder) / "plot.svg").read_text())
            self.assertEqual((Path(folder) / "decisions").read_text(), (FIXTURES / "decisions").read_text())

    def test_every_value_of_a_flag_is_accepted(self) -> None:
        for flag, values in VALUES.items():
            for value in values.split():
                self.ratelimit("replay", flag, value, "--help")
            self.assertRaises(AssertionError, self.ratelimit, "replay", flag, "unknown", "--help")

    def test_every_flag_of_key_is_accepted(self) -> None:
        for command in KEY_COMMANDS:
            for limit in ("-l", "--limit"):
                line = f"key {command} --store memory:// --name api {limit} 5/hour --with-limits 9/hour --json ada 7"
                self.assertIn("RATELIMIT_STORE", self.ratelimit(*line.split(), "--help"))
            self.assertRaises(AssertionError, self.ratelimit, "key", *command.split(), "--unknown", "--help")

    def test_every_flag_of_key_list_is_accepted(self) -> None:
        for limit in ("-l", "--limit"):
            line = f"key list --store memory:// --name api {limit} 5/hour --with-limits 9/hour --top 3 --json"
            self.assertIn("RATELIMIT_STORE", self.ratelimit(*line.split(), "--help"))

    def test_every_form_of_a_key_and_a_log_format_are_accepted(self) -> None:
        self.ratelimit("replay", "--key", "ip:client,path:uri", "--format", "$remote_addr [$time_local]", "--help")

    def test_json_keeps_its_optional_members(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            proxied = Path(folder, "proxied.log")
            proxied.write_text('{"time":1709510400,"remote_addr":"10.0.0.5","http_x_forwarded_for":"192.0.2.1"}\n')
            for log, released in (
                ("tests/data/formats/syslog-rfc3164.log", {"headers": ["syslog"]}),
                ("tests/data/formats/nginx-host-first.log", {"client_word": 2}),
                (str(proxied), {"forwarded": 1}),
            ):
                found = json.loads(self.ratelimit("replay", "--json", "-l", "5/hour", log))
                self.assertEqual(missing({"logs": [released]}, found), [], log)
        month, day = json.loads(self.ratelimit("explain", "--json", "900/month; sliding 90/day by hour"))["policies"]
        self.assertEqual((month["period"], day["step"]), ("month", "hour"))

    def test_json_keeps_the_source_of_the_times(self) -> None:
        found = json.loads(self.ratelimit("replay", "--json", "-l", "5/hour", "tests/data/formats/caddy-json.log"))
        self.assertEqual(missing({"logs": [{"time_source": ""}]}, found), [])

    def test_json_keeps_the_room_for_debt(self) -> None:
        found = json.loads(self.ratelimit("explain", "--json", "bucket 50000000/day; 5/s"))
        self.assertEqual(missing({"policies": [{"debt": {"room": 0, "nearby_policy": ""}}]}, found), [])
        self.assertIsNone(found["policies"][1]["debt"])

    def test_replay_reads_the_json_of_cloudfront_and_traefik(self) -> None:
        cloudfront = {"date": "2024-03-04", "time": "00:00:00", "c-ip": "192.0.2.1"}
        precise = {"timestamp(ms)": "1709510400250", "c-ip": "192.0.2.1"}
        traefik = {"time": "2024-03-04T00:00:00Z", "ClientAddr": "10.0.0.5:4000", "ClientHost": "192.0.2.1"}
        for entry, key, at_ms in (
            (cloudfront, "ip", 1709510400000),
            (precise, "ip", 1709510400250),
            (traefik, "forwarded", 1709510400000),
        ):
            with self.subTest(entry=entry), tempfile.TemporaryDirectory() as folder:
                log, decisions = Path(folder, "log.json"), Path(folder, "decisions")
                log.write_text(json.dumps(entry) + "\n")
                self.ratelimit("replay", "-l", "5/hour", "--key", key, "--decisions", str(decisions), str(log))
                found = json.loads(decisions.read_text())
                self.assertEqual((bytes.fromhex(found["key"]), found["at_ms"]), (b"192.0.2.1", at_ms))

    def test_doctor_keeps_its_arguments_status_and_json(self) -> None:
        self.assertIn("RATELIMIT_STORE", self.ratelimit("doctor", "--help"))
        with tempfile.TemporaryDirectory() as folder:
            command = [BUILT / "ratelimit", "doctor", "--json", f"unix://{folder}/no-server"]
            done = subprocess.run(command, capture_output=True, text=True)
        released, found = json.loads((FIXTURES / "doctor.json").read_text()), json.loads(done.stdout)
        self.assertEqual((done.returncode, missing(released, found)), (1, []))
        statuses = {check["check"]: check["status"] for check in found["checks"]}
        for check in released["checks"]:
            self.assertEqual(statuses.get(check["check"]), check["status"], check["check"])

    def test_doctor_keeps_the_checks_of_each_store(self) -> None:
        checks = {"unix://{}/no-server": "clock calendar"}
        for scheme in ("postgres", "postgresql", "postgresql+psycopg", "jdbc:postgresql", "postgis", "pgsql"):
            url = scheme + "://app@/app?host={}"
            checks[url] = "connection version tables permissions write round_trip persistence clock"
        if (sys.platform, sys.byteorder) == ("linux", "little"):
            checks["file://{}"] = "clock capacity lock"
        for url, names in checks.items():
            with self.subTest(url=url), tempfile.TemporaryDirectory() as folder:
                command = [BUILT / "ratelimit", "doctor", "--json", url.format(folder)]
                found = json.loads(subprocess.run(command, capture_output=True).stdout)
                self.assertLessEqual(set(names.split()), {check["check"] for check in found["checks"]})

    def test_doctor_prints_the_migration(self) -> None:
        self.assertIn("CREATE TABLE", self.ratelimit("doctor", "--sql"))

    def test_limits_takes_its_store_from_the_environment(self) -> None:
        self.assertIn("RATELIMIT_STORE", self.ratelimit("limits", "--json", "--help"))

    def test_json_keeps_its_members(self) -> None:
        log = str(FIXTURES / "log.json")
        replay = self.ratelimit(
            "replay", "--json", "--digest", "-l", "5/hour", log, "--time-field", "when", "--cost", "size"
        )
        explain = self.ratelimit("explain", "--json", "5/s; bucket 10 + 1/s; 1000/second")
        for name, found in (("replay", replay), ("explain", explain)):
            released = json.loads((FIXTURES / f"{name}.json").read_text())
            self.assertEqual(missing(released, json.loads(found)), [], name)

    def test_digests_stay(self) -> None:
        for line in (FIXTURES / "digests").read_text().splitlines()[1:]:
            digest, limit, key, cost, most = line.split("\t")
            words = ["--limit", limit, "--key", key, *(["--cost", cost] if cost else []), "--max-identities", most]
            with self.subTest(limit=limit):
                self.assertIn(digest, self.ratelimit("replay", LOG, "--digest", *words))

    def test_a_member_that_is_gone_is_found(self) -> None:
        self.assertEqual(missing({"a": [{"b": 1}]}, {"a": [{"b": 2, "c": 3}], "d": 1}), [])
        self.assertEqual(missing({"a": [{"b": 1}]}, {"a": [{"c": 1}]}), [".a[0].b"])
        self.assertEqual(missing({"a": 1}, {"a": "1"}), [".a: int"])


if __name__ == "__main__":
    unittest.main()
