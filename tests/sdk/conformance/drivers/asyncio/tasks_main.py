"""Runs each command in its own task with `rukun.aio`."""

from __future__ import annotations

import asyncio
import contextlib
import json
import sys
import threading
from collections.abc import Callable
from typing import Any

import rukun.aio
from sdk_commands import Commands, Fields, encode, options, resumed, write


class TaskCommands(Commands):
    open_client = staticmethod(rukun.aio.connect)
    new_event = asyncio.Event

    def __init__(self) -> None:
        super().__init__()
        self.is_closing = False
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._handlers: dict[str, asyncio.Task[Any] | None] = {}
        self._stops: dict[int, asyncio.Event] = {}
        self._callbacks: dict[tuple[int, str | None], asyncio.Future[Fields]] = {}

    def receive(self, message: Fields) -> None:
        if "id" in message:
            self._stops[message["id"]] = asyncio.Event()
            self._tasks[message["id"]] = asyncio.create_task(self._run(message))
        elif (task := self._tasks.get(message["target"])) is None:
            return
        elif message["op"] == "cancel" and (handler := self._handlers.get(message.get("job", ""))):
            handler.cancel()
            task.cancel()
        elif message["op"] == "cancel":
            asyncio.get_running_loop().call_soon(task.cancel)  # after the task has started
        elif message["op"] == "stop":
            self._stops[message["target"]].set()
        else:
            self._callbacks.pop((message["target"], message.get("job"))).set_result(message)

    async def _run(self, command: Fields) -> None:
        write(**await self.execute(command))
        del self._tasks[command["id"]]

    async def _callback(self, command: Fields, event: Fields) -> Any:
        message = self._callbacks[command["id"], event.get("id")] = asyncio.Future()
        write(id=command["id"], event=event)
        while command.get("deaf") and not (message.done() or self.is_closing):
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([message])
        if self.is_closing:
            raise asyncio.CancelledError
        return resumed(await message)

    async def election_observe(self, command: Fields) -> None:
        async for leader in self.election(command).observe(**options(command, "vacancies")):
            write(id=command["id"], event=(leader or rukun.Leader("", 0))._asdict())

    async def queue_consume(self, command: Fields) -> Fields:
        jobs = []
        iterator = self.queue(command).consume(**options(command, "max"))
        async with contextlib.aclosing(iterator):
            async for job in iterator:
                async with job:
                    jobs.append(self.job_fields(job))
                if len(jobs) == command["count"]:
                    break
        return {"jobs": jobs}

    async def queue_run(self, command: Fields) -> Fields:
        async def handle(job: rukun.aio.Job) -> Any:
            if command.get("echo"):
                return await job.ack(job.data)
            if command.get("quick"):
                return None
            self._handlers[job.id] = asyncio.current_task()
            try:
                result = await self._callback(command, self.job_fields(job))
                return await self.conclude(command, job, result)
            except asyncio.CancelledError:
                if job.is_lost and not (self.is_closing or command.get("cancel_with_job")):
                    await asyncio.Event().wait()  # the protocol ignores a timeout
                raise
            finally:
                del self._handlers[job.id]
        stop = self._stops[command["id"]]
        if command.get("stopped"):
            stop.set()
        if "middleware" in command:
            await self._run_worker(command, stop)
        else:
            await self.queue(command).run(handle, stop=stop, **self.run_options(command))
        return {"stopped": stop.is_set()}

    async def _run_worker(self, command: Fields, stop: asyncio.Event) -> None:
        """A `Worker` has its own loop, while the callbacks belong to this one."""
        loop, stopping = asyncio.get_running_loop(), threading.Event()

        async def callback(job: rukun.aio.Job) -> Any:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(
                self._callback(command, self.job_fields(job)), loop))

        async def handle(job: rukun.aio.Job) -> Any:
            result = await callback(job)
            return self.defer(result.kind, lambda: callback(job)) if result else None

        app = self.worker(command, self.client(command)._inner, handle)
        (thread := threading.Thread(target=app.run, kwargs={"stop": stopping}, daemon=True)).start()
        await stop.wait()
        stopping.set()
        await asyncio.to_thread(thread.join)

    def defer(self, kind: str, work: Callable[[], Any]) -> Any:
        if kind == "promises":
            return [asyncio.ensure_future(work())]
        loop = asyncio.get_running_loop()  # The iterator would deadlock in the loop's thread.
        return (asyncio.run_coroutine_threadsafe(work(), loop).result() for _ in range(1))

    async def cache_fill(self, command: Fields) -> Fields:
        async def compute(first: Any = None, second: Any = None) -> Any:
            return await self._callback(command, {})
        return {"value": encode(await self.memoized(command, compute)())}


async def main() -> None:
    commands, reader = TaskCommands(), asyncio.StreamReader(limit=4 << 20)
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        commands.receive(json.loads(line))
    commands.is_closing = True


if __name__ == "__main__":
    asyncio.run(main())
