"""Reads and writes many cache entries with few requests, instead of one round trip for each."""

from __future__ import annotations

import binascii
import json
import selectors
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ... import _rukun, errors
from ..._base import values

Encoded = tuple[bytes, int]

#: Requests in flight at once. A write within the window shares its fsync with the others.
_WINDOW = 256
_WINDOW_BYTES = 8 << 20
_KEYS_MAX = 1000  # of one request
_REQUEST_BYTES = 1 << 20
#: A larger value gets its own request, which copies it less often.
_BATCHED_BYTES_MAX = 16 << 10


class Request(NamedTuple):
    keys: list[str]
    size: int
    start: Callable[..., int]  # a function of the private module
    arguments: tuple[Any, ...]  # between the client and the completions


class Batch:
    """The entries of one `put_many`, and the results so far."""

    def __init__(self, cache: str, entries: Mapping[str, Any], encode: Callable[[Any], Encoded],
                 options: dict[str, Any]):
        if not isinstance(entries, Mapping):
            raise TypeError("entries: expected a mapping of keys to values, got "
                            f"{type(entries).__name__}")
        for key in entries:
            if not isinstance(key, str):
                raise TypeError(f"entries: expected str keys, got {key!r}")
        self._cache, self._options = cache, options
        self._entries = {key: encode(value) for key, value in entries.items()}
        self._versions: dict[str, int] = {}

    def windows(self) -> Iterator[list[Request]]:
        """An entry that no batch has stored gets its own request, whose error explains why."""
        if len(self._entries) > 1:
            yield from _windows(self._batches())
        if len(self._versions) < len(self._entries):
            yield from _windows(
                self._single(key) for key in self._entries if key not in self._versions)

    def _single(self, key: str) -> Request:
        value = self._entries[key]
        return Request([key], len(value[0]), _rukun.cache_put_start,
                       (self._cache, key, value, self._options))

    def _batches(self) -> Iterator[Request]:
        shared = "".join(f',"{name}":{values.to_json(value)}'
                         for name, value in self._options.items())
        cache = f'"cache":{values.to_json(self._cache)},' if self._cache else ""
        lines: dict[str, str] = {}
        size = 0

        def request() -> Request:
            body = f'{{{cache}"entries":[{",".join(lines.values())}]}}'
            return Request(list(lines), size, _rukun.call_start, ("cache.put", body))

        for key, (data, encoding) in self._entries.items():
            if len(data) > _BATCHED_BYTES_MAX:
                yield self._single(key)
                continue
            value = f'"value":{data.decode()}' if encoding == _rukun.JSON else \
                f'"value_base64":"{binascii.b2a_base64(data, newline=False).decode()}"'
            line = lines[key] = f'{{"key":{values.to_json(key)},{value}{shared}}}'
            size += len(line)
            if len(lines) == _KEYS_MAX or size >= _REQUEST_BYTES:
                yield request()
                lines, size = {}, 0
        if lines:
            yield request()

    def record(self, window: list[Request], outcomes: list[Any]) -> None:
        """Takes a response or an exception for each request, and raises the first exception."""
        failures = []
        for request, outcome in zip(window, outcomes):
            if isinstance(outcome, errors.Invalid) and request.start is not _rukun.cache_put_start:
                continue  # such as a value that is nested too deeply only inside a batch
            if isinstance(outcome, BaseException):
                failures.append(outcome)
            elif isinstance(outcome, int):
                self._versions[request.keys[0]] = outcome
            else:
                self._versions.update(
                    (key, line["version"])
                    for key, line in zip(request.keys, json.loads(outcome)["results"])
                    if "version" in line)
        if not failures:
            return
        if isinstance(failures[0], errors.Error) and (self._versions or any(
                getattr(failure, "outcome", "") == "unknown" for failure in failures)):
            failures[0].outcome = "unknown"
        raise failures[0]

    def versions(self) -> dict[str, int]:
        return {key: self._versions[key] for key in self._entries}


def _windows(requests: Iterator[Request]) -> Iterator[list[Request]]:
    window: list[Request] = []
    size = 0
    for request in requests:
        if len(window) == _WINDOW or size >= _WINDOW_BYTES:
            yield window
            window, size = [], 0
        window.append(request)
        size += request.size
    if window:
        yield window


def _run(client: Any,
         windows: Iterable[list[Request]]) -> Iterator[tuple[list[Request], list[Any]]]:
    """Sends the requests of each window at once, and yields it with their results or exceptions.
    `client` is a handle of librukun."""
    completions = _rukun.completions_new()
    with selectors.DefaultSelector() as selector:  # gevent replaces it with a cooperative one
        selector.register(_rukun.completions_fd(completions), selectors.EVENT_READ)
        for window in windows:
            outcomes: list[Any] = [None] * len(window)
            started = {}
            for at, request in enumerate(window):
                try:
                    started[request.start(client, *request.arguments, completions)] = at
                except (errors.Error, ValueError) as error:
                    outcomes[at] = error
            while started:
                selector.select()
                for number, outcome in _rukun.completions_take(completions):
                    outcomes[started.pop(number)] = outcome
            yield window, outcomes


def put_all(client: Any, batch: Batch) -> dict[str, int]:
    """Writes the batch and blocks until it is done."""
    for window, outcomes in _run(client, batch.windows()):
        batch.record(window, outcomes)
    return batch.versions()


def get_near(near: Any, keys: Iterable[str]) -> Iterator[tuple[str, Any]]:
    """Yields each key with its value of librukun, or None. Each key needs its own request,
    because the response to a batch lacks the TTLs that a copy must have."""
    requests = (Request([key], 0, _rukun.near_get_start, (key,)) for key in keys)
    for window, outcomes in _run(near, _windows(requests)):
        for request, outcome in zip(window, outcomes):
            if isinstance(outcome, BaseException):
                raise outcome
            yield request.keys[0], outcome or None


def of_keys(keys: list[str]) -> Iterator[list[str]]:
    """Splits the keys of `get_many` into requests."""
    return (keys[at:at + _KEYS_MAX] for at in range(0, len(keys), _KEYS_MAX))
