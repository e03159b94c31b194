"""The program that the benchmark `applications` runs: application_jobs.py CASE JOBS

Callgrind ends a part of its counts at each call of getppid. The second part is the measurement."""

import dataclasses
import itertools
import os
import subprocess
import sys
import threading
import uuid

import rukun
from rukun.worker import Worker

#: An order with these lines has 20 kB.
LINES = [{"sku": f"sku-{number:06}", "title": "A blue mug with a white handle, 300 ml",
          "cents": 1200 + number, "is_gift": False} for number in range(200)]
WARM_UP = 40


def typed(case, topic):
    if case == "model":
        import pydantic
        line = pydantic.create_model("Line", sku=str, title=str, cents=int, is_gift=bool)
        order = pydantic.create_model("Order", lines=list[line])
    else:
        line = dataclasses.make_dataclass(
            "Line", [("sku", str), ("title", str), ("cents", int), ("is_gift", bool)])
        order = dataclasses.make_dataclass("Order", [("lines", list[line])])
    return rukun.Task(topic, order), order(lines=[line(**fields) for fields in LINES])


def start_counting():
    command = ["vgdb", f"--pid={os.getpid()}", "--max-invoke-ms=0", "instrumentation", "on"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as vgdb:
        while vgdb.poll() is None:  # Valgrind looks for commands only while the program runs.
            pass


def main(case, jobs):
    app, topic = Worker(rukun.Client(deadline=120), visibility=600), uuid.uuid4().hex
    queue, is_small = app.client.queue(topic), case in ("plain", "middleware")
    task, payload = typed(case, topic) if case in ("dataclass", "model") else (None, None)
    if case == "middleware":
        app.around(lambda job: (yield))

    @app.handler(task or topic)
    def handle(job):
        assert job.data
        if next(left) == 1:
            stop.set()

    start_counting()
    for count, is_measured in (WARM_UP, False), (jobs, True):
        left, stop = itertools.count(count, -1), threading.Event()
        for _ in range(count if is_small else 0):
            queue.publish("x" * 100)
        if is_measured:
            os.getppid()
        for _ in range(0 if is_small else count):
            task.publish(app.client, payload) if task else queue.publish({"lines": LINES})
        app.run(stop=stop)
    os.getppid()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
