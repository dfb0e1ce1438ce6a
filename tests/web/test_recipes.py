"""The recipes for compiled languages are copied into tests that send requests to them. The copies must not differ."""

import re
import unittest

from frameworks import ROOT

# A page, the heading of its part about the web, the language, and the file with the copies.
COPIES = [
    ("docs/languages/go.md", "## Web servers", "go", "bindings/go/web/recipes_test.go"),
    ("docs/languages/go.md", "## Echo, gin and chi", "go", "bindings/go/testdata/routers/recipes_test.go"),
    (
        "docs/languages/java.md",
        "## Web servers",
        "java",
        "bindings/java/src/test/java/ratelimit/web/RateLimitFilterTest.java",
    ),
    ("docs/languages/rust.md", "## Web servers", "rust", "bindings/tower/tests/server/recipes.rs"),
]
# A test has its own imports, and listens on a free port.
IGNORED = re.compile(r"(^|\s)///? .*|^use .*|^.*ListenAndServe.*", re.MULTILINE)


def code_of(text: str) -> str:
    """Also drops trailing commas, which a formatter adds at the narrower width of a page."""
    return re.sub(r",(?=[)}\]])", "", "".join(IGNORED.sub("", text).split()))


class Recipes(unittest.TestCase):
    def test_each_recipe_is_in_a_test(self) -> None:
        for page, heading, language, test in COPIES:
            part = (ROOT / page).read_text("utf-8").split(f"\n{heading}\n")[1].split("\n## ")[0]
            recipes = re.findall(rf"```{language}\n(.*?)```", part, re.DOTALL)
            self.assertTrue(recipes, f"{page} has no recipe under {heading}")
            tested = code_of((ROOT / test).read_text("utf-8"))
            for recipe in recipes:
                self.assertTrue(code_of(recipe) in tested, f"copy this recipe of {page} into {test}:\n{recipe}")
