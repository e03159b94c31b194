"""GET /diagnosis: what a token learns, what is reported as unchecked, and who may leave."""

import contextlib
import http.client
import itertools
import json
import pathlib
import re
import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness.rukun_cluster import SLOW, Cluster, Node, free_ports, wait_until
from api.queues.test_consumers import ADMIN, flags, ok  # noqa: F401
from api.monitoring.test_doctor_outages import doctor, expect

Document = dict[str, Any]
Fresh = Callable[..., Cluster]
DATA_CHECKS = "quotas", "schedules", "locks", "caches", "topics", "abandoned_jobsets"


@pytest.fixture(scope="module")
def node(flags: list[str | pathlib.Path]) -> Iterator[Node]:  # noqa: F811
    with Cluster(size=1, flags=flags) as nodes:
        ok(nodes.wait_ready()["n1"], "token.create", name="first", role="admin")
        yield nodes["n1"]


def team(node: Node, name: str, *rules: str, **fields: str) -> str:
    ok(node, "role.set", name=name, rules=rules)
    return ok(node, "token.create", name=name, role=name, **fields)["token"]


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def diagnose(node: Node, token: str = ADMIN, query: str = "") -> Document:
    response = node.request("GET", "/diagnosis" + query, headers=bearer(token), timeout=60 * SLOW)
    assert response.status == 200, response
    return response.data


def texts(report: Document, check: str) -> list[str]:
    return [one["what"] for one in report["findings"] if one["check"] == check]


def reasons(report: Document) -> dict[str, str]:
    return {one["check"]: one["reason"] for one in report["unchecked"]}


def fail_jobs(node: Node, topic: str, count: int) -> None:
    ok(node, "queue.publish", topic=topic, messages=[{"data": 1}] * count)
    for _ in range(count):
        ok(node, "queue.nack", id=ok(node, "queue.consume", topic=topic)["id"], dead=True)


@pytest.mark.sanitize
def test_a_team_sees_only_its_own_dead_letters(node: Node) -> None:
    ok(node, "queue.configure", topic="a/orders", dead_topic="a/failed")
    for topic, count in {"a/orders": 3, "a/mail": 2, "a/kombu.expiry": 1, "hidden": 4}.items():
        fail_jobs(node, topic, count)
    ok(node, "quota.set", prefix="hidden", objects_max=1)
    token = team(node, "a", "queue.* a/", "jobset.list a/", "quota.list a/", "lock.* a/",
                 "cache.list a/")
    wait_until(lambda: diagnose(node, token).get("dead_letters") == 5)
    wait_until(lambda: "prefix hidden is full" in str(diagnose(node)))
    report = diagnose(node, token)
    assert texts(report, "dead_letters") == ["topic a/failed has 3 dead letters",
                                             "topic a/mail has 2 dead letters"]
    assert reasons(report) == {"schedules": "forbidden"} and "hidden" not in str(report)
    doctor(node.rpc, 0, "warning: topic a/failed has 3", "not checked: schedules: the token lacks",
           "Some checks could not run", absent=["hidden"], RUKUN_TOKEN=token)
    doctor(node.rpc, 1, "topic hidden has 4", absent=["not checked"], RUKUN_TOKEN=ADMIN)
    source = diagnose(node, team(node, "orders", "queue.* a/orders"))
    assert reasons(source)["dead_letters"] == "forbidden" and "a/failed" not in str(source)
    only_dead = team(node, "repair", "queue.* a/mail/dead")
    wait_until(lambda: diagnose(node, only_dead).get("dead_letters") == 2)


def test_doctor_keeps_letters_and_escapes_line_breaks(node: Node) -> None:
    fail_jobs(node, "names/é\nx", 1)
    token = team(node, "names", "queue.* names/")
    wait_until(lambda: diagnose(node, token).get("dead_letters") == 1)
    doctor(node.rpc, 0, "topic names/é\\", RUKUN_TOKEN=token)


def test_permissions_and_parameters(node: Node) -> None:
    report = diagnose(node, team(node, "blind", "cache.get"))
    assert reasons(report) == dict.fromkeys(DATA_CHECKS, "forbidden")
    assert "dead_letters" not in report
    assert node.get("/diagnosis").status == 401
    for query in "scope=all", "full=1", "deep=true":
        assert node.request("GET", "/diagnosis?" + query, headers=bearer(ADMIN)).status == 400
    for scope, count in ("node", 0), ("cluster", 1), ("data", 0):
        assert len(texts(diagnose(node, query="?scope=" + scope), "quorum")) == count


@pytest.mark.sanitize
def test_the_worst_findings_are_kept(node: Node) -> None:
    for number, count in enumerate([1] * 6 + [2] + [1] * 5 + [3]):
        fail_jobs(node, f"many/{number:02}", count)
    report = diagnose(node, team(node, "many", "queue.* many/"))
    found = texts(report, "dead_letters")
    assert found[:2] == ["topic many/12 has 3 dead letters", "topic many/06 has 2 dead letters"]
    assert found[10:] == ["3 more findings about dead letters"] and report["dead_letters"] == 16


def test_job_sets_that_fill_a_quota_are_named(node: Node) -> None:
    for name, size in ("a", 10), ("import", 30000), ("z", 10):
        ok(node, "jobset.open", topic="sets/t", name=name)
        ok(node, "queue.publish", topic="sets/t", jobset=name, data=1)
        ok(node, "queue.ack", id=ok(node, "queue.consume", topic="sets/t")["id"], value="x" * size)
    assert texts(diagnose(node), "jobsets") == []
    ok(node, "quota.set", prefix="sets/", bytes_max=20000)
    [text] = wait_until(lambda: texts(diagnose(node), "jobsets"))
    assert "of the quota of prefix sets/; the largest is import in topic sets/t" in text


def test_an_expired_job_set_is_named(node: Node) -> None:
    ok(node, "jobset.open", topic="left/t", name="filling")
    ok(node, "jobset.open", topic="left/t", name="march", ttl_ms=100)
    [text] = wait_until(lambda: texts(diagnose(node), "abandoned_jobsets"))
    assert "march" in text and "expired" in text and "filling" not in text
    ok(node, "queue.drop", topic="left/t")
    wait_until(lambda: not texts(diagnose(node), "abandoned_jobsets"))


def test_bookkeeping_has_no_age_in_the_metrics(node: Node) -> None:
    def topics_of(metric: str) -> set[str]:
        page = node.request("GET", "/metrics", headers=bearer(ADMIN)).body.decode()
        return {topic for topic in topics if f'{metric}{{topic="{topic}"}}' in page}

    topics = {"m:kombu.bindings.celery", "kombu.expiry", "m:kombu.parts", "m:kombu.parts2"}
    for topic in topics:
        ok(node, "queue.publish", topic=topic, messages=[{"data": 1}] * 20)
    wait_until(lambda: topics_of("rukun_topic_paused") == topics)
    assert topics_of("rukun_topic_oldest_ready_seconds") == {"m:kombu.parts2"}


@pytest.mark.sanitize
def test_the_metrics_mark_a_dead_topic(fresh: Fresh) -> None:
    def marked() -> list[str]:
        page = node.get("/metrics").body.decode()
        return re.findall(r'rukun_topic_is_dead_topic\{topic="(.*)"\} 1', page)

    node = fresh(size=1).wait_ready()["n1"]
    ok(node, "queue.subscribe", topic="events", to="b")
    for count, (topic, to) in enumerate({"b": "a", "c": "z", "d": "z"}.items(), 1):
        ok(node, "queue.configure", topic=topic, dead_topic=to)
        fail_jobs(node, topic, count)
    wait_until(lambda: sorted(marked()) == ["a", "z"])
    for topic in "bc":
        ok(node, "queue.configure", topic=topic, dead_topic="")
    wait_until(lambda: marked() == ["z"])
    ok(node, "queue.configure", topic="d", dead_topic="a")
    wait_until(lambda: marked() == ["a"])


def test_a_dead_letter_queue_counts_once_with_or_without_its_topic(fresh: Fresh) -> None:
    node = fresh(size=1).wait_ready()["n1"]
    ok(node, "queue.configure", topic="a", dead_topic="b/dead")
    fail_jobs(node, "a", 7)
    wait_until(lambda: texts(diagnose(node), "dead_letters") == ["topic b/dead has 7 dead letters"])
    expect(["queue", "redrive", "a"], node.rpc, 0, 'go to topic "b/dead"')
    fail_jobs(node, "b", 1)
    wait_until(lambda: texts(diagnose(node), "dead_letters") == ["topic b has 8 dead letters"])
    assert diagnose(node)["dead_letters"] == 8


@pytest.mark.full
def test_a_leadership_transfer_is_no_loss_of_tolerance(fresh: Fresh) -> None:
    def is_unchecked_after_a_transfer() -> bool:
        target = next(targets)
        target.post("/cluster/transfer", {"group": 0, "to": target.name})
        reports = [diagnose(node, query="?scope=cluster") for node in [*cluster] * 5]
        for report in reports:
            assert not texts(report, "tolerance") or texts(report, "replication")
        return any(reasons(report) == {"tolerance": "unavailable"} and not report["findings"]
                   for report in reports)

    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    targets = itertools.cycle(cluster)
    doctor(cluster["n1"].rpc, 0)
    wait_until(is_unchecked_after_a_transfer)
    wait_until(lambda: not any(reasons(diagnose(node)) for node in cluster))


@pytest.mark.full
@pytest.mark.sanitize
def test_callers_share_a_scan_and_may_leave(fresh: Fresh, flags: list[str]) -> None:  # noqa: F811
    """Each rule takes a request, so the rate limit keeps a scan running to its time limit."""
    def begin(token: str, query: str) -> socket.socket:
        host, port = node.http.rsplit(":", 1)
        sock = stack.enter_context(socket.create_connection((host, int(port)), 60 * SLOW))
        sock.sendall(f"GET /diagnosis{query} HTTP/1.1\r\nHost: localhost\r\n"
                     f"Authorization: Bearer {token}\r\n\r\n".encode())
        return sock

    def read(sock: socket.socket) -> Document:
        with http.client.HTTPResponse(sock) as response:
            response.begin()
            return json.load(response)

    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    ok(node, "token.create", name="first", role="admin")
    rules = [f"queue.table {number:02}/" for number in range(40)]
    shared, revoked, last = (team(node, name, *rules, limits="calls=1") for name in "abc")
    fail_jobs(node, "00/t", 1)
    with contextlib.ExitStack() as stack:
        callers = [begin(shared, "") for _ in range(20)]
        rejected, alone = begin(revoked, "?full=true"), begin(last, "")
        begin(last, "?full=true")
        diagnose(node)
        callers.pop(0).close()
        alone.close()
        ok(node, "token.revoke", name="b")
        assert read(rejected)["status"] == 401
        for report in map(read, callers):
            assert reasons(report)["topics"] == "limit" and texts(report, "dead_letters")
        assert node.stop() == 0


@pytest.mark.full
def test_without_a_quorum(fresh: Fresh) -> None:
    n1, n2 = fresh(size=2, flags=["--groups", "1"]).wait_ready()
    n2.pause()
    assert reasons(diagnose(n1))["quotas"] == "unavailable"
    unavailable = dict.fromkeys([*DATA_CHECKS, "tokens"], "unavailable")
    wait_until(lambda: reasons(diagnose(n1)) == unavailable)
    wait_until(lambda: "no quorum" in str(texts(diagnose(n1), "quorum")))
    n2.kill()
    wait_until(lambda: texts(diagnose(n1), "down") == ["node n2 is down or partitioned"])
    doctor(n1.rpc, 1, "not checked: topics", "certificates of node n2: it sent no report")


@pytest.mark.sanitize
def test_doctor_applies_the_rules_if_no_node_does(fresh: Fresh) -> None:
    unused = f"127.0.0.1:{free_ports(1)[0]}"
    node = fresh(size=1, flags=["--advertise-http", unused]).wait_ready()["n1"]
    fail_jobs(node, "mail", 2)
    ok(node, "quota.set", prefix="mail", objects_max=1)
    ok(node, "schedule.set", name="s", topic="t", every_ms=3600000, data={"a": [1]})
    done = expect(["doctor", "-o", "json"], node.rpc, 1, "prefix mail is full", "has 2 dead")
    assert reasons(json.loads(done.stdout)) == {"node": "unavailable",
                                                "dead_letters": "unsupported"}


@pytest.mark.slow
def test_the_largest_outboxes_are_examined(node: Node) -> None:
    ok(node, "queue.configure", topic="out/full", messages_max=1)
    ok(node, "queue.publish", topic="out/full", data=1)
    for number in range(103):
        topic = f"out/{number:03}"
        ok(node, "queue.subscribe", topic=topic, to="out/full")
        ok(node, "queue.publish", topic=topic, messages=[{"data": 1}] * (1 + (number == 101)))
    wait_until(lambda: len(texts(diagnose(node, query="?full=true"), "outboxes")) == 100, 60)
    report = diagnose(node, query="?full=true")
    assert reasons(report) == {"outboxes": "limit"} and "from topic out/101" in str(report)


@pytest.mark.slow
def test_a_quick_scan_reports_its_limit(fresh: Fresh) -> None:
    node = fresh(size=1).wait_ready()["n1"]
    with node.connect() as rpc:
        for batch in range(21):
            for sent in [rpc.send("queue.publish", topic=f"t{batch}.{number}", data=1)
                         for number in range(100)]:
                rpc.wait(sent)
    for topic in "a", "z":
        fail_jobs(node, topic, 1)
        ok(node, "queue.publish", topic=topic, messages=[{"data": 1}] * 5)
    wait_until(lambda: texts(diagnose(node), "dead_letters")
               == ["topic a has 1 dead letter", "topic z has 1 dead letter"], 60)
    report = diagnose(node)
    assert reasons(report)["topics"] == "limit" and "dead_letters" not in report
    assert diagnose(node, query="?full=true")["dead_letters"] == 2
