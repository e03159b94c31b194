"""Where the SDK reports to a tracer. `rukun.otel` installs one, and the rest imports no library."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple, Protocol

from .reports import CallInfo


class Failure(NamedTuple):
    """Why an attempt at a job has not succeeded."""

    method: str  # "nack", "reject" or "lost"
    reason: str | BaseException | None


class Span:
    """An operation that is the current one until it ends. This base class records nothing."""

    def sent(self, id: str) -> str:
        """Records the ID of the published message, and returns it."""
        return id

    def sent_many(self, ids: list[str]) -> list[str]:
        return ids

    def link(self, headers: Mapping[str, str]) -> None:
        """Relates a batch to the trace in which one of its messages was created."""

    def leave(self, error: BaseException | None) -> None:
        """The span of an attempt stops being the current one, because its block has ended."""

    def finish(self, outcome: str, failure: Failure | None) -> None:
        """Ends the span of an attempt, after `leave` and in any thread."""

    def end(self, error: BaseException | None) -> None:
        """Ends any other span."""

    def __enter__(self) -> Span:
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        self.end(error)


class Tracer(Protocol):
    def send(self, operation: str, topic: str) -> Span:
        """Surrounds a call that publishes."""

    def create(self, topic: str) -> Span:
        """Surrounds the creation of a `Message`, which is sent later."""

    def process(self, job: Any) -> Span:
        """Covers an attempt at a job of either client."""

    def report(self, call: CallInfo) -> None:
        """Receives each request that has ended, in the context of its caller."""


NO_SPAN = Span()
tracer: Tracer | None = None
#: The error code that the SDK handles itself in the current calls.
expected_code: contextvars.ContextVar[str | None] = contextvars.ContextVar(
    "rukun.expected_code", default=None)


@contextlib.contextmanager
def expecting(code: str) -> Iterator[None]:
    token = expected_code.set(code)
    try:
        yield
    finally:
        expected_code.reset(token)


def send(operation: str, topic: str) -> Span:
    return NO_SPAN if tracer is None else tracer.send(operation, topic)


def create(topic: str) -> Span:
    return NO_SPAN if tracer is None else tracer.create(topic)
