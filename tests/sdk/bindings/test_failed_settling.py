"""A handler that ignores a failed nack, or a failed ack with follow-ups, must not lose its job."""

import asyncio
import contextlib

import pytest
from test_job_clients import endpoints_of, lua

import rukun
import rukun.aio

ATTEMPTS = {
    "nack": lambda job: job.nack(delay=1e9),
    "publish": lambda job: job.ack(publish=rukun.Message("next", 1, priority=99)),
}


@pytest.fixture
def queue(cluster, request):
    with rukun.Client(endpoints_of(cluster)) as client:
        queue = client.queue(request.node.name)
        message_id = queue.publish("work")
        yield queue
        record = queue.job(message_id)
        assert record["failures"] == 1 and "attempt to settle" in record["reason"], record


@pytest.mark.parametrize("attempt", ATTEMPTS)
def test_python(queue, attempt):
    (job,) = queue.take(wait=30)
    with job, contextlib.suppress(rukun.Error, ValueError):
        ATTEMPTS[attempt](job)


@pytest.mark.parametrize("attempt", ATTEMPTS)
def test_asyncio(cluster, queue, attempt):
    async def handle():
        async with await rukun.aio.connect(endpoints_of(cluster)) as client:
            (job,) = await client.queue(queue.topic).take(wait=30)
            async with job:
                with contextlib.suppress(rukun.Error, ValueError):
                    await ATTEMPTS[attempt](job)

    asyncio.run(handle())


@pytest.mark.parametrize("script", [
    "queue:run(function(job) pcall(job.nack, job, 1e9) return false end)",
    "local job <close> = queue:take({ wait = 30 })[1]; pcall(job.nack, job, 1e9)",
], ids=["run", "close"])
def test_lua(cluster, queue, script):
    lua(endpoints_of(cluster), f'local queue = client:queue("{queue.topic}")\n{script}')
