"""How often a Python worker checks the job set of a waiting job."""

import threading

import rukun
from harness.rukun_cluster import wait_until
from rukun.queues._attempts import nesting
from test_python_memoize import endpoint, name  # noqa: F401


def test_a_rerun_keeps_the_long_intervals(endpoint, name, monkeypatch):  # noqa: F811
    waiters, stop = [], threading.Event()
    monkeypatch.setattr(nesting.Waker, "add", lambda _, waiter: waiters.append(waiter))
    monkeypatch.setattr(nesting, "age_seconds", lambda info: 1000.0)
    with rukun.Client(endpoint, deadline=60) as client:
        parents, rows = client.queue(name), client.queue(name + "-rows").jobset("set")
        rows.submit([1])
        message = parents.publish(1)
        worker = threading.Thread(
            target=lambda: parents.run(lambda job: job.wait_for(rows), stop=stop))
        worker.start()
        try:
            wait_until(lambda: waiters)
            parents.redrive(ids=[message])
            wait_until(lambda: len(waiters) == 2)
        finally:
            stop.set()
            worker.join()
        first, rerun = waiters
        assert first.since - rerun.since > 900
        assert not nesting._has_ended(rerun)
        assert rerun.check_at >= rerun.since + 1000 + 5
