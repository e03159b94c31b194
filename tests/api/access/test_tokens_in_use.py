"""Tokens that end or get another secret while they are used, and what is noted of who did what."""

import contextlib
import http.client
import json
import re
import threading
import time

import pytest
import rukun
from harness.engine_markers import needs_events
from harness.rukun_cluster import JSON, ROOT, Cluster, wait_until
from api.access.test_rights import FLAGS, NAMED, admin, bearer, guard, make_token


@pytest.fixture(scope="module")
def cluster():
    with Cluster(flags=[*FLAGS, "--log-format", "json"], start=False) as nodes:
        nodes["n1"].extra = ["--public-metrics", "on"]
        nodes.start()
        yield guard(nodes.wait_ready())


class Open:
    """A connection that stays open, with a token."""

    def __init__(self, node, token, method, path, fields=None):
        host, port = node.http.split(":")
        self.connection = http.client.HTTPConnection(host, int(port), timeout=20)
        self.headers = {"Content-Type": JSON, **bearer(token)}
        self.send(method, path, json.dumps(fields) if fields else None)

    def send(self, method, path, body):
        self.connection.request(method, path, body, self.headers)

    def answer(self):
        answer = self.connection.getresponse()
        return answer.status, answer.read()


@needs_events
def test_all_that_a_token_has_open_ends(cluster):
    """Waits, streams and calls to come, also where the connection goes on."""
    node = cluster["n2"]
    token = make_token(cluster, "short", "app")
    calls = Open(node, token, "POST", "/cache/put", {"key": "k", "value": 1})
    assert calls.answer()[0] == 200
    large = json.dumps({"key": "k", "value": "x" * 100_000})
    calls.send("POST", "/cache/put", large)
    assert calls.answer()[0] == 200
    waiting = Open(node, token, "POST", "/queue/consume", {"topic": "never", "wait_ms": 60000})
    stream = Open(node, token, "GET", "/events?cache=c")
    told = stream.connection.getresponse()
    assert told.status == 200 and told.readline()
    admin(cluster, "token.revoke", name="short")
    assert waiting.answer()[0] == 401
    with contextlib.suppress(http.client.IncompleteRead):
        told.read()  # to its end
    # It is a stranger again, who gets little room.
    calls.send("POST", "/cache/put", large)
    status, said = calls.answer()
    assert status == 401 and b"invalid token: it is unknown" in said


def test_a_large_body_with_a_new_token(cluster):
    """Also where the node that is asked has not heard of the token yet."""
    large = {"key": "k", "value": "x" * 100_000}
    for number in range(20):
        token = make_token(cluster, f"large{number}", "app")
        for node in cluster:
            assert Open(node, token, "POST", "/cache/put", large).answer()[0] == 200


def test_large_bodies_of_strangers(cluster):
    """They are told why, and who tries tokens so has to wait as well."""
    large = json.dumps({"key": "k", "value": "x" * 100_000})
    nobody = Open(cluster["n1"], None, "POST", "/cache/put", {"value": large})
    status, said = nobody.answer()
    assert status == 401 and b"authentication required for a body larger than 65536 bytes" in said
    failures = cluster["n1"].metric("rukun_login_failures_total")
    began = time.monotonic()
    for _ in range(8):
        guess = Open(cluster["n1"], "root.wrong", "POST", "/cache/put", {"value": large})
        assert guess.answer()[0] == 401
    assert time.monotonic() - began > 0.2
    assert cluster["n1"].metric("rukun_login_failures_total") == failures + 8


def test_names_that_callers_give_themselves(cluster):
    """Ids of clients and sessions reach what is theirs, and not with the token of another."""
    node = cluster["n1"]
    admin(cluster, "role.set", name="mine", rules=["lock.* mine/", "queue.* mine/"])
    token = make_token(cluster, "mine", "mine")
    with node.connect(token=make_token(cluster, "victim", "app")) as victim, \
            node.connect(token=token) as other:
        def session():
            return victim.call("session.open", client="c1", seq=1)["session"]
        opened = session()
        for resource in "mine/a", "theirs/a":
            victim.call("lock.acquire", resource=resource, owner="v", session=opened)
        # The answer to the same number of the same client, and what is remembered of it.
        granted = other.call("lock.acquire", resource="mine/b", owner="o", client="c1", seq=1)
        assert granted["granted"] and "session" not in granted
        again = other.call("lock.acquire", resource="mine/b", owner="o", client="c1", seq=1)
        assert again["fence"] == granted["fence"]
        other.notify("close", client="c1")
        assert other.call("lock.check", resource="mine/b", owner="o")["held"]
        assert session() == opened
        # Whoever may see a lock is not told by which session others are held as well.
        seen = other.call("lock.info", resource="mine/a")["holders"]
        assert [holder["owner"] for holder in seen] == ["v"] and "session" not in seen[0]
        seen = victim.call("lock.info", resource="mine/a")["holders"]
        assert seen[0]["session"] == opened
        # The next ones can not be reckoned from it.
        salts = {victim.call("session.open")["session"].split("-")[1] for _ in range(3)}
        assert len(salts) == 3 and all(len(salt) == 12 for salt in salts)


class Load:
    """Calls without a pause, and those that failed."""

    def __init__(self, cluster, token):
        self.client = rukun.Client(",".join(node.rpc for node in cluster), token=token, deadline=20)
        self.count, self.failures, self.is_over = 0, [], False
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        while not self.is_over and not self.failures:
            try:
                with self.client.lock(f"load {id(self)}", wait=10):
                    self.client.cache().put("load", self.count)
                self.count += 1
            except rukun.Error as error:
                self.failures.append(error)

    def go_on(self):
        before = self.count
        wait_until(lambda: self.count > before + 20 or self.failures, what="further calls")
        assert self.failures == []

    def end(self):
        self.is_over = True
        self.thread.join()
        self.client.close()


def test_secrets_change_under_load(cluster):
    """Two are good meanwhile, so that no call fails; then the former one is good no more."""
    first = Load(cluster, make_token(cluster, "loaded", "app"))
    try:
        first.go_on()
        second = Load(cluster, admin(cluster, "token.rotate", name="loaded",
                                     ttl_ms=60000)["token"])
        try:
            first.go_on()
            second.go_on()
            admin(cluster, "token.rotate", name="loaded", ttl_ms=60000)
            wait_until(lambda: first.failures, what="the end of the first secret")
            assert "invalid token: it is unknown" in str(first.failures[0])
            second.go_on()
        finally:
            second.end()
    finally:
        first.end()


def test_what_is_noted(cluster):
    """Each operation of which the table says so: in the log of the node that was asked, as JSON."""
    text = (ROOT / "core" / "api" / "operations.def").read_text()
    found = re.findall(r'^RK_OPERATION\(\w+, \d+, "(\w+)", "(\w+)",.*?AUDIT\((\w+)', text,
                       re.M | re.S)
    noted = {f"{area}.{verb}" for area, verb, pool in found if pool != "NONE"}
    assert {"lock.break", "queue.purge", "queue.configure", "cache.drop", "cluster.add",
            "token.revoke", "role.set"} <= noted
    requests = {
        "cluster.add": {"name": "n1", "peer": cluster["n1"].peer},
        "cluster.replace": {"name": "none"},
        "token.create": {"name": "noted", "role": "app"},
        "role.set": {"name": "noted", "rules": ["lock.*"]},
        "queue.subscribe": {"topic": "noted", "to": "noted-copy"},
        "queue.unsubscribe": {"topic": "noted", "to": "noted-copy"},
        "schedule.set": {"name": "noted", "topic": "noted", "cron": "0 0 1 1 *"},
        "quota.set": {"prefix": "noted/", "objects_max": 1},
        "quota.delete": {"prefix": "noted/"},
    }
    node, headers = cluster["n3"], bearer(cluster.root)
    for operation in sorted(noted):
        fields = NAMED[operation]("noted") if operation in NAMED else \
            requests.get(operation, {"name": "noted"} if operation != "cluster.transfer" else {})
        answer = node.post("/" + operation.replace(".", "/"), fields, headers=headers)
        assert answer.status < 500 and answer.status != 400, (operation, answer)

    def missing():
        lines = [json.loads(line) for line in node.log_text().splitlines()]
        return noted - {line["operation"] for line in lines if line["msg"] == "audit"
                        and line["token"] == "root" and line["from"].startswith("127.0.0.1:")}
    wait_until(lambda: not missing(), what=f"a line for each of {missing()}")


def test_metrics_without_a_token(cluster):
    """Where the setting says so, and nothing else."""
    assert cluster["n1"].get("/metrics").status == 200
    assert cluster["n1"].get("/cluster").status == 401
    assert cluster["n2"].get("/metrics").status == 401
