"""Counts the tasks of a chord's header, and sends its callback once.

A task that finishes takes the next number from a counter and writes its result to the slot
with that number. A task that runs twice fills two slots, and a worker that dies between the two
writes leaves an empty one. The counter therefore only says when reading the slots is worthwhile.
The chord is complete when the slots hold as many different tasks as the header has."""

from __future__ import annotations

import collections
import contextlib
import functools
import logging
import uuid
import weakref
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import rukun
from celery import maybe_signature, signals, states  # type: ignore[import]
from celery._state import get_current_worker_task  # type: ignore[import]
from celery.exceptions import BackendStoreError, ChordError  # type: ignore[import]
from celery.result import GroupResult, result_from_tuple  # type: ignore[import]
from kombu.exceptions import OperationalError  # type: ignore[import]

from . import sending
from .store import BATCH_SIZE, OUTAGES, key_part, retry

if TYPE_CHECKING:
    from .backend import RukunBackend

T = TypeVar("T")

logger = logging.getLogger("kombu_rukun")

#: Unfinished chords are kept at least this long, because a header can outlast result_expires.
_TTL_MIN = 7 * 86400
#: For this long, a task that runs twice cannot start a finished chord again.
_DONE_TTL = 3600
#: The state of a slot that announces a task from `Task.add_to_chord`.
_ADDED = "rukun.added"


class _Slot(NamedTuple):
    task_id: str
    group_index: int | None
    state: str
    result: Any


def _origin() -> str:
    """Identifies the code that is starting a chord. It is the same after a redelivery."""
    task = get_current_worker_task()
    return key_part(sending.current_scope() or (
        f"{task.request.id}/{task.request.retries}" if task else uuid.uuid4()))


#: The last chords that this process has failed because their state did not fit.
_abandoned: collections.deque[str] = collections.deque(maxlen=1000)

#: The header tasks that this worker has received and not finished.
_received: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()


def _on_task_received(request: Any, **_: Any) -> None:
    if request.chord and hasattr(request.task.backend, "read_tasks"):
        _received[request.id] = request
        if (request.app.conf.worker_deduplicate_successful_tasks
                and request.delivery_info.get("redelivered")):
            try:
                request.task.backend.get_task_meta(request.id)  # Calls recover_task.
            except rukun.Error as error:
                logger.warning("cannot read the state of task %s: %s", request.id, error)


signals.task_received.connect(_on_task_received)


def recover_task(backend: RukunBackend, task_id: str, result: Any) -> None:
    """Counts a header task whose success the worker has just read from the backend.

    A pool process can die after it stores a success and before it reports to the chord. Celery
    then finds the success and acknowledges the task, so that it is never delivered again."""
    if get_current_worker_task() is None and sending.current_scope() is None:
        request = _received.pop(task_id, None)
        if request is not None:
            backend.on_chord_part_return(request, states.SUCCESS, result)


class Chord:
    """The stored state of one chord."""

    def __init__(self, backend: RukunBackend, group_id: str) -> None:
        self._backend = backend
        self._store = backend.store
        self._id = group_id
        self._prefix = f"chord/{key_part(group_id)}/"
        self._counter = self._prefix + "counter"
        self._size = self._prefix + "size"  # "SIZE ORIGIN"
        self._surplus = self._prefix + "surplus"  # Slots known to be needed beyond the size.
        self._header = self._prefix + "header"  # Only if the header has nested groups.
        self._done = self._prefix + "done"  # The origin of the finished chord.
        configured = backend.app.conf.get("result_chord_expires")
        if configured is not None:
            self._ttl = backend.prepare_expires(configured)
        else:
            self._ttl = backend.expires and max(backend.expires, _TTL_MIN)

    def start(self, nested_header: GroupResult | None) -> None:
        """Runs before the header is sent. A frozen chord keeps its ID when it is sent again."""
        done = self._retry(lambda: self._store.get(self._done))
        if done is not None and done.decode() != _origin():
            self._retry(lambda: self._store.delete([self._done]))
        if nested_header is not None:
            self._set(self._header, self._backend.to_bytes(nested_header.as_tuple()))

    def set_size(self, size: int) -> None:
        """Runs before the last task of the header is sent."""
        self._set(self._size, f"{size} {_origin()}".encode())

    def add(self, task_id: str) -> None:
        self._append(_Slot(task_id, None, _ADDED, None))

    def finish_task(self, request: Any, state: str, result: Any) -> None:
        slot = self._append(_Slot(request.id, request.group_index, state, result))
        progress = self._retry(self._progress)
        if self._spare_slots(progress) >= 0:
            with self._locked():
                progress = self._retry(self._progress)
                self._complete(progress, request.chord)
        if self._done in progress:
            self._delete([slot])

    def abandon(self, request: Any, cause: Exception) -> None:
        """Fails the callback of a chord that cannot count a task, and so would never complete.
        Nothing can be stored, so other processes may do the same."""
        if self._id in _abandoned:
            return
        _abandoned.append(self._id)
        try:
            raise ChordError(f"Dependency {request.id} cannot be recorded: {cause}") from cause
        except ChordError as error:
            logger.error("Chord %r raised: %r", self._id, error)
            self._backend.chord_error_from_stack(
                maybe_signature(request.chord, app=self._backend.app), error)

    def _set_if_space(self, key: str, value: bytes, ttl: float | None) -> bool:
        """For a key without which the chord still completes."""
        try:
            self._retry(lambda: self._store.set(key, value, ttl))
        except (BackendStoreError, rukun.Full) as error:
            logger.warning("skipping the key %s: %s", key, error)
            return False
        return True

    def _retry(self, request: Callable[[], T]) -> T:
        backend = self._backend
        if not backend.always_retry:
            return backend.ensure(request)
        # Celery applies result_backend_always_retry to results, but not to chords.
        return retry({**backend.retry_policy, "max_retries": backend.max_retries}, request,
                     (*OUTAGES, rukun.Full))

    def _set(self, key: str, value: bytes) -> None:
        self._retry(lambda: self._store.set(key, value, self._ttl))

    def _append(self, slot: _Slot) -> str:
        value = self._backend.to_bytes(list(slot))
        key = self._prefix + str(self._retry(
            lambda: self._store.increment(self._counter, self._ttl)))
        self._set(key, value)
        return key

    def _progress(self) -> dict[str, bytes]:
        return self._store.get_many([self._counter, self._size, self._surplus, self._done])

    def _spare_slots(self, progress: dict[str, bytes]) -> int:
        """How many slots can be empty if the chord is complete. Negative if it cannot be."""
        if self._size not in progress or self._done in progress:
            return -1
        return (int(progress.get(self._counter, 0)) - int(progress[self._size].split()[0])
                - int(progress.get(self._surplus, 0)))

    @contextlib.contextmanager
    def _locked(self) -> Iterator[None]:
        """Waits for the lock, so that this worker takes over if the holder dies."""
        client, name = self._store.client, f"{self._store.name}/{self._prefix}lock"
        lock = self._retry(lambda: client.lock(name).acquire())
        try:
            yield
        finally:
            with contextlib.suppress(rukun.Error):  # The lock expires with the session.
                lock.release()

    def _complete(self, progress: dict[str, bytes], callback: Any) -> None:
        keys = [f"{self._prefix}{number}"
                for number in range(1, int(progress.get(self._counter, 0)) + 1)]
        slots = self._read_slots(keys, self._spare_slots(progress))
        if slots is None:
            return
        unique: dict[tuple[str, int | None, bool], _Slot] = {}
        for slot in slots:
            unique.setdefault((slot.task_id, slot.group_index, slot.state == _ADDED), slot)
        tasks = [slot for slot in unique.values() if slot.state != _ADDED]
        added = len(unique) - len(tasks)
        size, origin = progress[self._size].split()
        if len(tasks) < int(size) + added:
            self._set_if_space(self._surplus, b"%d" % (len(slots) - len(tasks) + added), self._ttl)
            return
        tasks.sort(key=lambda slot: (slot.group_index is None, slot.group_index or 0))
        # If this worker dies after sending, the redelivered task sends the same message again.
        with sending.deduplicated(f"{self._prefix}{origin.decode()}"):
            self._send(maybe_signature(callback, app=self._backend.app), tasks)
        is_marked = self._set_if_space(self._done, origin, _DONE_TTL)
        self._delete(keys)
        if not is_marked:
            self._set_if_space(self._done, origin, _DONE_TTL)

    def _delete(self, slots: list[str]) -> None:
        self._retry(lambda: self._store.delete(
            [self._size, self._counter, self._surplus, self._header, *slots]))

    def _read_slots(self, keys: list[str], spare: int) -> list[_Slot] | None:
        """Returns None as soon as too many slots are empty. The newest are most likely to be."""
        values: dict[str, bytes] = {}
        for end in range(len(keys), 0, -BATCH_SIZE):
            if spare < 0:
                break
            batch = keys[max(end - BATCH_SIZE, 0):end]
            found = self._retry(lambda: self._store.get_many(batch))
            spare -= len(batch) - len(found)
            values.update(found)
        if spare < 0:
            return None
        return [_Slot(*self._backend.decode(values[key])) for key in keys if key in values]

    def _send(self, callback: Any, tasks: list[_Slot]) -> None:
        """Sends the callback, or fails it and calls its errbacks."""
        header = self._retry(lambda: self._store.get(self._header))
        try:
            results = self._results(tasks, header)
            try:
                retry(self._backend.retry_policy, functools.partial(callback.delay, results),
                      (OperationalError, *OUTAGES))
            except Exception as error:
                raise ChordError(f"Callback error: {error!r}") from error
        except ChordError as error:
            logger.exception("Chord %r raised: %r", self._id, error)
            self._backend.chord_error_from_stack(callback, error)

    def _results(self, tasks: list[_Slot], header: bytes | None) -> list[Any]:
        for task in tasks:
            if task.state in states.PROPAGATE_STATES:
                cause = self._backend.exception_to_python(task.result)
                raise ChordError(f"Dependency {task.task_id} raised {cause!r}") from cause
        if header is None:
            return [task.result for task in tasks]
        by_id = {task.task_id: task.result for task in tasks}

        def nest(node: Any) -> Any:
            if isinstance(node, GroupResult):
                return [nest(child) for child in node.results]
            if node.id in by_id:
                return by_id[node.id]
            return node.get(timeout=self._backend.app.conf.result_chord_join_timeout,
                            disable_sync_subtasks=False)

        try:
            return list(nest(result_from_tuple(self._backend.decode(header), self._backend.app)))
        except Exception as error:
            raise ChordError(f"Join error: {error!r}") from error
