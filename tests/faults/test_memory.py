"""Nodes whose memory is full: publishes are rejected, other requests go on, and a node that is
killed at that moment restarts within the same limit.

Waiting messages move to disk, so these tests fill the memory with messages in flight. Those may
take only half of it, and a cache that never evicts takes the rest."""

import itertools
import os
import shutil
import threading
import time

import pytest
from harness.rukun_cluster import SLOW, Cluster, wait_until
from harness.waiting import soak_seconds

pytestmark = [pytest.mark.skipif(not shutil.which("prlimit"), reason="no prlimit"),
              pytest.mark.embedded("the data is in Redis")]

BODY = "m" * 1000
DAY_MS = 86400_000
KEYS = itertools.count()


class Callers:
    """Threads that call until stop(). What went wrong stands in `wrong`."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.is_over = threading.Event()
        self.is_down = threading.Event()  # nodes are away on purpose: refusals are fine
        self.wrong = []
        self.counts = {"published": 0, "refused": 0, "locked": 0, "consumed": 0}
        self.threads = []

    def start(self, target, *arguments):
        thread = threading.Thread(target=self._run, args=(target, *arguments), daemon=True)
        thread.start()
        self.threads.append(thread)

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join(60 * SLOW)
            assert not thread.is_alive()

    def _run(self, target, *arguments):
        while not self.is_over.is_set():
            began, began_in_outage = time.monotonic(), self.is_down.is_set()
            try:
                target(*arguments)
            except (OSError, AssertionError) as error:
                # A request that was sent during the outage can reach its deadline after it.
                if not began_in_outage and not self.is_down.is_set():
                    took = time.monotonic() - began
                    self.wrong.append(f"{target.__name__} after {took:.1f} s: {error!r}"[:300])
                time.sleep(0.1)

    def _ask(self, number, path, **fields):
        node = list(self.cluster)[number % 3]
        answer = node.post(path, fields)
        if answer.status == 503 and self.is_down.is_set():
            time.sleep(0.05)
        return answer

    def produce(self, number):
        """Keeps its messages in flight, and goes on after each rejection."""
        answer = self._ask(
            number, "/queue/publish", topic=f"full{number}", messages=[{"data": BODY}] * 200
        )
        if answer.status == 507:
            assert answer["outcome"] == "not_done" and answer["retry_after_ms"] > 0
            self.counts["refused"] += 1
            time.sleep(0.02)
        else:
            assert answer.status == 200, answer
            self.counts["published"] += 200
            taken = self._ask(number, "/queue/consume", topic=f"full{number}", max=200,
                              visibility_ms=DAY_MS)
            assert taken.status in (200, 507), taken
            if taken.status == 507:
                stored = self._ask(number, "/cache/put", cache="ballast", key=str(next(KEYS)),
                                   value=BODY * 500)
                assert stored.status in (200, 507), stored

    def lock(self, number):
        name = f"lock{number}"
        answer = self._ask(number, "/lock/acquire", resource=name, owner=name)
        assert answer.status == 200, answer
        answer = self._ask(number + 1, "/lock/release", resource=name, owner=name)
        assert answer.status == 200, answer
        self.counts["locked"] += 1
        time.sleep(0.01)

    def consume(self, number):
        """Its backlog moves to disk when memory becomes short."""
        taken = self._ask(number, "/queue/consume", topic=f"waiting{number}")
        assert taken.status == 200, taken
        if taken["message"] is None:
            return
        answer = self._ask(number + 1, "/queue/ack", id=taken["id"])
        assert answer.status == 200, answer
        self.counts["consumed"] += 1
        time.sleep(0.01)


@pytest.mark.parametrize(
    "megabytes, seconds",
    [pytest.param(400, 5), pytest.param(600, int(soak_seconds(60)), marks=pytest.mark.slow)]
)
@pytest.mark.full
def test_a_full_memory_hurts_only_who_fills_it(megabytes, seconds):
    with Cluster(start=False) as cluster:
        for node in cluster:
            node.prefix = ["prlimit", f"--as={megabytes << 20}"]
        cluster.start()
        cluster.wait_ready()
        with cluster["n1"].connect() as rpc:
            rpc.call("cache.configure", cache="ballast", policy="none", bytes_max=1 << 30)
            for number in range(2 * (10 + seconds // 8)):  # A consumer takes under 100 per second.
                rpc.call("queue.publish", topic=f"waiting{number % 2}",
                         messages=[{"data": BODY}] * 1000)
        callers = Callers(cluster)
        for number in range(4):
            callers.start(callers.produce, number)
        end = time.monotonic() + 120 * SLOW
        while callers.counts["refused"] == 0:
            assert time.monotonic() < end and not callers.wrong, (callers.wrong, cluster.logs())
            time.sleep(0.05)
        for number in range(2):
            callers.start(callers.lock, number)
            callers.start(callers.consume, number)
        time.sleep(seconds)
        before = dict(callers.counts)
        callers.is_down.set()
        for node in cluster:
            assert node.is_running, node.log_text()[-500:]
            node.kill()
        cluster.start()
        cluster.wait_ready(timeout=60)
        time.sleep(1)
        callers.is_down.clear()
        time.sleep(min(seconds, 60))
        callers.stop()
        print(before, callers.counts, os.getloadavg())
        assert callers.wrong == [], cluster.logs()
        assert all(node.is_running for node in cluster)
        assert all(callers.counts[name] > before[name] > 0 for name in ("locked", "consumed"))
        for number in range(4):
            assert cluster["n1"].post("/queue/purge", {"topic": f"full{number}"}).status == 200
        publish = {"topic": "after", "data": 1}
        end = time.monotonic() + 20 * SLOW
        while cluster["n2"].post("/queue/publish", publish).status != 200:
            assert time.monotonic() < end, "room comes back"
            time.sleep(0.05)


def used(cluster):
    return max(node.metric("rukun_memory_used_bytes") for node in cluster)


def come_and_go(cluster, seconds, rate=1000):
    """So many clients a second: each takes a lock, gives it back, and is never seen again."""
    with cluster.leader().connect() as rpc:
        began, count, due = time.monotonic(), 0, 0
        while time.monotonic() - began < seconds:
            due = int((time.monotonic() - began) * rate)
            names = [f"c{os.getpid()}-{time.monotonic_ns()}" for _ in range(min(due - count, 500))]
            # A change of leader can reorder pipelined requests, so the releases come afterwards.
            for seq, method in enumerate(("lock.acquire", "lock.release"), 1):
                numbers = [rpc.send(method, resource=f"r{at}", owner=who, client=who, seq=seq)
                           for at, who in enumerate(names)]
                for number in numbers:
                    assert "busy" not in str(rpc.wait(number))
            count += len(names)
            time.sleep(0.01)
    return count


@pytest.mark.slow
def test_short_lived_clients_leave_nothing():
    """Records accumulate until the first ones expire. After that, memory use stays constant."""
    warm_up, seconds = 120, soak_seconds(120)
    with Cluster() as cluster:
        cluster.wait_ready()
        count = come_and_go(cluster, warm_up)
        early = used(cluster)
        count += come_and_go(cluster, seconds)
        late = used(cluster)
        print(f"{count} clients, {early / 1e6:.0f} MB, later {late / 1e6:.0f} MB")
        assert count > (warm_up + seconds) * 800
        assert late < early * 1.1


@pytest.mark.full
def test_caches_give_way_before_anybody_is_refused():
    """Three caches of the usual size, 64 MiB in each group, on a node that has less than one."""
    value, count = "v" * 120000, 600
    with Cluster(size=1, flags=["--memory-bytes", "68000000"]) as cluster:
        cluster.wait_ready()
        node = cluster["n1"]
        end = time.monotonic() + 60 * SLOW
        for number in range(count):
            call = {"cache": f"c{number % 3}", "key": f"k{number}", "value": value}
            while (answer := node.post("/cache/put", call)).status == 507:
                assert time.monotonic() < end, answer  # for a moment, where much comes at once
                time.sleep(0.05)
            assert answer.status == 200, answer
        stats = node.post("/cache/stats", {}).data
        assert stats["evicted"] > count / 10 and stats["entries"] > 50, stats
        last = node.post("/cache/get", {"cache": f"c{(count - 1) % 3}", "key": f"k{count - 1}"})
        assert last["found"]
        while (answer := node.post("/queue/publish", {"topic": "t", "data": 1})).status == 507:
            assert time.monotonic() < end, answer
            time.sleep(0.05)
        assert answer.status == 200, answer


@pytest.mark.parametrize("size, caches, value_size, backlog_mb", [
    (1, 2000, 20000, 0), (1, 1, 20000, 35),
    pytest.param(3, 1, 20000, 0, marks=pytest.mark.slow),
    pytest.param(1, 1, 100, 0, marks=pytest.mark.slow),
    pytest.param(3, 1, 500000, 0, marks=pytest.mark.slow)])
@pytest.mark.full
def test_a_burst_of_cache_writes_blocks_no_other_write(size, caches, value_size, backlog_mb):
    """One connection writes twice the memory limit, with 50 requests in flight."""
    limit, value = 96 << 20, "v" * value_size
    with Cluster(size=size, flags=["--memory-bytes", str(limit)]) as cluster:
        nodes = list(cluster.wait_ready())
        with nodes[0].connect() as burst, nodes[-1].connect() as other:
            for number in range(backlog_mb * 10):
                other.call("queue.publish", topic=f"backlog{number % 9}", data="m" * 100000)
                other.call("queue.consume", topic=f"backlog{number % 9}", visibility_ms=DAY_MS)
            for first in range(0, 2 * limit // (value_size + 300), 50):
                puts = [burst.send("cache.put", cache=f"c{n % caches}", key=f"k{n}", value=value)
                        for n in range(first, first + 50)]
                other.call("queue.publish", topic=f"t{first % 7}", data=1)
                other.call("lock.acquire", resource="r", owner="o")
                other.call("lock.release", resource="r", owner="o")
                other.call("cache.put", cache="other", key="k", value=first)
                for number in puts:
                    burst.wait(number)
        assert nodes[0].post("/cache/stats", {})["evicted"] > 0


@pytest.mark.full
def test_memory_goes_back_when_a_backlog_is_gone():
    """Also from the middle of the heap: what came between the messages stays."""
    with Cluster(size=1) as cluster:
        cluster.wait_ready()
        node = cluster["n1"]
        with node.connect() as rpc:
            for number in range(200):
                rpc.call("queue.publish", topic="backlog", messages=[{"data": BODY}] * 1000)
                rpc.call("queue.consume", topic="backlog", max=1000, visibility_ms=DAY_MS)
                rpc.call("cache.put", key=f"k{number}", value=str(number) * 2000)
            full = node.metric("process_resident_memory_bytes")
            assert full > 200e6
            rpc.call("queue.purge", topic="backlog")
            wait_until(lambda: node.metric("process_resident_memory_bytes") < full / 3, 30,
                       "memory goes back")
            for number in range(200):
                assert rpc.call("cache.get", key=f"k{number}")["value"] == str(number) * 2000
