"""A time limit for code that stays in its task. `asyncio.timeout` needs Python 3.11."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import Iterator


@contextlib.contextmanager
def time_limit(milliseconds: int | None) -> Iterator[None]:
    """Cancels the block when the time is up, and turns that into `asyncio.TimeoutError`. So it
    does if the block suppresses the cancellation, because its result may be incomplete."""
    current = asyncio.current_task()
    if milliseconds is None or current is None:
        yield
        return
    task = current
    has_expired = False
    earlier_cancellations = task.cancelling() if sys.version_info >= (3, 11) else 0

    def expire() -> None:
        nonlocal has_expired
        has_expired = task.cancel()

    def withdraw() -> bool:
        """Returns whether nobody else has cancelled the task."""
        return sys.version_info < (3, 11) or task.uncancel() <= earlier_cancellations

    message = f"the function exceeded its timeout of {milliseconds / 1000:g} s"
    timer = asyncio.get_running_loop().call_later(milliseconds / 1000, expire)
    try:
        yield
    except asyncio.CancelledError as error:
        was_expired, has_expired = has_expired, False
        if was_expired and withdraw():
            raise asyncio.TimeoutError(message) from error
        raise
    finally:
        timer.cancel()
        if has_expired:
            withdraw()
    if has_expired:
        raise asyncio.TimeoutError(message)
