"""The table of options in docs/languages/python-web.md is complete."""

import re
from pathlib import Path
from typing import Any

import pytest
from fastapi import FastAPI

from ratelimit.web import RateLimit, RateLimitMiddleware

TEXT = (Path(__file__).parents[3] / "docs/languages/python-web.md").read_text("utf-8")


@pytest.mark.parametrize(("create", "arguments"), [(RateLimit, ()), (RateLimitMiddleware, (FastAPI(),))])
def test_the_table_has_exactly_the_accepted_options(create: Any, arguments: tuple[Any, ...]) -> None:
    [section] = re.findall(r"^## Options\n(.*?)^## ", TEXT, re.MULTILINE | re.DOTALL)
    first_cells = re.findall(r"^\| (.*?) \|", section, re.MULTILINE)
    listed = re.findall(r"`(\w+)`", " ".join(first_cells))
    with pytest.raises(TypeError, match="expected one of") as error:
        create(*arguments, limit="1/minute", no_such_option=True)
    accepted = str(error.value).partition("expected one of ")[2].split(", ")
    assert sorted(listed) == sorted(["limit", *accepted])
