"""A proxy between one SDK and the nodes that records, delays, drops and rejects requests.

It replaces the nodes' addresses in every response with its own, so the SDK stays behind it."""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import itertools
import re
import threading
from collections.abc import Callable

from harness.rukun_cluster import ROOT, SLOW, Node

from . import relay
from .deployment import Deployment
from .drivers import PATIENCE, Fields
from .frames import Frame, HttpFraming, RpcFraming
from .relay import Listener, Stream

Framing = type[RpcFraming] | type[HttpFraming]
_STATUSES = {code: (int(status), retryable == "1") for code, status, retryable in re.findall(
    r'"(\w+)", (\d+), ([01]),', (ROOT / "core/base/status.def").read_text())}


@dataclasses.dataclass
class Exchange:
    """A request, and the node's response once the proxy has received it."""

    node: Node
    connection: int
    method: str
    request: Fields
    response: Fields | None = None


class Step:
    """What happens to the next `times` matching messages of a method."""

    def __init__(self, times: float = 1, when: Callable[[Fields], object] = lambda fields: True):
        self.times = times
        self.when = when
        self.reached = threading.Event()

    def wait(self) -> None:
        assert self.reached.wait(PATIENCE * SLOW), f"no message reached {type(self).__name__}"


class DropResponse(Step):
    """The request succeeds, and the connection closes instead of delivering the response."""


class Reject(Step):
    """The proxy responds with an error, and the node never sees the request."""

    def __init__(self, code: str, outcome: str = "not_done", times: float = 1, detail: str = "",
                 when: Callable[[Fields], object] = lambda fields: True):
        super().__init__(times, when)
        status, retryable = _STATUSES[code]
        self.problem = {"type": f"urn:rukun:{code}", "title": code, "status": status, "code": code,
                        "detail": detail or f"injected {code}", "retryable": retryable,
                        "outcome": outcome}


class Hold(Step):
    """Delays every matching message until `release`. Other messages still pass."""

    def __init__(self, when: Callable[[Fields], object] = lambda fields: True):
        super().__init__(float("inf"), when)
        self.deliveries: list[Callable[[], None]] = []

    def release(self) -> None:
        def deliver() -> None:
            self.times = 0
            while self.deliveries:
                self.deliveries.pop(0)()
        relay.run_function(deliver)


class HoldRequest(Hold):
    """Delays requests."""


class HoldResponse(Hold):
    """Delays successful responses, as a slow operation would."""


class HoldInTransit(HoldResponse):
    """Also delays what follows on the same connection, as a slow network would."""


@dataclasses.dataclass
class Intercepted:
    """A request that waits in the proxy. Call one of its functions, on the relay's thread."""

    exchange: Exchange
    forward: Callable[[], None]
    respond: Callable[[Fields], None]
    fail: Callable[[Fields], None]
    is_disconnected: Callable[[], bool]


class Intercept(Step):
    """Passes every request to `receive`, on the relay's thread. See `scripts.script`."""

    def __init__(self, receive: Callable[[Intercepted], None]):
        super().__init__(float("inf"))
        self.receive = receive


class Proxy:
    def __init__(self, deployment: Deployment):
        contexts = (deployment.certificates.server_context,
                    deployment.certificates.upstream_context) if deployment.is_secure else ()
        self._listeners = {
            (node, protocol): Listener(getattr(node, protocol),
                                       functools.partial(self._serve, node, framing), *contexts)
            for node in deployment.nodes
            for protocol, framing in (("rpc", RpcFraming), ("http", HttpFraming))}
        self._replacements = {getattr(*key).encode(): listener.address.encode()
                              for key, listener in self._listeners.items()}
        assert all(len(real) == len(own) for real, own in self._replacements.items())
        self._flowing = {node: asyncio.Event() for node in deployment.nodes}
        self._steps: dict[str, list[Step]] = {}
        self._exchanges: list[Exchange] = []
        self._connection_numbers = itertools.count()
        self.thaw()

    def address(self, node: Node, protocol: str) -> str:
        return self._listeners[node, protocol].address

    def connections(self) -> int:
        """How many connections the SDK has opened so far."""
        return sum(listener.accepted for listener in self._listeners.values())

    def script(self, method: str, *steps: Step) -> None:
        """Applies the steps to the method, one after the other."""
        self._steps[method] = list(steps)

    def exchanges(self, method: str) -> list[Exchange]:
        return [exchange for exchange in list(self._exchanges) if exchange.method == method]

    def fill_tokens(self) -> set[str]:
        """The fill tokens that the SDK was granted."""
        return {it.response["fill_token"] for it in self.exchanges("cache.get")
                if it.response and "fill_token" in it.response}

    def has_returned_fill_token(self) -> bool:
        return any(it.request.get("fill_token") in self.fill_tokens()
                   for it in self.exchanges("cache.get"))

    def freeze(self, *nodes: Node) -> None:
        """Stops all traffic with these nodes, or with all. The connections stay open."""
        relay.run_function(lambda: [self._flowing[node].clear() for node in nodes or self._flowing])

    def thaw(self) -> None:
        relay.run_function(lambda: [event.set() for event in self._flowing.values()])

    def disconnect(self) -> None:
        for listener in self._listeners.values():
            listener.disconnect()

    def redirect(self, targets: dict[Node, Node]) -> None:
        """Lets other nodes, which use no TLS, take over the addresses of these nodes."""
        def switch() -> None:
            for (node, protocol), listener in self._listeners.items():
                if node in targets:
                    target = getattr(targets[node], protocol)
                    assert len(target) == len(listener.address)
                    self._replacements[target.encode()] = listener.address.encode()
                    listener.redirect(target)
        relay.run_function(switch)
        self.disconnect()

    def close(self, *nodes: Node) -> None:
        """Closes the ports of these nodes, or of all, and their connections."""
        for (node, _), listener in self._listeners.items():
            if not nodes or node in nodes:
                listener.refuse()

    def release(self) -> None:
        """Closes everything, and frees the ports for other tests."""
        for listener in self._listeners.values():
            listener.close()

    def _step(self, method: str, fields: Fields, kinds: tuple[type[Step], ...]) -> Step | None:
        step = next((step for step in self._steps.get(method, ()) if step.times > 0), None)
        if not isinstance(step, kinds) or not step.when(fields):
            return None
        step.times -= 1
        step.reached.set()
        return step

    async def _serve(self, node: Node, framing: Framing, client: Stream, server: Stream) -> None:
        connection = next(self._connection_numbers)
        pending: dict[int | None, Exchange] = {}

        def forward(frame: Frame, to: Stream, step: Step | None) -> None:
            def deliver() -> None:
                if not to[1].is_closing():
                    to[1].write(frame.data)
            if isinstance(step, Hold):
                step.deliveries.append(deliver)
            else:
                deliver()

        def pass_on(frame: Frame, exchange: Exchange, step: Step | None = None) -> None:
            if frame.key is not None:
                pending[frame.key] = exchange
            forward(frame, server, step)

        def intercepted(frame: Frame, exchange: Exchange) -> Intercepted:
            def send(data: bytes) -> None:
                forward(Frame(data, frame.key), client, None)
            return Intercepted(exchange, lambda: pass_on(frame, exchange),
                               lambda fields: send(framing.result(frame, fields)),
                               lambda problem: send(framing.error(frame, problem)),
                               lambda: client[0].at_eof() or client[1].is_closing())

        async def requests() -> None:
            async for frame in framing.read(client[0]):
                await self._flowing[node].wait()
                exchange = Exchange(node, connection, frame.method, frame.fields)
                self._exchanges.append(exchange)
                step = self._step(frame.method, frame.fields, (Reject, HoldRequest, Intercept))
                if isinstance(step, Reject):
                    client[1].write(framing.error(frame, step.problem))
                elif isinstance(step, Intercept):
                    step.receive(intercepted(frame, exchange))
                else:
                    pass_on(frame, exchange, step)

        async def responses() -> None:
            blocker: Step | None = None
            async for frame in framing.read(server[0]):
                await self._flowing[node].wait()
                for real, own in self._replacements.items():
                    frame.data = frame.data.replace(real, own)
                step, exchange = None, pending.pop(frame.key, None)
                if exchange is not None:
                    exchange.response = frame.fields
                    if not frame.is_error:
                        step = self._step(exchange.method, frame.fields,
                                          (DropResponse, HoldResponse))
                if isinstance(step, DropResponse):
                    return
                if isinstance(step, HoldInTransit):
                    blocker = step
                forward(frame, client, blocker if blocker and blocker.times else step)

        await relay.until_first_ends(requests(), responses())
