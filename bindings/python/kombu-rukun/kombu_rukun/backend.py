"""Celery's result backend: `result_backend = "rukun://10.0.0.1:7500"`.

A task has two keys. The ready key holds its final state, so a reader can wait for that key to
exist. The progress key holds states such as STARTED and RETRY.

Celery gives up a task if the backend raises, without running it or its error handlers. A worker
therefore skips a state that is not final, and also a final one while it handles a failure."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, TypeVar

import rukun
from celery import states  # type: ignore[import]
from celery.backends.base import BaseBackend  # type: ignore[import]
from celery.exceptions import BackendStoreError  # type: ignore[import]
from celery.result import GroupResult, ResultSet, result_from_tuple  # type: ignore[import]
from celery.utils.functional import _regen  # type: ignore[import]
from kombu.utils.compat import detect_environment  # type: ignore[import]
from kombu.utils.encoding import bytes_to_str  # type: ignore[import]
from kombu.utils.url import maybe_sanitize_url  # type: ignore[import]

from . import settings, worker
from .chords import Chord, recover_task
from .store import OUTAGES, Entry, Store, key_part, locate, logger, retry, shared_client
from .waiting import Meta, Promises, Waiter

T = TypeVar("T")

#: The state of `AbortableAsyncResult.abort`. It is a command to another task, and not a report.
_ABORTED = "ABORTED"

_is_handling_failure = contextvars.ContextVar("is_handling_failure", default=False)


@contextlib.contextmanager
def _handling_failure(request: Any) -> Iterator[None]:
    """A worker passes the request. It still has to call the errbacks and ack the task, and an
    exception in its main process would stop it."""
    token = _is_handling_failure.set(request is not None or _is_handling_failure.get())
    try:
        yield
    finally:
        _is_handling_failure.reset(token)


def _task_key(kind: str, task_id: str) -> str:
    if not task_id:
        raise ValueError(f"task_id must not be empty, got {task_id!r}")
    return f"{kind}/{{{key_part(task_id)}}}"  # The hash tag keeps both keys in one data group.


def _group_key(group_id: str) -> str:
    return f"group/{key_part(group_id)}"


def _leaves(results: Iterable[Any]) -> Iterator[Any]:
    for result in results:
        if isinstance(result, ResultSet):
            yield from _leaves(result.results)
        else:
            yield result


def connection_options(conf: Any, url: str) -> dict[str, Any]:
    """The backend's options. A rukuns:// URL uses the broker's TLS files unless it has its own."""
    inherited = {"ssl": conf.broker_use_ssl} if url.startswith("rukuns:") else {}
    return {**inherited, **(conf.result_backend_transport_options or {})}


class RukunBackend(BaseBackend):  # type: ignore[misc]
    """Stores results, groups and chords in the cache `celery-results` of the URL's namespace."""

    supports_autoexpire = True
    supports_native_join = True
    supports_result_compression = True
    supports_failure_expires = True
    is_async = True

    def __init__(self, app: Any, url: str | None = None, **arguments: Any) -> None:
        url = url or "rukun://"
        super().__init__(app=app, url=url, **arguments)
        options = connection_options(app.conf, url)
        location = locate(url, options)
        settings.check_backend(app.conf, location.prefix)
        self.store = Store(shared_client(location), f"{location.prefix}celery-results",
                           worker.is_working)
        self.retry_policy = {**BaseBackend.retry_policy, **options.get("retry_policy", {})}
        self.thread_safe = True
        self._failure_expires = app.conf.get("result_failure_expires")
        self._promises = Promises(self)

    def as_uri(self, include_password: bool = False) -> str:
        return ";".join(url if include_password or "@" not in url else maybe_sanitize_url(url)
                        for url in self.url.split(";"))

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None) -> Any:
        return super().__reduce__(args, {**(kwargs or {}), "url": self.url,
                                         "expires": self.expires})

    def to_bytes(self, value: Any) -> bytes:
        payload: str | bytes = self.encode(value)
        return payload.encode() if isinstance(payload, str) else payload

    def ensure(self, request: Callable[[], T]) -> T:
        """Runs a request under the retry policy."""
        try:
            return retry(self.retry_policy, request)
        except (rukun.Full, rukun.TooLarge) as error:
            raise BackendStoreError(
                f"cannot write to the result cache {self.store.name!r}: {error}; raise the "
                "limit, shorten result_expires or forget() results") from error

    def exception_safe_to_retry(self, exc: BaseException) -> bool:
        return isinstance(exc, OUTAGES) or isinstance(exc.__cause__, rukun.Full)

    # Tasks

    def mark_as_failure(self, task_id: str, exc: Any, traceback: str | None = None,
                        request: Any = None, *arguments: Any, **named: Any) -> None:
        with _handling_failure(request):
            super().mark_as_failure(task_id, exc, traceback, request, *arguments, **named)

    def mark_as_revoked(self, task_id: str, reason: str = "", request: Any = None,
                        *arguments: Any, **named: Any) -> None:
        with _handling_failure(request):
            super().mark_as_revoked(task_id, reason, request, *arguments, **named)

    def store_result(self, task_id: str, result: Any, state: str, *arguments: Any,
                     **named: Any) -> Any:
        try:
            return super().store_result(task_id, result, state, *arguments, **named)
        except BackendStoreError as error:
            if not _is_handling_failure.get():
                raise
            logger.error("the state %s of task %s is lost: %s", state, task_id, error)
            return self.encode_result(result, state)

    def _store_result(self, task_id: str, result: Any, state: str, traceback: str | None = None,
                      request: Any = None, **_: Any) -> Any:
        meta = self._get_result_meta(result=result, state=state, traceback=traceback,
                                     request=request)
        meta["task_id"] = bytes_to_str(task_id)
        value = self.to_bytes(meta)
        ttl = self.expires
        if state == states.FAILURE and self._failure_expires is not None:
            ttl = self.prepare_expires(self._failure_expires)
        ready, progress = _task_key("ready", task_id), _task_key("progress", task_id)
        if state in states.READY_STATES:
            self.ensure(lambda: self._write_ready(ready, progress, value, ttl))
            return result
        try:
            self.ensure(lambda: self._write_progress(ready, progress, value, ttl))
        except (BackendStoreError, *OUTAGES) as error:
            if state == _ABORTED or not worker.is_in_worker():
                raise
            logger.warning("skipping the state %s of task %s: %s", state, task_id, error)
        return result

    def _is_success(self, key: str, entry: Entry | None) -> bool:
        """As in Celery's own backends, a task that runs again cannot overwrite a success."""
        value = self.store.value(key, entry)
        return value is not None and self.decode(value)["status"] == states.SUCCESS

    def _write_ready(self, ready: str, progress: str, value: bytes, ttl: float | None) -> None:
        try:
            self._replace_ready(ready, value, ttl)
        except rukun.Full:
            # The progress entry is outdated in any case, and may hold the missing space.
            if (entry := self.store.entry(progress)) is None:
                raise
            self.store.remove(progress, entry)
            self._replace_ready(ready, value, ttl)
        # The write above has already brought this client up to date with the data group.
        for key, entry in self.store.entries([progress], is_linearizable=False).items():
            self.store.remove(key, entry)

    def _replace_ready(self, ready: str, value: bytes, ttl: float | None) -> None:
        old = None
        while self.store.replace(ready, old, value, ttl) is None:
            old = self.store.entry(ready)
            if self._is_success(ready, old):
                break

    def _write_progress(self, ready: str, progress: str, value: bytes, ttl: float | None) -> None:
        while True:
            old = self.store.entries([ready, progress])
            if self._is_success(ready, old.get(ready)):
                return
            try:
                if self.store.replace(progress, old.get(progress), value, ttl,
                                      is_essential=False) is not None:
                    break
            except rukun.Full:
                if ready in old:  # The task runs again, so its earlier failure is outdated.
                    self.store.remove(ready, old[ready])
                raise
        if ready in old:
            self.store.remove(ready, old[ready])

    def read_tasks(self, task_ids: Sequence[str], is_ready_only: bool = False) -> dict[str, Meta]:
        """Returns the stored states of tasks."""
        kinds = ("ready",) if is_ready_only else ("progress", "ready")
        keys = [(_task_key(kind, task_id), task_id) for task_id in task_ids for kind in kinds]
        values = self.store.get_many([key for key, _ in keys])
        return {task_id: self.decode_result(values[key]) for key, task_id in keys if key in values}

    def wait_task(self, task_id: str, seconds: float) -> Meta | None:
        """Returns the final state of a task as soon as it has one, or None after `seconds`."""
        value = self.store.wait(_task_key("ready", task_id), seconds)
        return None if value is None else self.decode_result(value)

    def _get_task_meta_for(self, task_id: str) -> Meta:
        meta = self.read_tasks([task_id]).get(task_id, {"status": states.PENDING, "result": None})
        if meta["status"] == states.SUCCESS:
            recover_task(self, task_id, meta["result"])
        return meta

    def task_result_exists(self, task_id: str) -> bool:
        return bool(self.read_tasks([task_id]))

    def _forget(self, task_id: str) -> None:
        self.store.delete([_task_key("progress", task_id), _task_key("ready", task_id)])

    # Waiting

    def get_many(self, task_ids: Iterable[str], timeout: float | None = None,
                 interval: float | None = 0.5, on_message: Callable[[Meta], object] | None = None,
                 on_interval: Callable[[], object] | None = None,
                 **_: Any) -> Iterator[tuple[str, Meta]]:
        return iter(Waiter(self, task_ids, timeout, interval, on_message, on_interval))

    def wait_for(self, task_id: str, timeout: float | None = None, **options: Any) -> Meta:
        self._ensure_not_eager()
        return next(self.get_many([task_id], timeout, **options))[1]

    def wait_for_pending(self, result: Any, callback: Callable[..., object] | None = None,
                         propagate: bool = True, **options: Any) -> Any:
        if not any(result.on_ready.listeners):
            self._promises.remove(result)
        meta = result._maybe_set_cache(self.wait_for(result.id, **options))
        if meta["status"] in states.PROPAGATE_STATES and options.get("on_interval"):
            options["on_interval"]()  # Raises a parent's own exception instead of a ChordError.
        return result.maybe_throw(propagate=propagate, callback=callback)

    def iter_native(self, result: Any, **options: Any) -> Iterator[tuple[str, Any]]:
        self._ensure_not_eager()
        members = [node for node in result.results if not isinstance(node, ResultSet)]
        member_ids = {node.id for node in members}
        waiting: dict[str, list[Any]] = {}
        for node in _leaves(result.results):
            if not node._cache:
                waiting.setdefault(node.id, []).append(node)
        yield from ((node.id, node._cache) for node in members if node.id not in waiting)
        for task_id, meta in self.get_many(waiting, **options):
            for node in waiting[task_id]:
                node._maybe_set_cache(dict(meta))
            if task_id in member_ids:
                yield task_id, waiting[task_id][0]._cache
        # Celery joins nested groups without a timeout, so they come last, when they are ready.
        yield from ((node.id, node.results) for node in result.results
                    if isinstance(node, ResultSet))

    def add_pending_result(self, result: Any, weak: bool = False) -> Any:
        if not weak and detect_environment() != "default":
            self._promises.add(result)
        return result

    def remove_pending_result(self, result: Any) -> Any:
        self._promises.remove(result)
        return result

    # Groups

    def _save_group(self, group_id: str, result: Any) -> Any:
        value = self.to_bytes({"result": result.as_tuple()})
        self.ensure(lambda: self.store.set(_group_key(group_id), value, self.expires))
        return result

    def _restore_group(self, group_id: str) -> Meta | None:
        value = self.store.get(_group_key(group_id))
        if value is None:
            return None
        return {"result": result_from_tuple(self.decode(value)["result"], self.app)}

    def _delete_group(self, group_id: str) -> None:
        self.store.delete([_group_key(group_id)])

    # Chords

    def apply_chord(self, header_result_args: Any, body: Any, **_: Any) -> None:
        group_id, results = header_result_args[:2]
        is_nested = (not isinstance(results, _regen)  # Inspecting a generator would consume it.
                     and any(isinstance(result, GroupResult) for result in results))
        header = self.app.GroupResult(*header_result_args) if is_nested else None
        Chord(self, group_id).start(header)

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        Chord(self, group_id).set_size(chord_size)

    def add_to_chord(self, chord_id: str, result: Any) -> None:
        Chord(self, chord_id).add(result.id)

    def on_chord_part_return(self, request: Any, state: str, result: Any, **_: Any) -> None:
        if not (request.group and request.id):
            return
        chord = Chord(self, request.group)
        try:
            chord.finish_task(request, state, self.encode_result(result, state))
        except (BackendStoreError, rukun.Full) as error:
            if not _is_handling_failure.get():
                raise  # Celery reports the task again, as failed.
            chord.abandon(request, error)
