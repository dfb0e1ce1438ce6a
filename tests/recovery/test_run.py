"""Only a starved cell is repeated, and only once."""

import io
import unittest
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stderr
from unittest.mock import patch

import run


class Repeats(unittest.TestCase):
    def test_only_a_starved_cell_is_repeated_and_only_once(self):
        verdicts = {
            "good": ["passed", "failed"],
            "bad": ["failed", "passed"],
            "crowded": ["starved", "passed"],
            "crowded-and-bad": ["starved", "failed", "passed"],
            "blocked": ["starved", "starved", "passed"],
        }
        with (
            patch.object(run, "ProcessPoolExecutor", ThreadPoolExecutor),
            patch.object(run, "run_cell", lambda _, name: run.Result(verdicts[name].pop(0))),
            redirect_stderr(io.StringIO()),
        ):
            results = run.run_cells(Namespace(jobs=2), list(verdicts))
        self.assertEqual([result.verdict for result in results], ["passed", "failed", "passed", "failed", "starved"])
