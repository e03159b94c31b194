"""The scheduler of the Python workers, with a fake clock and no I/O."""

import itertools
import math
from typing import Any

import pytest
import rukun
from rukun._connection import waits
from rukun.queues._attempts import requests
from rukun.queues._attempts.base_job import BaseJob
from rukun.queues._running.limits import Limits
from rukun.queues._running.scheduler import Fetch, Requeue, Scheduler, Send, Start, Steps, Wait

NUMBERS = itertools.count()


def job(**attributes: Any) -> BaseJob:
    number = next(NUMBERS)
    made = BaseJob(None, f"d{number}", f"m{number}", 1, b"", 0, 0, topic="a")
    vars(made).update(attributes)
    return made


def postponed(which: BaseJob, delay_ms: int) -> Send:
    return Send(which, requests.postponement(which, delay_ms / 1000))


def advance(steps: Steps[Any], outcome: Any = None) -> Any:
    """The next step, or the result."""
    try:
        return steps.send(outcome)
    except StopIteration as end:
        return end.value


class Worker:
    """Serves the topics "a" and "b". `step` is what its dispatcher has asked for last."""

    def __init__(self, concurrency: int):
        self.now = 0.0
        self.scheduler = Scheduler(dict.fromkeys("ab", Limits()), concurrency, lambda: None,
                                   lambda: self.now)
        self._steps = self.scheduler.dispatch()
        self.step = advance(self._steps)

    def go(self, outcome: Any = None, after: float = 0) -> Any:
        """Continues the dispatcher, and starts the handlers that it asks for."""
        self.now += after
        self.step = advance(self._steps, outcome)
        while isinstance(self.step, Start):
            assert all(advance(self.scheduler.admit(each)) is True for each in self.step.jobs)
            self.step = advance(self._steps)
        return self.step

    def time_out(self, *jobs: BaseJob) -> None:
        for each in jobs:
            self.scheduler.abandon(each)
            self.scheduler.finish(each)


def test_it_fetches_only_for_free_slots() -> None:
    worker, first = Worker(3), job()
    assert worker.go([first]) == Fetch(set(), 2, math.inf)
    assert worker.go([job(), job()]) == Wait(None)
    worker.scheduler.finish(first)
    assert worker.go() == Fetch(set(), 1, math.inf)


def test_it_backs_off_after_errors_other_than_an_outage() -> None:
    worker, pauses = Worker(1), []
    for error in *[rukun.Forbidden()] * 8, rukun.Unavailable():
        pauses.append(worker.go(error).seconds)
        worker.go(after=10)
    assert pauses == pytest.approx([0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5, 5, 0.1])


def test_abandoned_handlers_and_held_back_acks_pause_their_topic() -> None:
    worker, hung, acking = Worker(1), job(), job()
    worker.go([hung])
    worker.time_out(hung)
    assert worker.go().skipped == set()
    worker.go([acking])
    acking._attempt.acking_since, worker.now = 0, 1
    worker.scheduler.tick()
    assert worker.go() == Fetch({"a"}, 1, 1)
    worker.scheduler.leave(hung)
    assert worker.go([]) == Fetch(set(), 1, math.inf)


def test_a_retry_is_postponed_until_its_earlier_handler_is_written_off(
        caplog: pytest.LogCaptureFixture) -> None:
    worker, first = Worker(2), job()
    worker.go([first])
    worker.time_out(first)
    retry = job(message_id=first.message_id)
    for worker.now, delay_ms in (0, 1000), (20, 5000), (29, 7250):
        worker.scheduler.write_off()
        assert advance(worker.scheduler.admit(retry)) == postponed(retry, delay_ms)
    assert caplog.text.count("postponing job") == 1
    worker.now = 30
    worker.scheduler.write_off()
    assert advance(worker.scheduler.admit(retry)) is True
    worker.scheduler.leave(first)
    assert worker.scheduler.is_running(retry)


def test_a_job_waits_for_its_group_even_if_it_cannot_be_postponed() -> None:
    worker, old, new = Worker(3), job(group="g"), job(group="g")
    worker.go([old, job(group="g", topic="b")])
    steps = worker.scheduler.admit(new)
    assert isinstance(advance(steps), Wait)
    worker.now = 2
    assert advance(steps) == postponed(new, 1000)
    assert isinstance(advance(steps, rukun.Forbidden()), Wait) and isinstance(advance(steps), Wait)
    worker.scheduler.leave(old)
    assert advance(steps) is True


def test_a_suspect_pauses_other_work_only_within_the_budget() -> None:
    worker, suspect, neighbor, second = Worker(4), job(alone=True), job(), job(alone=True)
    worker.go([job()])
    assert worker.go([neighbor, suspect]) == postponed(neighbor, 0)
    assert worker.go() == Wait(4) and not worker.scheduler.is_running(suspect)
    assert worker.go(after=4) == Wait(4) and worker.scheduler.is_running(suspect)
    assert worker.go(after=4) == Fetch(set(), 2, math.inf)
    assert advance(worker.scheduler.admit(second)) == postponed(second, 1000)
    worker.scheduler.finish(suspect)
    assert worker.go([second], after=20) == Wait(1)


def test_a_suspect_starts_beside_one_that_waits_for_it() -> None:
    worker, child = Worker(2), job(alone=True)
    worker.go([job(alone=True)])
    with waits.awaiting(child.message_id):
        assert advance(worker.scheduler.admit(child)) is True


def test_a_last_attempt_is_not_held_while_other_jobs_finish() -> None:
    worker, last = Worker(2), job(alone=True, is_final=True)
    worker.go([job()])
    assert worker.go([last]) == postponed(last, 0)
    assert worker.go() == Wait(4) and worker.go(after=4) == Fetch({"b"}, 1, 0)
    assert worker.go([last]) == Wait(4) and worker.scheduler.is_running(last)


def test_a_stop_requeues_a_held_suspect() -> None:
    worker, suspect = Worker(2), job(alone=True)
    worker.go([job()])
    worker.go([suspect])
    worker.scheduler.stop()
    assert worker.go() == Requeue([suspect]) and worker.go() is None
