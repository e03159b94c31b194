"""The event loop and the listeners that the client proxy and the peer links share."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import threading
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")
Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]

# Started on import, because the threads of a scenario would race to start it on first use.
_LOOP = asyncio.new_event_loop()
threading.Thread(target=_LOOP.run_forever, name="relay", daemon=True).start()


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    return asyncio.run_coroutine_threadsafe(coroutine, _LOOP).result()


def run_function(function: Callable[[], object]) -> None:
    async def call() -> None:
        function()
    run(call())


async def until_first_ends(*coroutines: Coroutine[Any, Any, None]) -> None:
    tasks = [asyncio.ensure_future(coroutine) for coroutine in coroutines]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            with contextlib.suppress(OSError, EOFError):
                task.result()
    finally:
        for task in tasks:
            task.cancel()


class Listener:
    """Accepts connections on loopback, connects each to `target`, and lets `serve` relay them."""

    def __init__(self, target: str, serve: Callable[[Stream, Stream], Awaitable[None]],
                 server_context: ssl.SSLContext | None = None,
                 client_context: ssl.SSLContext | None = None):
        self._target = target
        self._serve = serve
        self._client_context = client_context
        self._tasks: set[asyncio.Task[None]] = set()
        self._bound: socket.socket | None = None
        self.accepted = 0
        self._server = run(asyncio.start_server(self._accept, "127.0.0.1", 0, ssl=server_context))
        self.address = f"127.0.0.1:{self._server.sockets[0].getsockname()[1]}"

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.accepted += 1
        task = asyncio.ensure_future(self._relay((reader, writer)))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _relay(self, inbound: Stream) -> None:
        host, port = self._target.split(":")
        with contextlib.suppress(OSError):
            outbound = await asyncio.open_connection(host, int(port), ssl=self._client_context)
            with contextlib.closing(outbound[1]):
                await self._serve(inbound, outbound)

    def redirect(self, target: str) -> None:
        """Relays new connections to this plaintext port."""
        self._target, self._client_context = target, None

    def disconnect(self) -> None:
        run_function(lambda: [task.cancel() for task in self._tasks])

    def refuse(self) -> None:
        """Stops listening. The port stays bound, so that no retry reaches another test's proxy."""
        def switch() -> None:
            addresses = [listening.getsockname() for listening in self._server.sockets]
            self._server.close()
            for address in addresses:
                self._bound = socket.socket()
                self._bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                self._bound.bind(address)
        run_function(switch)
        self.disconnect()

    def close(self) -> None:
        run_function(self._server.close)
        self.disconnect()
        if self._bound:
            self._bound.close()
