"""A topic with subscriptions rejects what would have no effect on it."""

import itertools

import pytest
from harness.rukun_cluster import wait_until
from api.backup.test_backup import ok
from api.queues.test_fan_out import data, drained, take

LIMITS = ["in_flight_max", "rate_max", "tenant_in_flight_max", "tenant_rate_max"]
counter = itertools.count()


@pytest.fixture
def topic():
    return f"orders{next(counter)}"


def rejection(node, path, **fields):
    answer = node.post(path, fields)
    assert (answer.status, answer.data.get("outcome")) == (400, "not_done"), answer
    return answer["detail"]


def test_a_pause_and_limits_are_rejected(cluster, topic):
    node = cluster["n1"]
    for to in "billing", "customs":
        ok(node, "/queue/subscribe", topic=topic, to=to)
    assert rejection(node, "/queue/pause", topic=topic).endswith(
        "pause its subscribers instead: billing, customs")
    for limit in LIMITS:
        assert "billing, customs" in rejection(node, "/queue/configure", topic=topic, **{limit: 1})
        ok(node, "/queue/configure", topic=topic, messages_max=5, **{limit: 0})
    info = ok(node, "/queue/info", topic=topic)
    assert not info["paused"] and not any(info.get(limit) for limit in LIMITS)
    for to in "billing", "customs":
        ok(node, "/queue/unsubscribe", topic=topic, to=to)
    ok(node, "/queue/pause", topic=topic)


def test_the_id_of_a_publish_names_no_job(cluster, topic):
    node = cluster["n1"]
    earlier = ok(node, "/queue/publish", topic=topic, data=0, publish_id="earlier")["id"]
    ok(node, "/queue/subscribe", topic=topic, to=topic + "-copy")
    copied, repeated = (ok(node, "/queue/publish", topic=topic, data=1, publish_id="p")["id"]
                        for _ in range(2))
    assert copied == repeated
    assert ok(node, "/queue/publish", topic=topic, data=0, publish_id="earlier")["id"] == earlier
    ok(node, "/queue/unsubscribe", topic=topic, to=topic + "-copy")
    for other in cluster:
        for path, fields in (("/queue/job", {"id": copied}), ("/queue/delete", {"id": copied}),
                             ("/queue/delete", {"ids": [earlier, copied]}),
                             ("/queue/watch", {"id": copied}),
                             ("/queue/peek", {"topic": topic, "id": copied})):
            assert "copies have their own IDs" in rejection(other, path, **fields)
    assert ok(node, "/queue/delete", id=earlier)["deleted"]


def pause(node, topic):
    ok(node, "/queue/pause", topic=topic)


def limit(node, topic):
    ok(node, "/queue/configure", topic=topic, tenant_rate_max=1)


def work(node, topic):
    """The leader does not list this consumer yet."""
    ok(node, "/queue/publish", topic=topic, data=0)
    take(node, topic, 1)


def poll(node, topic):
    ok(node, "/queue/consume", topic=topic, max=1)
    wait_until(lambda: ok(node, "/queue/consumers", topic=topic)["consumers"])


@pytest.mark.parametrize("use, reason", [(pause, "is paused"), (limit, "has limits"),
                                         (work, "has a consumer"), (poll, "has a consumer")])
def test_a_first_subscription_needs_force(cluster, topic, use, reason):
    node, to = cluster["n2"], topic + "-copy"
    use(cluster["n1"], topic)
    detail = rejection(node, "/queue/subscribe", topic=topic, to=to)
    assert reason in detail and "pass force" in detail
    assert ok(node, "/queue/subscriptions", topic=topic)["subscriptions"] == []
    ok(node, "/queue/subscribe", topic=topic, to=to, force=True)
    for other in cluster:
        ok(other, "/queue/subscribe", topic=topic, to=to)
    ok(node, "/queue/subscribe", topic=topic, to=topic + "-second")
    ok(node, "/queue/publish", topic=topic, data=1)
    assert data(take(node, to, 1)) == [1]


@pytest.mark.parametrize("condition, headers, matches", [
    ("eu", {"Region": "eu"}, True),
    ("eu", {"Region": "EU"}, False),
    ("eu", {"Region": "eu", "region": "us"}, False),
    ("eu", {"Region": "us", "REGION": "eu"}, True),
    ("eu", {"REGION": "us", "Region": "eu"}, False),
    ({"prefix": "e"}, {"REGION": "eu"}, True),
    ({"exists": True}, {"Region": ""}, True),
    ({"exists": True}, {"Regions": ""}, False),
    ({"exists": False}, {"Region": "eu"}, True),
])
def test_a_filter_matches_a_name_in_another_case(cluster, topic, condition, headers, matches):
    node, to = cluster["n1"], topic + "-copy"
    ok(node, "/queue/subscribe", topic=topic, to=to, filter={"region": condition})
    ok(node, "/queue/publish", topic=topic, data=1, headers=headers)
    drained(node, topic)
    assert ok(node, "/queue/stats", topic=topic).get("unrouted", 0) == (0 if matches else 1)
