"""The pages of Rust, Go and Java name all middleware options that their sources have, and none that they lack."""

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
    """Returns the code spans of the section that are one name, with or without `()`."""
    spans = manual.page(f"docs/languages/{language}.md").section("Middleware options").inlines("")
    return {span.removesuffix("()") for span in spans if re.fullmatch(r"\w+(\(\))?", span)}


def words_in(*patterns: str) -> set[str]:
    files = [file for pattern in patterns for file in ROOT.glob(pattern)]
    return {word for file in files for word in re.findall(r"\w+", file.read_text("utf-8"))}


class OptionLists(unittest.TestCase):
    def check(self, language: str, options: set[str], *sources: str) -> None:
        names = documented(language)
        self.assertGreater(len(options), 10)
        self.assertEqual(options - names, set(), "the page lacks these options")
        # The section also names types and values.
        self.assertEqual(names - words_in(*sources), set(), "the sources lack these names")

    def test_rust(self) -> None:
        methods = found("bindings/tower/src/layer.rs", r"pub fn (\w+)\(\s*(?:mut )?self\b")
        fields = found("core/src/http/terms.rs", r"pub (\w+):", r"pub struct TermsOptions \{(.*?)\n\}")
        self.check("rust", methods | fields, "bindings/tower/src/**/*.rs", "core/src/http/*.rs")

    def test_go(self) -> None:
        fields = found("bindings/go/web/limit.go", r"^\t([A-Z]\w*) ", r"type Options struct \{(.*?)\n\}")
        self.check("go", fields, "bindings/go/**/*.go")

    def test_java(self) -> None:
        methods = found("bindings/java/src/main/java/ratelimit/web/FilterBuilder.java", r"public FilterBuilder (\w+)\(")
        self.check("java", methods, "bindings/java/src/main/**/*.java")
