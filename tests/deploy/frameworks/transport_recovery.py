"""Celery's tasks are neither lost nor doubled when something fails. See test_transport.py."""

import contextlib
import gc
import os
import time
import signal

import pytest
import rukun
from celery.exceptions import TaskRevokedError
from kombu.exceptions import OperationalError
from kombu_rukun import Channel, envelope
from harness.rukun_cluster import Cluster
from transport_support import Place, Shop, until

pytest_plugins = ["transport_support"]
MEMORY_BYTES = 64 << 20


def interrupt(place, worker):
    """Stops the node until the worker has given up its connection."""
    node = place.cluster.nodes[0]
    node.kill()
    until(lambda: "Cannot connect" in worker.log(), "a failed reconnect")
    node.start()
    place.cluster.wait_ready()


@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_task_that_outlasts_an_outage_runs_once(own_place, tmp_path, pool):
    """The threads pool also keeps the tasks that wait for a thread."""
    shop = Shop(own_place, tmp_path, task_acks_late=True,
                broker_transport_options={"client": {"deadline": 3}})
    worker = shop.start("w", "-P", pool, "-c", "3" if pool == "gevent" else "1", "--without-mingle")
    shop.send("running", {"until_file": "go"})
    shop.send("next")
    until(lambda: worker.log().count(" received") == 2 and shop.notes())
    interrupt(own_place, worker)
    shop.send("after")
    until(lambda: own_place.count("celery") == 0 and worker.log().count(" received") > 2)
    (tmp_path / "go").touch()
    until(lambda: own_place.count("celery") == own_place.count("celery", "in_flight") == 0)
    assert sorted(shop.notes()) == ["after", "next", "running"]
    worker.terminate()
    assert worker.wait(60) == 0


def test_task_cancelled_by_an_outage_runs_again(own_place, tmp_path):
    shop = Shop(own_place, tmp_path, task_acks_late=True,
                worker_cancel_long_running_tasks_on_connection_loss=True,
                broker_transport_options={"visibility": 3600, "client": {"deadline": 3}})
    worker = shop.start("w", "--without-mingle")
    shop.send("cancelled", {"until_file": "go"})
    shop.notes(1)
    interrupt(own_place, worker)
    assert shop.notes(2) == ["cancelled"] * 2


def test_publish_follows_its_retry_policy_and_stores_one_task(place, tmp_path, monkeypatch):
    shop, attempts, publish = Shop(place, tmp_path), [], envelope.publish

    def lose_responses(*arguments):
        publish(*arguments)
        attempts.append(arguments)
        if len(attempts) < 6:
            raise rukun.OutcomeUnknown("the response was lost")

    monkeypatch.setattr(envelope, "publish", lose_responses)
    shop.send("retried", task_id="same", retry_policy={"max_retries": 5})
    assert len(attempts) == 6 and place.count("celery") == 1
    shop.send("sent again on purpose", task_id="same")
    assert place.count("celery") == 2


def test_permanent_error_is_not_retried(place, tmp_path):
    with pytest.raises(rukun.TooLarge):
        Shop(place, tmp_path).send("x" * 2_000_000, retry_policy={"max_retries": None})


def test_expired_task_is_revoked(place, tmp_path):
    shop = Shop(place, tmp_path, result_backend=place.url)
    result = shop.send("wanted", expires=0.01)
    shop.send("ignored", expires=0.01, ignore_result=True, queue="other")
    until(lambda: place.count("other") == 0)
    shop.start("w", "--without-mingle")
    with pytest.raises(TaskRevokedError):
        result.get(timeout=30)


def fill_memory(cache):
    """Waiting messages would move to disk, and a node limits those in flight. A first rejection
    can be transient, because the node frees memory afterwards."""
    stored = 0
    for size in 500_000, 1000:
        rejections = 0
        while rejections < 20:
            try:
                cache.put(os.urandom(8).hex(), os.urandom(size))
            except rukun.Full:
                rejections += 1
                time.sleep(0.1)
            else:
                rejections, stored = 0, stored + size
                assert stored < MEMORY_BYTES


def test_new_worker_drains_a_full_cluster(tmp_path):
    with Cluster(1, flags=["--memory-bytes", str(MEMORY_BYTES)]) as cluster, \
            contextlib.ExitStack() as stack:
        place = Place(cluster.wait_ready(), stack, "")
        shop = Shop(place, tmp_path)
        shop.start("neighbor", "-Q", "other", "-P", "solo")
        shop.send("waiting")
        ballast = place.client.cache("ballast")
        ballast.configure(policy="none", bytes_max=2 * MEMORY_BYTES)
        fill_memory(ballast)
        for send in lambda: shop.send("rejected"), lambda: shop.app.control.revoke("id"):
            with pytest.raises(OperationalError, match="memory limit"):
                for _ in range(3):  # the node can also free memory seconds later
                    send()
                    fill_memory(ballast)
        shop.start("w", "-P", "solo")
        assert shop.notes(1)[0] == "waiting"


def test_events_share_one_timeout(place, tmp_path, monkeypatch):
    """Otherwise, each event delays a green worker's shutdown by one timeout."""
    shop, attempts = Shop(place, tmp_path, broker_connection_timeout=600), []

    def time_out(*arguments):
        attempts.append(arguments)
        raise rukun.Unavailable("no response")

    monkeypatch.setattr(Channel, "_route", time_out)
    with shop.app.connection_for_write() as connection:
        dispatcher = shop.app.events.Dispatcher(connection)
        for kind in "task-started", "task-succeeded", "worker-heartbeat":
            dispatcher.send(kind)
        assert len(attempts) == 1 and len(dispatcher._outbound_buffer) == 3


def test_closed_connection_keeps_no_descriptors(place, tmp_path):
    shop, counts = Shop(place, tmp_path), []
    gc.disable()
    try:
        for _ in range(20):
            with shop.app.connection_for_write() as connection:
                shop.send("task", connection=connection)
            counts.append(len(os.listdir("/proc/self/fd")))
    finally:
        gc.enable()
    assert counts[-1] - counts[0] < 10


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_paused_worker_forgets_redelivered_tasks(place, tmp_path, pool):
    shop = Shop(place, tmp_path, broker_transport_options={"visibility": 3})
    worker = shop.start("w", "-P", pool, "--without-mingle")
    task = shop.send("later", countdown=3600)
    until(lambda: " received" in worker.log())
    worker.send_signal(signal.SIGSTOP)
    queue = place.client.queue(place.prefix + "celery")
    until(lambda: queue.take(wait=1, visibility=3600))
    worker.send_signal(signal.SIGCONT)
    inspect = shop.app.control.inspect(["w@shop"], timeout=2)
    until(lambda: inspect.query_task(task.id) == {"w@shop": {}}, "a worker without the task")
