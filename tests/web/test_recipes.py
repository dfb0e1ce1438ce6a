"""The recipes for compiled languages are copied into tests that send requests to them. The copies must not differ."""

import re
import sys
import unittest

from frameworks import ROOT

sys.path.append(str(ROOT / "scripts"))
import manual

# A page, the heading of its part about the web, the language, and the file with the copies.
COPIES = [
    ("docs/languages/go.md", "Web servers", "go", "bindings/go/web/recipes_test.go"),
    ("docs/languages/go.md", "Echo, gin and chi", "go", "bindings/go/testdata/routers/recipes_test.go"),
    (
        "docs/languages/java.md",
        "Web servers",
        "java",
        "bindings/java/src/test/java/ratelimit/web/RateLimitFilterTest.java",
    ),
    (
        "docs/languages/java.md",
        "Settle the true cost",
        "java",
        "bindings/java/src/test/java/ratelimit/web/SettlementTest.java",
    ),
    ("docs/languages/rust.md", "Web servers", "rust", "bindings/tower/tests/server/recipes.rs"),
]
# A page, the heading of its migration table, and the file that runs the calls in its second column.
MIGRATIONS = [
    ("docs/languages/go.md", "Coming from x/time/rate", "bindings/go/migrating_test.go"),
    ("docs/languages/java.md", "Coming from Bucket4j", "bindings/java/src/test/java/ratelimit/MigratingTest.java"),
]
# A test has its own imports, and listens on a free port.
IGNORED = re.compile(r"(^|\s)///? .*|^use .*|^.*ListenAndServe.*", re.MULTILINE)


def code_of(text: str) -> str:
    """Also drops trailing commas, which a formatter adds at the narrower width of a page."""
    return re.sub(r",(?=[)}\]])", "", "".join(IGNORED.sub("", text).split()))


class Recipes(unittest.TestCase):
    def test_each_recipe_is_in_a_test(self) -> None:
        for page, heading, language, test in COPIES:
            recipes = manual.page(page).section(heading).blocks(language)
            tested = code_of((ROOT / test).read_text("utf-8"))
            for recipe in recipes:
                self.assertTrue(code_of(recipe) in tested, f"copy this recipe of {page} into {test}:\n{recipe}")

    def test_each_call_of_a_migration_table_is_in_a_test(self) -> None:
        for page, heading, test in MIGRATIONS:
            cells = [row[-1] for row in manual.page(page).section(heading).rows()]
            calls = re.findall("`(.*?)`", " ".join(cells))
            self.assertTrue(calls, f"{page} has no table under {heading}")
            tested = code_of((ROOT / test).read_text("utf-8"))
            for call in calls:
                self.assertTrue(code_of(call) in tested, f"run this call of {page} in {test}: {call}")
