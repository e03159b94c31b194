"""Runs a Python driver with a bug planted in its SDK: planted_bugs.py BUG DRIVER_SCRIPT."""

import asyncio
import runpy
import sys
from collections.abc import Callable
from typing import Any

import rukun
import rukun.aio


def wrap(owner: Any, name: str, replacement: Callable[..., Any]) -> None:
    """The replacement gets the original function as its first argument."""
    original = getattr(owner, name)
    setattr(owner, name, lambda *arguments, **named: replacement(original, *arguments, **named))


def override(owner: Any, name: str, **options: Any) -> None:
    wrap(owner, name, lambda original, *arguments, **named: original(*arguments, **named | options))


def round_to_double(value: Any) -> Any:
    return int(float(value)) if type(value) is int and abs(value) < 2**62 else value


BUGS: dict[str, Callable[[], None]] = {
    "check ignores the clock": lambda: wrap(rukun.Lock, "check", lambda *_: None),
    "no loss callback": lambda: override(rukun.Election, "campaign", on_lost=None),
    "every outcome is not_done": lambda: wrap(
        rukun.errors, "make", lambda make, status, text, *_: make(status, text)),
    "integers are doubles": lambda: wrap(
        rukun.Queue, "publish",
        lambda publish, queue, data, **named: publish(queue, round_to_double(data), **named)),
    "no keepalive": lambda: override(rukun.Queue, "take", keepalive=False),
    "release counts as a failure": lambda: wrap(rukun.Job, "release", lambda _, job: job.nack(0)),
    "listings stop after one page": lambda: wrap(
        rukun.Client, "schedules",
        lambda _, client, prefix: client.call("schedule.list", prefix=prefix)["schedules"]),
    "every caller fills": lambda: wrap(
        rukun.Cache, "memoize", lambda *_, **__: lambda function: function),
    "locks are shared": lambda: override(rukun.Client, "lock", shared=True),
    "cancellation abandons the acquire": lambda: wrap(
        rukun.aio.Lock, "acquire", lambda acquire, lock: asyncio.shield(acquire(lock))),
}

if __name__ == "__main__":
    BUGS[sys.argv[1]]()
    runpy.run_path(sys.argv[2], run_name="__main__")
