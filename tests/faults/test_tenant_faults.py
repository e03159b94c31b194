"""Plans, pauses and debounce under kills and pauses of nodes.
RUKUN_SECONDS and RUKUN_SEED set the length and the faults."""

import collections
import contextlib
import http.client
import itertools
import os
import random
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import faults
from harness.rukun_cluster import SPREAD, wait_until
from harness.waiting import soak_seconds

pytestmark = pytest.mark.nightly

RATE, PERIOD_MS = 5, 2000
DOCUMENTS, BURSTS, EDITS = 3, 10, 6


class Application:
    def __init__(self, fresh, topic):
        self.cluster = fresh(flags=["--groups", "3", *SPREAD]).wait_ready()
        self.cluster.wait_version()
        self.topic, self.is_over = topic, threading.Event()

    def call(self, verb, **fields):
        """Repeats the request until its outcome is known. Returns None if it was rejected."""
        headers = {"Idempotency-Key": uuid.uuid4().hex}

        def attempt():
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = random.choice(self.cluster.nodes).post(
                    f"/queue/{verb}", {"topic": self.topic, **fields}, timeout=1, headers=headers)
                if answer.status == 200:
                    return [answer.data]
                return answer.status < 500 and not answer.data["retryable"] and [None]
            return None
        return wait_until(attempt, 60, f"queue.{verb}")[0]

    def run(self, producers, consumers, until=lambda: True):
        """Producers end with the faults, and consumers when only paused jobs are left."""
        is_drained = threading.Event()

        def repeat(step):
            while not is_drained.is_set():
                step()

        with ThreadPoolExecutor(len(producers) + len(consumers)) as pool:
            producing = [pool.submit(one) for one in producers]
            consuming = [pool.submit(repeat, one) for one in consumers]
            try:
                faults.Run(self.cluster, int(os.environ.get("RUKUN_SEED", "1"))).repeat(
                    soak_seconds(20), faults.kill_leader, faults.pause_leader, faults.kill_all,
                    faults.pause_majority, faults.hand_over, until=until)
                self.is_over.set()
                for one in producing:
                    one.result()
                wait_until(lambda: any(one.done() for one in consuming) or self.is_drained(), 120)
            finally:
                self.is_over.set()
                is_drained.set()
        for one in consuming:
            one.result()

    def is_drained(self):
        return all(line["tenant"] in ("paused", "limited")
                   for line in self.call("tenants")["tenants"])


def test_rates_and_pauses_hold(fresh):
    app = Application(fresh, "hooks")
    app.call("plan", tenant="limited", rate_max=RATE, rate_period_ms=PERIOD_MS)
    app.call("pause", tenant="paused")
    app.call("pause", group="stopped")
    published, delivered, limited = set(), set(), {}

    def produce():
        for number in itertools.count():
            if app.is_over.wait(0.02):
                return
            assert app.call("publish", messages=[
                *({"data": number, "tenant": name} for name in ("limited", "paused", "free")),
                {"data": number, "tenant": "limited", "group": "stopped"}])
            published.add(number)
            if number % 10 == 0:
                app.call("plan", tenant="limited", rate_max=RATE, rate_period_ms=PERIOD_MS)

    def consume():
        began = time.monotonic()
        for job in app.call("consume", max=10, wait_ms=200, visibility_ms=3000)["messages"]:
            assert job["tenant"] != "paused" and "group" not in job, job
            if job["tenant"] == "free":
                delivered.add(job["message"])
            else:
                limited[job["id"]] = began, time.monotonic()
            app.call("ack", id=job["id"])

    app.run([produce], [consume] * 3, until=lambda: len(published) >= 100)
    assert delivered == published and len(published) >= 100
    assert app.call("tenants", tenant="paused")["tenants"][0]["ready"] == len(published)
    # Each delivery happened at some time in its interval.
    intervals = list(limited.values())
    for (first, _), (_, last) in itertools.product(intervals, repeat=2):
        count = sum(first <= began and ended <= last for began, ended in intervals)
        assert count <= RATE * (max(last - first, 0) * 1000 / PERIOD_MS + 1) + 0.1
    print(f"figures: {len(delivered)} free and {len(intervals)} limited deliveries")
    assert len(intervals) >= 3 * RATE


def test_the_last_edit_is_delivered_last_and_alone(fresh):
    app = Application(fresh, "index")
    # Only a delivery whose response was lost times out. Handlers are much shorter.
    app.call("configure", visibility_ms=6000, deliveries_max=0)
    runs, running, lock = collections.defaultdict(list), set(), threading.Lock()

    def edit(document):
        unique = {"key": document, "replace": True, "delay_max_ms": 1000}
        for revision in range(BURSTS * EDITS):
            assert app.call("publish", data=[document, revision], delay_ms=150, unique=unique)
            if revision % EDITS == EDITS - 1:
                app.is_over.wait(random.uniform(0.1, soak_seconds(20) / BURSTS))

    def index():
        job = app.call("consume", wait_ms=200)
        if job["message"] is None:
            return
        document, revision = job["message"]
        with lock:
            assert document not in running, f"two deliveries of {document} overlap"
            running.add(document)
            runs[document].append(revision)
        time.sleep(random.uniform(0, 0.3))
        with lock:
            running.remove(document)
        app.call("ack", id=job["id"])

    documents = [f"doc-{number}" for number in range(DOCUMENTS)]
    app.run([lambda name=name: edit(name) for name in documents], [index] * 3)
    print(f"figures: {sum(map(len, runs.values()))} runs for {DOCUMENTS * BURSTS} bursts")
    for document in documents:
        assert runs[document] == sorted(runs[document]) and runs[document][-1] == BURSTS * EDITS - 1
        assert len(runs[document]) < BURSTS * EDITS / 2
