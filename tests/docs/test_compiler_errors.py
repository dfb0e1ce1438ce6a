"""The Rust compiler's error for a value that is no key says what to write instead."""

import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = """
use ratelimit_core::{Key, Limiter};

pub struct Uuid;

impl std::fmt::Display for Uuid {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an ID")
    }
}

pub fn allow(limiter: &Limiter, value: Uuid) -> bool {
    limiter.allow(KEY)
}
"""


def compile_with(key: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, f"{ROOT}/scripts/check_program.py", "--feature", "std"]
    return subprocess.run(command, input=PROGRAM.replace("KEY", key), capture_output=True, text=True)


class Keys(unittest.TestCase):
    def test_the_advice_for_a_uuid_compiles(self) -> None:
        for key in ("value", "&value", "Key::from(value)", 'Key::from((value, "/search"))'):
            with self.subTest(key):
                self.assertIn("write `value.to_string()`", compile_with(key).stderr)
                advised = compile_with(key.replace("value", "value.to_string()"))
                self.assertEqual(advised.returncode, 0, advised.stderr)
