"""Batched acks that only a Python worker can get wrong. The conformance suite has the others."""

import asyncio
import threading
import uuid

import rukun.aio
from harness.rukun_cluster import Cluster, wait_until


def test_a_blocked_event_loop_holds_back_no_ack(cluster: Cluster) -> None:
    async def work(client: rukun.Client) -> None:
        stop = asyncio.Event()

        async def handle(job: rukun.aio.Job) -> None:
            if job.data == 3:
                stop.set()
                wait_until(lambda: queue.stats()["acked"] == 3)
        await rukun.aio.Client(client).queue(queue.topic).run(handle, stop=stop)

    with rukun.Client(cluster.nodes[0].rpc) as client:
        queue = client.queue(uuid.uuid4().hex)
        queue.publish_many(range(4))
        asyncio.run(work(client))
        assert queue.stats()["acked"] == 4


def test_the_hook_sees_one_ack_per_job(cluster: Cluster) -> None:
    calls: list[rukun.CallInfo] = []
    with rukun.Client(cluster.nodes[0].rpc, on_call=calls.append) as client:
        queue, stop = client.queue(uuid.uuid4().hex), threading.Event()
        queue.publish_many(range(50))
        queue.run(lambda job: stop.set() if job.data == 49 else None, stop=stop)
    assert [call.code for call in calls if call.operation == "queue.ack"] == [None] * 50
