"""Workers in all languages share one lock and one queue while nodes fail and workers pause."""

import concurrent.futures
import itertools
import signal
import time
from collections.abc import Iterator

from harness import history
import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import Command, Fields, SdkError
from harness.conformance.sdk import Client, Lock, Sdk, scaled

LOSSES = ("lost", "not_owner", "session_expired")


@pytest.fixture(scope="module")
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    with Deployment(certificates, can_partition=True) as nodes:
        yield nodes


class Run:
    """What the workers have in common."""

    def __init__(self, sdk: Sdk):
        self.name = sdk.name("shared")
        self.recorder = history.Recorder()
        self.published: list[str] = []
        self.handled: list[str] = []
        sdk.admin("queue.configure", topic=self.name, retry_ms=1, deliveries_max=0)
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.faults = pool.submit(self._inject_faults, sdk)
        pool.shutdown(wait=False)

    def _inject_faults(self, sdk: Sdk) -> None:
        def wait_for_progress() -> None:
            target = len(self.handled) + 20
            sdk.wait(lambda: len(self.handled) >= target, "the workers make progress")

        deployment = sdk.deployment
        for fault in (deployment.kill, deployment.freeze, deployment.partition):
            wait_for_progress()
            fault(deployment.lock_leader())
            wait_for_progress()
            deployment.heal()


class Worker:
    """The application code of one SDK: each job writes to a fenced key under the common lock."""

    def __init__(self, sdk: Sdk, run: Run, pauses: int):
        self.sdk = sdk
        self.run = run
        self.client: Client = sdk.connect(process=sdk.spawn(), session_ttl_ms=scaled(2000))
        self.command: Command = self.client.start("queue.run", topic=run.name, concurrency=1,
                                                  visibility_ms=scaled(3000))
        self.pauses = pauses
        self.count = 0

    def handle_next(self) -> None:
        job = self.command.poll_event(0.05)
        if job is None:
            return
        while not self._write(job):
            pass
        self.run.handled.append(job["data"])
        self.count += 1
        self.command.control("resume", job=job["id"])

    def _write(self, job: Fields) -> bool:
        """Returns False if the lock was lost first."""
        start = time.monotonic_ns()
        try:
            lock = Lock(self.client.start("lock.acquire", name=self.run.name))
        except SdkError as error:
            assert error.code in LOSSES, error
            return False
        granted = time.monotonic_ns()
        self._record(lock, "acquire", start, granted, lease_from=granted, lease_ms=lock.left_ms)
        if self.pauses and self.count:
            self._pause(lock)
        try:
            self.client.do("cache.put", cache=self.run.name, key="last", value=job["data"],
                           fence=lock.fence)
            return True
        except SdkError as error:
            assert error.code == "stale_fence" and not lock.is_held, error
            return False
        finally:
            self._record(lock, "release", time.monotonic_ns(), time.monotonic_ns())
            try:
                lock.release()
            except SdkError as error:
                assert error.code in LOSSES, error

    def _pause(self, lock: Lock) -> None:
        self.pauses -= 1
        self.client.process.signal(signal.SIGSTOP)
        self.sdk.wait(lambda: lock.fence not in self.sdk.holders(self.run.name), "the expiry")
        self.client.process.signal(signal.SIGCONT)
        assert not lock.is_held

    def _record(self, lock: Lock, what: str, start: int, end: int, **more: int) -> None:
        """Records for how long the SDK claims that the lock is safe."""
        self.run.recorder.add(type="lock", f=what, res=self.run.name, out="ok", start=start,
                              end=end, client=self.sdk.driver.name, token=lock.fence,
                              owner=f"{self.sdk.driver.name}/{lock.owner}", **more)


@pytest.mark.needs("worker", "sessions")
@pytest.mark.parametrize("pauses", [0, pytest.param(1, marks=pytest.mark.slow)])
def test_one_lock_and_one_queue(sdk: Sdk, pauses: int) -> None:
    run = sdk.together(lambda: Run(sdk))
    worker, numbers = Worker(sdk, run, pauses), itertools.count()
    while not run.faults.done() or worker.pauses or not worker.count:
        message = f"{sdk.driver.name}-{next(numbers)}"
        worker.client.publish(run.name, message)
        run.published.append(message)
        worker.handle_next()
    run.faults.result()
    sdk.together(lambda: None)  # nothing is published after this

    def is_drained() -> bool:
        worker.handle_next()
        stats = sdk.admin("queue.stats", topic=run.name)
        return bool(stats["ready"] + stats["delayed"] + stats["in_flight"] == 0)
    sdk.wait(is_drained, "the queue is empty")
    worker.command.control("stop")
    worker.command.result()

    sdk.together(lambda: None)
    assert history.check_locks(run.recorder.lines) == []
    assert set(run.handled) == set(run.published)
    sdk.wait_for_stats(run.name, published=len(run.published), acked=len(run.published))
