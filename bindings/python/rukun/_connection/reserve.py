"""Lets the framework adapters finish accepted work when a quota is full."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .. import errors


def retry(rejection: errors.Full, call: Callable[..., dict[str, Any]], operation: str,
          **fields: Any) -> dict[str, Any]:
    """Repeats a rejected write with `use_reserve`. `call` works like `Client.call`."""
    if rejection.outcome != "not_done":
        raise rejection
    return call(operation, use_reserve=True, **fields)
