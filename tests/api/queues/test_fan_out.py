"""Subscriptions, dead_topic, queue.ack with `publish`, and the relay behind them."""

import itertools
import os
import socket

import pytest
from harness.engine_markers import OWN_REDIS
from harness.rukun_cluster import JSON, MSGPACK, wait_until
from api.backup.test_backup import ok, prepare

counter = itertools.count()


@pytest.fixture
def t():
    """Makes topic names that no other test uses."""
    number = next(counter)
    return lambda name: f"t{number}.{name}"


def take(node, topic, count):
    """Consumes and acks that many messages, and returns them in the order of delivery."""
    taken = []

    def has_all():
        batch = ok(node, "/queue/consume", topic=topic, max=1000, wait_ms=1000)["messages"]
        if batch:
            ok(node, "/queue/ack", ids=[line["id"] for line in batch])
        taken.extend(batch)
        return len(taken) >= count

    wait_until(has_all, what=f"{count} messages in {topic}", pause=0)
    return taken


def data(messages):
    return [line["message"] for line in messages]


def waiting(node, topic):
    return {line["to"]: line["count"]
            for line in ok(node, "/queue/outbox", topic=topic)["outboxes"]}


def drained(node, topic):
    wait_until(lambda: not waiting(node, topic), what=f"empty outboxes of {topic}")


def block(node, topic):
    ok(node, "/queue/configure", topic=topic, messages_max=1)
    ok(node, "/queue/publish", topic=topic, data="blocks the relay")


def publish(node, topic, values, **options):
    ok(node, "/queue/publish", topic=topic, messages=[{"data": one, **options} for one in values])


def total(cluster, metric):
    return sum(node.metric(metric) for node in cluster)


def test_every_subscriber_gets_every_message_in_order(cluster, t):
    moved = total(cluster, "rukun_relay_messages_total")
    publish(cluster["n1"], t("source"), ["before"])
    subscribers = [t(f"copy{i}") for i in range(4)]
    for node, to in zip(itertools.cycle(cluster), subscribers):
        ok(node, "/queue/subscribe", topic=t("source"), to=to)
    for first in range(0, 1500, 500):
        publish(cluster["n2"], t("source"), range(first, first + 500))
    for to in subscribers:
        assert data(take(cluster["n3"], to, 1500)) == list(range(1500))
    drained(cluster["n1"], t("source"))
    assert data(take(cluster["n1"], t("source"), 1)) == ["before"]
    assert total(cluster, "rukun_relay_messages_total") >= moved + 6000


def test_large_messages_pass_through_two_levels(cluster, t):
    node = cluster["n1"]
    ok(node, "/queue/subscribe", topic=t("first"), to=t("second"))
    ok(node, "/queue/subscribe", topic=t("second"), to=t("third"))
    values = [str(i) * 700_000 for i in range(3)]
    for value in values:
        ok(node, "/queue/publish", topic=t("first"), data=value, headers={"a": "b"}, tenant="x")
    taken = take(node, t("third"), 3)
    assert data(taken) == values
    assert (taken[0]["headers"], taken[0]["tenant"]) == ({"a": "b"}, "x")


def test_filters(cluster, t):
    node = cluster["n1"]
    headers = [{"region": "eu"}, {"region": "eu-west", "vip": ""}, {"region": "us"}, {}]
    cases = [({"region": "eu"}, [0]), ({"region": {"equals": "us"}}, [2]),
             ({"region": ["us", "eu"]}, [0, 2]), ({"region": {"one_of": ["eu-west"]}}, [1]),
             ({"region": {"prefix": "eu"}}, [0, 1]), ({"region": {"exists": False}}, [3]),
             ({"region": {"prefix": "eu"}, "vip": {"exists": True}}, [1]), ({}, [0, 1, 2, 3])]
    for i, (condition, _) in enumerate(cases):
        fields = {"topic": t("source"), "to": t(i), "filter": condition}
        assert node.post("/queue/subscribe", fields, MSGPACK if i % 2 else JSON).status == 200
    ok(node, "/queue/publish", topic=t("source"),
       messages=[{"data": i, "headers": one} for i, one in enumerate(headers)])
    drained(node, t("source"))
    for i, (_, expected) in enumerate(cases):
        assert data(take(node, t(i), len(expected))) == expected


@pytest.mark.parametrize("condition, cause", [
    ("region=eu", "expected an object"),
    ({"n": 1}, 'header "n": expected a string'),
    ({"n": []}, "empty list"),
    ({"n": ["a", None]}, "expected a string"),
    ({"n": {"regex": "a"}}, 'unknown operator "regex"'),
    ({"n": {"prefix": "a", "exists": True}}, "2 operators"),
    ({"n": {"one_of": "a"}}, "one_of takes a list"),
    ({"n": {"exists": "yes"}}, "true or false"),
    ({"": "a"}, "header name"),
    ({f"h{i}": "" for i in range(65)}, "65 headers"),
    ({"n": "a" * 5000}, "4096"),
])
def test_a_bad_filter_is_rejected_with_its_cause(cluster, t, condition, cause):
    response = cluster["n1"].post("/queue/subscribe",
                                  {"topic": t("a"), "to": t("b"), "filter": condition})
    assert 400 <= response.status < 500 and response["field"] == "filter", response
    assert cause in response["detail"]
    assert not ok(cluster["n1"], "/queue/subscriptions", topic=t("a"))["subscriptions"]


def test_resubscribing_and_unsubscribing(cluster, t):
    node = cluster["n2"]
    for kind in ("old", "new"):
        ok(node, "/queue/subscribe", topic=t("a"), to=t("b"), filter={"kind": kind})
    (line,) = ok(node, "/queue/subscriptions", topic=t("a"))["subscriptions"]
    assert (line["to"], line["filter"]) == (t("b"), {"kind": "new"})
    for kind in ("old", "new"):
        publish(node, t("a"), [kind], headers={"kind": kind})
    assert ok(node, "/queue/stats", topic=t("a"))["unrouted"] == 1
    assert ok(node, "/queue/unsubscribe", topic=t("a"), to=t("b"))["deleted"]
    assert not ok(node, "/queue/unsubscribe", topic=t("a"), to=t("b"))["deleted"]
    publish(node, t("a"), ["stays"], headers={"kind": "new"})
    assert data(take(node, t("a"), 1)) == ["stays"]
    assert data(take(node, t("b"), 1)) == ["new"]


def test_listing_in_pages_and_the_limit_per_topic(cluster, t):
    expected = [(t("a"), t(f"{i:03}")) for i in range(256)] + [(t("ab"), t("x"))]
    with cluster["n1"].connect() as rpc:
        for number in [rpc.send("queue.subscribe", topic=a, to=b) for a, b in expected]:
            rpc.wait(number)
        listed, page = [], {}
        while not listed or "after" in page:
            cursor = {"after": page["after"]} if page else {}
            page = rpc.call("queue.subscriptions", limit=64, **cursor)
            listed += [(line["topic"], line["to"]) for line in page["subscriptions"]]
    assert [pair for pair in listed if pair[0].startswith(t(""))] == expected
    response = cluster["n1"].post("/queue/subscribe", {"topic": t("a"), "to": t("more")})
    assert response["code"] == "limit" and "256" in response["detail"]
    assert "cursor" in cluster["n1"].post("/queue/subscriptions", {"after": "9:a"})["detail"]


def test_cycles_are_named(cluster, t):
    node = cluster["n3"]
    a, b, c = t("a"), t("b"), t("c")
    ok(node, "/queue/subscribe", topic=a, to=b)
    ok(node, "/queue/configure", topic=b, dead_topic=c)
    for path, fields, cycle in [
            ("subscribe", {"topic": c, "to": a}, [c, a, b, c]),
            ("subscribe", {"topic": a, "to": a}, [a, a]),
            ("configure", {"topic": c, "dead_topic": b, "ttl_ms": 5}, [c, b, c])]:
        response = node.post(f"/queue/{path}", fields)
        assert response.status == 400 and " -> ".join(cycle) in response["detail"], response
    assert node.post("/queue/info", {"topic": c}).data.get("ttl_ms") != 5
    assert "/dead" in node.post("/queue/subscribe", {"topic": f"{a}/dead", "to": c})["detail"]


def test_a_full_subscriber_delays_no_other(cluster, t):
    node = cluster["n1"]
    ok(node, "/queue/configure", topic=t("slow"), messages_max=3)
    for to in (t("slow"), t("fast")):
        ok(node, "/queue/subscribe", topic=t("source"), to=to)
    publish(node, t("source"), range(10))
    assert data(take(node, t("fast"), 10)) == list(range(10))
    wait_until(lambda: waiting(node, t("source")) == {t("slow"): 7}, what="a backlog")
    wait_until(lambda: total(cluster, "rukun_relay_blocked_lanes") == 1, what="a blocked lane")
    wait_until(lambda: total(cluster, "rukun_topic_outbox_messages") == 7, what="the metric")
    assert data(take(node, t("slow"), 10)) == list(range(10))
    wait_until(lambda: total(cluster, "rukun_relay_lanes") == 0, what="no lanes")


def test_a_message_above_a_limit_does_not_block_its_outbox(cluster, t):
    node = cluster["n1"]
    ok(node, "/queue/configure", topic=t("small"), bytes_max=1000)
    ok(node, "/queue/configure", topic=t("second"), messages_max=1)
    for source, to in [("first", "second"), ("second", "small"), ("second", "other")]:
        ok(node, "/queue/subscribe", topic=t(source), to=t(to))
    values = ["a" * 2000, "b" * 2000, "c"]
    publish(node, t("second"), values[:1])
    publish(node, t("first"), values[1:])
    wait_until(lambda: ok(node, "/queue/info", topic=t("small"))["ready"] == 1 and
               waiting(node, t("first")) == {t("second"): 1} and
               waiting(node, t("second")) == {t("small"): 1}, what="one message at each level")
    assert node.post("/queue/publish", {"topic": t("second"), "data": 1}).status == 429
    assert data(take(node, t("small"), 3)) == values


def test_a_ttl_runs_while_the_message_waits_in_an_outbox(cluster, t):
    node = cluster["n1"]
    ok(node, "/queue/configure", topic=t("slow"), messages_max=1)
    ok(node, "/queue/subscribe", topic=t("source"), to=t("slow"))
    publish(node, t("source"), ["first"])
    publish(node, t("source"), ["stale"], ttl_ms=50)
    publish(node, t("source"), ["fresh"], ttl_ms=3_600_000)
    wait_until(lambda: waiting(node, t("source")) == {t("slow"): 1}, what="the expiry")
    assert ok(node, "/queue/stats", topic=t("slow"))["expired"] == 1
    assert data(take(node, t("slow"), 2)) == ["first", "fresh"]


def bury(node, topic, value):
    publish(node, topic, [value])
    delivery = ok(node, "/queue/consume", topic=topic, wait_ms=10000)
    ok(node, "/queue/nack", id=delivery["id"], dead=True, reason="broken")
    return delivery["message_id"]


def test_an_expired_copy_leaves_from_behind_the_head(cluster, t):
    node = cluster["n1"]
    block(node, t("slow"))
    ok(node, "/queue/subscribe", topic=t("source"), to=t("slow"))
    publish(node, t("source"), ["first"])
    publish(node, t("source"), range(20), ttl_ms=1)
    publish(node, t("source"), ["last"], ttl_ms=3600000)
    wait_until(lambda: waiting(node, t("source")) == {t("slow"): 2}, what="the expiry")
    assert ok(node, "/queue/stats", topic=t("source"))["expired"] == 20
    assert data(take(node, t("slow"), 3)) == ["blocks the relay", "first", "last"]


@pytest.mark.parametrize("path", ["/queue/purge", "/queue/drop"])
def test_emptying_a_destination_discards_what_waits_for_it(cluster, t, path):
    node, sources = cluster["n1"], [t(f"source{i}") for i in range(6)]
    for to in (t("slow"), t("other")):
        block(node, to)
        for source in sources:
            ok(node, "/queue/subscribe", topic=source, to=to)
    for source in sources:
        publish(node, source, range(50))
    ok(node, "/queue/purge", topic=t("slow"), dead=True)
    assert waiting(node, sources[0]) == {t("slow"): 50, t("other"): 50}

    request = {"topic": t("slow"), "client": t("client"), "seq": 1}
    ok(cluster["n2"], path, **request)
    assert [waiting(node, source) for source in sources] == [{t("other"): 50}] * 6
    block(node, t("slow"))
    publish(node, sources[0], ["new"])
    for other in cluster:
        ok(other, path, **request)
    assert data(take(node, t("slow"), 2)) == ["blocks the relay", "new"]


@pytest.mark.parametrize("path", ["/queue/purge", "/queue/drop"])
def test_emptying_a_dead_topic_removes_the_jobs_of_waiting_letters(cluster, t, path):
    node, count = cluster["n1"], 1200  # more than one batch

    def state(job):
        return ok(node, "/queue/job", id=job)["state"]

    ok(node, "/queue/configure", topic=t("work"), dead_topic=t("failed"), keep_ms=600000)
    handled = bury(node, t("work"), "handled")
    take(node, t("failed"), 1)
    drained(node, t("failed"))
    block(node, t("failed"))
    jobs = []
    for _ in range(2):
        publish(node, t("work"), range(count // 2))
        batch = ok(node, "/queue/consume", topic=t("work"), max=1000)["messages"]
        ok(node, "/queue/nack", ids=[line["id"] for line in batch], dead=True)
        jobs += [line["message_id"] for line in batch]
    wait_until(lambda: waiting(node, t("work")) == {t("failed"): count}, what="the letters")

    assert ok(cluster["n2"], path, topic=t("failed"))["count"] == 1
    assert not waiting(node, t("work"))
    wait_until(lambda: {state(job) for job in jobs[::-109] + jobs[:1]} == {"removed"}, 10,
               "the end of the jobs")
    later = bury(node, t("work"), "later")
    assert data(take(node, t("failed"), 1)) == ["later"]
    assert (state(handled), state(later)) == ("dead", "dead")
    assert ok(node, "/queue/stats", topic=t("failed"))["expired"] == 0


def test_a_purge_overtakes_a_running_relay(cluster, t):
    node = cluster["n1"]
    block(node, t("to"))
    ok(node, "/queue/subscribe", topic=t("source"), to=t("to"))
    for _ in range(12):
        publish(node, t("source"), range(1000))
    ok(node, "/queue/configure", topic=t("to"), messages_max=0)
    wait_until(lambda: ok(node, "/queue/info", topic=t("to"))["ready"] > 1, pause=0)
    ok(node, "/queue/purge", topic=t("to"))
    publish(node, t("source"), ["new"])
    assert data(take(node, t("to"), 1)) == ["new"]


def test_dead_letters_go_to_any_topic_and_back(cluster, t):
    node = cluster["n1"]
    ok(node, "/queue/configure", topic=t("work"), dead_topic=t("failed"), visibility_ms=50000)
    info = ok(node, "/queue/info", topic=t("work"))
    assert (info["dead_topic"], info["visibility_ms"]) == (t("failed"), 50000)
    source_id = bury(node, t("work"), "job")
    drained(node, t("work"))
    (letter,) = ok(node, "/queue/peek", topic=t("failed"))["messages"]
    assert letter["headers"] == {"rukun-source": t("work"), "rukun-source-id": source_id,
                                 "rukun-reason": "broken"}
    assert ok(node, "/queue/redrive", topic=t("failed"))["count"] == 1
    assert data(take(node, t("work"), 1)) == ["job"]


@pytest.mark.parametrize("path, fields", [("configure", {"dead_topic": ""}), ("drop", {})])
def test_resetting_dead_topic(cluster, t, path, fields):
    node = cluster["n2"]
    ok(node, "/queue/configure", topic=t("work"), dead_topic=t("failed"))
    ok(node, f"/queue/{path}", topic=t("work"), **fields)
    bury(node, t("work"), "job")
    assert data(take(node, t("work/dead"), 1)) == ["job"]
    ok(node, "/queue/subscribe", topic=t("failed"), to=t("work"))  # no longer a cycle


def test_a_redrive_into_a_limited_topic_with_subscriptions(cluster, t):
    node = cluster["n1"]
    for value in range(3):
        bury(node, t("work"), value)
    ok(node, "/queue/configure", topic=t("work"), messages_max=2)
    ok(node, "/queue/subscribe", topic=t("work"), to=t("copy"), force=True)
    assert ok(node, "/queue/redrive", topic=t("work"))["count"] == 3
    assert data(take(node, t("copy"), 3)) == [0, 1, 2]


def test_naming_the_built_in_dead_letter_queue_restores_the_default(cluster, t):
    node = cluster["n1"]
    for name in ("failed", "work/dead"):
        ok(node, "/queue/configure", topic=t("work"), dead_topic=t(name))
    message_id = bury(node, t("work"), "job")
    assert [ok(node, "/queue/redrive", topic=t("work"))["count"] for _ in "12"] == [1, 0]
    assert take(node, t("work"), 1)[0]["message_id"] == message_id


def test_a_retry_does_not_undo_a_later_dead_topic(cluster, t):
    node = cluster["n1"]
    for name in ("first", "second", "first"):
        response = node.post("/queue/configure", {"topic": t("work"), "dead_topic": t(name)},
                             headers={"Idempotency-Key": t(name)})
        assert response.status == 200
    assert ok(node, "/queue/info", topic=t("work"))["dead_topic"] == t("second")


def test_follow_ups_exist_only_for_an_accepted_ack(cluster, t):
    node = cluster["n1"]
    publish(node, t("step1"), ["job"])
    stale = ok(node, "/queue/consume", topic=t("step1"))["id"]
    ok(node, "/queue/return", id=stale)
    current = ok(node, "/queue/consume", topic=t("step1"))["id"]
    for delivery, value, status in [(stale, "stale", 409), (current, "next", 200),
                                    (current, "again", 409)]:
        fields = {"id": delivery, "publish": [{"topic": t("step2"), "data": value}]}
        assert node.post("/queue/ack", fields).status == status
    drained(node, t("step1"))
    assert data(take(node, t("step2"), 1)) == ["next"]


def test_clients_cannot_send_the_relays_operations(cluster):
    for name in ("deliver", "routes", "outbox_trim", "routes_change", "backup_hold",
                 "definition_put", "definitions_drop"):
        assert cluster["n1"].post(f"/internal/{name}", {"topic": "a"}).status == 404


@pytest.mark.engines(*OWN_REDIS, reason="empties its Redis server")
def test_routes_return_after_redis_lost_them(fresh):
    cluster = fresh(size=1)
    (node,) = cluster.wait_ready()
    ok(node, "/queue/subscribe", topic="source", to="copy")
    cluster.redis.own("FLUSHALL")
    wait_until(lambda: node.post("/queue/info", {"topic": "source"}).data.get("subscriptions"),
               what="the repair")
    publish(node, "source", [1])
    assert data(take(node, "copy", 1)) == [1]


@pytest.mark.slow
@pytest.mark.embedded("the outboxes are in Redis")
def test_outboxes_larger_than_the_memory_can_be_consumed(fresh):
    (node,) = fresh(size=1, flags=["--memory-bytes", "100000000"]).wait_ready()
    ok(node, "/queue/configure", topic="copy", messages_max=1)
    ok(node, "/queue/subscribe", topic="source", to="copy")
    for _ in range(1500):
        ok(node, "/queue/publish", topic="source", data="x" * 100_000)
    ok(node, "/queue/configure", topic="copy", messages_max=0)
    assert len(take(node, "copy", 1500)) == 1500


def name_in_group(node, stem, group):
    """A name that is stored in the group, found by the position of a write."""
    for number in range(1000):
        name = f"{stem}{number}"
        position = node.post("/cache/put", {"k": name, "v": 0}).headers["Rukun-Position"]
        if position.split(":")[1].startswith(f"{group}="):
            return name
    raise AssertionError(f"no name is in group {group}")


def stall_backups(node, group):
    """Replaces the snapshot of an idle group by a pipe. A backup waits until the test opens it."""
    assert node.get("/snapshot").status == 200
    pipe = max(node.data.glob(f"snap/{group:05}-*.snap"))
    pipe.unlink()
    os.mkfifo(pipe)
    return pipe


def begin_backup(node):
    with socket.socket() as reader:
        reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        reader.connect(("127.0.0.1", int(node.http.split(":")[1])))
        reader.sendall(b"GET /snapshot HTTP/1.0\r\n\r\n")
        return reader.makefile("rb")


@pytest.mark.embedded("the data is backed up in Redis")
def test_a_stalled_backup_reader_keeps_nothing_in_outboxes(fresh):
    (node,) = fresh(size=1, flags=["--groups", "1"]).wait_ready()
    for number in range(24):
        ok(node, "/cache/put", key=f"k{number}", value="x" * 500_000)
    ok(node, "/queue/subscribe", topic="source", to="copy")
    with begin_backup(node) as stream:
        stream.read(1)
        publish(node, "source", range(10))
        drained(node, "source")
        assert len(stream.read()) > 24 * 500_000


@pytest.mark.embedded("the data is backed up in Redis")
@pytest.mark.parametrize("limit", ["quota", "topic"])
def test_what_stays_for_a_backup_counts_toward_no_limit(fresh, limit):
    (node,) = fresh(size=1, flags=["--groups", "2"]).wait_ready()
    source, copy = name_in_group(node, "team/source", 1), name_in_group(node, "copy", 1)
    if limit == "quota":
        ok(node, "/quota/set", prefix="team/", bytes_max=100_000)
    else:
        ok(node, "/queue/configure", topic=source, messages_max=3)
    ok(node, "/queue/subscribe", topic=source, to=copy)
    pipe, message = stall_backups(node, 2), {"topic": source, "data": "x" * 30_000}
    with begin_backup(node) as stream:
        stream.read(1)
        for _ in range(12):
            wait_until(lambda: node.post("/queue/publish", message).status == 200)
        assert ok(node, "/queue/info", topic=source)["outbox"] == 12
        with open(pipe, "r+b", buffering=0):
            stream.read()
    drained(node, source)


@pytest.mark.embedded("the data is backed up in Redis")
def test_a_backup_has_messages_that_move_while_it_is_read(fresh, tmp_path):
    """The node stalls between the snapshots of the destination and of the source."""
    (node,) = fresh(size=1, flags=["--groups", "3"]).wait_ready()
    copy, source, late = (name_in_group(node, *pair) for pair in
                          [("copy", 1), ("source", 3), ("late", 3)])
    pipe = stall_backups(node, 2)
    earlier = max(node.data.glob("snap/00001-*.snap"))
    ok(node, "/queue/configure", topic=copy, messages_max=2)
    ok(node, "/queue/subscribe", topic=source, to=copy)
    publish(node, source, range(10))
    with begin_backup(node) as stream:
        wait_until(lambda: set(node.data.glob("snap/00001-*.snap")) - {earlier})
        ok(node, "/queue/configure", topic=copy, messages_max=0)
        wait_until(lambda: ok(node, "/queue/info", topic=copy)["ready"] == 10, what="copies")
        for topic in (source, late):  # group 0's snapshot is too early for these
            ok(node, "/queue/subscribe", topic=topic, to="unknown")
        with open(pipe, "r+b", buffering=0):
            (tmp_path / "backup").write_bytes(stream.read().split(b"\r\n\r\n", 1)[1])
    drained(node, source)

    restored = fresh(size=1, flags=["--groups", "3"], start=False)
    prepare(restored, tmp_path / "backup")
    restored.start()
    (node,) = restored.wait_ready()
    ok(node, "/queue/configure", topic=copy, messages_max=0)
    publish(node, source, [10])
    assert data(take(node, copy, 11)) == list(range(11))
    drained(node, source)
    wait_until(lambda: [ok(node, "/queue/info", topic=topic).get("subscriptions", 0)
                        for topic in (source, late)] == [1, 0], what="the restored routes")
