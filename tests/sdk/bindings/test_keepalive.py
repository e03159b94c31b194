"""librukun extends the visibility of the deliveries that a consumer holds."""

import asyncio
import ctypes
import os
import threading
import time

import pytest
import rukun
import rukun.aio
from harness.authority import Authority
from fake_node import SILENCE, Problem, deliver, delivery
from harness.rukun_cluster import Cluster, wait_until
from test_lua_layer import lua


def hold_gil(seconds):
    ctypes.PyDLL(None).usleep(int(seconds * 1e6))


def endpoints(cluster):
    return ",".join(node.rpc for node in cluster)


@pytest.fixture
def queue(node, client):
    node.answers |= {"queue.consume": deliver([delivery(1), delivery(2)]),
                     "queue.ack": {"ack": True}, "queue.nack": {"ok": True},
                     "queue.return": {"ok": True}, "queue.extend": {"ok": True},
                     "queue.info": {"topic": "t", "visibility_ms": 120}}
    return client.queue("t")


def next_extension(node):
    """A request that was built after this call. Earlier ones may still be in flight."""
    return node.wait_asked("queue.extend", len(node.asked("queue.extend")) + 3)[-1]


@pytest.mark.parametrize("end", [
    lambda jobs: jobs[0].ack(), lambda jobs: jobs[0].ack("result"), lambda jobs: jobs[0].nack(),
    lambda jobs: jobs[0].reject(), lambda jobs: jobs[0].release(),
    lambda jobs: jobs[0]._attempt.client.call("queue.ack", ids=["d1"]),
    lambda jobs: jobs[0].stop_keepalive(), lambda jobs: jobs.pop(0),
], ids=["ack", "result", "nack", "reject", "release", "call", "stop", "drop"])
def test_extension_stops_with_the_job(node, queue, end):
    jobs = queue.take(max=2, keepalive=True)
    first = node.wait_asked("queue.extend")[0]
    assert sorted(first["ids"]) == ["d1", "d2"] and first["visibility_ms"] == 120
    end(jobs)
    assert next_extension(node)["ids"] == ["d2"]
    assert not any(job.is_lost for job in jobs)


def test_a_failed_ack_abandons_the_job(node, queue):
    del node.answers["queue.ack"]
    jobs = queue.take(max=2, keepalive=True)
    with pytest.raises(rukun.Error):
        jobs[0].ack()
    assert next_extension(node)["ids"] == ["d2"]


def test_only_requested_keepalives_run(node, queue):
    node.answers["queue.consume"] = deliver([delivery(1)], [delivery(2)])
    jobs = queue.take(visibility=0.1) + queue.take(keepalive=True)
    next_extension(node)
    assert {id for fields in node.asked("queue.extend") for id in fields["ids"]} == {jobs[1].id}


def test_failed_extensions_are_retried(node, queue):
    def fail(_):
        raise Problem("forbidden", 403)
    node.answers["queue.extend"] = fail
    jobs = queue.take(max=2, keepalive=True)
    assert sorted(next_extension(node)["ids"]) == ["d1", "d2"]
    assert not jobs[0].is_lost


def test_extend_sets_the_renewed_timeout(node, queue):
    jobs = queue.take(max=2, visibility=3600, keepalive=True)
    jobs[1].extend(0.15)
    renewal = next_extension(node)
    assert renewal["ids"] == ["d2"] and renewal["visibility_ms"] == 150


def test_closing_the_client_loses_the_job(node, client, queue):
    node.answers["queue.extend"] = SILENCE
    jobs = queue.take(max=2, keepalive=True)
    node.wait_asked("queue.extend")
    client.close()
    with pytest.raises(rukun.Closed, match="d1"):
        jobs[0].check()


def test_a_forked_child_leaves_the_keepalive_to_its_parent(node, queue):
    jobs = queue.take(max=2, keepalive=True)
    if (child := os.fork()) == 0:
        is_lost = jobs[0].is_lost
        jobs.clear()
        os._exit(0 if is_lost else 1)
    assert os.waitpid(child, 0)[1] == 0
    assert sorted(next_extension(node)["ids"]) == ["d1", "d2"]


def test_thousands_of_deliveries_share_requests(node, queue):
    node.answers["queue.consume"] = deliver(
        *([delivery(i) for i in range(first, first + 100)] for first in range(0, 3000, 100)))
    jobs = [job for _ in range(30) for job in queue.take(max=100, visibility=1, keepalive=True)]
    extended, count = set(), 0
    while len(extended) < len(jobs):
        count += 1
        extended.update(node.wait_asked("queue.extend", count)[count - 1]["ids"])
    assert len(jobs) == 3000 and count < 300


def test_the_holder_learns_of_a_lost_delivery(cluster):
    with rukun.Client(endpoints(cluster)) as client, rukun.Client(endpoints(cluster)) as other:
        queue = client.queue("lost")
        queue.publish_many(range(3))
        stale, gone, held = queue.take(max=3, visibility=2, keepalive=True)
        other.call("queue.nack", id=stale.id)
        other.call("queue.delete", id=gone.id)
        wait_until(lambda: stale.is_lost and gone.is_lost)
        with pytest.raises(rukun.StaleDelivery, match=stale.id):
            stale.check()
        with pytest.raises(rukun.Gone):
            gone.check()
        held.check()
        held.ack()


@pytest.mark.slow
def test_run_keeps_jobs_while_a_handler_holds_the_gil(cluster):
    """The second job arrives while no Python thread can run."""
    with rukun.Client(endpoints(cluster)) as client:
        queue, stop = client.queue("gil"), threading.Event()
        queue.publish("blocks")

        def handle(job):
            if job.data == "blocks":
                queue.publish("arrives", delay=0.5)
                hold_gil(6)
            else:
                stop.set()
        queue.run(handle, concurrency=2, visibility=2, stop=stop)
        stats = queue.stats()
        assert (stats["acked"], stats["failed"]) == (2, 0)  # a timeout counts as a failure


@pytest.mark.slow
def test_run_keeps_jobs_while_a_handler_blocks_the_loop(cluster):
    async def main():
        async with await rukun.aio.connect(endpoints(cluster)) as client:
            queue = client.queue("loop")
            await queue.publish("blocks")

            async def handle(job):
                if job.data == "blocks":
                    await queue.publish("arrives", delay=0.5)
                    time.sleep(6)
            worker = asyncio.ensure_future(queue.run(handle, concurrency=2, visibility=2))
            while (stats := await queue.stats())["acked"] < 2:
                await asyncio.sleep(0.05)
            worker.cancel()
            await asyncio.wait([worker])
            assert stats["failed"] == 0
    asyncio.run(asyncio.wait_for(main(), 60))


@pytest.mark.slow
def test_deliveries_survive_failovers_and_an_outage():
    with Cluster() as cluster, rukun.Client(endpoints(cluster.wait_ready())) as client:
        queues = [client.queue(f"held-{i}") for i in range(3)]
        jobs = []
        for queue in queues:
            queue.publish_many(range(1000))
            jobs += queue.take(max=1000, visibility=8, keepalive=True)
        for node in cluster:
            node.kill()
            time.sleep(2)
            node.start()
            cluster.wait_ready()
        for node in cluster:
            node.kill()
        time.sleep(2)
        cluster.start()
        cluster.wait_ready()
        time.sleep(12)  # longer than the timeout, which a new leader restarts
        assert len(jobs) == 3000 and not any(job.is_lost for job in jobs)
        assert [queue.stats()["in_flight"] for queue in queues] == [1000] * 3
        assert [queue.stats()["failed"] for queue in queues] == [0] * 3
        del jobs
        wait_until(lambda: all(queue.stats()["ready"] == 1000 for queue in queues), 60)


def test_lua_workers(cluster):
    lua("worker.lua", endpoints(cluster))


@pytest.mark.slow
def test_a_worker_with_tls_and_the_role_app(tmp_path):
    authority = Authority(tmp_path / "ca")
    with Cluster(1, flags=authority.node("n1").flags) as cluster:
        def connect(**options):
            return rukun.Client(f"tls://{cluster['n1'].rpc}", ca=authority.ca, deadline=30,
                                **options)
        with connect() as anonymous:
            root = anonymous.call("token.create", name="root", role="admin")["token"]
        with connect(token=root) as admin:
            token = admin.call("token.create", name="app", role="app")["token"]
        with connect(token=token) as client:
            queue = client.queue("secured")
            queue.configure(visibility_ms=2000, deliveries_max=1)
            id = queue.publish(1)
            with pytest.raises(ValueError), queue.take(keepalive=True)[0]:
                time.sleep(4)
                assert queue.job(id)["failures"] == 0
                raise ValueError(token)
            reason = queue.job(id)["reason"]
            assert reason.startswith("ValueError: app.*") and token not in reason
            assert queue.redrive() == 1
