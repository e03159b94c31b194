"""Finds the follow-up messages in what a handler returns. Other values are ignored."""

from __future__ import annotations

import collections
import inspect
import itertools
import logging
from collections.abc import Iterable, Mapping, ValuesView
from typing import Any

from .. import notices
from ..job import BaseJob
from ..messages import Message, created_by_handler

log = logging.getLogger("rukun")

#: One more than an ack can publish, so that it rejects a longer sequence.
_ITEMS_MAX = 1001
_SEARCHED_MAX = 10_000
_CONTAINERS = (list, tuple, set, frozenset, collections.deque, dict, ValuesView)
_STANDARD_MODULES = ("builtins", "collections", "collections.abc", "_collections", "itertools")


def watch() -> list[bool]:
    """Call this before the handler, in its thread or task, and pass the result to `find`."""
    created: list[bool] = []
    created_by_handler.set(created)
    return created


def find(job: BaseJob, result: Any, created: list[bool]) -> list[Any]:
    """The messages for the job's ack. Raises TypeError instead of dropping any."""
    if result is None:
        return []
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the handler returned a generator; return a list instead")
    items = _items(job, result, bool(created))
    if not any(isinstance(item, Message) for item in items):
        if _has_nested_message(items):
            raise TypeError(f"the handler returned messages within a {type(result).__name__}; "
                            "return a flat list of them instead")
        return []
    if job.is_settled:
        log.warning("rukun: %s: %r is already settled, so the messages that its handler "
                    "returned are not published", job.topic, job)
        return []
    return items


def _items(job: BaseJob, result: Any, has_created: bool) -> list[Any]:
    if isinstance(result, Mapping):
        return [dict(result) if has_created else result]
    if not isinstance(result, Iterable) or isinstance(result, (str, bytes, bytearray, memoryview)):
        return [result]
    if isinstance(result, _CONTAINERS):
        return list(result)
    # Iterating over an object such as a cursor or an HTTP response can block or fail.
    if not has_created and type(result).__module__ not in _STANDARD_MODULES:
        notices.warn_once("rukun: %s: ignoring the %s that the handler returned; to publish "
                          "follow-ups, return a list", job.topic, type(result).__name__,
                          subject=job.topic)
        return []
    return list(itertools.islice(result, _ITEMS_MAX))


def _has_nested_message(items: list[Any]) -> bool:
    """A breadth-first search with a limit, because the data can be large or cyclic."""
    seen = items[:_SEARCHED_MAX]
    for item in seen:
        if isinstance(item, Message):
            return True
        if isinstance(item, _CONTAINERS):
            parts = itertools.chain(item.values(), item) if isinstance(item, dict) else item
            seen.extend(list(itertools.islice(parts, _SEARCHED_MAX - len(seen))))
    return False
