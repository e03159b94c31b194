"""Runs each command in its own thread with the blocking SDK."""

from __future__ import annotations

import concurrent.futures
import contextlib
import json
import queue
import sys
import threading
from collections.abc import Callable
from typing import Any

import rukun
from sdk_commands import Commands, Fields, encode, options, resumed, write


class ThreadCommands(Commands):
    open_client = rukun.Client
    new_event = threading.Event

    def __init__(self) -> None:
        super().__init__()
        self._running: dict[int, Fields] = {}
        self._lock_clients: dict[int, int] = {}
        self._stops: dict[int, threading.Event] = {}
        self.for_main_thread: queue.SimpleQueue[Fields | None] = queue.SimpleQueue()
        self._callbacks: dict[tuple[int, str | None], queue.SimpleQueue[Fields]] = {}

    def receive(self, message: Fields) -> None:
        if "id" in message:
            self._running[message["id"]] = message
            self._stops[message["id"]] = threading.Event()
            if "client" in message:
                self._lock_clients[message["id"]] = message["client"]
            if message.get("main_thread"):
                self.for_main_thread.put(message)
            else:
                threading.Thread(target=self.run, args=(message,), daemon=True,
                                 name="command").start()
        elif (target := self._running.get(message["target"])) is not None:
            callback = self._callbacks.get((target["id"], message.get("job")))
            if callback is not None:
                callback.put(message)
            elif message["op"] == "stop":
                self._stops[target["id"]].set()
            else:
                self.clients[self._lock_clients[target.get("lock", target["id"])]].interrupt()

    def run(self, command: Fields) -> None:
        try:
            self.execute(command).send(None)
        except StopIteration as finished:
            del self._running[command["id"]]
            write(**finished.value)

    def _callback(self, command: Fields, event: Fields) -> Any:
        key = command["id"], event.get("id")
        messages = self._callbacks[key] = queue.SimpleQueue()
        write(id=command["id"], event=event)
        message = messages.get()
        del self._callbacks[key]
        if message["op"] == "cancel":
            raise rukun.Cancelled("the function was interrupted")
        return resumed(message)

    async def election_observe(self, command: Fields) -> None:
        for leader in self.election(command).observe(**options(command, "vacancies")):
            write(id=command["id"], event=(leader or rukun.Leader("", 0))._asdict())

    async def queue_consume(self, command: Fields) -> Fields:
        jobs = []
        with contextlib.closing(self.queue(command).consume(**options(command, "max"))) as loop:
            for job in loop:
                with job:
                    jobs.append(self.job_fields(job))
                if len(jobs) == command["count"]:
                    break
        return {"jobs": jobs}

    async def queue_run(self, command: Fields) -> Fields:
        def handle(job: rukun.Job) -> Any:
            if command.get("quick"):
                return None
            if command.get("echo"):
                return job.ack(job.data)
            result = self._callback(command, self.job_fields(job))
            try:
                self.conclude(command, job, result).send(None)
            except StopIteration as finished:
                return finished.value
        stop = self._stops[command["id"]]
        if command.get("stopped"):
            stop.set()
        if "middleware" in command or "deliveries_max" in command:
            self.worker(command, self.client(command), handle).run(stop=stop)
        else:
            self.queue(command).run(handle, stop=stop, **self.run_options(command))
        return {"stopped": stop.is_set()}

    def defer(self, kind: str, work: Callable[[], Any]) -> Any:
        if kind == "iterator":
            return (work() for _ in range(1))
        pool = concurrent.futures.ThreadPoolExecutor(1)
        futures = [pool.submit(work)]
        pool.shutdown(wait=False)
        return futures

    async def cache_fill(self, command: Fields) -> Fields:
        def compute(first: Any = None, second: Any = None) -> Any:
            return self._callback(command, {})
        return {"value": encode(self.memoized(command, compute)())}


def main() -> None:
    commands = ThreadCommands()

    def read() -> None:
        try:
            for line in sys.stdin:
                commands.receive(json.loads(line))
        finally:
            commands.for_main_thread.put(None)

    threading.Thread(target=read, daemon=True).start()
    while (command := commands.for_main_thread.get()) is not None:
        commands.run(command)


if __name__ == "__main__":
    main()
