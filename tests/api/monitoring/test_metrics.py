"""What /metrics tells of topics, caches and locks: names stay text, sums over nodes are right."""

import re
import subprocess

import pytest

from harness.paths import script_environment
from harness.rukun_cluster import ROOT, SLOW, wait_until

OPEN = "application/openmetrics-text; version=1.0.0; charset=utf-8"
SAMPLE = re.compile(r'([a-z_]+)(?:\{((?:[a-z_]+="(?:[^"\\\n]|\\["\\n])*",?)*)\})? (\S+)')
LABEL = re.compile(r'([a-z_]+)="((?:[^"\\\n]|\\["\\n])*)"')
ODD = ['a"b', "back\\slash", "two\nlines", "<b>bold</b>", "אבג‮abc", "x" * 500, "{a}}=1"]


def samples(node, accept=None):
    """All of a node: {(name, labels): value}. Every line must be read in full."""
    headers = {"Accept": accept} if accept else {}
    answer = node.request("GET", "/metrics", None, headers)
    assert answer.status == 200
    found = {}
    for line in answer.body.decode().split("\n"):
        if line == "" or line.startswith("#"):
            continue
        match = SAMPLE.fullmatch(line)
        assert match, line
        unescape = {'\\"': '"', "\\\\": "\\", "\\n": "\n"}
        labels = tuple((name, re.sub(r'\\["\\n]', lambda m: unescape[m[0]], value))
                       for name, value in LABEL.findall(match[2] or ""))
        assert (match[1], labels) not in found, line
        found[match[1], labels] = float(match[3])
    return found


def over_all(cluster, name, **labels):
    """The sum over the nodes."""
    key = (name, tuple(labels.items()))
    return sum(samples(node).get(key, 0) for node in cluster)


def wait_told(cluster, value, name, **labels):
    """Of what is in Redis one node hears once a second."""
    wait_until(lambda: over_all(cluster, name, **labels) == value, what=f"{name} is {value}")


def test_topics(cluster):
    for name in ODD:
        for _ in range(3):
            assert cluster["n1"].post("/queue/publish", {"topic": name, "data": 1}).status == 200
        taken = cluster["n2"].post("/queue/consume", {"topic": name})
        dead = cluster["n3"].post("/queue/nack", {"id": taken["id"], "dead": True})
        assert dead["ok"] is True
        wait_told(cluster, 2, "rukun_topic_ready_messages", topic=name)
        wait_told(cluster, 1, "rukun_topic_dead_messages", topic=name)
        wait_told(cluster, 3, "rukun_topic_published_total", topic=name)
        wait_told(cluster, 1, "rukun_topic_failed_total", topic=name)
    wait_until(lambda: over_all(cluster, "rukun_topic_oldest_ready_seconds", topic=ODD[0]) > 0)
    wait_until(lambda: over_all(cluster, "rukun_topics") >= len(ODD))


def test_caches_and_locks(cluster):
    at = cluster["n1"]
    name = ODD[0]
    for key in range(20):
        assert at.post("/cache/put", {"cache": name, "k": str(key), "v": "x" * 100}).status == 200
    assert at.post("/cache/get", {"cache": name, "k": "3"})["found"] is True
    assert at.post("/cache/get", {"cache": name, "k": "no"})["found"] is False
    wait_told(cluster, 20, "rukun_cache_entries", cache=name)
    wait_until(lambda: over_all(cluster, "rukun_cache_bytes", cache=name) > 2000)
    wait_told(cluster, 1, "rukun_cache_hits_total", cache=name)
    wait_told(cluster, 1, "rukun_cache_misses_total", cache=name)
    before = over_all(cluster, "rukun_lock_hold_seconds_count")
    held = over_all(cluster, "rukun_locks_held")
    assert at.post("/lock/acquire", {"resource": name, "owner": "ada"})["granted"] is True
    assert over_all(cluster, "rukun_locks_held") == held + 1
    assert at.post("/lock/release", {"resource": name, "owner": "ada"})["released"] is True
    assert over_all(cluster, "rukun_lock_hold_seconds_count") == before + 1


def test_open_metrics(cluster):
    at = cluster["n1"]
    answer = at.request("GET", "/metrics", None, {"Accept": OPEN + ",text/plain;q=0.5"})
    assert answer.headers["Content-Type"] == OPEN
    text = answer.body.decode()
    assert text.endswith("\n# EOF\n") and text.count("# EOF") == 1
    families = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE))
    assert families["rukun_requests"] == "counter"
    for name, _ in samples(at, OPEN):
        stem = re.sub("_(total|bucket|sum|count)$", "", name)
        kind = families.get(name) or families[stem]
        assert (kind == "counter") == name.endswith("_total"), name
    assert 'le="1.0"' in text and 'le="1"' not in text
    assert {key for key, _ in samples(at, OPEN)} == {key for key, _ in samples(at)}


def test_topics_by_calls(cluster):
    at = cluster["n2"]
    for name, count in (("top/a", 500), ("top/b", 900), ("top/c", 1)):
        at.post("/queue/publish", {"topic": name, "messages": [{"data": 1}] * count})
    top = at.post("/queue/top", {"limit": 2})["topics"]
    assert [(line["topic"], line["ready"]) for line in top] == [("top/b", 900), ("top/a", 500)]
    assert top[0]["published"] == 900 and top[0]["paused"] is False
    page = at.post("/queue/table", {"prefix": "top/", "limit": 2})
    assert [line["topic"] for line in page["topics"]] == ["top/a", "top/b"]
    rest = at.post("/queue/table", {"prefix": "top/", "after": page["after"]})
    assert [line["ready"] for line in rest["topics"]] == [1] and "after" not in rest.data


def test_caches_and_locks_by_calls(cluster):
    at = cluster["n2"]
    for key in range(300):
        at.post("/cache/put", {"cache": "large", "k": str(key), "v": "x" * 1000})
    # The Redis engine counts in the background, and is exact only after the writes stop.
    wait_until(lambda: [(line["cache"], line["entries"]) for line in
                        at.post("/cache/top", {"limit": 1})["caches"]] == [("large", 300)])
    at.post("/lock/acquire", {"resource": "free", "owner": "ada"})
    at.post("/lock/acquire", {"resource": "wanted", "owner": "ada"})
    with at.connect() as rpc:
        rpc.send("lock.acquire", resource="wanted", owner="bob", wait_ms=20000)
        wait_until(lambda: at.post("/lock/top", {})["locks"])
        locks = at.post("/lock/top", {})["locks"]
        assert [(line["resource"], line["waiters"]) for line in locks] == [("wanted", 1)]


@pytest.mark.slow
@pytest.mark.embedded("it measures a scrape of topics in the node's memory")
def test_a_scrape_does_not_look_at_all_topics():
    """100,000 of them take less than 50 ms of CPU time, of which no turn of the loop takes 10."""
    done = subprocess.run([ROOT / "tests" / "bench" / "scrape"], capture_output=True, text=True,
                          timeout=400 * SLOW, check=False, env=script_environment())
    assert done.returncode == 0, done.stderr[-3000:]
    assert done.stdout.startswith("100,000 topics")
    total, turn = (float(re.search(pattern, done.stdout)[1]) for pattern in (
        r"([\d.]+) ms of the node's CPU", r"longest event loop iteration: ([\d.]+) ms"))
    assert 0 < total < 50 * SLOW and 0 < turn < 10 * SLOW, done.stdout


def test_quota_requests_do_not_count_as_queue_latency(cluster):
    def count(area):
        return over_all(cluster, "rukun_request_duration_seconds_count", area=area)

    queue, others = count("queue"), count("cluster")
    for _ in range(20):
        assert cluster["n1"].post("/quota/list", {}).status == 200
    assert count("queue") < queue + 20 and count("cluster") >= others + 20
