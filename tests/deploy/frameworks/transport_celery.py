"""The transport under real Celery workers. test_transport.py runs these tests."""

import os
import signal
import socket
import subprocess
import sys
import time

import kombu
import pytest
from places import BUILD, ROOT
from transport_support import Shop, until

pytest_plugins = ["transport_support"]

POOLS = ["prefork", "threads", "gevent", "eventlet", "solo"]


@pytest.mark.parametrize("pool", POOLS)
def test_pool_works_and_stops(place, tmp_path, pool):
    shop = Shop(place, tmp_path, task_acks_late=True, worker_prefetch_multiplier=1)
    worker = shop.start("w", "-P", pool, "-Q", "a,b,c")
    for number in range(30):
        shop.send(number, queue="abc"[number % 3])
    assert sorted(map(int, shop.notes(30))) == list(range(30))
    shop.ping("w")
    shop.send("later", queue="a", countdown=3600)
    until(lambda: worker.log().count(" received") == 31)
    worker.terminate()
    assert worker.wait(60) == 0
    assert [place.count(name) for name in "abc"] == [1, 0, 0]
    assert not place.locks() and "Traceback" not in worker.log()


@pytest.mark.parametrize("pool", ["threads", "gevent"])
def test_blocking_task_keeps_its_message(place, tmp_path, pool):
    shop = Shop(place, tmp_path, task_acks_late=True, broker_transport_options={"visibility": 3})
    worker = shop.start("w", "-P", pool)
    shop.send("once", {"block": 7})
    shop.notes(1)
    queue = place.client.queue(place.prefix + "celery")
    until(lambda: queue.take(wait=0.2) or "succeeded" in worker.log())
    assert "succeeded" in worker.log() and shop.notes() == ["once"]


def test_new_worker_learns_revocations_and_neighbors(place, tmp_path):
    shop = Shop(place, tmp_path)
    old = shop.start("old", "-Q", "other")
    revoked = shop.send("revoked")
    shop.send("wanted")
    assert shop.app.control.revoke(revoked.id, destination=["old@shop"], reply=True, timeout=60)
    new = shop.start("new", "-l", "debug")
    assert shop.notes(1) == ["wanted"] and "mingle: sync complete" in new.log()
    old.terminate()
    until(lambda: "old@shop left" in new.log(), "gossip")


def test_events_reach_a_monitor(place, tmp_path):
    shop, seen = Shop(place, tmp_path), []
    shop.start("w", "-E")
    receiver = shop.app.events.Receiver(place.connect(), {"task-succeeded": seen.append},
                                        queue_ttl=300)
    receiver.queue(receiver.channel).declare()
    task = shop.send("watched")
    for _ in receiver.consume(timeout=90):
        if seen:
            break
    assert seen[0]["uuid"] == task.id


def test_large_control_messages(place, tmp_path):
    shop, ids = Shop(place, tmp_path), [os.urandom(100).hex() for _ in range(10_000)]
    shop.start("w")
    inspect = shop.app.control.inspect(["w@shop"], timeout=90)
    shop.app.control.revoke(ids)
    assert sorted(inspect.revoked()["w@shop"]) == sorted(ids)


@pytest.mark.parametrize("exclusive", [True, False])
def test_commands_for_a_killed_worker_do_not_reach_its_successor(place, tmp_path, exclusive):
    shop = Shop(place, tmp_path, control_queue_exclusive=exclusive,
                broker_transport_options={"client": {"session_ttl": 300}})
    shop.kill(shop.start("w"))
    shop.app.control.shutdown()
    until(lambda: place.count("w@shop.celery.pidbox"))
    successor = shop.start("w")
    shop.ping("w")
    assert "shutdown from remote" not in successor.log()


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_paused_worker_answers_again(place, tmp_path, pool):
    shop = Shop(place, tmp_path, broker_transport_options={"client": {"session_ttl": 2}})
    worker = shop.start("w", "-P", pool)
    shop.ping("w")
    worker.send_signal(signal.SIGSTOP)
    until(lambda: not place.locks("kombu/celery.pidbox/"))
    worker.send_signal(signal.SIGCONT)
    shop.ping("w")


@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_worker_survives_an_outage(own_place, tmp_path, pool):
    """The task that finishes during the outage does not run again."""
    shop = Shop(own_place, tmp_path, task_acks_late=True, broker_transport_options={
        "visibility": 3600, "client": {"deadline": 3}})
    worker, node = shop.start("w", "-P", pool), own_place.cluster.nodes[0]
    shop.send("running", {"until_file": "go"})
    shop.notes(1)
    node.kill()
    (tmp_path / "go").touch()
    until(lambda: "Cannot connect" in worker.log(), "a failed reconnect")
    node.start()
    own_place.cluster.wait_ready()
    shop.send("after")
    until(lambda: "after" in shop.notes())
    until(lambda: own_place.count("celery", "in_flight") == 0)
    assert shop.notes() == ["running", "after"]
    shop.ping("w")


def test_worker_continues_on_a_new_cluster(own_place, tmp_path):
    """A restore replaces the cluster, and the backup can be older than the worker."""
    shop, node = Shop(own_place, tmp_path), own_place.cluster.nodes[0]
    shop.start("w")
    node.kill()
    node.wipe()
    node.start()
    own_place.cluster.wait_ready()
    shop.ping("w")
    until(lambda: own_place.count("kombu.bindings.celery"))
    shop.send("routed", exchange="celery", routing_key="celery")
    assert shop.notes(1) == ["routed"]


def test_rpc_result_backend(place, tmp_path):
    shop = Shop(place, tmp_path, result_backend="rpc://")
    shop.start("w")
    for result in [shop.send(number) for number in range(3)]:
        assert result.get(timeout=90) is None and result.successful()


def test_failure_of_the_control_connection_fails_the_main_one(own_place):
    control = own_place.connect(timeout=1)
    main = own_place.connect(timeout=600)
    for connection, name in (control, "w.celery.pidbox"), (main, "celery"):
        connection.default_channel.basic_consume(name, connection is control, None, "")
    own_place.cluster.nodes[0].kill()
    with pytest.raises(control.connection_errors):
        control.drain_events(timeout=60)
    own_place.cluster.start()
    own_place.cluster.wait_ready()
    with pytest.raises(main.connection_errors) as raised:
        main.drain_events(timeout=1)
    assert not isinstance(raised.value, socket.timeout)


@pytest.mark.parametrize("seconds", [0, 8])
def test_worker_stops_during_an_outage(own_place, tmp_path, seconds):
    worker = Shop(own_place, tmp_path, broker_connection_timeout=3).start("w")
    own_place.cluster.nodes[0].kill()
    time.sleep(seconds)
    worker.terminate()
    worker.wait(60)
    assert "Unrecoverable" not in worker.log()


def test_installed_package_needs_no_import(place, tmp_path):
    source, target = tmp_path / "source", tmp_path / "installed"
    subprocess.run(["cp", "-r", ROOT / "bindings/python/kombu-rukun", source], check=True)
    subprocess.run([sys.executable, "-m", "pip", "-q", "install", "--no-deps", "--target", target,
                    source], check=True)
    script = f"import celery; celery.Celery(broker={place.url!r}).send_task('t')"
    subprocess.run([sys.executable, "-c", script], check=True,
                   env=os.environ | {"PYTHONPATH": f"{target}:{BUILD}/bindings/python"})
    assert place.count("celery") == 1


def test_a_sent_event_that_does_not_fit_is_dropped(place, tmp_path, caplog):
    shop = Shop(place, tmp_path, task_send_sent_event=True, task_publish_retry=False)
    events = kombu.Queue("monitor", kombu.Exchange("celeryev", "topic"), "#")
    events(place.connect().default_channel).declare()
    shop.send("first")
    assert place.count("monitor") == 1
    place.client.set_quota(place.prefix + "monitor", objects_max=1)

    def is_dropped():
        shop.send("next")
        return "dropping task-sent events" in caplog.text
    until(is_dropped)
    assert place.count("celery") > place.count("monitor")
