"""Threads share one client. tests/deploy/newest/run repeats these tests without a GIL."""

import collections
import subprocess
import sys
import sysconfig
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
from harness.paths import script_environment
from harness.rukun_cluster import Cluster

THREADS, ROUNDS = 8, 25


@pytest.fixture(scope="module")
def client() -> Iterator[rukun.Client]:
    with Cluster(size=1) as cluster, rukun.Client(cluster.wait_ready().nodes[0].rpc) as made:
        yield made


def in_threads(work: Callable[[int], object]) -> None:
    start = threading.Barrier(THREADS)

    def repeat(thread: int) -> None:
        start.wait()
        for number in range(thread * ROUNDS, (thread + 1) * ROUNDS):
            work(number)

    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(repeat, range(THREADS)))


@pytest.mark.skipif(not sysconfig.get_config_var("Py_GIL_DISABLED"), reason="Python has a GIL")
def test_the_import_leaves_the_gil_off() -> None:
    program = "import rukun, rukun.aio, sys; print(sys._is_gil_enabled())"
    assert subprocess.check_output([sys.executable, "-W", "error", "-c", program], text=True,
                                   env=script_environment()) == "False\n"


def test_a_shared_lock_object_excludes_threads(client: rukun.Client) -> None:
    lock, cache = client.lock("counter"), client.cache("locked")

    def increment(_: int) -> None:
        with lock:
            cache.put("count", cache.get("count", 0) + 1, fence=lock.fence)

    in_threads(increment)
    assert cache.get("count") == THREADS * ROUNDS


def test_each_message_keeps_its_own_headers_and_runs_once(client: rukun.Client) -> None:
    queue, stop = client.queue("threads"), threading.Event()
    in_threads(lambda number: queue.publish({"n": number}, headers={"n": str(number)}))
    handled: collections.deque[tuple[int, int]] = collections.deque()

    def handle(job: rukun.Job) -> None:
        handled.append((job.data["n"], int(job.headers["n"])))
        if len(handled) >= THREADS * ROUNDS:
            stop.set()

    queue.run(handle, concurrency=THREADS, stop=stop)
    assert sorted(handled) == [(number, number) for number in range(THREADS * ROUNDS)]
    assert queue.take(wait=0) == []


def test_each_thread_reads_its_writes_from_a_shared_near_cache(client: rukun.Client) -> None:
    cache = client.cache("near", near=True)
    keys = [f"thread {thread}" for thread in range(THREADS)]

    def write_and_read(number: int) -> None:
        key, value = keys[number // ROUNDS], {"numbers": [number] * 20}
        cache.put(key, value)
        for _ in range(20):
            assert cache.get(key) == cache.get_many(keys)[key] == value

    in_threads(write_and_read)
