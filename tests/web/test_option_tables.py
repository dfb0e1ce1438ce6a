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


class OptionLists(unittest.TestCase):
    def check(self, language: str, options: set[str], common: set[str], others: set[str]) -> None:
        """`others` are the names that the page may show although the language has no such option."""
        names = documented(language)
        self.assertGreater(len(common), 5)
        self.assertEqual(common - options, set(), "the language lacks these common options")
        self.assertEqual(options - common - names, set(), "the page lacks these options")
        self.assertEqual(names - options - others, set(), "the language does not declare these options")

    def test_rust(self) -> None:
        methods = found("bindings/tower/src/layer.rs", r"pub fn (\w+)\(\s*(?:mut )?self\b")
        fields = found("core/src/http/terms.rs", r"pub (\w+):", r"pub struct TermsOptions \{(.*?)\n\}")
        structs = found("core/src/http/terms.rs", r"^pub struct (\w+)")
        self.check("rust", methods | fields, common_options("key"), structs)

    def test_go(self) -> None:
        fields = found("bindings/go/web/limit.go", r"^\t([A-Z]\w*) ", r"type Options struct \{(.*?)\n\}")
        replaced = {"on_missing_key", "roll_back", "enabled"}
        common = {name.title().replace("_", "") for name in common_options(*replaced)}
        self.check("go", fields, common, replaced)

    def test_java(self) -> None:
        methods = found("bindings/java/src/main/java/ratelimit/web/FilterBuilder.java", r"public FilterBuilder (\w+)\(")
        replaced = {"on_missing_key"}
        common = {in_camel_case(name) for name in common_options(*replaced)}
        self.check("java", methods, common, replaced)
