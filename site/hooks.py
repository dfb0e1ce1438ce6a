"""Gives MkDocs the pages of the repository, the files that they link to, the API references and the playground."""

import fnmatch
import html
import json
import logging
import os
import posixpath
import re
import shutil
import subprocess
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

from layout import with_stacked_tables, with_tabs
from python_api import MODULES

ROOT = Path(__file__).resolve().parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
# What scripts/steps.py generates before it runs MkDocs.
RUSTDOC, TYPEDOC, PLAYGROUND = TARGET / "doc", TARGET / "site-parts/typescript", TARGET / "site-parts/playground"

PAGES = [
    "README.md",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "docs/*.md",
    "benches/README.md",
]
LINK = re.compile(r"(?:\]\(|^\[.*\]: |src=\")([^)#\s\"]+)", re.MULTILINE)
# Longer files, such as test vectors, take seconds to highlight.
MAX_HIGHLIGHTED_CHARS = 20_000
# Pages name these in italics, because on GitHub there is nothing to link to.
API_REFERENCES = {
    "Python API": "api/python/ratelimit.md",
    "TypeScript API": "api/typescript/ratelimit-rs.md",
    "Rust API": "api/rust.md",
}
FOR_CONTRIBUTORS = ("docs/internals/", "docs/decisions/", "ARCHITECTURE.md", "CONTRIBUTING.md")
PLAYGROUND_LINKS = '<p><a href="../docs/index.html">Manual</a> · <a href="../docs/concepts.html">Algorithms</a></p>'
# What static/site.css makes room for.
MAX_EXAMPLE_COLUMNS = 88
FENCE = re.compile(r"^( *)```(\S*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ (?:.*\\\n)*.*", re.MULTILINE)

log = logging.getLogger("mkdocs.hooks")


class SourcePage(File):
    """A source file or directory shown as a page. It keeps its own path, so links to it need no rewriting."""

    def is_documentation_page(self) -> bool:
        return True

    def is_static_page(self) -> bool:
        return False

    @cached_property
    def dest_uri(self) -> str:
        # The extension stays, or client.py and client.mjs would be one page.
        return f"{self.src_uri}.html"


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).splitlines()


def source_text(path: str) -> str | None:
    """Returns the Markdown that shows a file, or None if it is an image or binary."""
    text = (ROOT / path).read_text(errors="replace")
    if path.endswith(".svg") or "\0" in text or "\ufffd" in text:
        return None
    language = Path(path).suffix[1:].replace("mjs", "js") if len(text) < MAX_HIGHLIGHTED_CHARS else ""
    return f"``````{language}\n{text}\n``````\n"


def check_examples(path: str, text: str) -> None:
    """Fails the build if a reader would have to scroll an example. Printed output may be wider."""
    for indent, language, block in FENCE.findall(text):
        code = re.sub(rf"(?m)^{indent}", "", block)
        if language in ("console", "text"):
            code = "\n".join(COMMAND.findall(code))
        for line in code.expandtabs(4).splitlines():
            if len(line) > MAX_EXAMPLE_COLUMNS:
                log.warning(f"{path}: an example is wider than {MAX_EXAMPLE_COLUMNS} columns: {line}")


def repository_files(config: MkDocsConfig) -> Iterator[File]:
    """Yields the pages and whatever their links lead to. MkDocs reports a link to anything else."""
    tracked = [path for path in git("ls-files", "--cached", "--others", "--exclude-standard") if (ROOT / path).exists()]
    pages = [path for pattern in PAGES for path in sorted(fnmatch.filter(tracked, pattern))]
    paths = list(pages)
    for path in paths:
        options: dict[str, Any] = {} if path in pages else {"inclusion": InclusionLevel.NOT_IN_NAV}
        heading, text = f"# `{path}`\n\n", None
        if children := sorted(each.removeprefix(f"{path}/") for each in tracked if each.startswith(f"{path}/")):
            text = "".join(f"- [`{child}`]({posixpath.basename(path)}/{child})\n" for child in children)
            yield SourcePage.generated(config, path, content=heading + text, **options)
        elif path not in tracked:
            continue
        elif path.endswith(".md"):
            text = (ROOT / path).read_text()
            check_examples(path, text)
            yield File.generated(config, path, content=text, **options)
        elif code := source_text(path):
            yield SourcePage.generated(config, path, content=heading + code, **options)
        else:
            yield File.generated(config, path, abs_src_path=str(ROOT / path), **options)
        linked = {posixpath.normpath(posixpath.join(posixpath.dirname(path), to)) for to in LINK.findall(text or "")}
        paths += sorted(linked.difference(paths))


def published_crates() -> dict[str, dict[str, Any]]:
    """Returns Cargo's metadata of each published crate, by the name of its directory in rustdoc's output."""
    metadata = subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT)
    packages = sorted(json.loads(metadata)["packages"], key=lambda package: package["name"])
    return {each["name"].replace("-", "_"): each for each in packages if each["publish"] is None}


def typescript_text(text: str) -> str:
    """Keeps headings only for names, so that "Parameters" and the like do not fill the contents and the search."""
    text = re.sub(r"(?m)^#+ (Inherited from\n\n\[.*|Get Signature)\n", "", text)
    text = re.sub(r"(?m)^#{4,} ([^{\n]*)$", r"**\1**", text)
    return re.sub(r"(?m)^#{5,} ", "#### ", text)


def api_files(config: MkDocsConfig) -> Iterator[File]:
    for module, names in MODULES.items():
        members = f"    options:\n      members: {names}\n" if names else ""
        yield File.generated(config, f"api/python/{module}.md", content=f"# {module}\n\n::: {module}\n{members}")
    for page in sorted(TYPEDOC.rglob("*.md"), key=str):
        if page.name != "README.md":
            content = typescript_text(page.read_text())
            yield File.generated(config, f"api/typescript/{page.relative_to(TYPEDOC)}", content=content)
    # HTML links, because rustdoc's files are copied after MkDocs has checked the Markdown ones.
    rows = "".join(
        f'| <a href="rust/{directory}/index.html"><code>{crate["name"]}</code></a> | {crate["description"]} |\n'
        for directory, crate in published_crates().items()
    )
    intro = (
        "Start with `ratelimit-any` for the limiters, and `ratelimit-tower` for the middleware. "
        "These pages have their own search, which also covers the workspace's unpublished crates."
    )
    content = f"# Rust API\n\n{intro}\n\n| crate | description |\n|---|---|\n{rows}"
    yield File.generated(config, "api/rust.md", content=content)
    for file in PLAYGROUND.glob("*"):
        if file.name == "index.html":
            content, count = re.subn(r'<p id="manual">.*</p>', PLAYGROUND_LINKS, file.read_text())
            if count != 1:
                log.warning("the playground has no paragraph for its links to the manual")
            yield File.generated(config, "playground/index.html", content=content)
        else:
            yield File.generated(config, f"playground/{file.name}", abs_src_path=str(file))


def expand(nav: list[Any], unlisted: list[str]) -> Iterator[Any]:
    """Replaces each pattern in the navigation with the matching pages that no earlier entry lists."""
    for entry in nav:
        if isinstance(entry, dict):
            yield {title: list(expand(to, unlisted)) if isinstance(to, list) else to for title, to in entry.items()}
        else:
            matches = fnmatch.filter(unlisted, entry) if "*" in entry else [entry]
            unlisted[:] = [path for path in unlisted if path not in matches]
            yield from matches


def on_files(files: Files, config: MkDocsConfig) -> None:
    for file in [*repository_files(config), *api_files(config)]:
        files.append(file)
    pages = [file.src_uri for file in files.documentation_pages() if file.src_uri.endswith(".md")]
    config.nav = list(expand(config.nav or [], pages))


def rank_in_search(page: Page) -> None:
    """Puts the manual first, then the API references, then the contributors' pages. Leaves out mere link targets."""
    path = page.file.src_uri
    if path.startswith(FOR_CONTRIBUTORS):
        boost = 0.0001
        page.meta["tags"] = ["For contributors"]
    elif path.startswith("docs/"):
        boost = 4
    else:
        boost = 1
    page.meta["search"] = {"boost": boost, "exclude": page.file.inclusion.is_not_in_nav()}


def on_page_markdown(markdown: str, page: Page, **_: Any) -> str:
    rank_in_search(page)
    for title, path in API_REFERENCES.items():
        markdown = markdown.replace(f"*{title}*", f"[{title}]({'../' * page.file.src_uri.count('/')}{path})")
    # GitHub and rustdoc accept this attribute of a fence, but MkDocs does not.
    return with_tabs(markdown.replace("```rust,no_run", "```rust"))


def on_page_content(content: str, **_: Any) -> str:
    return with_stacked_tables(content)


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config.site_dir)
    pages = {page: page.read_text() for page in site.rglob("*.html") if page.name != "404.html"}
    shutil.copytree(RUSTDOC, site / "api/rust")
    (site / "api/rust/crates.js").write_text(f"window.ALL_CRATES = {json.dumps(list(published_crates()))};\n")
    # MkDocs checks only the Markdown links of pages: not HTML, docstrings or what a page loads.
    for page, text in pages.items():
        article = text[max(text.find("<article"), 0) : text.rfind("</article>")]
        for tag, link in sorted(set(re.findall(r'<(\w+)\b[^<>]* (?:href|src)="([^"]*)"', article))):
            url = urlsplit(html.unescape(link))
            target = (page.parent / unquote(url.path)).resolve() if url.path else page
            if url.scheme or url.netloc:
                is_broken = tag != "a"
            elif url.fragment and target.is_file() and target.parent.name != "playground":
                is_broken = f'id="{unquote(url.fragment)}"' not in (pages.get(target) or target.read_text())
            else:
                is_broken = not target.is_file()
            if is_broken:
                log.warning(f"{page.relative_to(site)}: <{tag}> refers to {link}, which is not in the site")
