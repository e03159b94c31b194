"""The diagnosis warns of workers that hold jobs and take no more."""

from harness.clocks import Clock
from harness.rukun_cluster import wait_until
from api.queues.test_consumers import ADMIN, flags, ok  # noqa: F401
from api.monitoring.test_diagnosis import diagnose, texts
from api.monitoring.test_doctor_outages import doctor


def test_they_are_busy_or_hung(fresh, flags, tmp_path):  # noqa: F811
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    ok(node, "token.create", name="first", role="admin")
    for topic, count in ("hung", 5), ("polled", 5), ("paused", 5), ("caught-up", 2):
        ok(node, "queue.publish", topic=topic, messages=[{"data": 1}] * count)
        ok(node, "queue.consume", topic=topic, max=2, visibility_ms=3_600_000)
    ok(node, "queue.pause", topic="paused")
    assert texts(diagnose(node), "workers") == []

    node.stop()  # which also forgets the consumers
    Clock(tmp_path, 120).attach(node)
    node.start()
    wait_until(node.is_ready)
    # Redis has its own clock, so there the minute must really pass.
    wait_until(lambda: max(topic["oldest_ms"] for topic in ok(node, "queue.top")["topics"]) > 61e3,
               90, pause=1)
    ok(node, "queue.consume", topic="polled", visibility_ms=3_600_000)
    wait_until(lambda: ok(node, "queue.consumers", topic="polled")["consumers"])
    (text,) = wait_until(lambda: texts(diagnose(node), "workers"))
    assert text.startswith("the workers of topic hung are busy or hung: they hold 2 jobs")
    assert texts(diagnose(node), "backlogs") == []
    doctor(node.rpc, 0, "topic hung are busy or hung", RUKUN_TOKEN=ADMIN)


def test_a_tenant_at_its_rate_needs_no_more_workers(fresh, flags, tmp_path):  # noqa: F811
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    ok(node, "queue.plan", topic="t", tenant="acme", rate_max=1, rate_period_ms=3_600_000)
    ok(node, "queue.publish", topic="t", messages=[{"data": 1, "tenant": "acme"}] * 3)
    ok(node, "queue.ack", id=ok(node, "queue.consume", topic="t")["id"])
    node.stop()
    Clock(tmp_path, 120).attach(node)
    node.start()
    wait_until(node.is_ready)
    (text,) = wait_until(lambda: texts(diagnose(node), "tenant_limits"), 90, pause=1)
    assert "the jobs of tenant acme wait for the limit rate_max" in text
    assert texts(diagnose(node), "backlogs") == []
