"""Tracing with OpenTelemetry, by its conventions for messaging. It needs `rukun[otel]`.

    rukun.otel.instrument()"""

from __future__ import annotations

import contextvars
import importlib
import time
from collections.abc import Mapping
from typing import Any

from . import __version__, errors
from ._base import failures
from ._connection import hooks, tracing
from ._connection.reports import CallInfo
from .queues import messages
from .queues._attempts.base_job import BaseJob

__all__ = ["instrument", "uninstrument"]

try:
    context, propagate, trace = (importlib.import_module(f"opentelemetry.{name}")
                                 for name in ("context", "propagate", "trace"))
except ModuleNotFoundError as missing:
    raise ModuleNotFoundError("rukun.otel needs opentelemetry-api; install rukun[otel]",
                              name=missing.name) from missing

#: These say that a condition of the request did not hold, or that the caller withdrew it.
_NORMAL_CODES = frozenset(("cancelled", "exists", "held", "version_mismatch", "void_token"))
#: For these requests, a missing subject is an ordinary result.
_MAY_MISS = frozenset((("jobset.retain", "not_found"), ("queue.delete", "gone"),
                       ("queue.peek", "gone")))

#: The requests of a publish or a submit need no spans of their own.
_is_sending = contextvars.ContextVar("rukun.otel.is_sending", default=False)


def instrument(tracer_provider: Any = None) -> None:
    """Traces the publishes, handlers and other calls of all clients in this process. Each message
    carries the trace context in its headers. Calling it again replaces the provider.

    tracer_provider: default: the global one, which can also be set later."""
    if tracer_provider is not None and not hasattr(tracer_provider, "get_tracer"):
        raise TypeError("tracer_provider: expected an OpenTelemetry TracerProvider, got "
                        f"{type(tracer_provider).__name__}")
    uninstrument()
    tracing.tracer = _Tracer(trace.get_tracer("rukun", __version__, tracer_provider))
    messages.carry(_inject)
    hooks.enable_reports()


def uninstrument() -> None:
    """Undoes `instrument`."""
    tracing.tracer = None
    if _inject in messages._carriers:
        messages._carriers.remove(_inject)


def _inject(headers: dict[str, str]) -> None:
    propagate.inject(headers)


def _is_traced() -> bool:
    return bool(trace.get_current_span().get_span_context().is_valid)


def _is_failure(call: CallInfo) -> bool:
    if call.code is None or call.code in _NORMAL_CODES or call.code == tracing.expected_code.get():
        return False
    return (call.operation, call.code) not in _MAY_MISS


class _Span(tracing.Span):
    def __init__(self, span: Any, parent: Any = None, is_sending: bool = False):
        self._span = span
        self._recorded = 0  # the ID of the exception that has an event
        self._token = context.attach(trace.set_span_in_context(span, parent))
        self._was_sending = _is_sending.get()
        _is_sending.set(is_sending)

    def sent(self, id: str) -> str:
        self._span.set_attribute("messaging.message.id", id)
        return id

    def sent_many(self, ids: list[str]) -> list[str]:
        self._span.set_attribute("messaging.batch.message_count", len(ids))
        return ids

    def link(self, headers: Mapping[str, str]) -> None:
        carried = propagate.extract(headers, context.Context())
        creation = trace.get_current_span(carried).get_span_context()
        if creation.is_valid and creation.span_id != self._span.get_span_context().span_id:
            self._span.add_link(creation)

    def leave(self, error: BaseException | None) -> None:
        _is_sending.set(self._was_sending)
        context.detach(self._token)
        if isinstance(error, Exception):
            self._span.record_exception(error)
            self._recorded = id(error)

    def finish(self, outcome: str, failure: tracing.Failure | None) -> None:
        self._span.set_attribute("messaging.rukun.outcome", outcome)
        if failure is not None and isinstance(failure.reason, BaseException):
            self._record(failure.reason)
        elif failure is not None:
            self._set_error(failure.method, failures.reason_of(str(failure.reason or "")))
        self._span.end()

    def _set_error(self, kind: str, description: str | None) -> None:
        self._span.set_attribute("error.type", kind)
        self._span.set_status(trace.Status(trace.StatusCode.ERROR, description))

    def _record(self, error: BaseException) -> None:
        kind = type(error)
        name = f"{kind.__module__}.{kind.__qualname__}".removeprefix("builtins.")
        has_code = isinstance(error, errors.Error) and not isinstance(error, errors.JobTimeout)
        if id(error) != self._recorded:
            self._span.record_exception(error)
        self._set_error(getattr(error, "code") if has_code else name, kind.__name__)

    def end(self, error: BaseException | None) -> None:
        self.leave(None)
        if isinstance(error, Exception):  # a cancellation or an exit is no failure
            self._record(error)
        self._span.end()


class _Tracer:
    def __init__(self, tracer: Any):
        self._tracer = tracer

    def _start(self, operation: str, kind: str, topic: str, more: dict[str, Any] | None = None,
               **options: Any) -> Any:
        span_kind = trace.SpanKind.CONSUMER if kind == "process" else trace.SpanKind.PRODUCER
        return self._tracer.start_span(f"{operation} {topic}", kind=span_kind, attributes={
            "messaging.system": "rukun", "messaging.system.name": "rukun",
            "messaging.operation.name": operation, "messaging.operation.type": kind,
            "messaging.destination.name": topic, **(more or {})}, **options)

    def send(self, operation: str, topic: str) -> tracing.Span:
        return _Span(self._start(operation, "send", topic), is_sending=True)

    def create(self, topic: str) -> tracing.Span:
        """A message that a module defines once must not tie all of its uses to one trace."""
        return _Span(self._start("create", "create", topic)) if _is_traced() else tracing.NO_SPAN

    def process(self, job: BaseJob) -> tracing.Span:
        """The message's context is the parent, so that one trace covers a chain of jobs. A span
        around the whole worker is not."""
        parent = propagate.extract(job.headers, context.Context())
        creation = trace.get_current_span(parent).get_span_context()
        attributes = {"messaging.message.id": job.message_id,
                      "messaging.message.body.size": len(job.raw),
                      "messaging.rukun.attempt": job.attempt, "messaging.rukun.tenant": job.tenant,
                      "messaging.rukun.group": job.group, "messaging.rukun.jobset": job.jobset}
        return _Span(self._start(
            "process", "process", job.topic,
            {name: value for name, value in attributes.items() if value is not None},
            context=parent, links=[trace.Link(creation)] if creation.is_valid else []), parent)

    def report(self, call: CallInfo) -> None:
        """A call outside any trace gets no span, or each poll of a worker would start a trace."""
        if _is_sending.get() or not trace.get_current_span().is_recording():
            return
        end = time.time_ns()
        span = self._tracer.start_span(
            call.operation, kind=trace.SpanKind.CLIENT, start_time=end - int(call.duration * 1e9),
            attributes={"rukun.outcome": call.outcome})
        if call.code is not None:
            span.set_attribute("rukun.code", call.code)
        if _is_failure(call):
            span.set_attribute("error.type", call.code)
            span.set_status(trace.Status(trace.StatusCode.ERROR))
        span.end(end)
