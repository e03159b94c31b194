"""Under kills and pauses, no default read returns an entry whose tag was invalidated.
RUKUN_SECONDS and RUKUN_SEED set the length and the faults."""

import collections
import contextlib
import http.client
import os
import random
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import faults
from harness.rukun_cluster import SPREAD, wait_until
from harness.waiting import soak_seconds

RECORDS = "abc"
#: Each page shows two records, and has their names as tags.
PAGES = [one + other for one in RECORDS for other in RECORDS if one != other]
HOUR = 3600_000


class Site:
    """A database of revisions, and the cached pages that show them."""

    def __init__(self, cluster):
        self.cluster, self.is_over = cluster, threading.Event()
        self.revisions = dict.fromkeys(RECORDS, 0)
        #: The revisions whose invalidation was acknowledged. No read may return an older one.
        self.floors = dict.fromkeys(RECORDS, 0)
        self.counts = collections.Counter()

    def attempt(self, verb, fields, headers=None):
        with contextlib.suppress(OSError, http.client.HTTPException):
            answer = random.choice(self.cluster.nodes).post(
                "/cache/" + verb, fields, timeout=1, headers=headers)
            return answer.data if answer.status == 200 else None
        return None

    def complete(self, verb, **fields):
        headers = {"Idempotency-Key": uuid.uuid4().hex}
        wait_until(lambda: self.attempt(verb, fields, headers), 60, f"cache.{verb}")

    def write(self, record):
        while not self.is_over.wait(0.03):
            value = {record: self.revisions[record]}
            self.complete("put", entries=[
                {"key": f"{record}/{n}", "value": value, "ttl_ms": HOUR, "tags": [record]}
                for n in range(4)])
            self.is_over.wait(0.03)
            self.revisions[record] += 1
            self.complete("invalidate", tags=[record])
            self.floors[record] = self.revisions[record]

    def check(self, entry, floors, kind):
        if entry.get("found"):
            self.counts[kind] += 1
            assert all(revision >= floors[record] for record, revision in entry["value"].items()), \
                (entry, floors)

    def read(self):
        keys = [f"{record}/{n}" for record in RECORDS for n in range(4)]
        while not self.is_over.is_set():
            floors, page = dict(self.floors), random.choice(PAGES)
            for entry in (self.attempt("get", {"keys": keys}) or {}).get("entries", []):
                self.check(entry, floors, "hits of batches")
            floors = dict(self.floors)
            entry = self.attempt("get", {"key": page, "fill_ms": 1000}) or {}
            self.check(entry, floors, "hits of fills")
            if "fill_token" in entry:
                value = {record: self.revisions[record] for record in page}
                self.is_over.wait(random.uniform(0, 0.02))
                self.attempt("put", {"key": page, "value": value, "ttl_ms": HOUR,
                                     "tags": list(page), "fill_token": entry["fill_token"]})
                # On a busy machine, the page is invalidated again before a random read finds it.
                floors = dict(self.floors)
                self.check(self.attempt("get", {"key": page}) or {}, floors, "hits of fills")

    def has_checked_enough(self):
        return min(self.floors.values()) >= 10 and min(
            self.counts["hits of batches"], self.counts["hits of fills"]) >= 20


@pytest.mark.nightly
def test_no_read_returns_an_invalidated_entry(fresh):
    site = Site(fresh(flags=["--groups", "3", *SPREAD]).wait_ready())
    site.cluster.wait_version()
    with ThreadPoolExecutor(len(RECORDS) + 3) as pool:
        clients = [*(pool.submit(site.write, record) for record in RECORDS),
                   *(pool.submit(site.read) for _ in range(3))]
        try:
            faults.Run(site.cluster, int(os.environ.get("RUKUN_SEED", "1"))).repeat(
                soak_seconds(20), faults.kill_leader, faults.pause_leader, faults.kill_all,
                faults.pause_majority, faults.hand_over, until=site.has_checked_enough)
        finally:
            site.is_over.set()
    for client in clients:
        client.result()
    print(f"figures: {site.counts}; invalidations: {site.floors}")
    assert site.has_checked_enough()
