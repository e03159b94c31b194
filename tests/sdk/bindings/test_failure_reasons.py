"""A failed job records why it failed."""

import asyncio
import contextlib
import threading

import pytest
import rukun
import rukun.aio
from rukun import _rukun
from rukun._base import failures


class Unprintable(Exception):
    def __str__(self):
        raise RuntimeError("no text")


def fail(error):
    raise error


def recurse():
    recurse()


def with_block(client, topic):
    with contextlib.suppress(ValueError), client.queue(topic).take()[0]:
        fail(ValueError("cannot identify image"))


def threaded_run(client, topic):
    stop = threading.Event()

    def handle(job):
        stop.set()
        fail(ValueError("cannot identify image"))
    client.queue(topic).run(handle, concurrency=1, stop=stop)


def asyncio_run(client, topic):
    async def main():
        stop = asyncio.Event()

        async def handle(job):
            stop.set()
            fail(ValueError("cannot identify image"))
        async with await rukun.aio.connect(client.cluster()["nodes"][0]["rpc"]) as other:
            await other.queue(topic).run(handle, concurrency=1, stop=stop)
    asyncio.run(main())


@pytest.fixture(scope="module")
def real(cluster):
    with rukun.Client(",".join(node.rpc for node in cluster)) as client:
        yield client


@pytest.mark.parametrize("work", [with_block, threaded_run, asyncio_run])
def test_the_exception_is_recorded(real, work):
    queue = real.queue(work.__name__)
    queue.configure(deliveries_max=1)
    id = queue.publish(1)
    work(real, queue.topic)
    reason = queue.peek(dead=True)[0]["headers"]["rukun-reason"]
    lines = reason.splitlines()
    assert lines[:2] == ["ValueError: cannot identify image", "Traceback (most recent call last):"]
    assert len(lines) == 4 and "test_failure_reasons.py" in lines[3] and "in fail" in lines[3]
    assert queue.job(id)["reason"] == reason


@pytest.mark.parametrize("number, error, start", [(i, *pair) for i, pair in enumerate([
    (ValueError("é" * 100_000), "ValueError: ééé"), (ValueError("x" + "🙂" * 999), "ValueError: x🙂"),
    (OSError("a\0b\udcff"), "OSError: a\\x00b\\udcff"), (KeyError(), "KeyError\n"),
    (Unprintable(), "test_failure_reasons.Unprintable: <str() failed>"),
])], ids=["long", "wide", "invalid", "empty", "unprintable"])
def test_any_exception_text_fits(real, number, error, start):
    queue = real.queue(f"text-{number}")
    queue.configure(retry_ms=1)
    queue.publish(1, headers={f"h{i}": "" for i in range(64)})
    with pytest.raises(type(error)), queue.take()[0]:
        fail(error)
    reason = queue.take(wait=20)[0].headers["rukun-reason"]
    assert reason.startswith(start) and reason.endswith("in fail")


def test_the_cause_and_the_innermost_frames_are_kept():
    with pytest.raises(ValueError) as caught:
        try:
            recurse()
        except RecursionError as error:
            deep = failures.reason_of(error)
            raise ValueError("outer") from error
    assert "\nCaused by RecursionError: maximum" in failures.reason_of(caught.value)
    assert len(deep.encode()) <= 1024 and deep.endswith("in recurse")


def test_librukun_cuts_at_a_character_and_masks_tokens(node, client):
    node.answers["queue.nack"] = {"ok": True}
    secret = "abcdefghijklmnopqrstuvwxyz234567abcdefghijklmnopqrst"
    _rukun.queue_fail(client._handle(), "d1", 0, f"app.{secret} " + "é" * 1000)
    reason = node.asked("queue.nack")[0]["reason"]
    assert secret not in reason and len(reason.encode()) == 1023 and reason.endswith("é")


@pytest.mark.parametrize("error", [SystemExit(2), asyncio.CancelledError()], ids=repr)
def test_a_thread_outlives_any_exception_of_its_handler(real, error):
    queue, stop = real.queue(f"outlives-{type(error).__name__}"), threading.Event()
    bad, _ = queue.publish_many(["bad", "good"])
    queue.run(lambda job: fail(error) if job.data == "bad" else stop.set(), concurrency=1,
              stop=stop)
    assert stop.is_set() and type(error).__name__ in queue.job(bad)["reason"]


def test_a_cancelled_subtask_fails_only_its_job(real):
    async def main():
        stop = asyncio.Event()

        async def handle(job):
            if job.data == "bad":
                subtask = asyncio.ensure_future(asyncio.Event().wait())
                subtask.cancel()
                await subtask
            stop.set()
        await rukun.aio.Client(real).queue("subtask").run(handle, concurrency=1, stop=stop)

    bad, _ = real.queue("subtask").publish_many(["bad", "good"])
    asyncio.run(main())
    assert "CancelledError" in real.queue("subtask").job(bad)["reason"]


def test_the_end_of_the_loop_is_no_failure(real):
    async def main():
        began = asyncio.Event()

        async def handle(job):
            began.set()
            await asyncio.Event().wait()
        running = asyncio.ensure_future(rukun.aio.Client(real).queue("teardown").run(handle))
        await began.wait()
        return running

    id = real.queue("teardown").publish(1)
    assert asyncio.run(main()).cancelled()
    assert real.queue("teardown").job(id)["failures"] == 0
