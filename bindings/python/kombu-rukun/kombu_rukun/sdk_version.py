"""Rejects an SDK that is too old. The adapter can be installed alone, and pip cannot check this."""

import re

import rukun

_REQUIRED = (0, 9, 0)

if tuple(map(int, re.findall(r"\d+", rukun.__version__)[:3])) < _REQUIRED:
    raise ImportError(
        f"kombu_rukun needs version {'.'.join(map(str, _REQUIRED))} or later of the Rukun SDK, "
        f"but found {rukun.__version__}; upgrade the package rukun, which includes this adapter")
