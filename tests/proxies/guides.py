"""Reads code blocks and the table of platforms from the guides."""

from dataclasses import dataclass

import manual

BALANCER = "127.0.0.2"
"""The address from which a platform or an earlier load balancer connects."""


@dataclass(frozen=True)
class Setting:
    """The options of `by_ip`, as literals that are valid in both languages."""

    trusted_proxies: str
    forwarding_field: str


def section(page: str, title: str) -> manual.Markdown:
    return manual.page(f"docs/guides/{page}").section(title, subsections=False)


def block(page: str, title: str, language: str) -> str:
    return section(page, title).block(language)


def changed(code: str, replacements: dict[str, str]) -> str:
    """Replaces parts of a block, each of which must be there once."""
    for old, new in replacements.items():
        assert code.count(old) == 1, f"expected {old!r} once in:\n{code}"
        code = code.replace(old, new)
    return code


def read_settings() -> dict[str, Setting]:
    """Returns the setting of each platform that needs one."""
    settings = {}
    for row in section("proxies.md", "Find your platform").rows():
        platform, proxies, header, _ = (cell.strip("`") for cell in row)
        if proxies == "its networks":
            proxies = repr([BALANCER])
        if proxies != "not set":
            settings[platform] = Setting(proxies, repr(header or "x-forwarded-for"))
    return settings


SETTINGS = read_settings()
OWN_PROXY = "nginx, HAProxy, Caddy or Traefik"
