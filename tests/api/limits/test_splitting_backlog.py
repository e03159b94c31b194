"""A backlog that has filled its quota drains although each of its jobs submits a job set."""

import itertools
import threading

import pytest
import rukun
from rukun.worker import Worker

from api.limits.test_quotas import accepted, new_quota, rpc, usage  # noqa: F401
from api.protocols.test_api_calls import unique
from harness.rukun_cluster import RpcError, wait_until

LIMIT = 30_000


def fill_with_open_sets(rpc, prefix, topic):  # noqa: F811
    """Returns the usage as a multiple of the limit. A node only estimates the size of a new set."""
    for number in itertools.count():
        if not accepted(rpc, rpc.send("jobset.open", topic=prefix + topic, name=f"s{number}",
                                      use_reserve=True)):
            return usage(rpc, prefix)[1] / LIMIT


def is_published(rpc, topic, size, **fields):  # noqa: F811
    return accepted(rpc, rpc.send("queue.publish", topic=topic, data="x" * size, **fields))


def test_open_sets_leave_space_for_their_jobs(rpc):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=LIMIT)
    topic = prefix + "parts"
    rpc.call("queue.publish", topic=topic, data=1)
    assert fill_with_open_sets(rpc, prefix, "parts") == pytest.approx(1.75, abs=0.03)
    assert not is_published(rpc, topic, LIMIT // 5, jobset="s0")
    assert is_published(rpc, topic, LIMIT // 5, jobset="s0", use_reserve=True)
    assert not is_published(rpc, topic, LIMIT // 5, jobset="s0", use_reserve=True)


def test_sets_on_an_empty_topic_get_a_further_reserve(rpc):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=LIMIT)
    topic = prefix + "parts"
    assert fill_with_open_sets(rpc, prefix, "parts") == pytest.approx(1.75, abs=0.03)
    size = LIMIT * 9 // 10
    assert not is_published(rpc, topic, size, use_reserve=True)
    assert is_published(rpc, topic, size, jobset="s0", use_reserve=True)
    assert not is_published(rpc, topic, 100, jobset="s1", use_reserve=True)
    rpc.call("queue.ack", id=rpc.call("queue.consume", topic=topic)["id"])
    assert is_published(rpc, topic, LIMIT // 2, jobset="s1", use_reserve=True)

    assert 2.2 < fill_with_open_sets(rpc, prefix, "deeper") < 2.3
    assert rpc.call("queue.stats", topic=prefix + "deeper")["jobsets_open"] == 1
    assert is_published(rpc, prefix + "deeper", 100, jobset="s0", use_reserve=True)


@pytest.mark.parametrize("size, field", [(LIMIT // 2, None), (LIMIT, "use_reserve")])
def test_a_write_beyond_the_whole_quota_is_marked(rpc, size, field):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=LIMIT)
    fill_with_open_sets(rpc, prefix, "parts")
    with pytest.raises(RpcError) as caught:
        rpc.call("queue.publish", topic=prefix + "parts", data="x" * size, use_reserve=True)
    assert (caught.value.code, caught.value.problem.get("field")) == ("full", field)


def test_another_submit_does_not_hide_the_backpressure(cluster, rpc):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=LIMIT)
    fill_with_open_sets(rpc, prefix, "parts")
    with rukun.Client(cluster["n1"].rpc) as client:
        orders = client.queue(unique("orders"))
        orders.publish(1)
        (job,) = orders.take()
        with pytest.raises(rukun.Full), job:
            try:
                client.queue(prefix + "parts").jobset(job.message_id).submit([1])
            finally:
                client.queue(unique("others")).jobset(job.message_id).submit([1])
        assert rpc.call("queue.stats", topic=job.topic)["failed"] == 0 and job.is_settled


@pytest.mark.nightly
@pytest.mark.parametrize("continuation", ["step", "wait"])
def test_the_backlog_drains_without_a_failure(cluster, rpc, continuation):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=LIMIT)
    rpc.call("queue.configure", topic=prefix + "orders", deliveries_max=1)
    count = 0
    while accepted(rpc, rpc.send("queue.publish", topic=prefix + "orders", data=count)):
        count += 1
    done, stop = set(), threading.Event()
    with rukun.Client(cluster["n1"].rpc) as client:
        app = Worker(client)

        @app.handler(prefix + "orders")
        def split(job):
            parts = client.queue(prefix + "parts").jobset(job.message_id)
            if continuation == "step":
                parts.submit(range(5), on_complete=rukun.Message(prefix + "ends", job.data))
            else:
                parts.submit(range(5))
                job.wait_for(parts)
                done.add(job.data)

        app.handler(prefix + "parts")(lambda job: None)
        app.handler(prefix + "ends")(lambda job: done.add(job.data))
        worker = threading.Thread(target=app.run, kwargs={"stop": stop})
        worker.start()
        try:
            def is_drained():
                assert rpc.call("queue.info", topic=prefix + "orders")["dead"] == 0
                return len(done) == count

            wait_until(is_drained, 180)
        finally:
            stop.set()
            worker.join()
    assert count > 50
