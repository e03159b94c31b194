"""Identifies the caller of a lock method: a task, a greenlet, a thread or a thread pool job.

A pool thread serves unrelated requests in turn, and a lock can outlive the call that acquired
it, as in a FastAPI dependency. Such a lock must not count as the thread's. AnyIO and
`asyncio.to_thread` run each call in a new context, so the identity lives in a context variable."""

from __future__ import annotations

import contextvars
import inspect
import itertools
import sys
import threading
import types
import weakref
from typing import Any

_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR

_numbers = itertools.count(1)
_current: contextvars.ContextVar[Caller] = contextvars.ContextVar("rukun.caller")
_local = threading.local()


class _Thread:
    """Lives as long as its thread. Unlike a thread ID, it is never reused."""

    def __init__(self) -> None:
        self.number = next(_numbers)  # for blocking calls of its tasks


class Caller:
    """A flow of control that can hold locks.

    number: identifies the caller in owner names.
    thread_number: the same for blocking calls, which stop all tasks of the thread.
    parent: the number of the caller whose context this one inherited, or None."""

    def __init__(self, thread: _Thread, task: Any, unit: Any, job: Any, parent: Caller | None):
        self.number = next(_numbers)
        self.thread_number: int = self.number
        if task is not None:
            is_nested = parent is not None and parent.thread() is thread
            self.thread_number = parent.thread_number if parent and is_nested else thread.number
        self.parent: int | None = None if parent is None else parent.number
        self.is_task = task is not None
        self.thread: weakref.ref[_Thread] = weakref.ref(thread)
        self.unit = weakref.ref(unit)
        self.job = None if job is None else weakref.ref(job)
        token = _current.set(self)
        self._token = None if job is None else token

    @property
    def is_finished(self) -> bool:
        runner = self.unit() if self.job is None or self.is_task else self.job()
        if runner is None:
            return True
        return bool(runner.done() if hasattr(runner, "done") else getattr(runner, "dead", False))

    def acts_for(self, other: Caller) -> bool:
        """Whether the other has delegated a call to it, as `asyncio.wait_for` and `to_thread` do.
        In free-threaded Python, any new thread also inherits the context of its starter."""
        return self.parent == other.number and self.thread() is not None and (
            self.is_task or (self.job is not None and other.is_task))

    def _continues_in(self, unit: Any, job: Any) -> bool:
        if self.unit() is not unit:
            return False
        if job is None or self.job is None or self._token is None or self.job() is job:
            return True
        # This is a later job of the same pool thread. It is unrelated, unless it brought the
        # caller along in a context of its own, as Django's sync_to_async does. A token can be
        # reset only in the context that created it.
        try:
            _current.reset(self._token)
        except ValueError:
            self.job = weakref.ref(job)
            return True
        except RuntimeError:  # it was reset before
            pass
        return False


def current() -> tuple[Caller, list[types.FrameType]]:
    """Returns the caller, and the frames of the generators that it is running, innermost first.
    A generator can be resumed by another caller, and takes its locks along."""
    try:
        thread = _local.thread
    except AttributeError:
        thread = _local.thread = _Thread()
    task = _task()
    generators, job = _walk_stack(task)
    unit = task or _greenlet()
    if unit is None:
        unit = thread
    caller = _current.get(None)
    if caller is None or not caller._continues_in(unit, job):
        caller = Caller(thread, task, unit, job, _current.get(None))
    return caller, generators


def _task() -> Any:
    asyncio = sys.modules.get("asyncio")
    try:
        return None if asyncio is None else asyncio.current_task()
    except (AttributeError, RuntimeError):  # asyncio is being imported, or no loop is running
        return None


def _greenlet() -> Any:
    getcurrent = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    greenlet = None if getcurrent is None else getcurrent()
    return None if greenlet is None or greenlet.parent is None else greenlet


def _walk_stack(task: Any) -> tuple[list[types.FrameType], Any]:
    """Returns the running generators, and the future of the running ThreadPoolExecutor job."""
    root = None if task is None else getattr(task.get_coro(), "cr_frame", None)
    generators = []
    frame: types.FrameType | None = sys._getframe(1)
    while frame is not None and frame is not root:
        code = frame.f_code
        if code.co_flags & _GENERATOR:
            generators.append(frame)
        elif code.co_name == "run" and \
                frame.f_globals.get("__name__") == "concurrent.futures.thread":
            job = getattr(frame.f_locals.get("self"), "future", None)
            if job is not None:
                return generators, job
        frame = frame.f_back
    return generators, None
