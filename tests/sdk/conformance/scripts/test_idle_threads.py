"""Which idle threads of a C worker are woken."""

import pathlib
import re
import statistics

import pytest
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("worker", "thread_pools")
THREADS = 20


def wake_ups(pid):
    """By thread. A thread that is woken goes to sleep once more."""
    return {task.name: int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)",
                                     (task / "status").read_text())[1])
            for task in pathlib.Path(f"/proc/{pid}/task").iterdir()}


def test_a_poll_does_not_wake_the_threads_that_it_has_no_job_for(sdk):
    script, polls = Worker(sdk, concurrency=THREADS), 200
    poll = script.poll(THREADS)
    before = wake_ups(script.client.process.pid)
    for _ in range(polls):
        poll.reply(messages=[])
        poll = script.poll(THREADS)
    after = wake_ups(script.client.process.pid)
    assert statistics.median(after[task] - before.get(task, 0) for task in after) < polls / 2


def test_each_job_gets_a_thread_and_another_thread_polls(sdk):
    script, names = Worker(sdk, concurrency=THREADS), []
    poll = script.poll(THREADS)
    for count in 1, 2, 5:
        batch = [f"job{len(names) + number}" for number in range(count)]
        poll.reply(messages=[script.job(name) for name in batch])
        script.starts(*batch)
        names += batch
        poll = script.expect("queue.consume", max=THREADS - len(names))
    for name in names:
        script.completes(name)
