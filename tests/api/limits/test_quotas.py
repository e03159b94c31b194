"""Quotas on every engine."""

import pytest

from harness.rukun_cluster import Rpc, RpcError, wait_until
from api.protocols.test_api_calls import unique


@pytest.fixture
def rpc(cluster):
    with cluster["n1"].connect() as connection:
        yield connection


def new_quota(rpc, **limits):
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, **limits)
    # A node responds once it has applied the quota. An empty list starts no measurement.
    for node in rpc.hello["nodes"]:
        with Rpc(node["rpc"]) as other:
            other.call("quota.list", prefix="no such quota")
    return prefix


def usage(rpc, prefix):
    line = rpc.call("quota.list", prefix=prefix, limit=1)["quotas"][0]
    return line["objects"], line["bytes"]


def waiting(rpc, prefix):
    line = rpc.call("quota.list", prefix=prefix, limit=1)["quotas"][0]
    return line["waiting_objects"], line["waiting_bytes"]


def block(rpc, topic):
    rpc.call("queue.configure", topic=topic, messages_max=1)
    rpc.call("queue.publish", topic=topic, data="blocks the relay")


def wait_for_objects(rpc, prefix, count):
    wait_until(lambda: usage(rpc, prefix)[0] == count, what=f"{count} objects under {prefix}")


def rejection(rpc, operation, **fields):
    with pytest.raises(RpcError) as caught:
        rpc.call(operation, **fields)
    assert (caught.value.code, caught.value.problem["outcome"]) == ("full", "not_done")
    return caught.value.problem["detail"]


def accepted(rpc, number):
    try:
        rpc.wait(number)
    except RpcError as error:
        assert error.code == "full", error
        return False
    return True


def test_set_list_and_delete(rpc):
    root = unique("list")
    for name in "cab":
        rpc.call("quota.set", prefix=root + name, bytes_max=5, objects_max=7)
    rpc.call("quota.set", prefix=root + "a", objects_max=1)
    page = rpc.call("quota.list", prefix=root, limit=2)
    assert [(one["prefix"], one["bytes_max"], one["objects_max"]) for one in page["quotas"]] == [
        (root + "a", 0, 1), (root + "b", 5, 7)]
    assert len(rpc.call("quota.list", prefix=root, after=page["after"])["quotas"]) == 1
    assert "0 of 5 bytes" in rejection(rpc, "queue.publish", topic=root + "b", data=1)
    assert [rpc.call("quota.delete", prefix=root + "b")["deleted"] for _ in "12"] == [True, False]
    rpc.call("queue.publish", topic=root + "b", data=1)


def test_usage_covers_everything_under_the_prefix(rpc):
    prefix = unique("all") + "/"
    topic = prefix + "jobs"
    rpc.call("queue.configure", topic=topic, keep_ms=600000)
    rpc.call("queue.publish", topic=topic, messages=[{"data": "x" * 1000}] * 3)
    rpc.call("cache.put", key=prefix + "key", value=1)
    rpc.call("cache.put", cache=prefix[:-1], key="{a:b}", value=1)
    rpc.call("cache.put", cache=prefix + "cache", key="key", value=1)
    rpc.call("lock.acquire", resource=prefix + "lock", owner="o")
    rpc.call("cache.put", cache="other", key=prefix + "key", value=1)
    rpc.call("queue.publish", topic=prefix[:-1], data=1)
    rpc.call("quota.set", prefix=prefix)
    wait_for_objects(rpc, prefix, 7)
    assert 3000 < usage(rpc, prefix)[1] < 8000

    done, dead = rpc.call("queue.consume", topic=topic, max=2)["messages"]
    rpc.call("queue.ack", id=done["id"], value="r" * 20000)
    rpc.call("queue.nack", id=dead["id"], dead=True)
    wait_for_objects(rpc, prefix, 6)  # job records do not count
    assert usage(rpc, prefix)[1] < 8000

    rpc.call("queue.drop", topic=topic)
    rpc.call("cache.delete", key=prefix + "key")
    for cache in (prefix[:-1], prefix + "cache"):
        rpc.call("cache.drop", cache=cache)
    rpc.call("lock.release", resource=prefix + "lock", owner="o")
    wait_until(lambda: usage(rpc, prefix) == (0, 0))


def test_a_full_quota_rejects_only_what_adds_data(cluster, rpc):
    prefix = new_quota(rpc, objects_max=5)
    topic, lock = prefix + "jobs", {"resource": prefix + "lock", "owner": "o"}
    retried = {"topic": topic, "data": 1, "client": unique("client"), "seq": 1}
    first = rpc.call("queue.publish", **retried)["id"]
    rpc.call("queue.publish", topic=topic, data=2)
    rpc.call("cache.put", key=prefix + "key", value="old")
    rpc.call("cache.add", key=prefix + "counter", delta=1)
    rpc.call("lock.acquire", reentrant=True, **lock)
    for node in cluster:
        with node.connect() as other:
            assert f'quota "{prefix}" exceeded: 5 of 5 objects' in rejection(
                other, "queue.publish", topic=topic, data=3)
            assert other.call("queue.publish", **retried)["id"] == first
    rejection(rpc, "cache.put", key=prefix + "new", value=1)
    rejection(rpc, "cache.add", cache=prefix + "c", key="new", delta=1)
    rejection(rpc, "lock.acquire", owner="o",  # the locks alone would exceed the quota
              resources=[{"resource": "free"}, *({"resource": prefix + n} for n in "12345")])
    assert f'rukun_quota_rejected_total{{prefix="{prefix}"}} 4' in (
        cluster["n1"].get("/metrics").body.decode())

    rpc.call("queue.publish", topic=unique("elsewhere"), data=1)
    rpc.call("cache.put", key=prefix + "key", value="a longer value than before")
    assert rpc.call("cache.add", key=prefix + "counter", delta=1)["value"] == 2
    rpc.call("lock.acquire", reentrant=True, **lock)
    rpc.call("queue.ack", id=rpc.call("queue.consume", topic=topic)["id"])
    rpc.call("queue.publish", topic=topic, data=3)
    rejection(rpc, "queue.publish", topic=topic, data=4)
    rpc.call("quota.set", prefix=prefix, objects_max=6)
    rpc.call("queue.publish", topic=topic, data=4)


def test_nested_quotas_all_apply(rpc):
    outer = new_quota(rpc, objects_max=3)
    rpc.call("quota.set", prefix=outer + "a", objects_max=1)
    rpc.call("quota.set", prefix=outer + "b", bytes_max=3000)
    rpc.call("queue.publish", topic=outer + "a", data=1)
    assert f'"{outer}a"' in rejection(rpc, "queue.publish", topic=outer + "a2", data=1)
    rpc.call("cache.put", key=outer + "b", value="x" * 2000)
    assert "of 3000 bytes" in rejection(rpc, "cache.put", key=outer + "b", value="x" * 4000)
    rpc.call("queue.publish", topic=outer + "c", data=1)
    assert f'"{outer}"' in rejection(rpc, "queue.publish", topic=outer + "b", data=1)


def test_one_node_fills_a_quota_exactly_and_in_order(rpc):
    prefix = new_quota(rpc, objects_max=200)
    # With Redis, the publishes that race to create a topic can overtake each other.
    rpc.call("queue.publish", topic=prefix + "t", data=None)
    rpc.call("queue.purge", topic=prefix + "t")
    sent = [rpc.send("queue.publish", topic=prefix + "t", data=number) for number in range(600)]
    assert [accepted(rpc, number) for number in sent] == [True] * 200 + [False] * 400
    messages = rpc.call("queue.consume", topic=prefix + "t", max=1000)["messages"]
    assert [one["message"] for one in messages] == list(range(200))


def test_pipelined_producers_stay_within_the_allowance(cluster, rpc):
    limit = 320_000
    prefix = new_quota(rpc, bytes_max=limit)
    connections = [node.connect() for node in cluster]
    for connection in connections:
        assert usage(connection, prefix) == (0, 0)
    sent = [(connection, connection.send("queue.publish", topic=f"{prefix}{number % 5}",
                                         data="x" * 1000))
            for number in range(300) for connection in connections]
    assert not all([accepted(connection, number) for connection, number in sent])
    assert limit - 1500 < usage(rpc, prefix)[1] <= limit + 2 * limit // 16
    for connection in connections:
        connection.close()


def test_a_redrive_moves_usage_to_its_destination(rpc):
    tag = f"{{{unique('tag')}}}"
    source, to = new_quota(rpc, objects_max=2), new_quota(rpc, objects_max=1)
    rpc.call("queue.publish", topic=source + tag, messages=[{"data": 1}] * 2)
    for message in rpc.call("queue.consume", topic=source + tag, max=2)["messages"]:
        rpc.call("queue.nack", id=message["id"], dead=True)
    wait_for_objects(rpc, source, 2)
    assert rpc.call("queue.redrive", topic=source + tag, to=to + tag, limit=1)["count"] == 1
    rejection(rpc, "queue.redrive", topic=source + tag, to=to + tag)
    assert rpc.call("queue.redrive", topic=source + tag, to=source + tag)["count"] == 1
    wait_for_objects(rpc, source, 1)
    wait_for_objects(rpc, to, 1)


def test_schedules_wait_for_free_space(cluster, rpc):
    prefix = new_quota(rpc, objects_max=1)
    name, topic = unique("schedule"), prefix + "t"
    rejected = "rukun_quota_rejected_total"
    rpc.call("queue.publish", topic=topic, data="first")
    before = sum(node.metric(rejected) for node in cluster)
    rpc.call("schedule.set", name=name, every_ms=100, topic=topic, data="fired")
    wait_until(lambda: sum(node.metric(rejected) for node in cluster) > before)
    rejection(rpc, "schedule.run", name=name)
    assert rpc.call("queue.info", topic=topic)["ready"] == 1
    rpc.call("queue.ack", id=rpc.call("queue.consume", topic=topic)["id"])
    assert rpc.call("queue.consume", topic=topic, wait_ms=15000)["message"] == "fired"
    rpc.call("schedule.delete", name=name)


def test_the_leader_reports_usage_in_metrics(cluster, rpc):
    prefix = new_quota(rpc, objects_max=9)
    rpc.call("queue.publish", topic=prefix, data=1)
    lines = {f'rukun_quota_objects{{prefix="{prefix}"}} 1',
             f'rukun_quota_limit_objects{{prefix="{prefix}"}} 9'}
    wait_until(lambda: lines <= set(cluster.leader().get("/metrics").body.decode().splitlines()))


def test_the_relay_delivers_what_fits_and_the_rest_waits(rpc):
    source, to = new_quota(rpc, objects_max=10), new_quota(rpc, objects_max=4)
    rpc.call("queue.subscribe", topic=source + "t", to=to + "t")
    rpc.call("queue.publish", topic=source + "t", messages=[{"data": n} for n in range(10)])
    wait_until(lambda: waiting(rpc, source) == (6, 6 * 336))
    assert (usage(rpc, source)[0], usage(rpc, to)[0]) == (0, 4)
    assert "6 of 10 objects wait in outboxes" in rejection(
        rpc, "queue.publish", topic=source + "t", messages=[{"data": 0}] * 5)
    for number in range(10):
        message = rpc.call("queue.consume", topic=to + "t", wait_ms=15000)
        assert message["message"] == number
        rpc.call("queue.ack", id=message["id"])
        if number == 4:
            rpc.call("quota.delete", prefix=to)


def test_a_full_quota_does_not_block_moves_within_it(rpc):
    prefix = new_quota(rpc, objects_max=3)
    for name in "ab":
        rpc.call("queue.subscribe", topic=prefix + "t", to=prefix + name)
    rpc.call("queue.publish", topic=prefix + "t", messages=[{"data": 1}] * 3)
    for name in "ab" * 3:
        assert rpc.call("queue.consume", topic=prefix + name, wait_ms=15000)["message"] == 1


def test_full_quotas_that_feed_each_other_drain(rpc):
    first, second = new_quota(rpc), new_quota(rpc)
    for source, to in ((first, second), (second, first)):
        rpc.call("queue.configure", topic=to + "in", messages_max=1)
        rpc.call("queue.publish", topic=to + "in", data="blocks the relay until both are full")
        rpc.call("queue.subscribe", topic=source + "out", to=to + "in")
    for prefix in (first, second):
        rpc.call("queue.publish", topic=prefix + "out", messages=[{"data": n} for n in range(3)])
        rpc.call("quota.set", prefix=prefix, objects_max=3)
    for prefix in (first, second):
        rpc.call("queue.ack", id=rpc.call("queue.consume", topic=prefix + "in")["id"])
        rpc.call("queue.configure", topic=prefix + "in", messages_max=0)
    received = {first + "in": [], second + "in": []}
    for _ in range(6):
        message = rpc.call("queue.consume", topics=list(received), wait_ms=15000)
        assert message["message"] is not None, "the relay is stuck"
        received[message["topic"]].append(message["message"])
        rpc.call("queue.ack", id=message["id"])
    assert list(received.values()) == [[0, 1, 2]] * 2


def test_a_drained_topic_gets_one_message_beyond_its_quota(cluster, rpc):
    source, to = new_quota(rpc, objects_max=10), new_quota(rpc, objects_max=4)
    rpc.call("queue.publish", topic=to + "other", messages=[{"data": 0}] * 4)
    rpc.call("queue.subscribe", topic=source + "t", to=to + "t")
    rpc.call("queue.publish", topic=source + "t", messages=[{"data": 0}] * 3)
    label = f'rukun_quota_rejected_total{{prefix="{to}"}} '
    wait_until(lambda: any(line.startswith(label) and line != label + "0" for node in cluster
                           for line in node.get("/metrics").body.decode().splitlines()))
    assert rpc.call("queue.info", topic=to + "t")["ready"] == 1


def test_many_empty_subscribers_do_not_multiply_a_quota(cluster, rpc):
    prefix, count = new_quota(rpc, bytes_max=100_000), 30
    topics = [f"{prefix}leaf{number}" for number in range(count)]
    for topic in topics:
        rpc.call("queue.configure", topic=topic, visibility_ms=60_000)
        rpc.call("queue.subscribe", topic=prefix + "fan", to=topic)
    rpc.call("queue.publish", topic=prefix + "fan", data="x" * 50_000)
    label = f'rukun_quota_rejected_total{{prefix="{prefix}"}} '
    wait_until(lambda: any(line.startswith(label) and line != label + "0" for node in cluster
                           for line in node.get("/metrics").body.decode().splitlines()))
    while topics:
        ready = [topic for topic in topics if rpc.call("queue.stats", topic=topic)["ready"]]
        assert len(ready) <= 12
        for topic in ready:
            rpc.call("queue.ack", id=rpc.call("queue.consume", topic=topic)["id"])
            topics.remove(topic)


def test_jobs_that_multiply_stop_at_twice_the_quota(rpc):
    prefix = new_quota(rpc, objects_max=4)
    topic = prefix + "crawl"
    follow_up = {"topic": topic, "data": 1}
    rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * 4)
    *early, last = rpc.call("queue.consume", topic=topic, max=4)["messages"]
    for count, message in enumerate(early, 5):
        rpc.call("queue.ack", id=message["id"], publish=[follow_up] * 2)
        wait_until(lambda: "outbox" not in rpc.call("queue.info", topic=topic))
        wait_for_objects(rpc, prefix, count)
    assert "7 of 4 objects" in rejection(rpc, "queue.ack", id=last["id"], publish=[follow_up] * 3)
    ack = {"id": last["id"], "publish": [follow_up] * 2, "client": unique("client"), "seq": 1}
    assert [rpc.call("queue.ack", **ack)["ack"] for _ in "12"] == [True, True]


def test_a_later_stage_drains_when_the_first_has_used_up_the_reserve(rpc):
    prefix = new_quota(rpc, objects_max=4)

    def ack(stage, count):
        job = rpc.call("queue.consume", topic=f"{prefix}{stage}", wait_ms=15000)
        return {"id": job["id"], "publish": [{"topic": f"{prefix}{stage + 1}", "data": 1}] * count}

    rpc.call("queue.publish", topic=prefix + "0", messages=[{"data": 1}] * 4)
    for count in range(5, 9):
        rpc.call("queue.ack", **ack(0, 2))
        wait_for_objects(rpc, prefix, count)
    rpc.call("queue.ack", **ack(1, 2))
    assert rpc.call("queue.consume", topic=prefix + "2", wait_ms=15000)["message"] == 1
    wait_for_objects(rpc, prefix, 9)
    assert "9 of 4 objects" in rejection(rpc, "queue.ack", **ack(1, 2))


def test_a_single_follow_up_counts_by_its_net_growth(cluster, rpc):
    prefix = new_quota(rpc, bytes_max=10_000)
    rpc.call("queue.publish", topic=prefix + "in", messages=[{"data": "x" * 2900}] * 3)
    jobs = rpc.call("queue.consume", topic=prefix + "in", max=3)["messages"]

    def ack(job, size):
        return {"id": job["id"], "publish": [{"topic": prefix + "out", "data": "x" * size}]}

    rpc.call("queue.ack", **ack(jobs[0], 12_000))
    wait_until(lambda: "outbox" not in rpc.call("queue.info", topic=prefix + "in"))
    for node in cluster:
        with node.connect() as other:
            assert "raise bytes_max" in rejection(other, "queue.ack", **ack(jobs[1], 5000))
    rpc.call("quota.set", prefix=prefix, bytes_max=1)
    rpc.call("queue.ack", **ack(jobs[1], 2900))
    assert "send less" in rejection(rpc, "queue.ack", **ack(jobs[2], 3000))


@pytest.mark.parametrize("topic, most", [("in", 4), ("out", 6)])
def test_follow_ups_that_can_never_fit_are_named_as_the_field(rpc, topic, most):
    prefix = new_quota(rpc, objects_max=2)
    rpc.call("queue.publish", topic=prefix + "in", messages=[{"data": 1}] * 2)
    job, other = rpc.call("queue.consume", topic=prefix + "in", max=2)["messages"]
    message = {"topic": prefix + topic, "data": 1}
    for count, field in (most + 1, "publish"), (most, None):
        with pytest.raises(RpcError) as caught:
            rpc.call("queue.ack", id=job["id"], publish=[message] * count)
        assert (caught.value.code, caught.value.problem.get("field")) == ("full", field)
    rpc.call("queue.ack", id=other["id"])
    rpc.call("queue.ack", id=job["id"], publish=[message] * most)


def test_follow_ups_of_a_late_ack_count_although_the_job_has_left(rpc):
    prefix = new_quota(rpc, bytes_max=10_000)
    topic, dead = prefix + "in", unique("failed")
    rpc.call("queue.configure", topic=topic, deliveries_max=1, dead_topic=dead)
    rpc.call("queue.configure", topic=dead)
    rpc.call("queue.publish", topic=topic, data=1)
    job = rpc.call("queue.consume", topic=topic, visibility_ms=100)
    wait_until(lambda: rpc.call("queue.info", topic=dead)["ready"] == 1)
    rejection(rpc, "queue.ack", id=job["id"], publish=[{"topic": topic, "data": "x" * 50_000}])
    rpc.call("queue.ack", id=job["id"])
    wait_until(lambda: rpc.call("queue.info", topic=dead)["ready"] == 0)


def test_follow_ups_for_another_prefix_use_the_allowance(rpc):
    prefix, to = new_quota(rpc, objects_max=4), unique("to")
    block(rpc, to)
    rpc.call("queue.publish", topic=prefix + "in", messages=[{"data": 1}] * 2)
    first, second = rpc.call("queue.consume", topic=prefix + "in", max=2)["messages"]
    rpc.call("queue.ack", id=first["id"], publish=[{"topic": to, "data": 1}] * 9)
    assert (usage(rpc, prefix)[0], waiting(rpc, prefix)[0]) == (1, 9)
    ack = {"id": second["id"], "publish": [{"topic": to, "data": 1}]}
    assert "purge the destinations" in rejection(rpc, "queue.ack", **ack)
    rpc.call("queue.purge", topic=to)
    # A write does not wait for a new measurement if the last one was slow, as after a stall.
    wait_until(lambda: accepted(rpc, rpc.send("queue.ack", **ack)))


def test_a_slow_subscriber_stops_only_its_source(rpc):
    prefix, slow = new_quota(rpc, objects_max=32), unique("slow")
    for to in (slow + "1", slow + "2"):
        block(rpc, to)
        for source in ("heavy", "light"):
            rpc.call("queue.subscribe", topic=prefix + source, to=to)

    def publish(source):
        sent = [rpc.send("queue.publish", topic=prefix + source, data=1) for _ in range(30)]
        return sum(accepted(rpc, number) for number in sent)

    assert publish("heavy") == 16
    assert publish("light") == 2  # then it holds an eighth of the allowance
    assert (usage(rpc, prefix)[0], waiting(rpc, prefix)[0]) == (0, 36)
    rpc.call("lock.acquire", resource=prefix + "lock", owner="o")
    rpc.call("cache.put", key=prefix + "key", value=1)
    rpc.call("queue.publish", topic=prefix + "mail", data=1)


def test_a_subscriber_under_the_same_quota_stops_the_publisher_at_the_limit(rpc):
    prefix = new_quota(rpc, objects_max=3)
    rpc.call("queue.subscribe", topic=prefix + "t", to=prefix + "copy")
    rpc.call("queue.publish", topic=prefix + "t", messages=[{"data": 1}] * 3)
    wait_for_objects(rpc, prefix, 3)
    assert "3 of 3 objects are in use" in rejection(
        rpc, "queue.publish", topic=prefix + "t", data=1)


def test_expired_copies_and_duplicates_pass_a_full_quota(rpc):
    source, to = unique("source"), new_quota(rpc, objects_max=1) + "t"
    once = {"data": 1, "unique": {"key": "k"}}
    rpc.call("queue.publish", topic=to, **once)
    rpc.call("queue.subscribe", topic=source, to=to)
    rpc.call("queue.publish", topic=source,
             messages=[once, {"data": 2, "ttl_ms": 1}, once, once, {"data": "waits"}])
    wait_until(lambda: rpc.call("queue.info", topic=source).get("outbox") == 1)
    stats = rpc.call("queue.stats", topic=to)
    assert (stats["ready"], stats["expired"]) == (1, 1)


def test_a_prefix_is_not_a_pattern(rpc):
    with pytest.raises(RpcError, match="write it without"):
        rpc.call("quota.set", prefix="billing/*", objects_max=5)
    assert rpc.call("quota.list", prefix="billing")["quotas"] == []


def test_the_list_shows_who_holds_memory(rpc):
    prefix = new_quota(rpc)
    rpc.call("queue.subscribe", topic=prefix + "t", to=prefix + "copy")
    rpc.call("queue.publish", topic=prefix + "plain", data="x" * 10_000, publish_id="p")
    [line] = rpc.call("quota.list", prefix=prefix)["memory"]
    assert line.pop("prefix") == prefix and line.pop("bytes") == sum(line.values())
    if rpc.call("cluster.info")["engine"] == "embedded":
        assert line["messages"] > 10_000 and line["publish_ids"] > 0 and line["settings"] > 0
    else:
        assert "messages" not in line
    *_, rest = rpc.call("quota.list")["memory"]
    assert not {"prefix", "token"} & set(rest)


def test_plans_and_pauses_count_but_a_backlog_can_always_be_paused(rpc):
    prefix = new_quota(rpc, objects_max=3)
    topic = prefix + "hooks"
    rpc.call("queue.publish", topic=topic, data=1, tenant="busy", group="g")
    rpc.call("queue.plan", topic=topic, tenant="a", rate_max=1)
    rpc.call("queue.pause", topic=topic, tenant="b")
    wait_for_objects(rpc, prefix, 3)
    rejection(rpc, "queue.plan", topic=topic, tenant="c", rate_max=1)
    rejection(rpc, "queue.pause", topic=topic, group="empty")
    rpc.call("queue.plan", topic=topic, tenant="a", rate_max=2)
    rpc.call("queue.pause", topic=topic, tenant="busy")
    rpc.call("queue.pause", topic=topic, group="g")
    wait_for_objects(rpc, prefix, 5)
    rpc.call("queue.drop", topic=topic)
    wait_for_objects(rpc, prefix, 0)
