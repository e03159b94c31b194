"""Debounced parents with job sets, under kills of workers and nodes.

RUKUN_SECONDS and RUKUN_SEED set the length and the faults. With RUKUN_TEST_OTHER_SDK, a
PYTHONPATH, every second worker uses that SDK."""

import collections
import os
import pathlib
import random
import subprocess
import sys

import pytest
from faults.test_tenant_faults import Application

pytestmark = pytest.mark.nightly

DOCUMENTS, WORKERS = [f"doc-{number}" for number in range(6)], 3


class Pipeline(Application):
    def __init__(self, fresh, index):
        super().__init__(fresh, "documents")
        self.index, self.accepted, self.kills = index, {}, 0
        for topic in "documents", "pages":
            self.call("configure", topic=topic, deliveries_max=0)
        self.workers = [self.start_worker(number) for number in range(WORKERS)]

    def start_worker(self, number):
        environment = os.environ | {"RUKUN_ENDPOINTS": ",".join(node.rpc for node in self.cluster)}
        if number % 2 == 1 and "RUKUN_TEST_OTHER_SDK" in environment:
            environment["PYTHONPATH"] = environment["RUKUN_TEST_OTHER_SDK"]
            environment.pop("LD_LIBRARY_PATH", None)
        program = pathlib.Path(__file__).with_name("pipeline_worker.py")
        return subprocess.Popen([sys.executable, "-P", program, self.index], env=environment)

    def kill_workers(self):
        while not self.is_over.wait(random.uniform(0.5, 2)):
            number = random.randrange(WORKERS)
            assert self.workers[number].poll() is None
            self.workers[number].kill()
            self.workers[number].wait()
            self.workers[number] = self.start_worker(number)
            self.kills += 1

    def edit(self, document):
        revision = 0
        while not self.is_over.wait(random.uniform(0, 0.6)):
            revision += 1
            assert self.call("publish", data=[document, revision],
                             unique={"key": document, "replace": True})
            self.accepted[document] = revision

    def is_drained(self):
        return not self.call("peek")["messages"]


def test_each_document_ends_with_its_last_text(fresh, tmp_path):
    pipeline = Pipeline(fresh, tmp_path / "index")
    try:
        pipeline.run([pipeline.kill_workers,
                      *(lambda name=name: pipeline.edit(name) for name in DOCUMENTS)], [])
    finally:
        for worker in pipeline.workers:
            worker.kill()
            worker.wait()
    indexed = collections.defaultdict(list)
    for line in pipeline.index.read_text().splitlines():
        document, revision = line.split()
        indexed[document].append(int(revision))
    print(f"figures: {sum(map(len, indexed.values()))} runs for "
          f"{sum(pipeline.accepted.values())} edits, {pipeline.kills} workers killed")
    assert {name: revisions[-1] for name, revisions in indexed.items()} == pipeline.accepted
    assert pipeline.kills > 0 and pipeline.call("info")["dead"] == 0
