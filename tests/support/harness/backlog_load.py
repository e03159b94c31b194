"""Publishes and drains large backlogs, for the backlog tests and `./dev bench backlog`.

    backlog = Backlog("jobs")
    with leader(cluster).connect() as rpc:
        backlog.publish(rpc, 1_000_000)
        backlog.drain(rpc)

A body is a function of its producer and its number, so a drain verifies every byte and the order
without storing anything. Requests carry request IDs, as those of the client libraries do.
"""

import collections
import os
import pathlib
import random
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from harness.rukun_cluster import SLOW, Cluster, Node, Rpc, RpcError, wait_until

NOISE = random.Random(1).randbytes(4 << 20)
RETRY_SECONDS = 60
Fields = dict[str, Any]


def body(number: int, size: int = 1024, producer: int = 0) -> bytes:
    """Incompressible, and different for each message."""
    start = (number * 7919 + producer * 104729) % (len(NOISE) - size)
    return (number << 8 | producer).to_bytes(8, "big") + NOISE[start:start + size - 8]


class Caller:
    """One request at a time on a shared connection, retried as the client libraries do.

    The cluster keeps each client's last response, so callers are reused across connections."""

    rpc: Rpc

    def __init__(self, retries: collections.Counter[str]) -> None:
        self.retries = retries
        self.client, self.seq = uuid.uuid4().hex, 0
        self.method = ""
        self.fields: Fields = {}
        self.pending = 0

    def send(self, rpc: Rpc, method: str, **fields: Any) -> None:
        self.seq += 1
        self.rpc, self.method = rpc, method
        self.fields = fields | {"client": self.client, "seq": self.seq,
                                "first_unanswered": self.seq}
        self.pending = self.rpc.send(method, **self.fields)

    def wait(self) -> Fields:
        """The result of the pending request. Empty if there is none."""
        end = time.monotonic() + RETRY_SECONDS * SLOW
        while self.pending:
            try:
                result: Fields = self.rpc.wait(self.pending)
                self.pending = 0
                return result
            except RpcError as error:
                if not error.problem.get("retryable") or time.monotonic() > end:
                    raise
                self.retries[error.code] += 1
                time.sleep(error.problem.get("retry_after_ms", 50) / 1000)
                self.pending = self.rpc.send(self.method, **self.fields)
        return {}


class Backlog:
    """One topic with several producers. Each has one batch in flight, so its order is defined."""

    def __init__(self, topic: str, size: int = 1024, batch: int = 100, producers: int = 4) -> None:
        self.topic, self.size, self.batch = topic, size, batch
        self.published, self.consumed = [0] * producers, [0] * producers
        self.retries: collections.Counter[str] = collections.Counter()  # by error code
        self.consumer, self.acker, *self.producers = (
            Caller(self.retries) for _ in range(2 + producers))

    def __len__(self) -> int:
        return sum(self.published) - sum(self.consumed)

    def publish(self, rpc: Rpc, count: int,
                options: Callable[[int], Fields] | None = None) -> None:
        """`options` returns more fields for a message, given the count of all before it."""
        callers = self.producers
        for turn, done in enumerate(range(0, count, self.batch)):
            producer = turn % len(callers)
            first, more = self.published[producer], min(self.batch, count - done)
            messages = [{"data": body(number, self.size, producer)}
                        for number in range(first, first + more)]
            if options:
                for number, message in enumerate(messages, sum(self.published)):
                    message.update(options(number))
            callers[producer].wait()
            callers[producer].send(rpc, "queue.publish", topic=self.topic, messages=messages)
            self.published[producer] += more
        for caller in callers:
            caller.wait()

    def check(self, message: Fields) -> None:
        data = message["message"]
        producer = data[7]
        number = self.consumed[producer]
        if data != body(number, self.size, producer) or message["attempt"] != 1:
            raise AssertionError(
                f"expected message {number} of producer {producer}, but received attempt "
                f"{message['attempt']} of {int.from_bytes(data[:7], 'big')} ({len(data)} bytes)")
        self.consumed[producer] += 1

    def drain(self, rpc: Rpc, count: int | None = None,
              should_stop: Callable[[], bool] = lambda: False) -> int:
        """Consumes, verifies and acks `count` messages, by default all. Returns how many.

        One consume is in flight, which defines the order. The ack of a batch overlaps the next."""
        consumer, acker = self.consumer, self.acker
        count, done = min(len(self), len(self) if count is None else count), 0

        def ask() -> None:
            if done < count and not should_stop():
                consumer.send(rpc, "queue.consume", topic=self.topic, visibility_ms=3600_000,
                              max=min(4 * self.batch, 1000, count - done))

        ask()
        while consumer.pending:
            messages = consumer.wait()["messages"]
            assert messages, f"{self.topic} is empty, but {len(self)} messages are missing"
            done += len(messages)
            ask()
            assert acker.wait().get("ack", True)
            acker.send(rpc, "queue.ack", ids=[message["id"] for message in messages])
            for message in messages:
                self.check(message)
        assert acker.wait().get("ack", True)
        return done


def leader(cluster: Cluster) -> Node:
    """Waits until one node leads all groups."""
    def leads(node: Node) -> bool:
        return all(group["role"] == "leader" for group in node.raft()["groups"])

    cluster.wait_ready(timeout=120)
    return wait_until(lambda: next(filter(leads, cluster.running()), None), 60, "one leader")


def segments(node: Node) -> list[pathlib.Path]:
    """The segment files, by group and then from the oldest to the newest."""
    paths = [pathlib.Path(directory, name) for directory, _, names in os.walk(node.data / "backlog")
             for name in names if name.endswith(".seg")]
    return sorted(paths)


def _sizes(directory: pathlib.Path) -> Iterator[int]:
    for parent, _, names in os.walk(directory):
        for name in names:
            try:
                yield os.stat(os.path.join(parent, name)).st_blocks * 512
            except FileNotFoundError:
                pass


def disk_bytes(directory: pathlib.Path) -> int:
    return sum(_sizes(directory))


def resident_bytes(pid: int, field: str = "VmRSS") -> int:
    """VmHWM is the peak."""
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) << 10 for line in lines if line.startswith(field))


def drop_page_cache(directory: pathlib.Path) -> None:
    """Evicts the files below the directory from the page cache, except for dirty pages."""
    for parent, _, names in os.walk(directory):
        for name in names:
            try:
                with open(os.path.join(parent, name), "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            except FileNotFoundError:
                pass
