"""What topics and caches hold, with the redis engine: counted by nodes, added up in Redis, and
told as the embedded engine tells it."""
import hashlib
import re
import time

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import Redis, wait_until
from api.redis.script_bench import EPOCH_MS, Connection, RedisError, Topics, script

from harness.rukun_cluster import Cluster, Rpc
from harness.stores import documented_rights


@pytest.fixture(scope="module")
def server():
    with Redis() as server:
        yield server


@pytest.fixture
def topics(server):
    connection = Connection(server.port)
    connection("FLUSHALL")
    yield Topics(connection)
    connection.close()


# The scripts


def test_since_when_the_oldest_waits(topics):
    topics.at(EPOCH_MS + 2**36)
    start = topics.now

    def since(topic="t"):
        waits = topics.info(topic)["since"]
        return waits and waits - start

    topics.publish("t", b"\x01\x011", b"\x01\x012")
    assert since() == 0
    topics.publish("t", "later", delay_ms=5000)
    topics.at(start + 1000)
    first = topics.take("t")
    assert since() == 0, "both were published at the start"
    second = topics.take("t")
    assert since() == 0 and topics.info("t")["since"] == 0, "nothing can be handed out"
    topics.settle("nack", "t", first, delay=0)
    assert since() == 1000, "it waits from when it came back"
    topics.at(start + 7000)
    assert since() == 1000
    topics.settle("ack", "t", topics.take("t"))
    assert since() == 7000, "a delay begins anew"
    topics.settle("nack", "t", second, dead=1)
    assert since("t/dead") == 7000
    topics.admin("purge", "t")
    assert topics.redis("EXISTS", "q:{t}:since") == 0


def test_what_an_older_node_left_is_passed_over(topics):
    topics.at(EPOCH_MS + 2**36)
    topics.publish("t", "a")
    topics.redis("ZADD", "q:{t}:since", 5, "gone")
    assert topics.info("t")["since"] == topics.now
    assert topics.redis("EXISTS", "q:{t}:since") == 0


class Script:
    """A script of figures, run by hand."""

    def __init__(self, redis, name, keys):
        self.redis, self.keys = redis, keys
        self.text = script(name)

    def __call__(self, *args):
        call = (len(self.keys), *self.keys, *args)
        try:
            return self.redis("EVALSHA", hashlib.sha1(self.text.encode()).hexdigest(), *call)
        except RedisError:
            return self.redis("EVAL", self.text, *call)


def line(at, *numbers):
    """ready delayed in_flight dead bytes published delivered acked failed expired paused since"""
    return " ".join(map(str, (at, *numbers, *[0] * (12 - len(numbers)))))


def test_lines_of_topics_are_added_up_and_ranked(topics):
    redis = topics.redis
    run = Script(redis, "figures.lua", ["lines", "size", "traffic", "topics", "names", "none"])
    for name in (b"a", b"a/dead", b"b", b"c", b"lost/dead"):
        redis("HSET", "topics", name, 1)
        redis("ZADD", "names", 0, name)

    def top(most=10):
        return run("top", most)[3::2]

    def sums():
        return [int(n) for n in run("top", 1)[2].split()]

    def changes():
        return re.search(rb"rdb_changes_since_last_save:(\d+)", redis("INFO", "persistence"))[1]

    run("note", "a", line(10, 3, 2, 1, 4, 100, 9), "a/dead", line(10, 4, 0, 0, 4, 50, 4, 7),
        "b", line(10, 20, 0, 0, 0, 10, 20), "c", line(10, 0, 0, 0, 0, 0, 500))
    assert top() == [b"b", b"a", b"c"] and top(1) == [b"b"]
    #             topics, ready, delayed, in flight, dead, bytes, published, delivered
    assert sums() == [3, 23, 2, 1, 4, 160, 529, 7, 0, 0, 0]
    assert run("top", 1)[1] == 1, "one has no line"
    # What came late changes nothing, nor does what says the same again.
    before = changes()
    run("note", "b", line(9, 1), "a", line(11, 3, 2, 1, 4, 100, 9))
    assert changes() == before and sums()[1] == 23
    run("note", "b", line(11, 1, 0, 0, 0, 10, 20), "lost/dead", line(11, 50, 0, 0, 50))
    assert top() == [b"lost/dead", b"a", b"b", b"c"] and sums()[1:5] == [4, 2, 1, 54]
    run("note", "c", "-")
    assert sums()[0] == 2
    found = run("find", "", "a", 2)
    assert found[3::2] == [b"a/dead", b"b", b"c"] and found[4] == b"-"


def test_topics_are_ranked_by_their_finished_jobs(topics):
    keys = "lines size traffic topics names none jobs sets".split()
    run = Script(topics.redis, "figures.lua", keys)
    for name, size in ("a", 70000), ("b", 90000), ("c", 80000):
        run("note", name, f"{line(10)} 0 0 0 {size}")
    assert run("jobs", 2) == [1, b"b", 90000, 0, 0, b"c", 80000, 0, 0]
    run("note", "a", line(11))
    topics.redis("HSET", "lines", "b", line(11))  # as a node of an earlier release does
    assert run("jobs", 2) == run("jobs", 1) == [0, b"c", 80000, 0, 0]


def test_lines_of_caches(topics):
    redis = topics.redis
    run = Script(redis, "caches/cache_figures.lua", ["names", "lines", "size", "none"])

    def lines(*args):
        answer = run(*args)[1:]
        return {name.decode(): [int(n) for n in text.split()][:5]
                for name, text in zip(answer[::2], answer[1::2])}

    run("note", "a", 3, 3000, 1, 2, 1, 1, "only read", 0, 0, 5, 7, 0, 0)
    assert lines("page", "", "", 10) == {"a": [3, 3000, 1, 2, 1]}
    assert lines("line", "") == {"": [3, 3000, 6, 9, 1]}, "reads of others are in the sums"
    run("note", "a", -1, 0, 0, 0, 0, 0)
    assert lines("top", 10) == {"a": [2, 2000, 1, 2, 1]}
    # Counting does not overrule what came while it went on.
    run("counted", topics.now, "a", 0, 0, 0)
    assert lines("top", 10) == {"a": [2, 2000, 1, 2, 1]}
    topics.at(topics.now + 10000)
    run("counted", topics.now, "a", 1, 500, 0, "b", 4, 4000, 0)
    assert list(lines("top", 10).items()) == [("b", [4, 4000, 0, 0, 0]), ("a", [1, 500, 1, 2, 1])]
    assert lines("line", "")[""] == [5, 4500, 6, 9, 1]
    run("counted", topics.now, "a", 0, 0, 0, "b", 0, 0, 1)
    assert lines("page", "", "", 10) == {"b": [0, 0, 0, 0, 0]}, "one with settings stays"
    run("drop", "b")
    assert redis("KEYS", "*") == [b"lines", b"test:now"] or redis("ZCARD", "names") == 0


# Nodes


@pytest.fixture(scope="module", params=[
    "one server", pytest.param("a Cluster", marks=pytest.mark.slow)])
def nodes(request, tmp_path_factory):
    """With no more rights than docs/operations/redis-engine.md lists."""
    made = Redis() if request.param == "one server" else RedisCluster(replicas=0)
    with made:
        servers = getattr(made, "servers", [made])
        for server in servers:
            server("ACL", "SETUSER", "rukun", *documented_rights(), "+cluster|slots", "+asking",
                   "+spublish", "+ssubscribe")
        url = made.url(query="prefix=app:").replace("://", "://rukun:secret@", 1)
        folder = tmp_path_factory.mktemp("figures")
        with Cluster(flags=["--engine", "redis", "--redis-url", url], folder=folder) as cluster:
            yield cluster.wait_ready()
        for server in servers:
            assert [entry[entry.index("object") + 1] for entry in server("ACL", "LOG")] == []


def ok(node, path, **fields):
    answer = node.post(path, fields)
    assert answer.status == 200, f"{path} {fields}: {answer}"
    return answer.data


def steps(node, path, **fields):
    """All answers of a search."""
    found = [ok(node, path, **fields)]
    while "after" in found[-1]:
        found.append(ok(node, path, **fields, after=found[-1]["after"]))
    return found


def told(nodes, name):
    """The sum over the nodes of what /metrics says."""
    def value(text):
        return sum(float(row.rsplit(" ", 1)[1]) for row in text.splitlines()
                   if row.startswith(name + " "))
    return sum(value(node.request("GET", "/metrics").body.decode()) for node in nodes)


def wait_told(nodes, name, value):
    wait_until(lambda: told(nodes, name) == value, what=f"{name} {value}")


def test_topics_are_told_as_by_the_embedded_engine(nodes):
    a, b = nodes["n1"], nodes["n2"]
    for number in range(5):
        ok(a, "/queue/publish", topic="small", data=number)
    ok(a, "/queue/publish", topic="large", messages=[{"data": 1}] * 40)
    ok(a, "/queue/nack", id=ok(a, "/queue/consume", topic="small")["id"], dead=True)
    # What the node did itself it knows at once.
    top = ok(a, "/queue/top")["topics"]
    assert [(row["topic"], row["ready"], row["dead"]) for row in top[:2]] == [
        ("large", 40, 0), ("small", 4, 1)]
    assert ok(a, "/queue/stats")["ready"] >= 44
    found = ok(a, "/queue/find", contains="MAL", sort="dead")
    assert [row["topic"] for row in found["topics"]] == ["small"] and found["matched"] == 1
    assert found["topics"][0]["below"] == "1:small"
    assert "after" not in found
    wait_until(lambda: ok(b, "/queue/top", limit=1)["topics"][0]["ready"] == 40)
    wait_until(lambda: ok(b, "/queue/top", limit=1)["topics"][0]["oldest_ms"] > 0)
    wait_told(nodes, 'rukun_topic_ready_messages{topic="small"}', 4)
    wait_told(nodes, 'rukun_topic_dead_messages{topic="small"}', 1)
    wait_until(lambda: told(nodes, 'rukun_topic_oldest_ready_seconds{topic="small"}') > 0)
    ok(b, "/queue/pause", topic="small")
    wait_told(nodes, 'rukun_topic_paused{topic="small"}', 1)


def test_a_topic_is_told_when_its_time_comes(nodes):
    """Nobody calls for it meanwhile."""
    ok(nodes["n3"], "/queue/publish", topic="timed", data=1, delay_ms=6000)
    wait_told(nodes, 'rukun_topic_delayed_messages{topic="timed"}', 1)
    wait_told(nodes, 'rukun_topic_ready_messages{topic="timed"}', 1)
    wait_told(nodes, 'rukun_topic_delayed_messages{topic="timed"}', 0)


@pytest.mark.slow
def test_many_topics_are_found_in_steps(nodes):
    node = nodes["n1"]
    with Rpc(node.rpc) as rpc:
        for number in [rpc.send("queue.publish", topic=f"many/{n}", data=n, deadline_ms=60000)
                       for n in range(2100)]:
            rpc.wait(number)
    # A publish does not wait long for a busy index.
    wait_until(lambda: sum(part["matched"] for part in steps(
        node, "/queue/find", prefix="many/", sort="ready")) == 2100, 60)
    ok(node, "/queue/publish", topic="many/777", data=1)
    found = steps(node, "/queue/find", prefix="many/", sort="ready", limit=3)
    assert sum(part["matched"] for part in found) == 2100 and len(found) == 2
    best = max((row["ready"], row["topic"]) for part in found for row in part["topics"])
    assert best == (2, "many/777")
    by_name = ok(node, "/queue/find", prefix="many/", limit=2)["topics"]
    assert [row["topic"] for row in by_name] == ["many/0", "many/1"]
    more = ok(node, "/queue/find", prefix="many/", limit=1, below=by_name[1]["below"])
    assert more["topics"][0]["topic"] == "many/10"
    assert node.post("/queue/find", {"after": "x"}).status == 400


def test_caches_are_told_as_by_the_embedded_engine(nodes):
    a, b = nodes["n1"], nodes["n2"]
    for number in range(30):
        ok(a, "/cache/put", cache="big", k=f"key {number}", v="x" * 1000)
    ok(a, "/cache/put", cache="little", k="k", v=1)
    ok(a, "/cache/put", cache="big", k="key 1", v="again")
    assert ok(a, "/cache/get", cache="big", k="key 1")["found"] is True
    assert ok(a, "/cache/get", cache="big", k="none")["found"] is False
    token = ok(a, "/cache/get", cache="big", k="filled", fill_ms=5000)["fill_token"]
    ok(a, "/cache/put", cache="big", k="filled", v=1, fill_token=token)

    # A SCAN during the puts also counts entries that the node has yet to report.
    def recounted(path, **fields):
        rows = ok(a, path, **fields)["caches"]
        return rows[0]["entries"] == 31 and rows

    [top] = wait_until(lambda: recounted("/cache/top", limit=1), what="31 entries")
    assert (top["cache"], top["hits"], top["misses"], top["fills"]) == ("big", 1, 2, 1)
    assert 31000 < top["bytes"] < 60000
    [row] = wait_until(lambda: recounted("/cache/list", contains="IG"), what="31 entries")
    assert row["cache"] == "big"
    wait_until(lambda: ok(b, "/cache/stats", cache="big")["entries"] == 31)
    wait_told(nodes, 'rukun_cache_entries{cache="big"}', 31)
    wait_told(nodes, 'rukun_cache_hits_total{cache="big"}', 1)
    keys = [row for part in steps(b, "/cache/find", cache="big", contains="KEY 2")
            for row in part["keys"]]
    assert sorted(row["key"] for row in keys) == ["key 2", *(f"key 2{n}" for n in range(10))]
    assert {row["size"] for row in keys} == {1002}
    for wrong in ("x", "1", ":", "0:", "99999999999999999999999:a", "7:-1"):
        assert b.post("/cache/find", {"after": wrong}).status == 400, wrong
    ok(a, "/cache/drop", cache="big")
    assert [row["cache"] for row in ok(a, "/cache/list", prefix="big")["caches"]] == []


@pytest.mark.slow
def test_what_expired_is_counted_off(nodes):
    for number in range(10):
        ok(nodes["n2"], "/cache/put", cache="brief", k=str(number), v=1, ttl_ms=1000)
    ok(nodes["n2"], "/cache/put", cache="brief", k="stays", v="x" * 100)
    wait_until(lambda: ok(nodes["n3"], "/cache/stats", cache="brief")["entries"] == 1, 40,
               "those that expired are gone")


@pytest.mark.full
def test_many_changed_topics_are_read_slowly_unless_a_request_waits(redis):
    def publish_to_all(node):
        with node.connect() as rpc:
            for first in range(0, 2000, 200):
                for number in [rpc.send("queue.publish", topic=f"t{first + i}", data=1)
                               for i in range(200)]:
                    rpc.wait(number)

    def topics_read_again():
        return int(redis("HGET", "{q:topics}:lines", "").split()[1]) - 2000

    flags = ["--engine", "redis", "--redis-url", f"redis://127.0.0.1:{redis.port}"]
    with Cluster(1, flags=flags) as cluster:
        node = cluster.wait_ready()["n1"]
        publish_to_all(node)
        assert ok(node, "/queue/stats")["ready"] == 2000
        publish_to_all(node)
        # The burst, and a larger check for the topics that were new, come first.
        wait_until(lambda: topics_read_again() > 900, timeout=60, what="the burst is over")
        began, first = time.monotonic(), topics_read_again()
        wait_until(lambda: topics_read_again() > first + 600, timeout=60, what="more are read")
        # This outlasts the 5 s between the node's own samples of the totals.
        # Per second, 32 changed topics and 64 whose timers are checked.
        assert topics_read_again() - first <= 97 * (time.monotonic() - began + 2)
        assert ok(node, "/queue/stats")["ready"] == 4000
