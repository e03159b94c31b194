"""python3 -m harness.conformance DIRECTORY: builds the selected drivers for later test runs."""

import concurrent.futures
import functools
import pathlib
import sys

from .drivers import selected_drivers
from .runner import build_once

with concurrent.futures.ThreadPoolExecutor() as pool:
    list(pool.map(functools.partial(build_once, directory=pathlib.Path(sys.argv[1])),
                  selected_drivers().values()))
