"""Finds the follow-up messages in what a handler returns. Other values are ignored."""

from __future__ import annotations

import contextlib
import itertools
import logging
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ... import errors
from ..._base import notices
from .._attempts.attempt import Request, State
from .._attempts.base_job import BaseJob
from ..messages import Message, ack_arguments, created_by_handler
from .returned import CONTAINERS

log = logging.getLogger("rukun")

#: One more than an ack can publish, so that it rejects a longer sequence.
_ITEMS_MAX = 1001
_SEARCHED_MAX = 10_000
_STANDARD_MODULES = ("builtins", "collections", "collections.abc", "_collections", "itertools")
RETRY_SECONDS = 0.5


def watch() -> None:
    """Call this before the handler, in its thread or task."""
    created_by_handler.set([])


def find(job: BaseJob, result: Any) -> list[Any]:
    """The messages to publish. Raises TypeError for those that it cannot publish.

    result: has no unfinished parts. See `returned`."""
    if result is None:
        return []
    items = _items(job, result, bool(created_by_handler.get()))
    if not any(isinstance(item, Message) for item in items):
        if _has_nested_message(items):
            raise TypeError(f"the handler returned messages within a {type(result).__name__}; "
                            "return a flat list of them instead")
        return []
    attempt = job._attempt
    if attempt.state not in (State.SETTLED, State.DECLINED) or (
            attempt.outcome == "done" and not attempt.has_follow_ups):
        return items
    log.error("rukun: %s: the messages that the handler of %r returned are not published, because "
              "it has nacked, snoozed, rejected or released the job, or acked it with other "
              "follow-ups", job.topic, job)
    return []


def publishes(job: BaseJob, messages: list[Any]) -> list[Request]:
    """The requests for follow-ups that come after the handler's own ack. Each can be repeated."""
    _, follow_ups = ack_arguments(job._attempt.client._codec, None, messages, job.tenant)
    return [Request("queue_publish", (topic, data, {"publish_id": f"{job.id}/{index}", **options}),
                    "done")
            for index, (topic, data, options) in enumerate(follow_ups)]


@contextlib.contextmanager
def publishing(job: BaseJob, requests: list[Request]) -> Iterator[None]:
    """Surrounds an attempt at the first request, and removes it unless it is to be repeated. The
    job cannot run again, so only a stop ends the wait for an outage or for space."""
    try:
        yield
    except errors.Error as error:
        is_temporary = errors.is_outage(error) or isinstance(error, (errors.Busy, errors.Full))
        if is_temporary and not job.is_stopping:
            return
        lost = len(requests) if is_temporary else 1
        log.error("rukun: %s: %r is acked, but %d of its follow-ups cannot be published: %s; to "
                  "publish them atomically, call job.ack(result, publish=messages)",
                  job.topic, job, lost, error)
        del requests[:lost]
    else:
        del requests[0]


def _items(job: BaseJob, result: Any, has_created: bool) -> list[Any]:
    if isinstance(result, Mapping):
        return [dict(result) if has_created else result]
    if not isinstance(result, Iterable) or isinstance(result, (str, bytes, bytearray, memoryview)):
        return [result]
    if isinstance(result, CONTAINERS):
        return list(result)
    # Iterating over an object such as a cursor or an HTTP response can block or fail.
    if not has_created and type(result).__module__ not in _STANDARD_MODULES:
        return _ignore(job, result)
    return list(itertools.islice(result, _ITEMS_MAX))


def _ignore(job: BaseJob, result: Any) -> list[Any]:
    notices.warn_once("rukun: %s: ignoring the %s that the handler returned; to publish "
                      "follow-ups, return a list", job.topic, type(result).__name__,
                      subject=job.topic)
    return []


def _has_nested_message(items: list[Any]) -> bool:
    """A breadth-first search with a limit, because the data can be large or cyclic."""
    seen = items[:_SEARCHED_MAX]
    for item in seen:
        if isinstance(item, Message):
            return True
        if isinstance(item, CONTAINERS):
            parts = itertools.chain(item.values(), item) if isinstance(item, dict) else item
            seen.extend(list(itertools.islice(parts, _SEARCHED_MAX - len(seen))))
    return False
