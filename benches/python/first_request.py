"""Prints the CPU seconds to import a middleware and serve its first request: `first_request.py FRAMEWORK SIDE`."""

import gc
import sys
import time

from clients import Reply, measure
from minimal_apps import FRAMEWORKS

framework, side = sys.argv[1:]
REQUESTS = [("/", "198.51.100.1")]

# Loads the framework, with whatever it imports only for a request.
measure(FRAMEWORKS[framework]("no limit", 0), REQUESTS, Reply(200, has_limit_headers=False))
# Otherwise either side could happen to pay for a full collection that the framework's objects have made due.
gc.collect()

began = time.process_time()
measure(FRAMEWORKS[framework](side, 5), REQUESTS, Reply(200, has_limit_headers=True))
print(time.process_time() - began)
