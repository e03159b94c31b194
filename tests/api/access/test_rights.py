"""Who may do what: tokens and roles at every door."""

import http.client
import json
import re
import ssl
import threading
import time

import pytest
import rukun
from harness.authority import Authority
from harness.hangs import NEVER
from harness.rukun_cluster import ROOT, Cluster, Rpc, RpcError, wait_until
from harness.timing import sensitive_to_timing

FLAGS = ["--election-timeout-ms", "300", "--heartbeat-ms", "30"]

# What the built-in roles allow, by hand and not by the table that the nodes have: a new
# operation has to be written down here before anybody may use it.
EVERYBODY = {"cluster.info", "token.access_key"}
READS = {"session.list", "lock.check", "lock.info", "lock.list", "lock.graph", "queue.peek",
         "queue.info", "queue.list", "queue.find", "queue.stats", "cache.get", "cache.list",
         "cache.find", "cache.stats", "queue.subscriptions", "queue.outbox", "queue.tenants",
         "queue.controls", "queue.groups",
         "queue.consumers", "schedule.list", "quota.list", "queue.history", "cache.history"}
SESSIONS = {"session.open", "session.keepalive", "session.close", "lock.cancel"}
ADMIN = {"cluster.add", "cluster.promote", "cluster.remove", "cluster.replace",
         "cluster.transfer", "token.create", "token.list", "token.rotate", "token.revoke",
         "role.set", "role.list", "role.delete", "audit.list", "quota.set", "quota.delete"}


def _ids(**more):
    return lambda name: {"id": "none", "topic": name, **more}


# The operations on names, and a request for one: what it says of others does not matter.
NAMED = {
    "lock.acquire": lambda name: {"resource": name, "owner": "o", "lease_ms": 100},
    "lock.renew": lambda name: {"resource": name, "owner": "o"},
    "lock.release": lambda name: {"resource": name, "owner": "o"},
    "lock.check": lambda name: {"resource": name, "owner": "o"},
    "lock.info": lambda name: {"resource": name},
    "lock.break": lambda name: {"resource": name},
    "lock.list": lambda name: {"prefix": name},
    "queue.publish": lambda name: {"topic": name, "data": 1},
    "queue.consume": lambda name: {"topic": name},
    "queue.peek": lambda name: {"topic": name},
    "queue.info": lambda name: {"topic": name},
    "queue.list": lambda name: {"prefix": name},
    "queue.find": lambda name: {"prefix": name},
    "queue.stats": lambda name: {"topic": name},
    "queue.configure": lambda name: {"topic": name},
    "queue.pause": lambda name: {"topic": name},
    "queue.resume": lambda name: {"topic": name},
    "queue.plan": lambda name: {"topic": name, "tenant": "t"},
    "queue.remove": lambda name: {"topic": name, "tenant": "t"},
    "queue.controls": lambda name: {"topic": name},
    "queue.groups": lambda name: {"topic": name},
    "queue.purge": lambda name: {"topic": name},
    "queue.discard_lost": lambda name: {"topic": name},
    "queue.drop": lambda name: {"topic": name},
    "queue.redrive": lambda name: {"topic": name},
    "queue.subscriptions": lambda name: {"topic": name},
    "queue.outbox": lambda name: {"topic": name},
    "queue.tenants": lambda name: {"topic": name},
    "queue.finished": lambda name: {"topic": name},
    "queue.consumers": lambda name: {"topic": name},
    "queue.history": lambda name: {"topic": name},
    "cache.history": lambda name: {"cache": name},
    "schedule.list": lambda name: {"prefix": name},
    "schedule.pause": lambda name: {"name": name},
    "schedule.resume": lambda name: {"name": name},
    "schedule.delete": lambda name: {"name": name},
    "limit.take": lambda name: {"name": name, "rate": 1},
    "quota.list": lambda name: {"prefix": name},
    "cache.get": lambda name: {"key": name},
    "cache.put": lambda name: {"key": name, "value": 1},
    "cache.delete": lambda name: {"key": name},
    "cache.touch": lambda name: {"key": name, "ttl_ms": 1},
    "cache.add": lambda name: {"key": name, "delta": 1},
    "cache.invalidate": lambda name: {"prefix": name},
    "cache.list": lambda name: {"prefix": name},
    "cache.find": lambda name: {"prefix": name},
    "cache.drop": lambda name: {"cache": name},
    "cache.configure": lambda name: {"cache": name},
    "cache.stats": lambda name: {"cache": name},
}
# Ids of messages say nothing of their topics, the others are of all that there is.
NAMELESS = {"queue.ack", "queue.nack", "queue.return", "queue.extend", "queue.delete",
            "queue.progress", "queue.wait_for", "queue.job", "queue.watch", "queue.table",
            "queue.top",
            "lock.graph", "lock.top", "cache.top"}
# These also need queue.publish; test_job_permissions.py has their rules with prefixes.
NAMELESS |= {"queue.subscribe", "queue.unsubscribe", "schedule.set", "schedule.run"}
READS |= {"lock.top", "queue.top", "queue.table", "queue.job", "queue.watch", "cache.top"}
NAMED |= {f"jobset.{verb}": lambda name: {"topic": name, "name": "set"}
          for verb in ("open", "seal", "retain", "cancel", "info", "results", "hashes")}
NAMED["jobset.list"] = lambda name: {"prefix": name}
READS |= {"jobset.info", "jobset.results", "jobset.hashes", "jobset.list", "queue.finished"}

ROLES = {"admin": EVERYBODY | READS | SESSIONS | NAMED.keys() | NAMELESS | ADMIN,
         "observer": EVERYBODY | READS,
         "app": EVERYBODY | SESSIONS | NAMED.keys() | NAMELESS}


def operations():
    """All operations that clients may know, from the table."""
    text = (ROOT / "core" / "api" / "operations.def").read_text()
    found = re.findall(r'^RK_OPERATION\(\w+, \d+, "(\w+)", "(\w+)",.*?PERMISSION\((\w+)', text,
                       re.M | re.S)
    return [f"{area}.{verb}" for area, verb, role in found if role != "INTERNAL"]


def bearer(token):
    return {"Authorization": f"Bearer {token}"} if token else {}


class HttpDoor:
    def __init__(self, node, token):
        self.node = node
        self.headers = bearer(token)

    def code(self, operation, fields):
        """"ok", or the code of the refusal."""
        answer = self.node.post("/" + operation.replace(".", "/"), fields, headers=self.headers)
        return "ok" if answer.status == 200 else answer["code"]


class RpcDoor:
    def __init__(self, node, token):
        self.rpc = node.connect(token=token)

    def code(self, operation, fields):
        try:
            self.rpc.call(operation, **fields)
            return "ok"
        except RpcError as error:
            return error.code


DOORS = {"http": HttpDoor, "rpc": RpcDoor}


def guard(cluster):
    """Makes the first token, once all nodes know that there may be some."""
    def make():
        answer = cluster["n1"].post("/token/create", {"name": "root", "role": "admin"})
        return answer if answer.status != 503 else None

    made = wait_until(make, what="the nodes know tokens")
    assert made.status == 200, made
    cluster.root = made["token"]
    return cluster


def make_token(cluster, name, role, **fields):
    made = cluster["n1"].post("/token/create", {"name": name, "role": role, **fields},
                              headers=bearer(cluster.root))
    assert made.status == 200, made
    return made["token"]


def admin(cluster, operation, **fields):
    answer = cluster["n1"].post("/" + operation.replace(".", "/"), fields,
                                headers=bearer(cluster.root))
    assert answer.status == 200, answer
    return answer


@pytest.fixture(scope="module")
def guarded():
    """Three nodes, and a token for each built-in role."""
    with Cluster(flags=FLAGS) as cluster:
        guard(cluster.wait_ready())
        cluster.tokens = {"admin": cluster.root}
        for role in ("observer", "app"):
            cluster.tokens[role] = make_token(cluster, f"some-{role}", role)
        yield cluster


def test_every_operation_has_a_rule():
    assert set(operations()) == ROLES["admin"]
    areas = ("lock", "queue", "cache", "schedule", "limit", "jobset")
    assert {name for name in operations() if name.split(".")[0] in areas} == \
        (NAMED.keys() - {"quota.list"}) | NAMELESS | {"lock.cancel"}


@pytest.mark.parametrize("door", DOORS)
@pytest.mark.parametrize("role", ROLES)
def test_matrix(guarded, role, door):
    """Without its fields a call that is allowed is malformed, or does nothing."""
    at = DOORS[door](guarded["n2"], guarded.tokens[role])
    wrong = []
    for operation in operations():
        code = at.code(operation, {"nonsense": 1})
        if (code == "forbidden") == (operation in ROLES[role]) or code == "unauthorized":
            wrong.append((operation, code))
    assert wrong == []


@pytest.mark.parametrize("door", DOORS)
@pytest.mark.full
def test_matrix_of_names(guarded, door):
    """A rule with a prefix: the operation is allowed for names that begin so, and no other is."""
    wrong = []
    for operation, fields in NAMED.items():
        name = operation.replace(".", "-") + "-" + door
        admin(guarded, "role.set", name=name, rules=[f"{operation} ours/"])
        at = DOORS[door](guarded["n3"], make_token(guarded, name, name))
        for asked, code in [
                (True, at.code(operation, fields("ours/1"))),
                (False, at.code(operation, fields("theirs/1"))),
                # Of these whoever has a prefix gets what is its own.
                (operation in ("lock.list", "queue.list", "schedule.list", "quota.list",
                               "jobset.list"),
                 at.code(operation, fields("our"))),
                *[(False, at.code(other, request("ours/1")))
                  for other, request in NAMED.items() if other != operation]]:
            if asked != (code != "forbidden"):
                wrong.append((operation, asked, code))
    assert wrong == []


@pytest.mark.parametrize("door", DOORS)
def test_without_a_token(guarded, door):
    node = guarded["n1"]
    for token in (None, "", "root", "root.wrong", "nobody.secret", guarded.root + "x", "x" * 5000):
        if door == "http":
            answer = node.post("/cluster/info", {}, headers=bearer(token))
            assert answer.status == 401 and answer["code"] == "unauthorized", token
            assert answer.headers["WWW-Authenticate"] == "Bearer"
        else:
            with pytest.raises(RpcError, match="unauthorized"):
                node.connect(token=token or "")


def test_other_doors(guarded):
    """What is no operation: pages, raw values, events, backups."""
    node = guarded["n1"]

    def status(path, role=None, method="GET"):
        headers = bearer(guarded.tokens[role]) if role else {}
        return node.request(method, path, headers=headers).status

    for path in ("/livez", "/readyz", "/health", "/ui"):
        assert status(path) == 200, path
    assert node.get("/readyz").data == {"status": "ok"}
    known = node.request("GET", "/readyz", headers=bearer(guarded.tokens["observer"]))
    assert known["quorum"] is True
    for path in ("/cluster", "/raft/state", "/metrics", "/snapshot", "/events?cache=c", "/none"):
        assert status(path) == 401, path
    assert [status("/metrics", role) for role in ROLES] == [200, 200, 403]
    backup = 200 if guarded.redis is None else 501
    assert [status("/snapshot", role, "HEAD") for role in ROLES] == [backup, 403, 403]
    confirmed = 202 if guarded.redis is None else 501
    assert [status("/snapshot-confirm", role, "POST") for role in ROLES] == [confirmed, 403, 403]
    assert [status("/cluster", role) for role in ROLES] == [200, 200, 200]
    assert [status("/raw/cache/-/k", role, "DELETE") for role in ROLES] == [200, 403, 200]


def test_a_topic_beside_ids_opens_no_other(guarded):
    """The topic that a call names for its ids is not believed: the messages' own count."""
    admin(guarded, "role.set", name="of-one", rules=["queue.* mine/"])
    headers = bearer(make_token(guarded, "of-one", "of-one"))
    node = guarded["n1"]
    for topic in ("theirs/{t}", "mine/{t}"):
        for _ in range(7):
            admin(guarded, "queue.publish", topic=topic, data=topic)
        taken = admin(guarded, "queue.consume", topic=topic, max=7)["messages"]
        codes = []
        for message, (verb, fields) in zip(taken, {
                "ack": {}, "nack": {}, "return": {}, "extend": {"visibility_ms": 1000},
                "progress": {"value": 1}, "delete": {}}.items()):
            body = {"id": message["id"], "topic": "mine/{t}", **fields}

            def settle(path="/queue/" + verb, body=body):
                """503: this node has not heard of the message yet."""
                status = node.post(path, body, headers=headers).status
                return status if status != 503 else None

            codes.append(wait_until(settle, what="it knows the message"))
        assert codes == [403 if topic.startswith("theirs") else 200] * 6, topic


def test_a_late_ack_needs_the_rule_for_the_topic_that_the_job_has_left(guarded):
    admin(guarded, "role.set", name="late", rules=["queue.* mine/"])
    headers = bearer(make_token(guarded, "late", "late"))
    for topic, expected in ("theirs/late", 403), ("mine/late", 200):
        dead = "failed/" + topic
        admin(guarded, "queue.configure", topic=topic, deliveries_max=1, dead_topic=dead)
        admin(guarded, "queue.configure", topic=dead)
        admin(guarded, "queue.publish", topic=topic, data=1)
        job = admin(guarded, "queue.consume", topic=topic, visibility_ms=100)
        wait_until(lambda dead=dead: admin(guarded, "queue.info", topic=dead)["ready"] == 1)

        def ack(job=job):
            status = guarded["n1"].post("/queue/ack", {"id": job["id"]}, headers=headers).status
            return status if status != 503 else None

        assert wait_until(ack, what="it knows the message") == expected


def test_a_worker_of_one_prefix(guarded):
    """The library asks again where a node has not heard of the message yet."""
    admin(guarded, "role.set", name="worker", rules=["queue.* work/"])
    token = make_token(guarded, "worker", "worker")
    with rukun.Client(",".join(node.rpc for node in guarded), token=token) as client:
        queue = client.queue("work/a")
        for number in range(100):
            queue.publish(number)
            for job in queue.consume(wait=5):
                job.ack()
                break
        assert queue.stats()["acked"] == 100


def test_a_token_is_good_at_once_everywhere(guarded):
    """The node that is asked first may not have heard of it."""
    for i in range(20):
        token = make_token(guarded, f"new{i}", "app")
        for node in guarded:
            assert node.post("/cluster/info", {}, headers=bearer(token)).status == 200
            node.connect(token=token).close()


def test_revoked_at_once(guarded):
    """Open connections end, and so do waits and streams."""
    node = guarded["n2"]
    token = make_token(guarded, "short", "app")
    rpc = node.connect(token=token)
    waiting = node.connect(token=token)
    consume = waiting.send("queue.consume", topic="never", wait_ms=NEVER * 1000)
    assert rpc.call("lock.check", resource="r", owner="o")["held"] is False
    admin(guarded, "token.revoke", name="short")
    with pytest.raises((ConnectionError, RpcError)):
        waiting.wait(consume)
    for connection in (rpc, waiting):
        with pytest.raises((ConnectionError, RpcError)):
            connection.call("lock.check", resource="r", owner="o")
    assert node.post("/cluster/info", {}, headers=bearer(token)).status == 401


def test_secrets_are_kept_nowhere(guarded):
    secret = guarded.root.split(".")[1].encode()
    admin(guarded, "token.rotate", name="some-app")
    for node in guarded:
        for path in node.data.rglob("*"):
            assert not path.is_file() or secret not in path.read_bytes(), path
        assert secret.decode() not in node.log_text()
        for page in ("/cluster", "/raft/state", "/metrics"):
            assert secret not in node.request("GET", page, headers=bearer(guarded.root)).body
    if guarded.redis is None:
        backup = guarded["n1"].request("GET", "/snapshot", headers=bearer(guarded.root))
        assert backup.status == 200 and secret not in backup.body


def test_audit(guarded):
    """Who did it, for whoever asks at any node; what was refused did not happen."""
    app = bearer(guarded.tokens["app"])
    node = guarded["n2"]
    assert node.post("/queue/purge", {"topic": "audited"}, headers=app).status == 200
    assert node.post("/token/revoke", {"name": "some-app"}, headers=app).status == 403
    root = bearer(guarded.root)
    assert node.post("/token/revoke", {"name": "nobody"}, headers=root).status == 404

    def lines():
        notes = admin(guarded, "audit.list")["notes"]
        return [note for note in notes if note["name"] == "audited"]

    found = wait_until(lines, what="a note")
    assert len(found) == 1
    assert found[0]["operation"] == "queue.purge" and found[0]["token"] == "some-app"
    assert found[0]["from"].startswith("127.0.0.1:") and found[0]["at"] > 1600000000000
    assert "audited" in node.log_text()
    assert all(note["name"] != "nobody" for note in admin(guarded, "audit.list")["notes"])


def test_the_page_logs_in(guarded):
    """A cookie for a token, and nothing for other pages."""
    node = guarded["n1"]
    own = {"Origin": f"http://{node.http}", "Content-Type": "application/json"}
    page = {"Sec-Fetch-Site": "same-origin", "Content-Type": "application/json"}

    def post(path, body, headers):
        return node.request("POST", path, json.dumps(body).encode(), headers)

    for headers in own, page:
        assert post("/ui/login", {"token": "root.wrong"}, headers).status == 401
        assert post("/ui/login", {"token": "a\r\nb"}, headers).status == 400
        answer = post("/ui/login", {"token": guarded.root}, headers)
        assert answer.status == 200 and answer["token"] == "root" and answer["role"] == "admin"
        cookie, *attributes = answer.headers["Set-Cookie"].split("; ")
        assert {"HttpOnly", "SameSite=Strict", "Path=/"} <= set(attributes)
        assert post("/lock/list", {}, {**headers, "Cookie": f"a=b; {cookie}"}).status == 200
    cookie = {"Cookie": cookie}
    foreign = [{}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"},
               {"Sec-Fetch-Site": "same-site"},
               {"Sec-Fetch-Site": "cross-site", "Origin": own["Origin"]}]
    for headers in foreign:
        assert post("/lock/list", {}, {**cookie, **headers}).status == 403, headers
        assert post("/ui/login", {"token": guarded.root}, headers).status == 403, headers
    assert node.request("GET", "/raw/queue/t", headers=cookie).status == 403
    assert node.request("GET", "/cluster", headers=cookie).status == 200
    assert node.request("GET", "/ui/login", headers=cookie)["token"] == "root"
    assert node.request("GET", "/ui/login")["ok"] is False
    out = post("/ui/logout", {}, {**page, **cookie})
    assert out.status == 200 and "Max-Age=0" in out.headers["Set-Cookie"]


def test_the_rate_of_a_token(guarded: Cluster) -> None:
    """A burst gets the requests of one second, and the next one half a second later."""
    token = make_token(guarded, "bursts", "app", limits="calls=2")
    waits_ms = []
    with guarded["n2"].connect(token=token) as rpc:
        for request in [rpc.send("cache.get", key="k") for _ in range(30)]:
            try:
                rpc.wait(request)
            except RpcError as error:
                assert error.code == "busy"
                waits_ms.append(error.problem["retry_after_ms"])
    accepted = 30 - len(waits_ms)
    assert accepted >= 2
    with sensitive_to_timing("a stall within the burst admits two more requests per second"):
        assert accepted <= 4
        assert 250 < max(waits_ms) <= 501


def test_limits(guarded):
    """So many calls a second, at one time, and connections; others do not notice."""
    node = guarded["n2"]
    headers = bearer(guarded.root)
    fields = {"name": "x", "role": "app", "limits": "calls=0"}
    bad = node.post("/token/create", fields, headers=headers)
    assert bad.status == 400 and bad["field"] == "limits"
    paced = bearer(make_token(guarded, "paced", "app", limits="calls=2"))
    answers = (node.post("/cache/get", {"key": "k"}, headers=paced) for _ in range(1000))
    refused = next(answer for answer in answers if answer.status != 200)
    assert (refused.status, refused.headers["Retry-After"]) == (429, "1")
    assert "2 requests per second" in refused["detail"]
    assert node.post("/session/open", {}, headers=headers).status == 200
    wait_until(lambda: node.post("/cache/get", {"key": "k"}, headers=paced).status == 200,
               what="the next second")

    token = make_token(guarded, "narrow", "app", limits="in_flight=2,connections=1")
    with node.connect(token=token) as rpc:
        waits = [rpc.send("queue.consume", topic=f"none{i}", wait_ms=60000) for i in range(3)]
        with pytest.raises(RpcError, match="busy"):
            rpc.wait(waits[2])
        with pytest.raises(RpcError, match="busy"):
            node.connect(token=token)
        for i in range(2):
            node.post("/queue/publish", {"topic": f"none{i}", "data": i}, headers=headers)
            assert rpc.wait(waits[i])["message"] == i
        assert rpc.call("queue.consume", topic="none0")["message"] is None

    def again():
        try:
            node.connect(token=token).close()
            return True
        except RpcError:
            return False
    wait_until(again, what="the place of the closed connection")


@pytest.mark.full
def test_strangers_get_little(guarded):
    """Who has not logged in: small messages, few seconds, and wrong tokens take ever longer."""
    node = guarded["n3"]
    big = b'{"topic":"t","data":"' + b"x" * 200000 + b'"}'
    answer = node.request("POST", "/queue/publish", big, bearer("root.wrong"))
    assert answer.status in (401, 413)
    assert node.request("POST", "/queue/publish", big, bearer(guarded.root)).status == 200
    with node.connect(hello=False) as rpc, pytest.raises((RpcError, ConnectionError)):
        rpc.call("hello", protocol=1, client="x" * 20000)
    with node.connect(hello=False) as silent:
        began = time.monotonic()
        assert silent.sock.recv(1) == b""
        assert time.monotonic() - began > 2
    began = time.monotonic()
    for _ in range(8):
        assert node.post("/cluster/info", {}, headers=bearer("root.wrong")).status == 401
    assert time.monotonic() - began > 0.2


def test_what_names_nothing(guarded):
    """Lists, the graph and messages by their ids, for who may see some names."""
    admin(guarded, "role.set", name="part", rules=[
        "lock.* part/a", "lock.* part/c/", "lock.list part/c/1",
        "queue.* part/a", "queue.list part/c"])
    node = guarded["n3"]
    token = bearer(make_token(guarded, "part", "part"))
    names = [f"part/{letter}/{i}" for letter in "abcd" for i in range(3)]
    for name in names:
        admin(guarded, "lock.acquire", resource=name, owner="o", lease_ms=60000)
        admin(guarded, "queue.publish", topic=name, data=1)
    visible = [name for name in names if name[5] in "ac"]
    for path, key in ("/lock/list", "locks"), ("/queue/list", "topics"):
        for limit in 1, 2, 3, 100:
            seen, after = [], {}
            for _ in range(20):
                page = node.post(path, {"limit": limit, **after}, headers=token).data
                seen += [line["resource" if key == "locks" else "topic"] for line in page[key]]
                if "after" not in page:
                    break
                after = {"after": page["after"]}
            assert seen == visible, (path, limit)
        assert node.post(path, {"prefix": "part/b"}, headers=token).status == 403

    with node.connect(token=guarded.root) as rpc:
        for name in "part/a/0", "part/b/0":
            rpc.send("lock.acquire", resource=name, owner="w", wait_ms=20000)
        whole = wait_until(lambda: (lambda edges: edges if len(edges) == 2 else None)(
            admin(guarded, "lock.graph")["edges"]), what="two who wait")
        assert {edge["resource"] for edge in whole} == {"part/a/0", "part/b/0"}
        edges = node.post("/lock/graph", {}, headers=token)["edges"]
        assert [edge["resource"] for edge in edges] == ["part/a/0"]

    for name, status in ("part/a/1", 200), ("part/b/1", 403):
        job = admin(guarded, "queue.consume", topic=name)
        for path in "/queue/extend", "/queue/ack":
            fields = {"id": job["id"], **({"visibility_ms": 30000} if "extend" in path else {})}

            def ask():
                answer = node.post(path, fields, headers=token)
                return answer if answer.status != 503 else None
            assert wait_until(ask, what="the message").status == status, (name, path)


def test_the_first_token_of_a_cluster(fresh):
    """Made at its birth, and left with the node that led then."""
    cluster = fresh(flags=[*FLAGS, "--auth-mode", "required"]).wait_ready()

    def find():
        found = [node.data / "admin-token" for node in cluster]
        found = [path.read_text().strip() for path in found if path.exists()]
        return found[0] if found else None

    token = wait_until(find, what="the file")
    assert len([node for node in cluster if (node.data / "admin-token").exists()]) == 1

    def list_tokens():
        answer = cluster["n2"].post("/token/list", {}, headers=bearer(token))
        return answer if answer.status == 200 else None

    listed = wait_until(list_tokens, what="the token")
    assert [line["name"] for line in listed["tokens"]] == ["admin"]
    assert cluster["n3"].post("/lock/list", {}).status == 401


def test_a_certificate_stands_for_a_token(tmp_path):
    """Its common name is the token's; other certificates are as good as none."""
    authority = Authority(tmp_path / "ca")
    with Cluster(1, flags=[*FLAGS, *authority.node("n1").flags], start=False) as cluster:
        cluster.start()
        node = cluster["n1"]

        def ask(operation, client=None, token=None, **fields):
            context = ssl.create_default_context(cafile=str(authority.ca))
            if client is not None:
                context.load_cert_chain(client.cert, client.key)
            host, port = node.http.split(":")
            connection = http.client.HTTPSConnection(host, int(port), timeout=10, context=context)
            connection.request("POST", "/" + operation.replace(".", "/"), json.dumps(fields),
                               {"Content-Type": "application/json", **bearer(token)})
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read()), context

        def first():
            try:
                status, made, _ = ask("token.create", name="root", role="admin")
                return made["token"] if status == 200 else None
            except OSError:
                return None

        root = wait_until(first, what="the first token")
        shop, other = authority.client("shop"), authority.client("other")
        assert ask("lock.list", shop)[0] == 401
        assert ask("token.create", token=root, name="shop", role="app")[0] == 200
        status, _, context = ask("lock.list", shop)
        assert status == 200
        assert ask("token.list", shop)[0] == 403
        assert ask("lock.list", other)[0] == 401 and ask("lock.list")[0] == 401
        with Rpc(node.rpc, context=context) as rpc:
            assert rpc.call("lock.list")["locks"] == []
            assert ask("token.rotate", token=root, name="shop", ttl_ms=0)[0] == 200
            assert rpc.call("lock.list")["locks"] == []
            assert ask("token.revoke", token=root, name="shop")[0] == 200
            with pytest.raises((ConnectionError, RpcError, OSError)):
                rpc.call("lock.list")
        assert ask("lock.list", shop)[0] == 401


@pytest.mark.slow
def test_a_running_cluster_gets_there(fresh):
    """Clients carry tokens first, then tokens are required: no call fails meanwhile."""
    cluster = fresh(flags=FLAGS).wait_ready()
    endpoints = ",".join(node.rpc for node in cluster)
    failed, done, is_over = [], [], threading.Event()

    def work(token):
        with rukun.Client(endpoints, token=token, deadline=20) as client:
            while not is_over.is_set() and not (token is None and is_moved.is_set()):
                try:
                    client.cache().put("k", len(done))
                    done.append(token)
                except rukun.Error as error:
                    failed.append((token, error))

    def restart(*flags):
        for node in cluster:
            node.extra = flags
            node.stop()
            node.start()
            cluster.wait_ready()

    is_moved = threading.Event()
    threads = [threading.Thread(target=work, args=(None,))]
    threads[0].start()
    restart("--auth-mode", "optional")
    guard(cluster)
    threads.append(threading.Thread(target=work, args=(make_token(cluster, "app", "app"),)))
    threads[1].start()
    is_moved.set()
    threads[0].join()
    restart()
    before = len(done)
    wait_until(lambda: len(done) > before + 10, what="calls with a token")
    is_over.set()
    threads[1].join()
    assert failed == [] and {None} < set(done)
    assert cluster["n1"].post("/lock/list", {}).status == 401
