"""The table of options in docs/reference/http.md, with the additions of python-web.md, is complete."""

import re
from typing import Any

import manual
import pytest
from fastapi import FastAPI

from ratelimit.web import RateLimit, RateLimitMiddleware

TABLE = manual.page("docs/reference/http.md").section("Options")
ADDITIONS = manual.page("docs/languages/python-web.md").section("Options")


@pytest.mark.parametrize(("create", "arguments"), [(RateLimit, ()), (RateLimitMiddleware, (FastAPI(),))])
def test_the_table_has_exactly_the_accepted_options(create: Any, arguments: tuple[Any, ...]) -> None:
    first_cells = [row[0] for row in TABLE.rows()]
    listed = re.findall(r"`(\w+)`", " ".join(first_cells)) + ADDITIONS.inlines("")
    with pytest.raises(TypeError, match="expected one of") as error:
        create(*arguments, limit="1/minute", no_such_option=True)
    accepted = str(error.value).partition("expected one of ")[2].split(", ")
    assert sorted(listed) == sorted(["limit", *accepted])
