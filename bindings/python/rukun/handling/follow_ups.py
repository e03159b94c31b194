"""Finds the follow-up messages in what a handler returns. Other values are ignored."""

from __future__ import annotations

import collections
import concurrent.futures
import functools
import gc
import inspect
import itertools
import logging
from collections.abc import Iterable, Iterator, Mapping, ValuesView
from types import AsyncGeneratorType, CodeType, FrameType, FunctionType, GeneratorType, ModuleType
from typing import Any

from .. import notices
from ..job import BaseJob
from ..messages import Message, created_by_handler

log = logging.getLogger("rukun")

#: One more than an ack can publish, so that it rejects a longer sequence.
_ITEMS_MAX = 1001
_SEARCHED_MAX = 10_000
#: Per object, so that one long list does not end the search of a generator.
_REFERENCES_MAX = 100
_NAMESPACES = (type, ModuleType, FrameType)
_CONTAINERS = (list, tuple, set, frozenset, collections.deque, dict, ValuesView)
_STANDARD_MODULES = ("builtins", "collections", "collections.abc", "_collections", "itertools")


def watch() -> list[bool]:
    """Call this before the handler, in its thread or task, and pass the result to `find`."""
    created: list[bool] = []
    created_by_handler.set(created)
    return created


def unfinished_tasks(result: Any, depth: int = 3) -> list[concurrent.futures.Future[Any]]:
    """The futures behind `Executor.map` or `as_completed`, whose results may be messages."""
    frame = result.gi_frame if type(result) is GeneratorType and depth else None
    if frame is None:
        return []
    variables = list(frame.f_locals.values())
    if frame.f_globals.get("__name__") != concurrent.futures.Future.__module__:
        return [task for value in variables for task in unfinished_tasks(value, depth - 1)]
    return [task for value in variables if isinstance(value, _CONTAINERS) for task in value
            if isinstance(task, concurrent.futures.Future) and not task.done()]


def find(job: BaseJob, handle: object, result: Any, created: list[bool]) -> list[Any]:
    """The messages for the job's ack. Raises TypeError for those that it cannot publish.

    The caller has waited for `unfinished_tasks(result)`."""
    if result is None:
        return []
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        # Advancing a generator can block. Leaving that of `Executor.map` early cancels its tasks.
        is_body = _is_body_of(handle, result)
        if not (is_body or created or _refers_to_message(result)):
            return _ignore(job, result)
        if job.is_settled and not is_body:
            return _report_unpublished(job) if _refers_to_message(result) else _ignore(job, result)
        raise TypeError("the handler returned a generator; return a list instead")
    items = _items(job, result, bool(created))
    if not any(isinstance(item, Message) for item in items):
        if _has_nested_message(items):
            raise TypeError(f"the handler returned messages within a {type(result).__name__}; "
                            "return a flat list of them instead")
        return []
    return _report_unpublished(job) if job.is_settled else items


def _report_unpublished(job: BaseJob) -> list[Any]:
    log.error("rukun: %s: %r is already settled, so the messages that its handler returned are not "
              "published; to store a result too, call job.ack(result, publish=messages)",
              job.topic, job)
    return []


def _items(job: BaseJob, result: Any, has_created: bool) -> list[Any]:
    if isinstance(result, Mapping):
        return [dict(result) if has_created else result]
    if not isinstance(result, Iterable) or isinstance(result, (str, bytes, bytearray, memoryview)):
        return [result]
    if isinstance(result, _CONTAINERS):
        return list(result)
    # Iterating over an object such as a cursor or an HTTP response can block or fail.
    if not has_created and type(result).__module__ not in _STANDARD_MODULES:
        return _ignore(job, result)
    return list(itertools.islice(result, _ITEMS_MAX))


def _is_body_of(handle: Any, generator: Any) -> bool:
    """Whether the handler is a generator function, so that none of its code has run."""
    code = generator.gi_code if inspect.isgenerator(generator) else generator.ag_code
    while isinstance(handle, functools.partial):
        handle = handle.func
    functions = (handle, inspect.unwrap(handle), inspect.unwrap(type(handle).__call__))
    return any(getattr(function, "__code__", None) is code for function in functions)


def _ignore(job: BaseJob, result: Any) -> list[Any]:
    notices.warn_once("rukun: %s: ignoring the %s that the handler returned; to publish "
                      "follow-ups, return a list", job.topic, type(result).__name__,
                      subject=job.topic)
    return []


def _refers_to_message(generator: object) -> bool:
    """Searches a generator's variables and the functions that it names, without running any."""
    items, seen = [generator], {id(generator)}
    names: set[str] = set()
    for item in items:
        if issubclass(item if type(item) is type else type(item), Message):
            return True
        for part in list(itertools.islice(_references(item, names), _REFERENCES_MAX)):
            if id(part) not in seen and len(items) < _ITEMS_MAX:
                seen.add(id(part))
                items.append(part)
    return False


def _references(item: Any, names: set[str]) -> Iterable[Any]:
    """names: collects the globals and attributes that the visited code uses."""
    def named_by(code: CodeType, scope: dict[str, Any]) -> Iterator[Any]:
        names.update(code.co_names)
        for name in code.co_names:
            yield (value := scope.get(name))
            if type(value) is ModuleType:
                yield from map(vars(value).get, code.co_names)
        for nested in filter(inspect.iscode, code.co_consts):
            yield from named_by(nested, scope)

    kind = type(item)  # isinstance would evaluate a lazy proxy
    if kind in (GeneratorType, AsyncGeneratorType):
        frame = item.gi_frame if kind is GeneratorType else item.ag_frame
        return [*frame.f_locals.values(), *named_by(frame.f_code, frame.f_globals)] if frame else ()
    if kind is FunctionType:
        is_sdk = str(item.__module__).startswith("rukun.")
        return () if is_sdk else [item.__closure__, *named_by(item.__code__, item.__globals__)]
    if kind is concurrent.futures.Future:
        has_result = item.done() and not item.cancelled() and item.exception() is None
        return [item.result()] if has_result else ()
    if kind is functools.partial or (
            kind.__module__ in _STANDARD_MODULES and kind not in _NAMESPACES):
        return gc.get_referents(item)
    return [value for name in sorted(names)
            if (value := inspect.getattr_static(item, name, None)) is not None]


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
