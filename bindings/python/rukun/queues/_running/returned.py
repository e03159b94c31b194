"""Finishes the work that a handler has returned instead of doing it.

That is a lazy iterator, a future or a coroutine, also within a list or a dictionary. The job may be
acked only once all of it has succeeded. Other values, such as a database cursor, are left alone,
because iterating over them can block or fail."""

from __future__ import annotations

import collections
import concurrent.futures
import itertools
import types
from collections.abc import Callable, Iterable, ValuesView
from typing import Any

from ..messages import Message

CONTAINERS = (list, tuple, set, frozenset, collections.deque, dict, ValuesView)
_LAZY = (types.GeneratorType, map, filter, zip, enumerate)
_LAZY_MODULES = ("itertools", "multiprocessing.pool")
_ENDLESS = (itertools.count, itertools.cycle, itertools.repeat)
_COROUTINES = (types.CoroutineType, types.AsyncGeneratorType)
#: Of the containers that are searched. It also ends the search of one that contains itself.
_DEPTH_MAX = 3


def is_async(kind: type) -> bool:
    """Recognizes a future as `asyncio.isfuture` does, because importing asyncio is slow."""
    return kind in _COROUTINES or hasattr(kind, "_asyncio_future_blocking")


def _is_lazy(kind: type) -> bool:
    return kind in _LAZY or (kind.__module__ in _LAZY_MODULES and hasattr(kind, "__next__")
                             and kind not in _ENDLESS)


def is_pool_result(kind: type) -> bool:
    return kind.__module__ == "multiprocessing.pool" and hasattr(kind, "successful")


def parts(container: Any) -> Any:
    return [*container.values(), *container] if isinstance(container, dict) else container


def is_unfinished(value: Any, depth: int = _DEPTH_MAX) -> bool:
    kind = type(value)  # isinstance() would evaluate a lazy proxy
    if value is None or kind in (str, int, Message):
        return False
    if issubclass(kind, CONTAINERS):
        return depth > 0 and any(is_unfinished(part, depth - 1) for part in parts(value))
    return issubclass(kind, concurrent.futures.Future) or is_async(kind) or _is_lazy(kind) or \
        is_pool_result(kind)


class Items(list[Any]):
    """Keeps only what the worker needs of an iterator, whose items may not fit in memory."""

    def __init__(self) -> None:
        super().__init__()
        self._has_other = False

    def add(self, item: Any) -> None:
        if isinstance(item, Message) or is_unfinished(item) or _has_message(item):
            self.append(item)
        elif not self._has_other:
            self._has_other = True
            self.append(item)


def _has_message(item: Any) -> bool:
    return issubclass(type(item), CONTAINERS) and any(
        isinstance(part, Message) for part in parts(item))


def drain(iterator: Iterable[Any], check: Callable[[], object]) -> list[Any]:
    items = Items()
    for item in iterator:
        check()
        items.add(item)
    return items


def rebuilt(container: Any, results: list[Any]) -> Any:
    """A dictionary stays one, because it is no list of follow-ups."""
    return dict(enumerate(results)) if isinstance(container, dict) else results


def finish(value: Any, check: Callable[[], object]) -> Any:
    """Returns the value with results in place of its unfinished parts. If one of them fails, it
    still waits for the others, so that a retry does not overlap them.

    check: raises once the job is lost."""
    if not is_unfinished(value):
        return value
    if isinstance(value, concurrent.futures.Future):
        return finish(value.result(), check)
    if is_pool_result(type(value)):
        return finish(value.get(), check)
    if is_async(type(value)):
        if isinstance(value, types.CoroutineType):
            value.close()
        raise TypeError(f"the handler returned a {type(value).__name__}; use a rukun.aio queue")
    if not isinstance(value, CONTAINERS):
        return finish(drain(value, check), check)
    results, failures = [], []
    for part in parts(value):
        try:
            results.append(finish(part, check))
        except Exception as error:
            failures.append(error)
    if failures:
        raise failures[0]
    return rebuilt(value, results)
