"""The objects behind Flask's proxies, which are faster to use and can be compared with `is`."""

from collections.abc import Callable
from typing import Any, cast

from flask import current_app, request

# Public in Werkzeug, despite its name.
own_app: Callable[[], Any] = cast(Any, current_app)._get_current_object
own_request: Callable[[], Any] = cast(Any, request)._get_current_object
