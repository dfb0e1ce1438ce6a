"""Reads code blocks and the table of platforms from the guides."""

import re
from dataclasses import dataclass

from tools import ROOT

BALANCER = "127.0.0.2"
"""The address from which a platform or an earlier load balancer connects."""


@dataclass(frozen=True)
class Setting:
    """The options of `by_ip`, as literals that are valid in both languages."""

    trusted_proxies: str
    forwarding_field: str


def section(page: str, title: str) -> str:
    sections = re.split(r"(?m)^##+ ", (ROOT / "docs/guides" / page).read_text("utf-8"))
    [found] = [text for text in sections if text.startswith(f"{title}\n")]
    return str(found)


def block(page: str, title: str, language: str) -> str:
    [found] = re.findall(rf"(?ms)^```{language}\n(.*?)^```$", section(page, title))
    return str(found)


def changed(code: str, replacements: dict[str, str]) -> str:
    """Replaces parts of a block, each of which must be there once."""
    for old, new in replacements.items():
        assert code.count(old) == 1, f"expected {old!r} once in:\n{code}"
        code = code.replace(old, new)
    return code


def read_settings() -> dict[str, Setting]:
    """Returns the setting of each platform that needs one."""
    _, *rows = re.findall(r"(?m)^\| (.*)\|$", section("proxies.md", "Find your platform"))
    settings = {}
    for row in rows:
        platform, proxies, header, _ = (cell.strip(" `") for cell in row.split("|"))
        if proxies == "its networks":
            proxies = repr([BALANCER])
        if proxies != "not set":
            settings[platform] = Setting(proxies, repr(header or "x-forwarded-for"))
    return settings


SETTINGS = read_settings()
OWN_PROXY = "nginx, HAProxy, Caddy or Traefik"
