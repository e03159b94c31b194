"""An attempt has one outcome: the cluster, the middleware, the span and `drain` agree on it.

Each run has a job for every way in which a handler can end. One event interrupts all of them just
before that end. The seed chooses the order, the retries and the layers of middleware."""

import asyncio
import collections
import concurrent.futures
import contextlib
import inspect
import os
import random
import sys
import threading

import pytest
import rukun
import rukun.otel
from harness.rukun_cluster import wait_until
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from rukun.testing import drain
from rukun.worker import Worker

SEED = int(os.environ.get("RUKUN_TEST_SEED", 0))
HOUR = 3600


def throw(error):
    raise error


def swallowed_nack(job):
    try:
        return job.nack("no duration")
    except TypeError:
        return None


def after(settle, error):
    def ending(job):
        if not inspect.isawaitable(call := settle(job)):
            raise error

        async def finish():
            await call
            raise error
        return finish()
    return ending


#: What a handler does last, and the outcome if nothing interrupts it.
ENDINGS = {
    "returns": (lambda job: None, "done"),
    "returns a result": (lambda job: 7, "done"),
    "returns a wrong result": (lambda job: "seven", "failed"),
    "returns follow-ups": (lambda job: [rukun.Message(f"{job.topic}-next", 1)], "done"),
    "returns a mixed list": (lambda job: [rukun.Message(f"{job.topic}-next", 1), 2], "failed"),
    "returns unencodable data": (lambda job: rukun.Message(f"{job.topic}-next", print), "failed"),
    "returns failing work": (lambda job: (1 / 0 for _ in "a"), "failed"),
    "raises": (lambda job: throw(KeyError("a")), "failed"),
    "exits": (lambda job: sys.exit(1), "failed"),
    "raises Snooze": (lambda job: throw(rukun.Snooze(HOUR)), "snoozed"),
    "acks": (lambda job: job.ack(), "done"),
    "acks and raises": (after(lambda job: job.ack(), KeyError("a")), "done"),
    "nacks": (lambda job: job.nack(HOUR, "no paper"), "failed"),
    "swallows a failed nack": (swallowed_nack, "failed"),
    "rejects": (lambda job: job.reject("no paper"), "dead"),
    "snoozes": (lambda job: job.snooze(HOUR), "snoozed"),
    "snoozes and raises": (after(lambda job: job.snooze(HOUR), KeyError("a")), "snoozed"),
    "releases": (lambda job: job.release(), "released"),
}
EVENTS = {"nothing": None, "timeout": "failed", "cancellation": "cancelled",
          "shutdown": "released", "failing lifespan": "released"}
STATES = {"done": "done", "dead": "dead", "cancelled": "removed", "released": "ready"}


class Run:
    def __init__(self, client, topic, event, is_async, seed):
        self.client, self.event, self.random = client, event, random.Random(f"{seed} {event}")
        self.waiting, self.stop, self.fail = [], threading.Event(), None
        #: By delivery: the job, whether the `yield` has raised, and the job's outcome by then.
        self.seen = {}
        self.app = Worker(client, concurrency=len(ENDINGS), lifespan=self.lifespan,
                          shutdown_timeout=0 if event == "shutdown" else None)
        self.app.around(self.record)
        for _ in range(self.random.randrange(3)):
            self.app.around(lambda job: (yield))
        self.jobs = {}
        for name in self.random.sample(sorted(ENDINGS), len(ENDINGS)):
            own, retries = f"{topic}-{len(self.jobs)}", self.random.randrange(2)
            client.queue(own).configure(keep_ms=HOUR * 1000)
            self.app.handler(rukun.Task(own, str, result=int) if "result" in name else own,
                             retries=retries, timeout=0.05 if event == "timeout" else None)(
                self.handle_async if is_async else self.handle)
            self.jobs[name] = own, client.queue(own).publish(name), retries

    async def lifespan(self, app):
        async def fail():
            await due.wait()
            raise ConnectionError("the pool has closed")

        due, loop = asyncio.Event(), asyncio.get_running_loop()
        self.fail = lambda: loop.call_soon_threadsafe(due.set)
        async with asyncio.TaskGroup() as tasks:
            task = tasks.create_task(fail())
            yield
            task.cancel()

    def record(self, job):
        try:
            yield
        except BaseException:
            self.seen[job.id] = job, True, job.outcome
            raise
        self.seen[job.id] = job, False, job.outcome

    def cause_event(self, job):
        if self.event == "cancellation":
            self.client.queue(job.topic).cancel(job.message_id)
        self.waiting.append(job)
        if len(self.waiting) == len(ENDINGS) and self.event == "shutdown":
            self.stop.set()
        if len(self.waiting) == len(ENDINGS) and self.event == "failing lifespan":
            self.fail()

    def end(self, job):
        if job.attempt > 1:
            return 7 if "result" in job.data else None
        return ENDINGS[job.data][0](job)

    def is_interrupted(self, job):
        if self.event == "cancellation":
            return job.is_cancelled
        return job.outcome is not None  # An ending that came earlier would race with the event.

    def handle(self, job):
        if self.event != "nothing":
            self.cause_event(job)
            wait_until(lambda: self.is_interrupted(job))
        return self.end(job)

    async def handle_async(self, job):
        if self.event != "nothing":
            self.cause_event(job)
            pool = concurrent.futures.ThreadPoolExecutor(1)
            waiting = asyncio.wrap_future(pool.submit(wait_until, lambda: self.is_interrupted(job)))
            pool.shutdown(wait=False)
            while not waiting.done():
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.wait([waiting])
        result = self.end(job)
        if job.data == "swallows a failed nack" and result is not None:
            with contextlib.suppress(TypeError):
                await result
            return None
        return await result if inspect.isawaitable(result) else result

    def execute(self):
        """Returns the counts of `drain`, if it has any."""
        if self.event == "shutdown":
            assert not self.app.run(stop=self.stop)
        elif self.event == "failing lifespan":
            with pytest.raises(ExceptionGroup) as raised:  # noqa: F821
                drain(self.app, timeout=120)
            assert isinstance(raised.value.exceptions[0], ConnectionError)
        else:
            return drain(self.app, timeout=120)
        return None


@pytest.fixture
def spans():
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    rukun.otel.instrument(provider)
    yield lambda: {(span.attributes["messaging.message.id"],
                    span.attributes["messaging.rukun.attempt"]): span
                   for span in exporter.get_finished_spans() if span.name.startswith("process")}
    rukun.otel.uninstrument()


def disagreements(run, name, spans):
    topic, id, retries = run.jobs[name]
    attempts = sorted((each for each in run.seen.values() if each[0].message_id == id),
                      key=lambda each: each[0].attempt)
    outcomes = [job.outcome for job, _, _ in attempts]
    first = EVENTS[run.event] or ENDINGS[name][1]
    if outcomes[0] != ("dead" if first == "failed" and retries == 0 else first):
        yield f"the outcomes are {outcomes}"
    status, failures = run.client.queue(topic).status(id), outcomes.count("failed")
    if status.state != STATES.get(outcomes[-1]) or not (
            failures <= status.failures <= failures + outcomes.count("dead")):
        yield f"the cluster has {status} after {outcomes}"
    for job, has_raised, known in attempts:
        span = spans[id, job.attempt]
        if span.attributes["messaging.rukun.outcome"] != job.outcome or \
                span.status.is_ok == (job.outcome in ("failed", "dead")):
            yield f"the span has {span.status.status_code} and {span.attributes}"
        if known not in (None, job.outcome) or (known is None and has_raised == (
                job.outcome == "done")) or (run.event != "nothing" and not has_raised):
            yield f"the attempt is {job.outcome}, but the middleware saw {has_raised, known}"


@pytest.mark.parametrize("seed", [SEED, pytest.param(SEED + 1, marks=pytest.mark.nightly)])
@pytest.mark.parametrize("is_async", [False, True], ids=["blocking", "async"])
@pytest.mark.parametrize("event", EVENTS)
def test_all_observers_agree(client, topic, spans, event, is_async, seed):
    run = Run(client, topic, event, is_async, seed)
    counts = run.execute()
    started = len(run.waiting) or len(run.seen)
    wait_until(lambda: len(run.seen) == len(spans()) == started, what="the end of each handler")
    assert [f"{name}: {problem}" for name in ENDINGS
            for problem in disagreements(run, name, spans())] == []
    assert counts in (None, collections.Counter(job.outcome for job, _, _ in run.seen.values()))
