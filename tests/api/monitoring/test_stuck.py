"""Stuck means that something waits and nothing advances. Refused clients are visible too."""

import concurrent.futures
import contextlib
import subprocess
import time

import pytest
from api.monitoring.test_doctor_outages import doctor
from harness.rukun_cluster import RpcError, wait_until

pytestmark = pytest.mark.nightly


def ok(node, operation, /, **fields):
    answer = node.post("/" + operation.replace(".", "/"), fields, timeout=200)
    assert answer.status == 200, answer
    return answer


def named(node, check, member):
    return {one.get(member): one for one in node.get("/diagnosis?full=true")["findings"]
            if one["check"] == check}


def test_only_groups_and_semaphores_that_do_not_advance_are_stuck(fresh):
    def take(topic):
        return ok(node, "queue.consume", topic=topic, visibility_ms=600_000)["id"]

    def acquire(lock, owner):
        return ok(node, "lock.acquire", resource=lock, owner=lock + owner, limit=2,
                  lease_ms=600_000, wait_ms=60_000)

    node = fresh(size=1).wait_ready()["n1"]
    for topic in "hung", "busy":
        ok(node, "queue.publish", topic=topic, messages=[{"data": 1, "group": "g"}] * 9)
        acquire(topic, "a"), acquire(topic, "b")
    jobs = {topic: take(topic) for topic in ("hung", "busy")}
    for topic, delay_ms in ("failing", 0), ("planned", 600_000):
        ok(node, "queue.publish", topic=topic, data=1, group="g", delay_ms=delay_ms)
        ok(node, "queue.publish", topic=topic, data=2, group="g")
    ok(node, "queue.nack", id=take("failing"), delay_ms=600_000)
    assert named(node, "groups", "topic") == {}
    time.sleep(61)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waits = [pool.submit(acquire, lock, owner) for lock in ("hung", "busy") for owner in "cd"]
        wait_until(lambda: [lock["waiters"] for lock in ok(node, "lock.list")["locks"]] == [2, 2])
        assert named(node, "groups", "topic").keys() == {"hung", "busy", "failing"}
        ok(node, "queue.ack", id=jobs["busy"])
        take("busy")
        ok(node, "lock.release", resource="busy", owner="busyb")
        assert named(node, "groups", "topic").keys() == {"hung", "failing"}
        assert named(node, "locks", "lock").keys() == {"hung"}
        for lock, owner in ("hung", "a"), ("hung", "b"), ("busy", "a"):
            ok(node, "lock.release", resource=lock, owner=lock + owner)
        assert all(wait.result() for wait in waits)


def test_a_quota_is_no_error_while_finished_sets_give_way(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    wait_until(lambda: node.post("/jobset/list", {}).status == 200)
    ok(node, "queue.publish", topic="backlog/t", data="x" * 50_000)
    ok(node, "jobset.open", topic="sets/t", name="s")
    ok(node, "queue.publish", topic="sets/t", jobset="s", data=1)
    ok(node, "jobset.seal", topic="sets/t", name="s")
    ok(node, "queue.ack", id=ok(node, "queue.consume", topic="sets/t")["id"], value="x" * 50_000)
    for prefix in "sets/", "backlog/":
        ok(node, "quota.set", prefix=prefix, bytes_max=50_000)
    wait_until(lambda: {prefix: (one["level"], " is full" in one["what"])
                        for prefix, one in named(node, "quotas", "prefix").items()} ==
               {"sets/": ("note", True), "backlog/": ("wrong", True)})


def test_sustained_refusals_are_findings(fresh):
    node = fresh(size=1, flags=["--max-connections", "10"]).wait_ready()["n1"]
    ok(node, "queue.configure", topic="t", messages_max=1)
    ok(node, "queue.publish", topic="t", data=1)

    def refuse():
        with contextlib.suppress(OSError):
            node.connect()
        assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 429
        return named(node, "refusals", "reason").keys()

    with contextlib.ExitStack() as leaked:
        for _ in range(10):
            leaked.enter_context(node.connect())
        assert not refuse()
        doctor(f"http://{node.http}", 1, "--max-connections", absent=["RUKUN_CA"])
        wait_until(lambda: time.sleep(2) or refuse() == {"connection_limit", "topic_full"}, 60)
    assert b'check="refusals",level="warning",member="n1",reason="topic_full"' in \
        node.get("/metrics").body


def test_a_token_at_its_connection_limit_counts_as_refused(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    token = ok(node, "token.create", name="root", role="admin")["token"]
    limited = node.post("/token/create", {"name": "t", "role": "app", "limits": "connections=1"},
                        headers={"Authorization": f"Bearer {token}"})["token"]
    with node.connect(token=limited), pytest.raises(RpcError, match="limit of 1 connections"):
        node.connect(token=limited)
    metrics = node.request("GET", "/metrics", headers={"Authorization": f"Bearer {token}"}).body
    assert b"rukun_rpc_connections_refused_total 1" in metrics


def test_an_idle_connection_is_probed_within_seconds(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    with node.connect():
        sockets = subprocess.check_output(["ss", "-tno", "state", "established", "src", node.rpc],
                                          text=True)
    assert "keepalive" in sockets and "min" not in sockets, sockets
