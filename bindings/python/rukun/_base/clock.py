"""A clock for the SDK's timers that keeps running when a test freezes `time.monotonic`."""

from __future__ import annotations

import functools
import time
from collections.abc import Callable

now: Callable[[], float] = functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
