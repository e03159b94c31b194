"""Finishes the work that a handler has returned instead of doing it.

That is a lazy iterator, a future or a coroutine, also within a list or a dictionary. The job may be
acked only once all of it has succeeded. Other values, such as a database cursor, are left alone,
because iterating over them can block or fail."""

from __future__ import annotations

import asyncio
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
_ASYNC = (types.CoroutineType, types.AsyncGeneratorType, asyncio.Future)
#: Of the containers that are searched. It also ends the search of one that contains itself.
_DEPTH_MAX = 3


def _is_lazy(kind: type) -> bool:
    return kind in _LAZY or (kind.__module__ in _LAZY_MODULES and hasattr(kind, "__next__")
                             and kind not in _ENDLESS)


def _is_pool_result(kind: type) -> bool:
    return kind.__module__ == "multiprocessing.pool" and hasattr(kind, "successful")


def _parts(container: Any) -> Any:
    return [*container.values(), *container] if isinstance(container, dict) else container


def is_unfinished(value: Any, depth: int = _DEPTH_MAX) -> bool:
    kind = type(value)  # isinstance() would evaluate a lazy proxy
    if value is None or kind in (str, int, Message):
        return False
    if issubclass(kind, CONTAINERS):
        return depth > 0 and any(is_unfinished(part, depth - 1) for part in _parts(value))
    return issubclass(kind, (concurrent.futures.Future, *_ASYNC)) or _is_lazy(kind) or \
        _is_pool_result(kind)


class _Items(list[Any]):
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
        isinstance(part, Message) for part in _parts(item))


def _drain(iterator: Iterable[Any], check: Callable[[], object]) -> list[Any]:
    items = _Items()
    for item in iterator:
        check()
        items.add(item)
    return items


def _rebuilt(container: Any, results: list[Any]) -> Any:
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
    if _is_pool_result(type(value)):
        return finish(value.get(), check)
    if isinstance(value, _ASYNC):
        if isinstance(value, types.CoroutineType):
            value.close()
        raise TypeError(f"the handler returned a {type(value).__name__}; use a rukun.aio queue")
    if not isinstance(value, CONTAINERS):
        return finish(_drain(value, check), check)
    results, failures = [], []
    for part in _parts(value):
        try:
            results.append(finish(part, check))
        except Exception as error:
            failures.append(error)
    if failures:
        raise failures[0]
    return _rebuilt(value, results)


async def finish_async(value: Any, check: Callable[[], object],
                       in_thread: Callable[[Callable[[], Any]], asyncio.Future[Any]]) -> Any:
    """Like `finish`. An iterator can block, so it runs outside the event loop."""
    async def finished(value: Any) -> Any:
        if not is_unfinished(value):
            return value
        if isinstance(value, CONTAINERS):
            results = await asyncio.gather(*map(finished, _parts(value)), return_exceptions=True)
            for failure in results:
                if isinstance(failure, BaseException) and not any(
                        failure is part for part in _parts(value)):
                    raise failure
            return _rebuilt(value, results)
        if isinstance(value, types.AsyncGeneratorType):
            items = _Items()
            async for item in value:
                check()
                items.add(item)
            return await finished(items)
        if isinstance(value, concurrent.futures.Future):
            value = asyncio.wrap_future(value)
        elif _is_pool_result(type(value)):
            value = in_thread(value.get)
        elif not isinstance(value, _ASYNC):
            iterator = value
            value = in_thread(lambda: _drain(iterator, check_in_thread))
        return await finished(await value)

    def check_in_thread() -> None:
        if has_ended:
            raise concurrent.futures.CancelledError
        check()

    has_ended = False
    try:
        return await finished(value)
    finally:
        has_ended = True
