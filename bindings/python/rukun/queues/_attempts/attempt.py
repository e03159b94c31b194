"""The state machine of one attempt at a job. It does no I/O.

While an attempt is open, the application's handler or `with` block decides how the job is settled.
The attempt closes when the cluster confirms a settlement, or when the worker takes the job over. It
then gets one outcome, which middleware, spans and `drain` all read.

A return acks only in the state RUNNING. An application that has tried to settle the job in another
way, and has swallowed the error, therefore never causes an ack."""

from __future__ import annotations

import contextlib
import enum
import math
import threading
from collections.abc import Callable, Iterator
from typing import Any, Literal, NamedTuple

from ... import errors
from ..._base import clock, process, values
from ..._connection import tracing
from ..._connection.base_client import BaseClient
from .._jobsets import retention
from .settling import Settler

#: See `Job.outcome`.
Outcome = Literal["done", "failed", "dead", "snoozed", "released", "cancelled", "lost"]

SETTLING_FAILED = "the handler returned after its attempt to settle the job had failed"


class State(enum.IntEnum):
    RUNNING = enum.auto()
    #: The application has tried an ack that a plain one cannot replace, as with follow-ups.
    ACK_TRIED = enum.auto()
    #: It has tried a nack, snooze, reject or release.
    DECLINED = enum.auto()
    #: Its ack has raised Full. The worker resumes that ack.
    ACK_PENDING = enum.auto()
    #: The worker has stopped before the data of the ack fit. The job is released.
    CUT_SHORT = enum.auto()
    #: The handler has succeeded, and the worker acks the job in the background.
    ACKING = enum.auto()
    #: The worker has failed the attempt while its handler was running.
    TIMED_OUT = enum.auto()
    #: The worker has stopped while the handler was running, and releases the job.
    GIVEN_UP = enum.auto()
    #: The cluster has confirmed a settlement.
    SETTLED = enum.auto()


_TRIED = frozenset((State.ACK_TRIED, State.DECLINED, State.ACK_PENDING, State.CUT_SHORT))
_OPEN = _TRIED | {State.RUNNING}
_CLOSING = frozenset((State.TIMED_OUT, State.GIVEN_UP, State.SETTLED))
#: Any other change is ignored. That decides the races between a handler and its worker.
_TRANSITIONS: dict[State, frozenset[State]] = {
    State.RUNNING: _TRIED | _CLOSING | {State.ACKING},
    State.ACK_TRIED: _TRIED | _CLOSING,
    State.DECLINED: _TRIED - {State.ACK_TRIED} | _CLOSING,
    State.ACK_PENDING: _TRIED - {State.CUT_SHORT} | _CLOSING,
    State.CUT_SHORT: _TRIED | _CLOSING,
    State.ACKING: frozenset((State.RUNNING, State.GIVEN_UP, State.SETTLED)),
    State.TIMED_OUT: frozenset(),
    State.GIVEN_UP: frozenset(),
    State.SETTLED: frozenset(),
}


class Request(NamedTuple):
    """A request that settles a job.

    function: of the private module. asyncio calls the variant whose name ends in `_start`.
    arguments: those after the client.
    outcome: of the attempt, if the cluster confirms the request.
    result: the JSON of an ack that has a result and nothing else.
    adds_data: it is an ack that needs space, for follow-ups or for a result in a job set."""

    function: str
    arguments: tuple[Any, ...]
    outcome: Outcome
    failure: tracing.Failure | None = None
    result: str | None = None
    has_follow_ups: bool = False
    adds_data: bool = False


class Attempt:
    """It does not refer to its job, whose keepalive must end as soon as the job is dropped."""

    # An exiting interpreter can clear the module before it closes an inherited loop.
    _current_process = staticmethod(process.current)

    state = State.RUNNING
    outcome: Outcome | None = None
    #: The settler of the worker that runs the job.
    settler: Settler | None = None
    #: What the handler of a `Task` has returned, for the worker's ack.
    result: values.Json | None = None
    #: The ack that has raised Full, and that error.
    pending: tuple[Request, errors.Full] | None = None
    #: Whether the ack that has settled the job had follow-ups.
    has_follow_ups = False
    #: The reason for the nack of a handler that returns although it cannot be acked.
    settling_error = SETTLING_FAILED
    #: When a batched ack, or one that adds data, was sent. Infinite unless it is in flight.
    acking_since = math.inf
    #: Why the handler has exceeded its timeout. It may have settled the job before.
    timeout: str | None = None
    #: Cancels an async handler, from any thread that its runner uses.
    interrupt: Callable[[], object] | None = None
    #: Receives the outcome, once.
    on_end: Callable[[Outcome, tracing.Failure | None], object] | None = None
    #: The attempt has been in the state ACKING, so the end of that ack frees its slot.
    is_batched = False
    #: A loop over jobs leaves this one alone.
    is_kept = False

    _requests_in_flight = 0
    _full_at = -math.inf  # when an ack last raised Full in the handler
    _is_gone = False  # the cluster has responded that the message no longer exists
    _span: tracing.Span | None = None
    _failure: tracing.Failure | None = None  # only until the span ends: its traceback has the job

    def __init__(self, client: BaseClient, message_id: str, tenant: str | None = None):
        self.client = client
        #: The job sets that the handler has submitted or waited for.
        self.sets = retention.HandlerSets(message_id, tenant)
        #: The unfinished calls of an asyncio job. See `settlements`.
        self.settlements: list[Any] = []
        self._process = process.current()
        self._outer_sets: list[retention.HandlerSets | None] = []  # one for each `with` block
        self._mutex = threading.RLock()  # a finalizer can settle a job

    @property
    def is_inherited(self) -> bool:
        """A child process that leaves a loop or a `with` block of its parent settles nothing."""
        return self._process != self._current_process()

    @property
    def is_open(self) -> bool:
        return not self.is_inherited and self.state in _OPEN

    @property
    def is_left_to_loop(self) -> bool:
        """Whether the loop that has yielded the job must requeue it."""
        return self.is_open and not self.is_kept

    @property
    def is_stopping(self) -> bool:
        return self.settler is not None and self.settler.is_stopping

    @property
    def is_settling(self) -> bool:
        return self._requests_in_flight > 0 or self.state is State.ACKING

    def move(self, state: State) -> bool:
        with self._mutex:
            is_allowed = state in _TRANSITIONS[self.state]
            if is_allowed:
                self.state = state
            return is_allowed

    def batch(self) -> None:
        """Leaves the ack of a successful handler to the worker."""
        self.is_batched = self.move(State.ACKING)

    def check(self) -> None:
        """Raises if the worker has taken the job from its handler."""
        if self.timeout is not None:
            raise errors.JobTimeout(self.timeout)
        if self.state is State.GIVEN_UP:
            raise errors.StaleDelivery("the worker has stopped, and has requeued the job")

    def enter(self, start_span: Callable[[], tracing.Span] | None) -> None:
        """A `with` block begins. A worker puts one around each handler."""
        self._process, self.is_kept = process.current(), True
        if start_span is not None and not self._outer_sets and self._span is None:
            self._span = start_span()
        self._outer_sets.append(retention.current.get())
        retention.current.set(self.sets)

    def leave(self, error: BaseException | None) -> None:
        """The code of a `with` block has ended. `exit` follows its settlement."""
        retention.current.set(self._outer_sets[-1])
        if self._span is not None and len(self._outer_sets) == 1:
            self._span.leave(error)

    def exit(self) -> None:
        self._outer_sets.pop()
        if not self._outer_sets and not self.is_inherited:
            if self.state in _OPEN:
                self.lose()
            self._end_span()

    @contextlib.contextmanager
    def settling(self, request: Request) -> Iterator[None]:
        """Surrounds a request that is sent for the application."""
        with self._mutex:
            self.check()
            self._requests_in_flight += 1
        # If a fallback counted as progress, each rejected job would wait for another deadline.
        is_progress = request.adds_data or (request.outcome == "done" and self.pending is None)
        self.pending = None
        if self.state in (State.ACK_PENDING, State.CUT_SHORT):
            self.move(State.ACK_TRIED)
        if request.adds_data:
            self.acking_since = clock.now()
        try:
            yield
            self.confirm(request)
            if is_progress and self.settler is not None:
                self.settler.note_progress()
        except Exception as error:
            self.note_error(error)
            if request.adds_data and self.is_stopping and \
                    isinstance(error, (errors.Full, errors.Cancelled)):
                self.move(State.CUT_SHORT)
            raise
        finally:
            self.acking_since = math.inf
            with self._mutex:
                self._requests_in_flight -= 1

    @contextlib.contextmanager
    def releasing(self, request: Request) -> Iterator[None]:
        """Surrounds a release, which is also possible after the worker has taken the job over."""
        try:
            yield
        except errors.Error as error:
            self.note_error(error)
            raise
        self.confirm(request)

    def note_error(self, error: Exception) -> None:
        """A settlement has failed."""
        self.settling_error = f"{SETTLING_FAILED}: {error}"
        self._is_gone |= isinstance(error, errors.Gone)

    def keep_pending(self, request: Request, rejection: errors.Full) -> None:
        self.pending, self._full_at = (request, rejection), clock.now()
        self.move(State.ACK_PENDING)

    def keeps_ack(self, error: BaseException | None) -> bool:
        """Whether a handler or `with` block that ends in this way leaves an ack to the worker."""
        if self.pending is None or self.state is not State.ACK_PENDING or self.is_inherited:
            return False
        return error is None or (isinstance(error, Exception) and _wraps(error, self.pending[1]))

    def confirm(self, request: Request) -> None:
        """The cluster has accepted the request."""
        if self.move(State.SETTLED):
            self.has_follow_ups = request.has_follow_ups
            if self.outcome == "lost":  # outside a worker, the application can try again
                self.outcome = request.outcome
        self._end(request.outcome, request.failure)

    def defers_timeout(self, seconds: float) -> bool:
        """Backpressure is not a failure, and the handler needs time to react to it."""
        return self.is_settling or clock.now() < self._full_at + seconds

    def time_out(self, reason: str, outcome: Outcome) -> bool:
        """Returns whether the worker must nack the job. If that nack is lost, the visibility
        timeout has the same effect, so the outcome does not wait for it."""
        with self._mutex:
            self.timeout, has_failed = reason, self.move(State.TIMED_OUT)
        if has_failed:
            self._end(outcome, None if outcome == "cancelled" else
                      tracing.Failure("nack", errors.JobTimeout(reason)))
        if (interrupt := self.interrupt) is not None:
            interrupt()
        return has_failed

    def lose(self) -> None:
        """Nobody will try again to settle the job."""
        if self._is_gone:
            self._end("cancelled", None)
        else:
            self._end("lost", tracing.Failure("lost", "the job could not be settled"))

    def _end(self, outcome: Outcome, failure: tracing.Failure | None) -> None:
        with self._mutex:
            if self.outcome is not None:
                return
            self.outcome = outcome
            self._failure = None if self._span is None else failure
        if self.on_end is not None:
            self.on_end(outcome, failure)
        self._end_span()

    def _end_span(self) -> None:
        if self._span is None:
            return
        with self._mutex:
            if self.outcome is None or self._outer_sets or (span := self._span) is None:
                return
            failure, self._span, self._failure = self._failure, None, None
        span.finish(self.outcome, failure)


def _wraps(error: BaseException, inner: BaseException) -> bool:
    """Whether the error is `inner`, quotes it, or has it as a cause or group member.

    The implicit context does not count, because every error in a fallback has it."""
    seen = [error]
    for item in seen:
        members = getattr(item, "exceptions", None)
        for link in (item.__cause__, *(members if isinstance(members, tuple) else ())):
            if isinstance(link, BaseException) and link not in seen:
                seen.append(link)
    return inner in seen or any(isinstance(text, str) and str(inner) in text for text in error.args)
