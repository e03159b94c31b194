"""What an operator can learn: a topic's consumers, a lock's holder, and recent statistics."""

import os
import socket
import time

import pytest
import rukun
from harness.rukun_cluster import SPREAD, Cluster, wait_until

ADMIN = "root." + "7" * 40


def post(node, operation, token=ADMIN, **fields):
    return node.post("/" + operation.replace(".", "/"), fields,
                     headers={"Authorization": f"Bearer {token}"})


def ok(node, operation, token=ADMIN, **fields):
    answer = post(node, operation, token, **fields)
    assert answer.status == 200, answer
    return answer.data


@pytest.fixture(scope="module")
def flags(tmp_path_factory):
    file = tmp_path_factory.mktemp("consumers") / "token"
    file.write_text(ADMIN)
    return ["--admin-token-file", file]


@pytest.fixture(scope="module")
def cluster(flags):
    with Cluster(flags=[*flags, *SPREAD]) as nodes:
        ok(nodes.wait_ready()["n1"], "token.create", name="first", role="admin")
        yield nodes


def consumers(node, topic):
    """Long polls by consumer name, or None while the topic has no leader."""
    answer = post(node, "queue.consumers", topic=topic)
    if answer.status == 200:
        return {one["consumer"]: one["waiting"] for one in answer["consumers"]}
    return None


def test_every_node_lists_the_consumers_of_all_nodes(cluster):
    n1, n2, n3 = cluster
    started_ms = time.time() * 1000
    poll = {"topic": "empty", "consumer": "idle", "wait_ms": 60000}
    with n1.connect(token=ADMIN) as first, n2.connect(token=ADMIN) as second:
        for rpc in first, first, second:
            rpc.send("queue.consume", **poll)
        ok(n3, "queue.consume", topic="empty", consumer="once")
        ok(n3, "queue.consume", topic="other", consumer="elsewhere")
        for node in cluster:
            wait_until(lambda: consumers(node, "empty") == {"idle": 3, "once": 0}, what="listed")
        for one in ok(n1, "queue.consumers", topic="empty")["consumers"]:
            assert one["address"] == "127.0.0.1"
            assert started_ms - 5000 < one["last_seen_at"] < time.time() * 1000 + 5000
    wait_until(lambda: consumers(n3, "empty") == {"idle": 0, "once": 0}, what="the disconnects")
    assert consumers(n2, "unknown") == {}
    page = n3.request("GET", "/metrics", headers={"Authorization": f"Bearer {ADMIN}"})
    assert b'\nrukun_topic_consumers{topic="empty"} 1\n' in page.body


def test_a_consumer_of_several_topics_is_listed_for_each(cluster):
    topics = [f"several/{number}" for number in range(6)]
    with cluster["n1"].connect(token=ADMIN) as rpc:
        rpc.send("queue.consume", topics=topics, consumer="all", wait_ms=60000)
        for topic in topics:
            wait_until(lambda: consumers(cluster["n2"], topic) == {"all": 1}, what=topic)


def test_a_holder_shows_its_session_only_to_tokens_that_see_sessions(cluster):
    node = cluster["n1"]
    before_ms = time.time() * 1000
    session = ok(node, "session.open", name="import.12@db-3", ttl_ms=60000)["session"]
    ok(node, "lock.acquire", resource="shop/stock", owner="o", session=session)
    ok(node, "role.set", name="shop", rules=["lock.* shop/"])
    tokens = {role: ok(node, "token.create", name=role, role=role)["token"]
              for role in ("app", "observer", "shop")}
    holders = {role: ok(cluster["n2"], "lock.info", token, resource="shop/stock")["holders"][0]
               for role, token in tokens.items()}
    assert {role: (one.get("session"), one.get("session_name")) for role, one in holders.items()} \
        == {"app": (session, "import.12@db-3"), "observer": (None, "import.12@db-3"),
            "shop": (None, None)}
    assert before_ms - 5000 < holders["shop"]["granted_at"] < time.time() * 1000 + 5000


def test_a_session_name_that_was_cut_stays_valid_text(cluster):
    node = cluster["n1"]
    session = ok(node, "session.open", name="x" + "é" * 255)["session"]
    ok(node, "lock.acquire", resource="long", owner="o", session=session)
    assert ok(node, "lock.info", resource="long")["holders"][0]["session_name"] == "x" + "é" * 239


def test_a_session_without_a_name_shows_the_address_of_its_client(cluster):
    node = cluster["n1"]
    session = ok(node, "session.open")["session"]
    ok(node, "lock.acquire", resource="curl", owner="o", session=session)
    assert ok(node, "lock.info", resource="curl")["holders"][0]["session_name"] == "127.0.0.1"


@pytest.mark.parametrize("given", [None, "importer"])
def test_a_lock_of_the_sdk_names_its_process_and_host(cluster, given):
    node = cluster["n1"]
    with rukun.Client(node.rpc, token=ADMIN, name=given) as client, client.lock("sdk"):
        name = ok(node, "lock.info", resource="sdk")["holders"][0]["session_name"]
    assert str(os.getpid()) in name and socket.gethostname() in name
    assert name.startswith(given or "")


def test_every_node_keeps_the_history_of_the_cluster(cluster):
    ok(cluster["n1"], "queue.publish", topic="charted", messages=[{"data": 1}] * 20)
    ok(cluster["n1"], "cache.put", cache="charted", key="k", value=1)

    def latest(node, operation, **fields):
        return (ok(node, operation, **fields)["samples"] or [{}])[-1]

    for node in cluster:
        wait_until(lambda: latest(node, "queue.history", topic="charted").get("ready") == 20
                   and latest(node, "queue.history").get("published", 0) >= 20
                   and latest(node, "cache.history", cache="charted").get("entries") == 1
                   and latest(node, "cache.history").get("entries") == 1, 40, "the samples")
        history = ok(node, "queue.history")
        times = [sample["at"] for sample in history["samples"]]
        assert times == sorted(set(times)) and times[-1] <= history["now"]
        assert ok(node, "queue.history", topic="unknown")["samples"] == []


@pytest.mark.slow
def test_the_list_survives_failovers_and_forgets_what_is_gone(fresh, flags):
    nodes = fresh(flags=flags).wait_ready()
    topics = [f"t{number}" for number in range(12)]
    with nodes["n1"].connect(token=ADMIN) as stays, nodes["n2"].connect(token=ADMIN) as dies:
        for topic in topics:
            stays.send("queue.consume", topic=topic, consumer="stays", wait_ms=300000)
            dies.send("queue.consume", topic=topic, consumer="dies", wait_ms=300000)
            ok(nodes["n3"], "queue.consume", topic=topic, consumer="once")

        def are_listed(expected):
            return all(consumers(nodes["n3"], topic) == expected for topic in topics)

        wait_until(lambda: are_listed({"stays": 1, "dies": 1, "once": 0}), what="all")
        nodes["n2"].kill()
        wait_until(lambda: are_listed({"stays": 1, "once": 0}), 40, "the failover")
        wait_until(lambda: are_listed({"stays": 1}), 90, "the expiry", pause=1)


@pytest.mark.slow
def test_changing_names_cannot_fill_the_memory(fresh, flags):
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    with node.connect(token=ADMIN) as rpc:
        rpc.send("queue.consume", topic="t", consumer="!waiting", wait_ms=300000)
        for number in [rpc.send("queue.consume", topic="t", consumer=f"{n:0500}")
                       for n in range(4000)]:
            rpc.wait(number)
        page = node.request("GET", "/metrics", headers={"Authorization": f"Bearer {ADMIN}"})
        count = page.body.split(b'\nrukun_topic_consumers{topic="t"} ')[1].split()[0]
        assert 1500 < int(count) < 2000
        wait_until(lambda: len(found := consumers(node, "t")) == 1000 and f"{0:0500}" not in found
                   and found["!waiting"] == 1, what="the eviction of the oldest")
