"""The transport through kombu's interface. test_transport.py runs these tests."""

import base64
import datetime
import decimal
import os
import subprocess
import sys
import time
import uuid

import kombu
import pytest
import rukun
from kombu import Exchange, Queue
from kombu.exceptions import OperationalError
from harness.rukun_cluster import Cluster
from transport_support import Inbox, Place, until

pytest_plugins = ["transport_support"]

EVENTS = Exchange("events", "topic")
FANOUT = Exchange("all", "fanout")


def declare(connection, queue):
    bound = queue(connection.default_channel)
    bound.declare()
    return bound


def send(connection, body, key="", exchange="", **options):
    kombu.Producer(connection).publish(body, key, exchange=exchange, **options)


def in_dying_process(place, statements):
    """Runs statements that use `connection`, and exits without closing it."""
    subprocess.run([sys.executable, "-c", f"""if True:
        import os, kombu, kombu_rukun
        connection = kombu.Connection({place.url!r}, connect_timeout=20, transport_options={{
            "visibility": 0.5, "client": {{"session_ttl": 2}}}})
        {statements}
        os._exit(0)"""], check=True)


@pytest.mark.parametrize("kind, bound, sent", [
    ("direct", "paid", "paid"), ("topic", "orders.#", "orders.paid"), ("fanout", "", "any")])
def test_durable_bindings_outlive_their_connection(place, kind, bound, sent):
    exchange = Exchange("dead", kind)
    with place.connect() as connection:
        declare(connection, Queue("theirs/ü {x}", exchange, bound))
    producer = place.connect()
    declare(producer, Queue("mine", exchange, bound))
    send(producer, 1, sent, exchange)
    send(place.connect(), 2, sent, "dead")  # This connection does not know the exchange's type.
    assert place.count("theirs/ü {x}") == place.count("mine") == 2
    send(producer, 3, "other", exchange)
    assert place.count("mine") == (3 if kind == "fanout" else 2)


@pytest.mark.parametrize("remove", [
    lambda channel: channel.queue_unbind("q", "events", "a.*"),
    lambda channel: channel.queue_delete("q"), lambda channel: channel.exchange_delete("events")])
def test_any_connection_removes_a_binding(place, remove):
    consumer = place.connect()
    inbox = Inbox(consumer, [Queue("q", EVENTS, "a.*")])
    remove(place.connect().default_channel)
    send(consumer, "routed", "a.b", EVENTS)
    send(consumer, "direct", "q")
    assert inbox.bodies(1) == ["direct"]


def test_unroutable_message_goes_to_the_deadletter_queue(place):
    with pytest.warns(UserWarning, match="no queue is bound"):
        send(place.connect(deadletter_queue="lost"), 1, "a", EVENTS)
    assert place.count("lost") == 1


def test_partly_routed_message_has_an_unknown_outcome(place):
    connection = place.connect()
    for name in "ab":
        declare(connection, Queue(name, FANOUT))
    for name, outcome in ("a", "unknown"), ("b", "not_done"):
        send(connection, 0, name, fence=2)
        with pytest.raises(rukun.StaleFence) as raised:
            send(connection, 1, exchange=FANOUT, fence=1)
        assert raised.value.outcome == outcome


def test_namespaces_share_nothing(place):
    other = Place(place.cluster, place.stack)
    for each in place, other:
        declare(each.connect(), Queue("durable", FANOUT))
        declare(each.connect(), Queue("temporary", FANOUT, exclusive=True))
    send(place.connect(), 1, exchange=FANOUT)
    assert [each.count(name) for each in (place, other)
            for name in ("durable", "temporary")] == [1, 1, 0, 0]


def test_formats_of_the_previous_version(own_place):
    client, connection = own_place.client, own_place.connect()
    client.queue("q").publish({
        "body": base64.b64encode(b'"old"').decode(), "content-type": "application/json",
        "content-encoding": "utf-8", "headers": {},
        "properties": {"body_encoding": "base64", "delivery_tag": "t", "delivery_info": {}}})
    assert Inbox(connection, [Queue("q", FANOUT)]).bodies(1) == ["old"]
    (binding,) = own_place.locks("kombu/all/")  # This is where its producers look.
    assert len(binding.split("/")) == 5 and binding.endswith("/q")
    with client.lock("kombu/all///old", shared=True):
        send(connection, "new", exchange=FANOUT)
    (job,) = client.queue("old").take()
    assert base64.b64decode(job.data["body"]) == b"new" and job.data["properties"]["delivery_tag"]


def test_every_delivery_has_its_own_tag(place):
    connection = place.connect()
    inbox = Inbox(connection, [Queue(name, FANOUT) for name in "ab"])
    send(connection, 1, exchange=FANOUT)
    inbox.bodies(2)
    inbox[0].requeue()
    inbox.bodies(3)
    assert len({message.delivery_tag for message in inbox}) == 3
    assert inbox[2].delivery_info["redelivered"]
    inbox[2].ack(multiple=True)
    assert not any(place.count(name, state) for name in "ab" for state in ("ready", "in_flight"))


@pytest.mark.parametrize("value", [
    uuid.UUID(int=7), datetime.datetime(2030, 1, 2), decimal.Decimal("1.50"), b"\xff\0", 2**80,
    float("inf"), "\0\ud800", {"nested": [datetime.date(2030, 1, 2)]}], ids=ascii)
def test_headers_take_what_kombus_json_takes(place, value):
    queue = place.connect().SimpleQueue("q")
    queue.put(1, headers={"mark": value})
    assert queue.get(timeout=60).headers == {"mark": value}


def test_publish_id_and_fence(place):
    connection = place.connect()
    for _ in range(2):
        send(connection, 1, "q", publish_id="once", fence=5)
    with pytest.raises(rukun.StaleFence):
        send(connection, 2, "q", fence=4)
    assert place.count("q") == 1
    assert not {"publish_id", "fence"} & set(Queue("q")(connection).get().properties)


def test_foreign_messages_are_dead_lettered(place):
    for data in "text", b"\xff", {"properties": 1}, None:
        place.client.queue(place.prefix + "q").publish(data)
    connection = place.connect()
    send(connection, "valid", "q")
    assert Inbox(connection, [Queue("q")], prefetch_count=1).bodies(1) == ["valid"]
    assert place.count("q", "dead") == 4


@pytest.mark.parametrize("size", [1_500_000, 9_000_000])
def test_large_messages_reach_temporary_queues_only(place, size):
    connection, body = place.connect(), os.urandom(size // 2).hex()
    inbox = Inbox(connection, [Queue(name, FANOUT, exclusive=True) for name in "ab"], no_ack=True)
    send(connection, body, exchange=FANOUT)
    assert inbox.bodies(2) == [body] * 2
    with pytest.raises(rukun.TooLarge):
        send(connection, body, "durable")


def test_prefetch_of_one_serves_idle_queues(place):
    connection = place.connect()
    inbox = Inbox(connection, [Queue(name) for name in "abc"], prefetch_count=1)
    for number, name in enumerate("abccba", 1):
        inbox.poll()
        send(connection, name, name)
        assert inbox.bodies(number)[-1] == name
        inbox[-1].ack()


def test_busy_queues_take_turns_within_the_limit(place):
    connection = place.connect()
    for name in "abc" * 4:
        send(connection, name, name)
    inbox = Inbox(connection, [Queue(name) for name in "abc"], prefetch_count=1)
    for number in range(1, 13):
        assert len(inbox.bodies(number)) == number
        assert sum(place.count(name, "in_flight") for name in "abc") == 1
        inbox[-1].ack()
    assert inbox.bodies(12) == list("abc" * 4)


def test_full_consumer_leaves_messages_to_others(place):
    connection = place.connect()
    full = Inbox(connection, [Queue(name) for name in "ab"], prefetch_count=1)
    send(connection, "first", "a")
    full.bodies(1)
    send(connection, "second", "b")
    assert Inbox(place.connect(), [Queue("b")]).bodies(1) == ["second"]


def test_get_sees_messages_of_an_idle_consumer(place):
    queue = place.connect().SimpleQueue("q")
    for number in range(30):
        with pytest.raises(queue.Empty):
            queue.get(timeout=0.001)
        queue.put(number)
        assert queue.get_nowait().payload == number


def test_close_requeues_unacknowledged_messages(place):
    with place.connect(visibility=3600) as connection:
        for number in range(5):
            send(connection, number, "q")
        Inbox(connection, [Queue("q")]).bodies(1)
    assert place.count("q") == 5


def test_killed_consumers_do_not_dead_letter(place):
    connection = place.connect()
    send(connection, 1, "q")
    in_dying_process(place, "assert kombu.Queue('q')(connection).get()")
    for _ in range(20):
        place.client.queue(place.prefix + "q").take(wait=60)[0].nack(0)
    assert place.count("q", "dead") == 0


def test_delivery_limit_can_be_chosen(place):
    place.client.queue(place.prefix + "configured").configure(deliveries_max=3)
    Queue("configured")(place.connect()).get()
    Queue("option")(place.connect(deliveries_max=16)).get()
    place.client.queue(place.prefix + "option").publish(1)
    assert [place.count(name, "deliveries_max") for name in ("configured", "option")] == [3, 16]


def test_auto_delete_follows_the_last_consumer(place):
    queue = Queue("q", FANOUT, auto_delete=True)
    with place.connect() as producer:
        send(producer, "early", exchange=FANOUT, declare=[queue])
    first, second = (Inbox(place.connect(), [queue]) for _ in range(2))
    first.consumer.cancel()
    assert second.bodies(1) == ["early"]
    second.consumer.cancel()
    send(place.connect(), "late", exchange=FANOUT)
    assert place.count("q") == place.count("q", "in_flight") == 0 and not place.locks()


def test_exclusive_queue_is_deleted_with_its_connection(place):
    with place.connect() as connection:
        send(connection, 1, exchange=FANOUT, declare=[Queue("q", FANOUT, exclusive=True)])
        assert place.count("q") == 1
    assert place.count("q") == 0


@pytest.mark.parametrize("options", ["exclusive=True", "auto_delete=True", "expires=1"])
def test_queue_of_a_killed_consumer_is_deleted(place, options):
    in_dying_process(place, f"""queue = kombu.Queue('q', kombu.Exchange('all', 'fanout'), {options})
        kombu.Consumer(connection, [queue]).consume()
        kombu.Producer(connection).publish(1, 'q')""")
    assert place.count("q") == 1
    connection = place.connect()
    Inbox(connection, [Queue("other")]).until(lambda: place.count("q") == 0)
    send(connection, 2, exchange=FANOUT)
    assert place.count("q") == 0


def test_unused_queue_expires_without_consumers(place):
    connection = place.connect()
    queue = declare(connection, Queue("q", expires=1))
    send(connection, 1, "q")
    until(lambda: queue.queue_declare(passive=True).message_count == 0)


@pytest.mark.parametrize("later", [{"expires": 1}, {}, {"no_declare": True}])
def test_consumed_queue_does_not_expire(place, later):
    connection = place.connect()
    declare(place.connect(), Queue("q", expires=1))
    inbox = Inbox(connection, [Queue("q", **later)])
    send(connection, 1, "q")
    inbox.bodies(1)
    if not later:  # It no longer has an expiry, so it needs no consumer.
        inbox.consumer.cancel()
    declare(place.connect(), Queue("marker", expires=1))
    send(connection, 1, "marker")
    Inbox(connection, [Queue("other")]).until(lambda: place.count("marker") == 0)
    assert place.count("q", "in_flight") == 1


def test_expiry_removed_in_a_rolling_deploy(place):
    old = Inbox(place.connect(), [Queue("q", expires=1)])
    new = Inbox(place.connect(), [Queue("q")])
    old.consumer.cancel()
    new.consumer.cancel()
    connection = place.connect()
    send(connection, 1, "q")
    declare(place.connect(), Queue("marker", expires=1))
    send(connection, 1, "marker")
    Inbox(connection, [Queue("other")]).until(lambda: place.count("marker") == 0)
    assert place.count("q") + place.count("q", "in_flight") == 1


def test_deleting_a_consumed_queue_keeps_its_delivery_limit(place):
    Inbox(place.connect(), [Queue("q")])
    connection = place.connect()
    send(connection, 1, "q")
    Queue("q")(connection.default_channel).delete()
    assert place.count("q") + place.count("q", "in_flight") == 0
    assert place.count("q", "deliveries_max") == 1_000_000


@pytest.mark.parametrize("exclusive", [False, True])
def test_message_ttl_applies_to_other_producers(place, exclusive):
    declare(place.connect(), Queue("q", FANOUT, message_ttl=1, exclusive=exclusive))
    declare(place.connect(), Queue("kept", FANOUT))
    send(place.connect(), 1, exchange=FANOUT)
    until(lambda: place.count("q") == 0)
    assert place.count("kept") == 1


def test_lost_bindings_come_back(place):
    connection = place.connect()
    inbox = Inbox(connection, [Queue("temporary", FANOUT, exclusive=True), Queue("q", FANOUT)])
    locks = place.locks()
    place.client.call("queue.drop", topic=place.prefix + "kombu.bindings.all")
    for name in locks:
        place.client.call("lock.break", resource=name)
    inbox.until(lambda: place.locks() == locks and place.count("kombu.bindings.all"))
    send(connection, 1, exchange=FANOUT)
    assert inbox.bodies(2) == [1, 1]


@pytest.mark.parametrize("how", ["kill", "pause"])
def test_outage_is_a_connection_error(own_place, how):
    connection, node = own_place.connect(timeout=2), own_place.cluster.nodes[0]
    inbox = Inbox(connection, [Queue("q")])
    send(connection, 1, "q")
    inbox.bodies(1)
    getattr(node, how)()
    try:
        for call in (lambda: connection.drain_events(timeout=60), inbox[0].ack,
                     lambda: send(connection, 2, "other")):
            with pytest.raises(connection.connection_errors):
                call()
        with pytest.raises(OperationalError):
            send(connection, 2, "other", retry=True, retry_policy={"max_retries": 1})
    finally:
        node.restart()
    own_place.cluster.wait_ready()
    # The next connection sends the ack that failed.
    again = Inbox(own_place.connect(), [Queue("other")])
    again.until(lambda: own_place.count("q", "in_flight") == 0)
    assert own_place.count("q") == 0


def test_old_timeouts_are_not_reported(own_place):
    connection, node = own_place.connect(timeout=1), own_place.cluster.nodes[0]
    inbox = Inbox(connection, [Queue("q")])
    node.kill()
    inbox.poll()
    time.sleep(4)  # The fetch times out while the application is busy.
    node.start()
    own_place.cluster.wait_ready()
    send(own_place.connect(), 1, "q")
    assert inbox.bodies(1) == [1]


@pytest.mark.parametrize("role", ["app", "shop"])
def test_token_needs_only_its_namespace(role):
    with Cluster(1) as cluster:
        address = cluster.wait_ready().nodes[0].rpc
        with rukun.Client(address) as client:
            admin = client.call("token.create", name="root", role="admin")["token"]
        with rukun.Client(address, token=admin) as client:
            client.call("role.set", name="shop", rules=["queue.* shop:", "lock.* shop:"])
            token = client.call("token.create", name="worker", role=role)["token"]
        with kombu.Connection(f"rukun://:{token}@{address}/shop", connect_timeout=20) as connection:
            inbox = Inbox(connection, [Queue("durable", FANOUT, expires=600),
                                       Queue("temporary", FANOUT, exclusive=True, message_ttl=600)])
            send(connection, 1, exchange=FANOUT)
            assert inbox.bodies(2) == [1, 1]
            inbox[1].ack(multiple=True)
            connection.default_channel.queue_delete("durable")
