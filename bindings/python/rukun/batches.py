"""Reads and writes cache entries with pipelined requests, instead of one round trip for each."""

from __future__ import annotations

import selectors
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from . import _rukun, errors

Encoded = tuple[bytes, int]

#: Requests in flight at once. A write within the window shares its fsync with the others.
_WINDOW = 256
_WINDOW_BYTES = 8 << 20
_KEYS_MAX = 1000  # of one read


class Batch:
    """The entries of one `put_many`, and the results so far."""

    def __init__(self, entries: Mapping[str, Any], encode: Callable[[Any], Encoded]):
        if not isinstance(entries, Mapping):
            raise TypeError("entries: expected a mapping of keys to values, got "
                            f"{type(entries).__name__}")
        for key in entries:
            if not isinstance(key, str):
                raise TypeError(f"entries: expected str keys, got {key!r}")
        self._entries = {key: encode(value) for key, value in entries.items()}
        self._versions: dict[str, int] = {}

    def windows(self) -> Iterator[dict[str, Encoded]]:
        window: dict[str, Encoded] = {}
        size = 0
        for key, value in self._entries.items():
            if len(window) == _WINDOW or size >= _WINDOW_BYTES:
                yield window
                window, size = {}, 0
            window[key] = value
            size += len(value[0])
        if window:
            yield window

    def record(self, outcomes: Mapping[str, Any]) -> None:
        """Takes a version or an exception for each key of a window, and raises the first one."""
        failures = [item for item in outcomes.values() if isinstance(item, BaseException)]
        self._versions.update(
            (key, item) for key, item in outcomes.items() if isinstance(item, int))
        if not failures:
            return
        if isinstance(failures[0], errors.Error) and (self._versions or any(
                getattr(failure, "outcome", "") == "unknown" for failure in failures)):
            failures[0].outcome = "unknown"
        raise failures[0]

    def versions(self) -> dict[str, int]:
        return {key: self._versions[key] for key in self._entries}


def put_all(client: Any, cache: str, batch: Batch, options: dict[str, Any]) -> dict[str, int]:
    """Writes the batch and blocks until it is done. `client` is a handle of librukun."""
    completions = _rukun.completions_new()
    with selectors.DefaultSelector() as selector:  # gevent replaces it with a cooperative one
        selector.register(_rukun.completions_fd(completions), selectors.EVENT_READ)
        for window in batch.windows():
            outcomes: dict[str, Any] = dict.fromkeys(window)
            started = {}
            for key, value in window.items():
                try:
                    started[_rukun.cache_put_start(client, cache, key, value, options,
                                                   completions)] = key
                except (errors.Error, ValueError) as error:
                    outcomes[key] = error
            while started:
                selector.select()
                for number, outcome in _rukun.completions_take(completions):
                    outcomes[started.pop(number)] = outcome
            batch.record(outcomes)
    return batch.versions()


def of_keys(keys: list[str]) -> Iterator[list[str]]:
    """Splits the keys of `get_many` into requests."""
    return (keys[at:at + _KEYS_MAX] for at in range(0, len(keys), _KEYS_MAX))
