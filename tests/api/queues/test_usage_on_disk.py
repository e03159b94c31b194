"""Operators see the backlog in memory and on disk: metrics, queue.find, doctor and the web UI."""

import json
import re
import subprocess

from harness import mounts
import pytest
from harness.browser import CHROMIUM, Browser
from harness.engine_markers import REDIS
from harness.rukun_cluster import SLOW, Cluster, wait_until
from api.queues.test_consumers import ADMIN, post
from api.monitoring.test_doctor import TOOL
from api.ui.test_page_jobs import fact, shows

SIZE, BATCH = 16 << 10, 40
COUNTS = {"a/mail": 25 * BATCH, "b/images": 12 * BATCH}  # 23 MiB; a node spills above 16 MiB
FIELDS = "memory_bytes", "disk_bytes", "disk_messages"
AS_ADMIN = {"Authorization": f"Bearer {ADMIN}"}  # ignored without authentication
BRIEFLY = {"Rukun-Deadline-Ms": "300"}  # the group waits while it salvages a segment

embedded = pytest.mark.embedded("Redis keeps messages in its memory")


def ok(node, path, **fields):
    response = node.post(path, fields, headers=AS_ADMIN)
    assert response.status == 200, response
    return response.data


def backlog(node):
    return node.request("GET", "/health", headers=AS_ADMIN)["backlog"]


def fill(node):
    for topic, count in COUNTS.items():
        for _ in range(count // BATCH):
            ok(node, "/queue/publish", topic=topic, messages=[{"data": "x" * SIZE}] * BATCH)
    wait_until(lambda: backlog(node)["disk_bytes"] > 0, what="a segment file")


def doctor(node, *words):
    done = subprocess.run([TOOL, "doctor", "--endpoints", node.rpc, *words], capture_output=True,
                          text=True, timeout=60 * SLOW, check=False)
    return done.returncode, done.stdout


def found(node):
    return {line["topic"]: line for line in ok(node, "/queue/find")["topics"]}


@pytest.fixture(scope="module")
def node():
    with Cluster(size=1, flags=["--memory-bytes", "128MiB", "--metrics-max-names", "2"]) as nodes:
        one = nodes.wait_ready()["n1"]
        ok(one, "/queue/publish", topic="small", data="x" * SIZE)
        ok(one, "/queue/nack", id=ok(one, "/queue/consume", topic="small")["id"], dead=True)
        fill(one)
        yield one


@embedded
def test_a_topic_is_in_memory_or_on_disk(node):
    topics = found(node)
    assert topics["a/mail"]["disk_messages"] > 0
    assert topics["small"]["bytes"] == 0, "the size excludes dead letters, and the usage does not"
    for topic, count in (COUNTS | {"small": 1}).items():
        line = topics[topic]
        on_disk, in_memory = line["disk_messages"] * SIZE, (count - line["disk_messages"]) * SIZE
        assert on_disk <= line["disk_bytes"] <= 1.1 * on_disk, line
        assert in_memory <= line["memory_bytes"] <= in_memory + 0.1 * count * SIZE, line


@embedded
def test_metrics_agree_with_the_documents(node):
    def agree():
        topics, health, text = found(node), backlog(node), node.get("/metrics").body.decode()
        wanted = [f"rukun_backlog_disk_messages {health['disk_messages']}",
                  f"rukun_backlog_memory_bytes {health['memory_bytes']}",
                  f"rukun_backlog_file_bytes {health['disk_bytes']}"]
        wanted += [f'rukun_topic_{field}{{topic="{topic}"}} {topics[topic][field]}'
                   for field in FIELDS for topic in COUNTS]
        wanted += [f'rukun_topic_{field}{{rest="true"}} {topics["small"][field]}'
                   for field in ("memory_bytes", "disk_messages")]
        files = sum(path.stat().st_size for path in (node.data / "backlog").rglob("*.seg"))
        return (set(wanted) <= set(text.splitlines()) and files == health["disk_bytes"]
                and sum(line["disk_messages"] for line in topics.values())
                == health["disk_messages"])

    wait_until(agree, what="the same figures everywhere")


@embedded
def test_doctor_lists_the_largest_topics(node):
    code, text = doctor(node)
    assert code == 0 and re.search(r"^n1 +[\d.]+ MiB +[\d.]+ MiB +\d+$", text, re.M), text
    assert re.search(r"^LARGEST TOPICS .*\na/mail .*\nb/images .*\nsmall ", text, re.M), text
    assert "a/mail" not in doctor(node, "--quiet")[1]
    sizes = json.loads(doctor(node, "-o", "json")[1])["backlog"]
    assert [list(line) for line in sizes["nodes"]] == [["node", *FIELDS]]
    assert [list(line) for line in sizes["topics"]] == [["topic", *FIELDS]] * 3


@embedded
def test_doctor_counts_outboxes():
    with Cluster(size=1, flags=["--memory-bytes", "128MiB", "--groups", "1"]) as nodes:
        node = nodes.wait_ready()["n1"]
        for number in range(12):  # more than doctor lists
            ok(node, "/queue/publish", topic=f"small{number}", data=1)
        ok(node, "/queue/configure", topic="slow", messages_max=1)
        for topic in COUNTS:
            ok(node, "/queue/subscribe", topic=topic, to="slow")
        fill(node)
        text = doctor(node)[1]
        assert re.search(r"^LARGEST TOPICS .*\na/mail .*\nb/images ", text, re.M), text
        line = found(node)["a/mail"]
        assert line["disk_messages"] > 0
        assert line["memory_bytes"] + line["disk_bytes"] >= line["outbox"] * SIZE > 0


@embedded
@pytest.mark.slow
def test_a_token_sees_only_its_own_topics(fresh, tmp_path, monkeypatch):
    (tmp_path / "token").write_text(ADMIN)
    nodes = fresh(size=1, flags=["--memory-bytes", "128MiB",
                                 "--admin-token-file", tmp_path / "token"])
    node = nodes.wait_ready()["n1"]
    ok(node, "/token/create", name="first", role="admin")
    ok(node, "/role/set", name="team", rules=["queue.* b/", "cluster.info"])
    token = ok(node, "/token/create", name="team", role="team")["token"]
    fill(node)
    assert "backlog" not in node.get("/health").data
    for secret, topics in (ADMIN, list(COUNTS)), (token, []):
        monkeypatch.setenv("RUKUN_TOKEN", secret)
        sizes = json.loads(doctor(node, "-o", "json")[1])["backlog"]
        assert sorted(line["topic"] for line in sizes["topics"]) == topics
    own = post(node, "queue.find", token, prefix="b/")["topics"]
    assert [line["topic"] for line in own] == ["b/images"] and own[0]["memory_bytes"] > 0
    assert post(node, "queue.find", token, prefix="a/").status == 403


@embedded
@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="no chromium")
def test_the_web_ui(node):
    with Browser() as browser:
        page = browser.open(f"http://{node.http}/ui#/topics", "main table")
        shows(page, "main table", "In memory", "Only on disk", "a/mail")
        page.run("location.hash = '#/topics/a%2Fmail'")
        assert re.fullmatch(r"[\d.]+ MiB[\d,]+ messages", fact(page, "Only on disk"))
        page.run("location.hash = '#/topics/small'")
        shows(page, "h1", "small")
        shows(page, "main", "Messages in memory are stored on disk too")
        assert "Only on disk" not in page.text()
        page.run("location.hash = '#/nodes'")
        assert int(fact(page, "Segment files")) > 0
        assert fact(page, "Corrupt or missing (this node)") == "0"
        assert page.troubles() == []


@embedded
@pytest.mark.slow
def test_doctor_reports_a_segment_that_no_node_has(fresh, monkeypatch):
    node = fresh(size=1, flags=["--memory-bytes", "128MiB", "--snapshot-threshold-bytes", "1MiB"])
    node = node.wait_ready()["n1"]
    fill(node)
    saved = {path: path.read_bytes() for path in (node.data / "backlog").rglob("*.seg")}
    for path, data in saved.items():
        path.write_bytes(bytes(len(data)))

    def is_reported():
        for topic in COUNTS:
            jobs = node.post("/queue/consume", {"topic": topic, "max": BATCH}, headers=BRIEFLY)
            if jobs.status == 200 and jobs.data.get("messages"):
                node.post("/queue/ack", {"ids": [job["id"] for job in jobs["messages"]]},
                          headers=BRIEFLY)
        return "lost_segment" in backlog(node)

    wait_until(is_reported, 60, "a consumer reaches the segment", pause=0)
    code, text = doctor(node)
    text = " ".join(text.split())
    assert code == 1 and re.search(r"node n1 has \d+ corrupt or missing segment file", text), text
    assert ".seg is missing or corrupt on every node" in text and "queue discard-lost" in text
    ok(node, "/role/set", name="c", rules=["queue.* c/"])
    admin = ok(node, "/token/create", name="admin", role="admin")["token"]
    team = post(node, "token.create", admin, name="c", role="c")["token"]
    for path in "/health", "/diagnosis":
        body = node.request("GET", path, headers={"Authorization": f"Bearer {team}"}).body.decode()
        assert "has no valid copy" in body and not any(topic in body for topic in COUNTS)
    monkeypatch.setenv("RUKUN_TOKEN", admin)

    for path, data in saved.items():
        path.write_bytes(data)
    wait_until(lambda: doctor(node)[0] == 0, 60, "the restored files are accepted")


@embedded
@pytest.mark.slow
def test_doctor_warns_before_the_backlog_fills_the_disk():
    mounts.need_mounts()
    with mounts.DiskCluster(size=1, flags=["--memory-bytes", "64MiB"], megabytes=128) as nodes:
        node = nodes.wait_ready()["n1"]
        reports = []

        def is_rejected():
            response = node.post("/queue/publish",
                                 {"topic": "t", "messages": [{"data": "x" * SIZE}] * BATCH})
            reports.append(" ".join(doctor(node)[1].split()))
            return response.status == 507 and "has filled the disk of node n1" in reports[-1]

        wait_until(is_rejected, 120, "a full disk")
        assert "disk of node" not in reports[0]
        assert any("is about to fill the disk of node n1" in report for report in reports)
        assert node.get("/health")["disk"]["level"] == "high"
        assert ok(node, "/queue/purge", topic="t")["count"] > 0
        wait_until(lambda: doctor(node)[0] == 0, 60, "free space")


@pytest.mark.engines(*REDIS, reason="needs the Redis engine")
def test_the_redis_engine_reports_no_figures(cluster):
    node = cluster["n1"]
    ok(node, "/queue/publish", topic="in redis", data=1)
    assert not set(FIELDS) & set(wait_until(lambda: found(node).get("in redis")))
    assert "backlog" not in node.get("/health").data
    assert not re.search(r"^rukun_(topic|backlog)_(memory_bytes|disk_bytes|disk_messages)",
                         node.get("/metrics").body.decode(), re.M)
