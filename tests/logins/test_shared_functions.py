"""The modules that the examples of examples/login import have the same code as the guide."""

import re

import pytest
from guides import block
from programs import GUIDE, example

# The module has its own imports and exports, JSDoc types, and an underscore before an unused parameter.
IGNORED = re.compile(r'^(import|from|//|""") ?.*|^export |/\*\*[\s\S]*?\*/\n|(?<=\()_', re.MULTILINE)


@pytest.mark.parametrize(("module", "language"), [("attempts.py", "python"), ("attempts.js", "js")])
def test_each_part_of_the_module_is_in_the_guide(module, language):
    guide = block(GUIDE, "Limit failed logins", language)
    code = IGNORED.sub("", example(f"login/{module}"))
    assert "login-account" in code
    for part in code.split("\n\n"):
        assert part.strip() in guide
