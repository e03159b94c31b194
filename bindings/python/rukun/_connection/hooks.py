"""The callbacks of a client: `on_state`, `on_call` and a function that supplies the token."""

from __future__ import annotations

import contextvars
import inspect
import logging
import weakref
from collections.abc import Callable
from typing import Any

from .. import _rukun
from . import tracing
from .reports import CallInfo, Connection
from .watching import Watcher

log = logging.getLogger("rukun")


class Hooks:
    def __init__(self, token: Callable[[], str] | None,
                 on_state: Callable[[Connection], object] | None,
                 on_call: Callable[[CallInfo], object] | None):
        for name, hook in ("token", token), ("on_state", on_state), ("on_call", on_call):
            if hook is not None and (not callable(hook) or inspect.iscoroutinefunction(hook)):
                raise TypeError(f"{name}: expected a plain function, got {hook!r}")
        self._token, self._on_state, self.on_call = token, on_state, on_call
        self._handle: Any = None
        self._reported = Connection("connecting")
        self._token_requests = 0

    def open(self, options: dict[str, Any]) -> Any:
        """Opens the client in this process."""
        options = options | {"on_token_needed": self._token is not None,
                             "on_state": self._on_state is not None,
                             "on_call": True}  # see enable_reports
        if self._token is not None:
            options["token"] = self._new_token()
        if self.on_call is not None:
            enable_reports()
        handle = self._handle = _rukun.client_open(options)
        address = _rukun.client_address(handle)
        self._reported = Connection("connecting")
        if self.on_call is not None:
            _with_on_call[address] = self
        if self._token is not None:
            self._token_requests = 0  # so that a request since the start is not missed
            _token_watcher.add(weakref.ref(self), Hooks.renew_token)
        if self._on_state is not None:
            _state_watcher.add(weakref.ref(self), Hooks.report_state)
        _rukun.losses_wake()
        return handle

    def forget(self) -> None:
        """Undoes `open`."""
        self._handle = None

    def _new_token(self) -> str:
        assert self._token is not None
        token = self._token()
        if not isinstance(token, str):
            raise TypeError(f"token: the function returned {type(token).__name__}, not str")
        return token

    def renew_token(self, connection: Connection) -> None:
        requests = _rukun.client_token_requests(self._handle)
        if requests != self._token_requests and connection.state != "closed":
            self._token_requests = requests
            try:
                _rukun.client_set_token(self._handle, self._new_token())
            except (Exception, SystemExit):
                log.exception("rukun: cannot get a new token")

    def report_state(self, connection: Connection) -> None:
        before, self._reported = self._reported, connection
        if self._on_state is not None and \
                (connection.state, connection.switches) != (before.state, before.switches):
            try:
                self._on_state(connection)
            except (Exception, SystemExit):
                log.exception("rukun: on_state failed")

    def run(self, action: Callable[[Hooks, Connection], None]) -> bool:
        """Returns False once the client is closed."""
        if (handle := self._handle) is None:
            return True
        connection = Connection(*_rukun.client_connection(handle))
        action(self, connection)
        return connection.state != "closed"


def _run(subjects: dict[weakref.ref[Hooks], Callable[[Hooks, Connection], None]]) -> None:
    for reference, action in list(subjects.items()):
        hooks = reference()
        if hooks is None or not hooks.run(action):
            subjects.pop(reference, None)


# A state callback may block in a call, which must not delay anyone's token.
_state_watcher, _token_watcher = Watcher("rukun-connection", _run), Watcher("rukun-token", _run)
_is_in_on_call = contextvars.ContextVar("rukun.is_in_on_call", default=False)
_with_on_call: weakref.WeakValueDictionary[int, Hooks] = weakref.WeakValueDictionary()
#: False until `enable_reports`. Programs without it skip the bookkeeping below.
needs_contexts = False
#: By pending call: the context variables, such as a trace, that `on_call` sees when it ends.
contexts: dict[int, contextvars.Context] = {}


def enable_reports() -> None:
    """Until a client has `on_call` or a tracer is installed, the private module reports no call."""
    global needs_contexts
    needs_contexts = True
    _rukun.call_reports_enable()


def keep_context(pending: int) -> None:
    if needs_contexts:
        contexts[pending] = contextvars.copy_context()


def _report_call(address: int, pending: int, operation: str, microseconds: int, code: str | None,
                 is_unknown: int) -> None:
    hooks, context = _with_on_call.get(address), contexts.pop(pending, None)
    receivers = [each for each in (hooks and hooks.on_call,
                                   tracing.tracer and tracing.tracer.report) if callable(each)]
    if not receivers:
        return
    call = CallInfo(operation, microseconds / 1e6, code,
                    "done" if code is None else "unknown" if is_unknown else "not_done")
    context = contextvars.copy_context() if context is None else context
    try:
        if context.run(_is_in_on_call.set, True).old_value is not True:
            for receive in receivers:
                context.run(receive, call)
    except Exception:
        log.exception("rukun: on_call failed")


_rukun.call_reporter_use(_report_call)
