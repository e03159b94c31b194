"""SDK traffic on one shard of a Redis Cluster, which checks every response."""

import binascii
import collections
import contextlib
import itertools
import threading
from collections.abc import Container

import rukun
from harness.redis_server import Cluster, wait_until
from rukun.worker import Worker

BACKLOG = 3


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % Cluster.SLOTS


def name_in(slots: Container[int], stem: str) -> str:
    """The name of a topic or cache key in one of the slots."""
    names = (f"{stem}-{number}" for number in itertools.count())
    return next(name for name in names if slot_of(name) in slots)


class Traffic:
    """Any error, loss or repetition counts as a failure. The traffic continues after it."""

    def __init__(self, client: rukun.Client, slots: Container[int], stem: str) -> None:
        self.client, self.slots, self.stem = client, slots, stem
        self.queue, self.copies = (client.queue(self._name(kind)) for kind in ("jobs", "copies"))
        self.topics = [self._name("jobs")]
        self.waiting: collections.deque[int] = collections.deque()
        self.steps = 0
        self.failures: list[Exception] = []
        self.is_stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _name(self, kind: str) -> str:
        return name_in(self.slots, f"{self.stem}-{kind}")

    @staticmethod
    def _take(queue: rukun.Queue, expected: int) -> None:
        [job] = queue.take(wait=20, visibility=600)
        assert job.data == expected
        job.ack()

    def _step(self, number: int) -> None:
        self.queue.publish(number, group="g")
        self.waiting.append(number)
        if len(self.waiting) > BACKLOG:
            self._take(self.queue, self.waiting.popleft())

        cache = self.client.cache()
        assert cache.add(self._name("counter")) == number + 1
        assert cache.get(self._name("value")) == (number or None)
        cache.put(self._name("value"), number + 1)

        if number % 4 == 0:
            self.topics.append(self._name(f"new{number}"))
            source = self.client.queue(self.topics[-1])
            if number % 8 == 0:
                source.subscribe(self._name("copies"))
            source.publish(number)
            self._take(source if number % 8 else self.copies, number)

    def _run(self) -> None:
        while not self.is_stopping.wait(0.1):
            try:
                self._step(self.steps)
                self.steps += 1
            except Exception as error:
                self.failures.append(error)

    def reach(self, steps: int) -> None:
        wait_until(lambda: self.failures or self.steps >= steps, 90, f"{self.stem} proceeds")
        if self.failures:
            raise self.failures[0]

    def close(self) -> None:
        self.is_stopping.set()
        self.thread.join()

    def finish(self) -> None:
        self.close()
        self.reach(0)
        while self.waiting:
            self._take(self.queue, self.waiting.popleft())
        stats = self.client.call("queue.stats", topic=self._name("jobs"))
        assert (stats["published"], stats["acked"], stats["dead"]) == (self.steps, self.steps, 0)
        assert self.copies.take() == []


def proceed(traffics: list[Traffic], steps: int = 9) -> None:
    """Waits until each has sent every kind of request again."""
    for traffic, goal in [(one, one.steps + steps) for one in traffics]:
        traffic.reach(goal)


class Jobs:
    """One worker for a topic on each shard. A job has a single delivery, so any that is lost on its
    way to the handler never runs."""

    def __init__(self, client: rukun.Client, shards: list[range], stem: str) -> None:
        self.client = client
        self.topics = {shard: name_in(shard, stem) for shard in shards}
        self.added = dict.fromkeys(shards, 0)
        self.runs: dict[str, set[int]] = {topic: set() for topic in self.topics.values()}
        self.is_stopping = threading.Event()
        worker = Worker(client=client)
        for topic in self.topics.values():
            client.call("queue.configure", topic=topic, deliveries_max=1)
            worker.handler(topic)(lambda job: self.runs[job.topic].add(job.data))
        self.thread = threading.Thread(target=worker.run, kwargs={"stop": self.is_stopping},
                                       daemon=True)

    def start(self) -> None:
        self.thread.start()

    def add(self, shard: range, count: int) -> None:
        first, self.added[shard] = self.added[shard], self.added[shard] + count
        self.client.queue(self.topics[shard]).publish_many(list(range(first, first + count)))

    def wait_for(self, shards: list[range]) -> None:
        """A worker that waits for each WAIT of another shard runs about two jobs per second."""
        wait_until(lambda: all(len(self.runs[self.topics[shard]]) == self.added[shard]
                               for shard in shards), 45, f"all jobs of {shards} have run")

    def close(self) -> None:
        self.is_stopping.set()
        if self.thread.is_alive():
            self.thread.join()


class Locks:
    """Holds one lock throughout, and takes another again and again."""

    def __init__(self, client: rukun.Client, name: str) -> None:
        self.client, self.name = client, name
        self.held = client.lock(f"{name}-held")
        self.held.acquire()
        self.fences: list[int] = []
        self.is_stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self) -> None:
        while not self.is_stopping.wait(0.05):
            with contextlib.suppress(rukun.Error), self.client.lock(self.name, wait=5) as lock:
                self.fences.append(lock.fence)

    def proceed(self) -> None:
        goal = len(self.fences) + 10
        wait_until(lambda: len(self.fences) >= goal, what="locks are granted")
        fences = list(self.fences)
        assert fences == sorted(set(fences))
        self.held.check()

    def close(self) -> None:
        self.is_stopping.set()
        self.thread.join()
        self.held.release()
