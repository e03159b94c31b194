"""Under gevent a call rests its greenlet, and the others go on.

gevent keeps all greenlets in one thread, which a call that blocks would stop. Once it has patched
the process, the functions of the private module that block make way for some that start the call
and wait for its end as gevent waits for a socket."""

from __future__ import annotations

import contextlib
import functools
import importlib
import sys
import weakref
from collections.abc import Callable
from typing import Any

from .. import _rukun, errors
from .._base import process
from . import arrivals, background, hooks


def _nothing(_: Any) -> None:
    return None


#: What is started and ends by itself, and what its outcome means.
_STARTED: dict[str, Callable[[Any], Any]] = {
    "lock_acquire": lambda lock: lock, "lock_acquire_many": lambda lock: lock,
    "lock_release": _nothing,
    "queue_publish": lambda ids: ids[0], "queue_publish_many": lambda ids: ids,
    "queue_publish_messages": lambda ids: ids,
    "queue_publish_detailed": lambda outcome: outcome,
    "queue_consume": lambda deliveries: deliveries,
    "queue_ack": _nothing, "queue_ack_publish": _nothing,
    "queue_nack": _nothing, "queue_fail": _nothing,
    "queue_extend": _nothing, "queue_snooze": _nothing, "queue_postpone": _nothing,
    "cache_put": lambda version: version, "cache_get": lambda value: value or None,
    "near_get": lambda value: value or None, "cache_delete": bool,
    "cache_get_many": lambda values: values, "cache_get_many_latest": lambda values: values,
    "cache_get_latest": lambda value: value or None,
    "cache_add": lambda number: number, "call": lambda text: text,
}
#: What is several calls, or is made seldom: each has a thread of its own meanwhile.
_IN_THREAD = ("client_open", "client_close", "client_cluster", "lock_upgrade", "lock_extend",
              "queue_reject", "queue_return", "election_leader", "election_observe",
              "election_observe_with_vacancies", "election_resign")

_is_adapted = False


def adapt() -> bool:
    """If gevent has patched this process, once. Returns whether it has.

    gevent may patch after the import, so a client calls this when it connects. A call that can wait
    must therefore get its client's handle before it looks up its function."""
    global _is_adapted
    monkey = sys.modules.get("gevent.monkey")
    if _is_adapted or monkey is None or not monkey.is_module_patched("socket"):
        return _is_adapted
    _is_adapted = True
    greenlets = _Greenlets()
    for name in _STARTED:
        setattr(_rukun, name, greenlets.started(name))
    for name in _IN_THREAD:
        setattr(_rukun, name, greenlets.in_thread(getattr(_rukun, name)))
    blocking, yielding = _rukun.losses_wait, greenlets.in_thread(_rukun.losses_wait, ref=False)
    # After patch_all(thread=False), callbacks have a real thread, whose hub would exit.
    _rukun.losses_wait = lambda seen: (
        blocking if _rukun.background_is_native() else yielding)(seen)
    _rukun.cache_put_start = functools.partial(greenlets._under_deadline, _rukun.cache_put_start)
    _rukun.call_start = functools.partial(greenlets._under_deadline, _rukun.call_start)
    _rukun.cache_get_start = functools.partial(greenlets._under_deadline, _rukun.cache_get_start)
    _rukun.deadline_use = greenlets.deadline_use
    _rukun.retry_use = greenlets.retry_use
    _rukun.cancel_use = greenlets.cancel_use
    _rukun.cancel = _Cancel
    return True


class _Cancel:
    """Ends the call of the greenlet that uses it, now or when it is made."""

    def __init__(self) -> None:
        self.is_set = False
        self.end: Callable[[], object] | None = None

    def set(self) -> None:
        self.is_set = True
        if self.end is not None:
            self.end()


class _Ended:
    """Where calls end for the greenlets of one thread."""

    def __init__(self, hub: Any):
        self.queue = _rukun.completions_new()
        self.process = process.current()
        self.waiting: dict[int, Any] = {}
        self.arrivals: dict[int, arrivals.Arrival] = {}
        self.watcher = hub.loop.io(_rukun.completions_fd(self.queue), 1)

    def add(self, number: int, result: Any) -> None:
        if not self.waiting:  # an idle watcher would keep gevent's loop from ending
            self.watcher.start(self.take)
        self.waiting[number] = result

    def take(self) -> None:
        for number, outcome in _rukun.completions_take(self.queue):
            if number in self.arrivals:
                self.arrivals.pop(number).record(outcome)
            hooks.contexts.pop(number, None)
            self.waiting.pop(number).set(outcome)
        if not self.waiting or self.process != process.current():
            self.watcher.stop()

    def cancel(self, number: int) -> None:
        if self.process == process.current():
            _rukun.pending_cancel(number)
        else:  # the call is the parent's, and never ends here
            self.waiting.pop(number).set(
                errors.make(_rukun.EFORK, "the call was started in the parent process"))


def _give_back(client: Any, deliveries: Any) -> None:
    """They came as their greenlet was being ended. A lock goes with its handle."""
    for index in range(_rukun.deliveries_count(deliveries)):
        try:
            _rukun.queue_return(client, _rukun.delivery_id(deliveries, index))
        except errors.Error:
            return  # the visibility timeout tells it later


class _Greenlets:
    """What stands in for the functions that block."""

    def __init__(self) -> None:
        gevent, event, local, monkey = (importlib.import_module(name) for name in (
            "gevent", "gevent.event", "gevent.local", "gevent.monkey"))
        self._hub = gevent.get_hub
        self._result = event.AsyncResult
        self._start_thread = monkey.get_original("_thread", "start_new_thread")
        self._own = local.local()
        self._deadline_use = _rukun.deadline_use
        self._retry_use = _rukun.retry_use
        self._cancel_use = _rukun.cancel_use
        self._cancel = _rukun.cancel
        self._hubs: process.Local[weakref.WeakKeyDictionary[Any, _Ended]] = \
            process.Local(weakref.WeakKeyDictionary)

    # What is a thread's elsewhere is a greenlet's here.

    def deadline_use(self, span: int) -> int:
        before: int = getattr(self._own, "deadline", 0)
        self._own.deadline = span
        return before

    def retry_use(self, retry: int) -> int:
        before: int = getattr(self._own, "retry", 0)
        self._own.retry = retry
        return before

    def cancel_use(self, cancel: _Cancel | None) -> None:
        self._own.cancel = cancel

    def _under_deadline(self, function: Callable[..., Any], *arguments: Any) -> Any:
        before = self._deadline_use(getattr(self._own, "deadline", 0))
        retry = self._retry_use(getattr(self._own, "retry", 0))
        try:
            return function(*arguments)
        finally:
            self._retry_use(retry)
            self._deadline_use(before)

    def _wait(self, result: Any, end: Callable[[], object]) -> None:
        """Until there is a result. Whatever ends the greenlet's wait before ends the call."""
        cancel = getattr(self._own, "cancel", None)
        if cancel is not None:
            cancel.end = end
            if cancel.is_set:
                end()
        try:
            result.wait()
        except BaseException:
            end()
            while not result.ready():  # at once, however often the greenlet is ended
                try:
                    result.wait()
                except BaseException:
                    continue
            raise
        finally:
            if cancel is not None:
                cancel.end = None

    def started(self, name: str) -> Callable[..., Any]:
        start, shape = getattr(_rukun, name + "_start"), _STARTED[name]

        @functools.wraps(getattr(_rukun, name))
        def call(*arguments: Any) -> Any:
            hub, hubs = self._hub(), self._hubs.get()
            ended = hubs.get(hub) or hubs.setdefault(hub, _Ended(hub))
            number = self._under_deadline(start, *arguments, ended.queue)
            result = self._result()
            ended.add(number, result)
            hooks.keep_context(number)
            arrival = None
            if name.startswith("lock_acquire"):
                arrival = ended.arrivals[number] = arrivals.Arrival(arguments[2])
            try:
                self._wait(result, lambda: None if result.ready() else ended.cancel(number))
            except BaseException:
                if name == "queue_consume" and not isinstance(result.value, errors.Error):
                    _give_back(arguments[0], result.value)
                raise
            if isinstance(result.value, errors.Error):
                raise result.value
            if arrival is not None and (loss := arrival.loss(result.value)) is not None:
                with contextlib.suppress(errors.Error):
                    _rukun.lock_release(result.value)
                raise loss
            return shape(result.value)
        return call

    def in_thread(self, function: Callable[..., Any],
                  ref: bool = True) -> Callable[..., Any]:
        @functools.wraps(function)
        def call(*arguments: Any) -> Any:
            result, cancel = self._result(), self._cancel()
            retry = getattr(self._own, "retry", 0)
            outcome: list[tuple[Any, BaseException | None]] = []
            ended = self._hub().loop.async_(ref=ref)

            def run() -> None:
                self._cancel_use(cancel)
                self._own.retry = retry
                try:
                    outcome.append((self._under_deadline(function, *arguments), None))
                except BaseException as error:
                    outcome.append((None, error))
                finally:
                    self._cancel_use(None)
                    ended.send()
            ended.start(result.set)
            try:
                background.start(lambda target: self._start_thread(target, ()), run)
                self._wait(result, cancel.set)
            finally:
                ended.stop()
                ended.close()
            value, error = outcome[0]
            if error is not None:
                raise error
            return value
        return call
