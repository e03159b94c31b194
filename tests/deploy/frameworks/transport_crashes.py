"""A task that kills its worker does not harm the prefetched ones. See test_transport.py."""

import kombu
import pytest
from transport_support import Inbox, Shop, until

pytest_plugins = ["transport_support"]

QUIET = "--without-mingle", "--without-gossip"


def time_out(place, queue, count, times=2):
    """Lets the deliveries of all `count` messages time out, as if their worker had died."""
    for _ in range(times):
        place.client.call("queue.consume", topic=place.prefix + queue, max=count, visibility_ms=100)
        until(lambda: place.count(queue) == count)


def publish(place, *bodies):
    producer = place.connect().Producer()
    for body in bodies:
        producer.publish(body, routing_key="jobs")


@pytest.mark.parametrize("pool, size", [("prefork", 1), ("prefork", 3), ("threads", 1),
                                        ("gevent", 3), ("solo", 1)])
def test_only_the_crashing_task_becomes_a_dead_letter(place, tmp_path, pool, size):
    shop = Shop(place, tmp_path, task_acks_late=True,
                broker_transport_options={"visibility": 1.5, "deliveries_max": 3})
    shop.app.send_task("crash")
    for text in "abc":
        shop.send(text, {"block": 1 if size > 1 else 0})
    shop.app.send_task("note", ["later"], countdown=3600)

    def is_done():
        return place.count("celery", "dead") and place.count("celery") == 0 and sum(
            place.count("celery", state) for state in ("delayed", "in_flight")) == 1

    for _ in range(10):
        worker = shop.start("w", "-P", pool, "-c", str(size), *QUIET, may_crash=True)
        until(lambda: worker.poll() is not None or is_done())
        if worker.poll() is None:
            break
    [dead] = place.client.queue(place.prefix + "celery").peek(dead=True)
    assert dead["message"]["headers"]["task"] == "crash"
    assert is_done() and set(shop.notes()) == set("abc")


def test_a_suspect_runs_alone_even_after_an_early_ack(place, tmp_path):
    shop = Shop(place, tmp_path, broker_transport_options={"visibility": 1.5, "deliveries_max": 2})
    shop.app.send_task("crash")
    for text in "ab":
        shop.send(text)
    time_out(place, "celery", 3, times=1)
    worker = shop.start("w", *QUIET, may_crash=True)
    worker.wait(90)
    assert place.count("celery") == 2
    shop.start("w", *QUIET)
    assert shop.notes(2) == list("ab")


def test_a_killed_child_costs_its_neighbors_nothing(place, tmp_path):
    shop = Shop(place, tmp_path, task_acks_late=True,
                broker_transport_options={"deliveries_max": 1})
    shop.app.send_task("crash", [False])
    for text in "abc":
        shop.send(text)
    shop.start("w", *QUIET)
    assert shop.notes(3) == list("abc") and place.count("celery", "dead") == 0


def test_a_suspect_waits_for_running_tasks_but_not_for_an_eta(place, tmp_path):
    shop, queue = Shop(place, tmp_path, task_acks_late=True), place.client.queue(
        place.prefix + "celery")
    shop.send("suspect")
    time_out(place, "celery", 1)
    [hidden] = queue.take(visibility=3600)
    shop.send("running", {"until_file": "go"})
    shop.send("later", countdown=3600)
    worker = shop.start("w", "-c", "2", *QUIET)
    until(lambda: worker.log().count(" received") == 2 and shop.notes())
    hidden.release()
    until(lambda: place.count("celery", "in_flight") == 3)
    shop.send("next")
    assert not queue.wait(hidden.message_id, timeout=2).has_ended
    shop.ping("w")
    assert shop.notes() == ["running"] and place.count("celery") == 1
    (tmp_path / "go").touch()
    assert shop.notes(3) == ["running", "suspect", "next"]


def test_long_suspects_run_one_at_a_time_beside_other_tasks(place, tmp_path):
    shop = Shop(place, tmp_path, task_acks_late=True)
    for _ in range(2):
        shop.send("suspect", {"until_file": "go"})
    time_out(place, "celery", 2)
    shop.send("mail")
    worker = shop.start("w", "-c", "3", *QUIET)
    assert shop.notes(2) == ["suspect", "mail"]
    assert "may have crashed earlier workers" in worker.log()
    (tmp_path / "go").touch()
    assert shop.notes(3) == ["suspect", "mail", "suspect"]


def test_suspects_are_delivered_one_at_a_time(place):
    publish(place, 0, 1)
    time_out(place, "jobs", 2)
    publish(place, 2, 3)
    inbox = Inbox(place.connect(visibility=600), [kombu.Queue("jobs")], prefetch_count=4)
    for count in 1, 2:
        inbox.bodies(count)
        inbox.poll(0.3)
        assert len(inbox) == count and place.count("jobs", "in_flight") == 1
        inbox[-1].ack()
    assert inbox.bodies(4) == [0, 1, 2, 3]


def test_a_consumer_that_acks_in_batches_still_gets_its_batch(place):
    publish(place, 0, 1, 2)
    time_out(place, "jobs", 3)
    inbox = Inbox(place.connect(visibility=1), [kombu.Queue("jobs")])
    assert sorted(inbox.bodies(3)) == [0, 1, 2]


def test_a_suspect_stays_away_longer_after_each_crash(place):
    publish(place, 0)
    time_out(place, "jobs", 1, times=3)
    Inbox(place.connect(visibility=1000), [kombu.Queue("jobs")]).bodies(1)
    [line] = place.client.queue(place.prefix + "jobs").peek()
    assert 4000 <= (line["due_at"] - line["published_at"]) / 1000 < 5000


@pytest.mark.parametrize("pool, is_late", [("prefork", False), ("threads", True)])
def test_a_task_that_has_timed_out_is_not_prefetched_again(place, tmp_path, pool, is_late):
    shop = Shop(place, tmp_path, task_acks_late=is_late)
    shop.send("running", {"until_file": "go"})
    shop.send("later", countdown=3600)
    for text in "ab":
        shop.send(text)
    time_out(place, "celery", 4, times=1)
    shop.send("fresh")
    worker = shop.start("w", "-P", pool, "-c", "1", *QUIET)
    assert shop.notes(1) == ["running"]
    shop.ping("w")
    assert worker.log().count(" received") == 1
    until(lambda: (place.count("celery"), place.count("celery", "delayed")) == (3, 1))
    (tmp_path / "go").touch()
    assert shop.notes(4) == ["running", "a", "b", "fresh"]
