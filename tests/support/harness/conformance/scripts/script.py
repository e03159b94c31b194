"""Runs one client in lockstep with a script.

The proxy holds every request of the scripted methods. The script claims each one with `expect`, and
decides when and how the client gets a response. The order of events therefore depends on no race.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any

from .. import relay
from ..drivers import Fields
from ..proxy import Intercept, Intercepted, Reject
from ..sdk import Sdk

#: The fields that can differ when a client resends a request.
_PER_ATTEMPT = {"deadline_ms", "wait_ms", "first_unanswered", "forward", "position"}


def _identity(held: Intercepted, ignores_id: bool) -> tuple[str, Fields]:
    ignored = _PER_ATTEMPT | {"seq"} if ignores_id else _PER_ATTEMPT
    return held.exchange.method, {name: value for name, value in held.exchange.request.items()
                                  if name not in ignored}


class Request:
    """A request that stays without a response until the script calls one of these methods."""

    def __init__(self, name: str, fields: Fields, held: Intercepted):
        self.name = name
        self.fields = fields
        self._was_resent = False
        self._held = held
        self._is_forbidden = False
        self._answer: Callable[[Intercepted], None] | None = None
        self._arrived_at = self._answered_at = time.monotonic()

    def __repr__(self) -> str:
        return f"{self.name} {self.fields}"[:400]

    @property
    def is_open(self) -> bool:
        return self._answer is None

    def forward(self) -> None:
        """Lets the node respond."""
        self._resolve(lambda held: held.forward())

    def reply(self, **fields: Any) -> None:
        """Responds in place of the node."""
        self._resolve(lambda held: held.respond(fields))

    def reject(self, code: str, **details: Any) -> None:
        self._is_forbidden = code == "forbidden"
        self._resolve(lambda held: held.fail(Reject(code).problem | details))

    def after(self, milliseconds: int) -> Request:
        """Holds the request for at least this long, as a node does whose wait expires."""
        time.sleep(max(self._arrived_at + milliseconds / 1000 - time.monotonic(), 0))
        return self

    def milliseconds_after(self, response: Request) -> float:
        """The time from that response to this request. A stall can only make it longer."""
        return (self._arrived_at - response._answered_at) * 1000

    def adopt(self, held: Intercepted) -> bool:
        """Takes over a request if it repeats this one, whose connection has closed.

        After the unknown outcome, a worker may even repeat a forbidden request with a new ID."""
        is_retry = self._was_resent and self._is_forbidden
        if not (is_retry or self._held.is_disconnected()) or \
                _identity(held, is_retry) != _identity(self._held, is_retry):
            return False
        self._held, self._was_resent = held, True
        if self._answer is not None:
            self._answer(held)
        return True

    def _resolve(self, answer: Callable[[Intercepted], None]) -> None:
        def send() -> None:
            self._answer, self._answered_at = answer, time.monotonic()
            answer(self._held)
        relay.run_function(send)


class Script:
    """A client whose requests of `methods` must be exactly those that the script expects."""

    def __init__(self, sdk: Sdk, methods: Iterable[str], **options: Any):
        """`options` are those of the client."""
        self.sdk = sdk
        #: The names of requests that go to the node without being checked.
        self.ignored: set[str] = set()
        #: The names of requests that must be expected, but may arrive out of order.
        self.unordered: set[str] = set()
        self._rejections: dict[str, str] = {}
        self._requests: list[Request] = []
        self._unclaimed: list[Request] = []
        self._changed = threading.Condition()
        self._has_ended = False
        self._proxy = sdk.proxy()
        self.client = sdk.connect(self._proxy, **options)
        self.intercept(*methods)
        sdk.cleanup.callback(self.end)

    def intercept(self, *methods: str) -> None:
        for method in methods:
            self._proxy.script(method, Intercept(self._receive))

    def always_reject(self, name: str, code: str) -> None:
        """Rejects all later requests of this name, without checking them."""
        self._rejections[name] = code

    def stop_rejecting(self, name: str) -> None:
        del self._rejections[name]

    def describe(self, method: str, fields: Fields) -> tuple[str, Fields]:
        """The name and the fields by which a script knows a request."""
        return method, fields

    def expect(self, name: str, /, **fields: Any) -> Request:
        """Claims the next request. A field that is given as None must be absent, zero or empty."""
        request = self.expect_any(name)
        actual = {field: request.fields.get(field) if value is not None
                  else request.fields.get(field) or None for field, value in fields.items()}
        assert actual == fields, f"wrong fields in {request}"
        return request

    def expect_any(self, *names: str) -> Request:
        """Claims the next request, where the specification leaves the SDK a choice."""
        def find() -> Request | None:
            return next((it for it in self._unclaimed if it.name in names or
                         self.unordered.isdisjoint([it.name, *names])), None)

        with self._changed:
            request = self._changed.wait_for(find, self.sdk.process.patience)
            assert request is not None and request.name in names, \
                f"expected {' or '.join(names)}, got {request}{self._history()}"
            self._unclaimed.remove(request)
        return request

    def forbid(self, *names: str) -> None:
        """Fails if the client has sent an unclaimed request with one of these names, or with any.

        A round trip through the client first flushes the requests that it has queued."""
        self.client.call("lock.info", resource=self.sdk.name("flush"))
        with self._changed:
            sent = [it for it in self._unclaimed if it.name in names or not names]
            assert not sent, f"forbidden: {sent}{self._history()}"

    @property
    def log(self) -> str:
        return self.client.process.read_log()

    def logs_nothing(self) -> None:
        """Ignores the late warnings about earlier scenarios, which have other names."""
        assert not re.search(f"{self.sdk.name('')}|Error|Traceback", self.log), self.log

    def end(self) -> None:
        """Forwards the requests that are held, and all later ones."""
        with self._changed:
            self._has_ended = True
        for request in self._requests:
            if request.is_open:
                request.forward()

    def _receive(self, held: Intercepted) -> None:
        with self._changed:
            name, fields = self.describe(held.exchange.method, held.exchange.request)
            if self._has_ended or name in self.ignored:
                held.forward()
            elif name in self._rejections:
                held.fail(Reject(self._rejections[name]).problem)
            elif not self._is_resent(held):
                self._requests.append(Request(name, fields, held))
                self._unclaimed.append(self._requests[-1])
                self._changed.notify_all()

    def _is_resent(self, held: Intercepted) -> bool:
        """Outside the gate, a stall makes a client reconnect and resend its pending requests.

        Without a request ID, only an open request or the latest one can still be pending."""
        latest = [it for it in self._requests if it.name not in self.unordered][-1:]
        return any(it.adopt(held) for it in reversed(self._requests)
                   if "seq" in it.fields or it.is_open or it in latest or it.name in self.unordered)

    def _history(self) -> str:
        return "".join(f"\n  {request}" for request in self._requests)
