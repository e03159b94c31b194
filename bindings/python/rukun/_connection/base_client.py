"""The part of a client that connects and makes calls. Locks, queues and caches see only this."""

from __future__ import annotations

import atexit
import contextlib
import json
import os
import weakref
from collections.abc import Callable, Generator, Iterable
from typing import Any, Literal

from .. import _rukun, errors
from .._base import process, urls, values
from .._base.serializers import Codec, Serializer
from .._base.values import Duration
from . import greenlets, waits
from .hooks import Hooks
from .reports import CallInfo, Connection

# Closing releases locks at once; without it they would stand until the session expires.
_open: weakref.WeakSet[BaseClient] = weakref.WeakSet()


@atexit.register
def _close_all() -> None:
    for client in list(_open):
        client.close()


def clients_of(cluster: str) -> list[BaseClient]:
    return [client for client in list(_open)
            if not client._is_closed and client.connection.cluster == cluster]


@contextlib.contextmanager
def deadline(seconds: Duration) -> Generator[None, None, None]:
    """A deadline for the calls that this thread makes within, in place of their client's:

        with rukun.deadline(0.2):
            user = cache.get("user/7")

    The time that a call is told to wait comes on top. In asyncio use `asyncio.timeout`."""
    before = _rukun.deadline_use(values.positive(seconds, "deadline"))
    try:
        yield
    finally:
        _rukun.deadline_use(before)


class BaseClient:
    """The constructor and the calls of `rukun.Client`, which describes the arguments."""

    def __init__(self, endpoints: str | Iterable[str] | None = None, *,
                 name: str | None = None, token: str | Callable[[], str] | None = None,
                 session_ttl: Duration = 10.0, deadline: Duration = 10.0, forward: bool = True,
                 connect: bool | Literal["background"] = True,
                 ca: str | os.PathLike[str] | None = None,
                 cert: str | os.PathLike[str] | None = None,
                 key: str | os.PathLike[str] | None = None,
                 serializer: Serializer | None = None,
                 token_file: str | os.PathLike[str] | None = None,
                 on_state: Callable[[Connection], object] | None = None,
                 on_call: Callable[[CallInfo], object] | None = None,
                 cluster: str | None = None, stale_reads: bool = False):
        self._hooks = Hooks(token if callable(token) else None, on_state, on_call)
        self._codec = Codec(serializer)
        if endpoints is not None and not isinstance(endpoints, str):
            endpoints = ",".join(values.texts(endpoints, "endpoints"))
        values.text(endpoints, "endpoints")  # librukun would connect to this machine instead
        if endpoints is not None and endpoints.lstrip().startswith(urls.SCHEMES):
            endpoints, token_in_url = urls.for_client(endpoints)
            if token is None and token_file is None:
                token = token_in_url
        self._options = values.options(
            endpoints=endpoints, name=name, token=None if callable(token) else token,
            forward=forward, lazy=not connect or connect == "background",
            must_connect=not connect, cluster=cluster, stale_reads=stale_reads,
            **{what: None if file is None else os.fspath(file)
               for what, file in (("ca", ca), ("cert", cert), ("key", key),
                                  ("token_file", token_file))},
            session_ttl_ms=values.positive(session_ttl, "session_ttl"),
            deadline_ms=values.positive(deadline, "deadline"))
        greenlets.adapt()
        self._is_lazy = not connect
        self._opening = process.local_lock()
        self._pid = os.getpid()
        self._process = process.current()
        self._pointer = self._hooks.open(self._options) if connect else None
        self._is_closed = False
        self._interrupts = 0
        self._earlier_switches = 0  # up to the last `_reset`
        _open.add(self)

    @property
    def _is_connected(self) -> bool:
        return self._pointer is not None and self._process == process.current()

    def _handle(self) -> Any:
        if self._process == process.current() and self._pointer is not None:
            return self._pointer
        if self._is_lazy:
            return self._open()
        raise errors.make(_rukun.EFORK, f"client was opened in process {self._pid}; open a new "
                                        f"client in process {os.getpid()}")

    def _open(self) -> Any:
        """For this process, by the first thread that needs it."""
        greenlets.adapt()
        with self._opening.get():
            self._connect()
        return self._pointer

    def _connect(self) -> None:
        if not self._is_closed and not self._is_connected:
            self._pointer = self._hooks.open(self._options)
            self._process = process.current()
            if self._is_closed:  # by another thread meanwhile
                _rukun.client_close(self._pointer)
        if self._is_closed:
            raise errors.make(_rukun.ECLOSED, "the client is closed")

    @property
    def connection(self) -> Connection:
        """The state of the connection. No I/O."""
        if self._is_connected:
            state, cluster, reason, switches = _rukun.client_connection(self._pointer)
            return Connection(state, cluster, reason, self._earlier_switches + switches)
        return Connection("closed" if self._is_closed else "connecting",
                          switches=self._earlier_switches)

    def _reset(self) -> None:
        """The next call connects again, as a new client would. Calls in flight and held locks keep
        the old connection, which follows a new cluster by itself but takes seconds for that."""
        self._earlier_switches = self.connection.switches + 1
        self._is_lazy, self._pointer = True, None
        self._hooks.forget()

    def close(self) -> None:
        if self._is_connected and not self._is_closed:
            self._is_closed = True
            _rukun.client_close(self._pointer)
        elif self._is_lazy:
            self._is_closed = True  # nothing is to be ended

    def interrupt(self) -> None:
        """Ends every call that waits now, in any thread, with Cancelled."""
        self._interrupts += 1
        _rukun.client_interrupt(self._handle())

    def call(self, operation: str, **fields: Any) -> dict[str, Any]:
        """Any operation by its name in the API reference, fields and answer as there:

            client.call("lock.info", resource="orders/42")["holders"]

        Durations are milliseconds here (wait_ms), as on the wire."""
        handle = self._handle()  # Connecting can replace the functions of _rukun: see greenlets.
        response: dict[str, Any] = json.loads(waits.call(
            fields.get("wait_ms") or 0, _rukun.call, handle, operation, values.to_json(fields)))
        return response

    def cluster(self) -> dict[str, Any]:
        """Nodes, groups with their leaders, and the slot map."""
        document: dict[str, Any] = json.loads(_rukun.client_cluster(self._handle()))
        return document

    def __reduce__(self) -> Any:
        raise TypeError("a rukun.Client cannot be copied or pickled: create one in each "
                        "process, or use connect=False to inherit it across fork()")

    def __repr__(self) -> str:
        name = self._options.get("name")
        state = "closed" if self._is_closed else \
            "open" if self.connection.cluster else "not connected"
        return f"<rukun.Client {'' if name is None else repr(name) + ' '}{state}>"
