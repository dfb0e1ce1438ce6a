"""The pages of Rust, Go and Java list exactly the middleware options that their sources have."""

import re
import sys
import unittest

from frameworks import ROOT

sys.path.append(str(ROOT / "scripts"))
import manual


def found(path: str, pattern: str, within: str = r"(.*)") -> set[str]:
    """Returns what `pattern` finds in the part of a file that `within` selects."""
    part = re.findall(within, (ROOT / path).read_text("utf-8"), re.DOTALL)[0]
    return set(re.findall(pattern, part, re.MULTILINE))


def documented(language: str) -> set[str]:
    rows = manual.page(f"docs/languages/{language}.md").section("Middleware options").rows()
    cells = [row[0] for row in rows if row[0].startswith("`")]
    return set(re.findall(r"\w+", " ".join(cells)))


class OptionTables(unittest.TestCase):
    def test_rust(self) -> None:
        methods = found("bindings/tower/src/layer.rs", r"pub fn (\w+)\(\s*(?:mut )?self\b")
        fields = found("core/src/http/terms.rs", r"pub (\w+):", r"pub struct TermsOptions \{(.*?)\n\}")
        self.assertEqual(documented("rust"), methods | fields)

    def test_go(self) -> None:
        fields = found("bindings/go/web/limit.go", r"^\t([A-Z]\w*) ", r"type Options struct \{(.*?)\n\}")
        self.assertEqual(documented("go"), fields)

    def test_java(self) -> None:
        methods = found("bindings/java/src/main/java/ratelimit/web/FilterBuilder.java", r"public FilterBuilder (\w+)\(")
        self.assertEqual(documented("java"), methods)
