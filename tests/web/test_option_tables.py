"""The middleware of Rust, Go and Java has the common options of http.md, and each page names its other options."""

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


def common_options(*without: str) -> set[str]:
    """Returns the options that http.md lists for all languages: the rows between `limit` and `methods`."""
    names = [row[0].strip("`") for row in manual.page("docs/reference/http.md").section("Options").rows()]
    return set(names[names.index("limit") + 1 : names.index("methods")]) - set(without)


def in_camel_case(name: str) -> str:
    return re.sub(r"_(\w)", lambda match: match[1].upper(), name)


def words_in(*patterns: str) -> set[str]:
    files = [file for pattern in patterns for file in ROOT.glob(pattern)]
    return {word for file in files for word in re.findall(r"\w+", file.read_text("utf-8"))}


class OptionLists(unittest.TestCase):
    def check(self, language: str, options: set[str], common: set[str], *sources: str) -> None:
        names = documented(language)
        self.assertGreater(len(common), 5)
        self.assertEqual(common - options, set(), "the language lacks these common options")
        self.assertEqual(options - common - names, set(), "the page lacks these options")
        # The section also names types, and the common options that it replaces.
        self.assertEqual(names - common_options() - words_in(*sources), set(), "the sources lack these names")

    def test_rust(self) -> None:
        methods = found("bindings/tower/src/layer.rs", r"pub fn (\w+)\(\s*(?:mut )?self\b")
        fields = found("core/src/http/terms.rs", r"pub (\w+):", r"pub struct TermsOptions \{(.*?)\n\}")
        common = common_options("key")
        self.check("rust", methods | fields, common, "bindings/tower/src/**/*.rs", "core/src/http/*.rs")

    def test_go(self) -> None:
        fields = found("bindings/go/web/limit.go", r"^\t([A-Z]\w*) ", r"type Options struct \{(.*?)\n\}")
        common = {name.title().replace("_", "") for name in common_options("on_missing_key", "roll_back", "enabled")}
        self.check("go", fields, common, "bindings/go/**/*.go")

    def test_java(self) -> None:
        methods = found("bindings/java/src/main/java/ratelimit/web/FilterBuilder.java", r"public FilterBuilder (\w+)\(")
        common = {in_camel_case(name) for name in common_options("on_missing_key")}
        self.check("java", methods, common, "bindings/java/src/main/**/*.java")
