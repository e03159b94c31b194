"""A token reaches and learns nothing outside its prefixes, and grants no more than it has."""

import contextlib
import hashlib
import http.client
import json
import socket
import struct

import pytest
from harness.engine_markers import OWN_REDIS, needs_events
from harness.rukun_cluster import SPREAD, Cluster, RpcError, wait_until
from api.access.tenants import Stream, Tenant
from api.access.test_rights import FLAGS, admin, bearer, guard

HOUR_MS = 3_600_000
both_doors = pytest.mark.parametrize("door", ["http", "rpc"])


@pytest.fixture(scope="module")
def cluster():
    with Cluster(flags=[*FLAGS, *SPREAD]) as nodes:
        yield guard(nodes.wait_ready())


def deliver(cluster, topic):
    admin(cluster, "queue.publish", topic=topic, data=1)
    return admin(cluster, "queue.consume", topic=topic, wait_ms=10000)["id"]


def bury(cluster, topic):
    admin(cluster, "queue.nack", id=deliver(cluster, topic), dead=True)


@both_doors
def test_messages_by_id(cluster, door):
    tenant = Tenant(cluster, "queue.* own/", door=door, node="n2")
    rules = {"name": "nul", "rules": ["queue.* own/\0other/"]}  # Redis would read two prefixes
    assert cluster["n1"].post("/role/set", rules, headers=bearer(cluster.root)).status in (400, 422)
    calls = {"job": {}, "extend": {"visibility_ms": 60000}, "progress": {"value": 1},
             "ack": {}, "nack": {}, "return": {}, "delete": {}}
    for verb, fields in calls.items():
        own, foreign = deliver(cluster, f"own/{door}"), deliver(cluster, f"other/{door}-4711")
        status, problem = tenant("queue." + verb, id=foreign, **fields)
        assert status == 403 and "4711" not in str(problem), (verb, problem)
        if verb != "job":
            status, problem = tenant("queue." + verb, ids=[foreign, own], **fields)
            assert status == 403 and "4711" not in str(problem), (verb, problem)
        assert admin(cluster, "queue.job", id=foreign)["state"] == "in_flight"
        tenant.ok("queue." + verb, id=deliver(cluster, f"own/{door}/{verb}"), **fields)


@both_doors
def test_dead_letters_belong_to_their_topic(cluster, door):
    """The name "orders/dead" begins with "orders/", but the messages are those of "orders"."""
    topic = f"orders-{door}"
    dead = topic + "/dead"
    bury(cluster, topic)
    tenant = Tenant(cluster, f"queue.* {topic}/", door=door)
    for verb in "consume", "peek", "info", "stats", "purge", "drop", "pause", "redrive":
        for name in dead, dead + "/dead":
            assert tenant.status("queue." + verb, topic=name) == 403, (verb, name)
    assert tenant.status("queue.publish", topic=dead, data=1) == 403
    letter = admin(cluster, "queue.peek", topic=dead)["messages"][0]["message_id"]
    assert tenant.status("queue.delete", id=letter) == 403
    assert tenant.status("queue.job", id=letter, topic=dead) == 403
    tenant.ok("queue.publish", topic=topic + "/deadline", data=1)
    wait_until(lambda: len(admin(cluster, "queue.list", prefix=topic + "/")["topics"]) == 2,
               what="both topics in the list")
    for verb in "list", "table", "find":
        found = wait_until(lambda name="queue." + verb:
                           tenant.ok(name, prefix=topic + "/")["topics"], what=verb)
        assert [line["topic"] for line in found] == [topic + "/deadline"], verb
    assert admin(cluster, "queue.info", topic=topic)["dead"] == 1


def test_a_rule_for_dead_letters_alone(cluster):
    bury(cluster, "{mail}")
    bury(cluster, "{mail}")
    reader = Tenant(cluster, "queue.* {mail}/dead", "queue.* {mail}-again")
    letter = reader.ok("queue.consume", topic="{mail}/dead")["id"]
    assert reader.status("queue.redrive", topic="{mail}/dead") == 403
    assert reader.status("queue.redrive", topic="{mail}/dead", to="{mail}") == 403
    assert reader.status("queue.redrive", topic="{mail}/dead", to="{mail}-again",
                         ids=[letter]) == 403
    reader.ok("queue.ack", id=letter)
    assert reader.ok("queue.redrive", topic="{mail}/dead", to="{mail}-again")["count"] == 1
    # The message has a new owner, although its id was made for the first topic.
    moved = reader.ok("queue.consume", topic="{mail}-again")["id"]
    assert Tenant(cluster, "queue.* {mail}/").status("queue.ack", id=moved) == 403
    reader.ok("queue.ack", id=moved)


@both_doors
def test_session_ids_stay_secret(cluster, door):
    session = admin(cluster, "session.open", ttl_ms=60000)["session"]
    admin(cluster, "session.open", ttl_ms=60000)
    admin(cluster, "lock.acquire", resource=f"other/{door}", owner="o", session=session)
    public, secret = session.split("-")
    for tenant in (Tenant(cluster, "lock.* own/", "lock.info", "session.*", door=door),
                   Tenant(cluster, role="observer", door=door)):
        holders = tenant.ok("lock.info", resource=f"other/{door}")["holders"]
        assert holders[0]["owner"] == "o" and "session" not in holders[0]
        seen, after = [], {}
        while after is not None:
            page = tenant.ok("session.list", limit=1, **after)
            assert secret not in str(page)
            seen += [line["session"] for line in page["sessions"]]
            assert len(seen) == len(set(seen))
            after = {"after": page["after"]} if "after" in page else None
        assert public + "-" in seen and len(seen) >= 2
        # Neither field tells a right guess from a wrong one.
        for field in "prefix", "after":
            pages = [tenant.ok("session.list", **{field: f"{public}-{guess}"})["sessions"]
                     for guess in (secret[0], "!", "~")]
            assert pages[0] == pages[1] == pages[2]


def test_a_deadlock_names_no_foreign_lock(cluster):
    """A client of both teams joins their locks into one cycle."""
    tenant = Tenant(cluster, "lock.* near/", door="rpc")
    sessions = {}
    for resource, owner in ("near/2", "both"), ("far/4711", "stranger"):
        sessions[owner] = admin(cluster, "session.open", ttl_ms=60000)["session"]
        admin(cluster, "lock.acquire", resource=resource, owner=owner, session=sessions[owner])
    own = {"owner": "own", "session": tenant.ok("session.open", ttl_ms=60000)["session"]}
    tenant.ok("lock.acquire", resource="near/1", **own)
    with cluster["n1"].connect(token=cluster.root) as root:
        for resource, owner in ("far/4711", "both"), ("near/1", "stranger"):
            root.send("lock.acquire", resource=resource, owner=owner, session=sessions[owner],
                      wait_ms=60000)
        wait_until(lambda: len(admin(cluster, "lock.graph")["edges"]) == 2, what="two waits")
        status, problem = tenant("lock.acquire", resource="near/2", wait_ms=10000, **own)
    assert status == 409 and problem["code"] == "deadlock"
    assert "4711" not in str(problem)
    assert {edge["resource"] for edge in problem["cycle"]} == {"near/1", "near/2"}


@needs_events
def test_events_of_foreign_caches_and_dead_letters(cluster):
    tenant = Tenant(cluster, "cache.* shop/own/", "queue.* jobs/")
    for cache in "payroll", "shop":
        admin(cluster, "cache.put", cache=cache, key="foreign", value=1)
    query = "cache=payroll&cache=shop&topic=jobs/dead&topic=jobs/own"
    with contextlib.closing(Stream(cluster["n1"], tenant.token, query)) as stream, \
            contextlib.closing(Stream(cluster["n1"], cluster.root, query)) as whole:
        whole.until("event: complete")
        admin(cluster, "cache.put", cache="shop", key="foreign", value=2)
        admin(cluster, "cache.drop", cache="payroll")
        bury(cluster, "jobs")
        whole.until("payroll")
        whole.until("jobs/dead")
        admin(cluster, "cache.invalidate", cache="shop")
        admin(cluster, "cache.put", cache="shop", key="own/last", value=1)
        text = stream.until("own/last")
        if cluster.redis is None:  # Redis reports each key instead
            stream.until('{"cache":"shop","version"')
    assert "payroll" not in text and "foreign" not in text and "jobs/dead" not in text


def test_similar_cache_names_are_different_caches(cluster):
    tenant = Tenant(cluster, "cache.* c/")
    foreign = [{"key": "c:k"}, {"key": "c"}, {"cache": "c:x", "key": "k"},
               {"cache": "cc", "key": "k"}, {"cache": "x", "key": "c/k"}]
    for entry in foreign:
        admin(cluster, "cache.put", value="foreign", **entry)
        assert tenant.status("cache.get", **entry) == 403
    for cache in "c", "c/", "c/*", "c/../x":
        for key in "k", "x:k", "*":
            assert not tenant.ok("cache.get", cache=cache, key=key)["found"]
        assert tenant.ok("cache.find", cache=cache)["keys"] == []
        tenant.ok("cache.invalidate", cache=cache)
        tenant.ok("cache.drop", cache=cache)
    tenant.ok("cache.invalidate", prefix="c/")
    assert tenant.status("cache.drop", cache="default") == 403
    assert all(admin(cluster, "cache.get", **entry)["found"] for entry in foreign)


def test_request_ids_are_not_inherited_or_spent_by_others(cluster):
    first = Tenant(cluster, "queue.* first/", name="reused")
    first.ok("queue.publish", topic="first/q", data="private")
    assert first.ok("queue.consume", topic="first/q", client="c", seq=1)["message"] == "private"
    admin(cluster, "token.revoke", name="reused")
    second = Tenant(cluster, "queue.* {first/q}", name="reused")  # the same slot
    assert second.ok("queue.consume", topic="{first/q}", client="c", seq=1)["message"] is None

    app = Tenant(cluster, role="app")
    app.ok("session.open", client="revoke-it", seq=1)
    admin(cluster, "token.revoke", name=app.name, client="revoke-it", seq=1)
    assert app.status("cluster.info") == 401


@both_doors
def test_no_token_grants_rules_that_it_lacks(cluster, door):
    keeper = Tenant(cluster, "token.*", "role.*", "queue.* team/", door=door, node="n3")
    weak, strong = Tenant(cluster, "queue.publish team/x"), Tenant(cluster, "queue.publish")
    digest = hashlib.sha256(b"made.elsewhere").hexdigest()
    for rules in (["*"], ["queue.*"], ["queue.publish tea"], ["queue.consume team/dead"],
                  ["queue.info team/", "cluster.backup"], ["lock.acquire team/"]):
        for name in keeper.name, "fresh":
            assert keeper.status("role.set", name=name, rules=rules) == 403, rules
    for role in "admin", "app", "observer", strong.name:
        assert keeper.status("token.create", name="made", role=role) == 403, role
        assert keeper.status("token.create", name="made", role=role, hash=digest) == 403, role
    for name in "root", strong.name:
        assert keeper.status("token.rotate", name=name) == 403
        assert keeper.status("token.rotate", name=name, hash=digest) == 403
        assert keeper.status("token.revoke", name=name) == 403
    assert keeper.status("role.set", name=strong.name, rules=["queue.info team/"]) == 403
    assert keeper.status("role.delete", name=strong.name) == 403
    strong.ok("queue.publish", topic="anywhere", data=1)

    # Each step depends on the one before, which this node may not have applied yet.
    weak.token = keeper.ok("token.rotate", name=weak.name)["token"]
    weak.ok("queue.publish", topic="team/x", data=1)
    for _ in range(5):
        keeper.ok("role.set", name="junior", rules=["queue.* team/junior/", "token.list"])
        keeper.ok("token.create", name="junior", role="junior")
        keeper.ok("token.revoke", name="junior")
        keeper.ok("role.delete", name="junior")
    assert keeper.status("token.create", name="junior", role="junior") == 404


def test_no_token_outgrows_its_limits_or_its_expiry(cluster):
    limited = Tenant(cluster, role="admin", limits="calls=1000,connections=5")
    for limits in {}, {"limits": "calls=1000"}, {"limits": "calls=1001,connections=5"}:
        assert limited.status("token.create", name="small", role="app", **limits) == 403
    assert limited.status("token.rotate", name="root") == 403
    limited.ok("token.create", name="small", role="app", limits="calls=1000,connections=1")

    expiring = Tenant(cluster, role="admin", ttl_ms=HOUR_MS)
    for ttl_ms in 0, 2 * HOUR_MS:
        assert expiring.status("token.create", name="brief", role="app", ttl_ms=ttl_ms) == 403
    assert expiring.status("token.rotate", name="root") == 403
    expiring.ok("token.create", name="brief", role="app", ttl_ms=HOUR_MS // 2)
    expiring.ok("token.rotate", name="brief")
    assert expiring.status("token.rotate", name=expiring.name) == 403


@needs_events
def test_a_reused_name_revives_nothing(cluster):
    """The node applies the revocation and the new token in one step."""
    leader = admin(cluster, "cluster.info")["groups"][0]["leader"]
    slow = next(node for node in cluster if node.name not in (leader, "n1"))
    tenant = Tenant(cluster, "cache.* again/", "queue.* again/", door="rpc", node=slow.name)
    stream = Stream(slow, tenant.token, "cache=default")
    assert stream.status == 200
    slow.pause()
    try:
        for operation, fields in (("token.revoke", {}), ("role.delete", {}),
                                  ("role.set", {"rules": ["cache.* again/", "queue.* again/"]}),
                                  ("token.create", {"role": tenant.name})):
            admin(cluster, operation, name=tenant.name, **fields)
    finally:
        slow.resume()
    with pytest.raises(ConnectionError):
        tenant.rpc.call("queue.consume", topic="again/q", wait_ms=10000)
    with pytest.raises(ConnectionError):
        stream.until("never")
    assert slow.post("/cluster/info", {}, headers=bearer(tenant.token)).status in (401, 503)
    cluster.wait_ready()


@pytest.mark.slow
def test_a_snapshot_revokes_too(fresh):
    """The node never applies the revocation: it receives the state after it."""
    flags = [*FLAGS, "--groups", "1", "--snapshot-threshold-bytes", "65536"]
    cluster = guard(fresh(flags=flags).wait_ready())
    leader = admin(cluster, "cluster.info")["groups"][0]["leader"]
    slow = next(node for node in cluster if node.name not in (leader, "n1"))
    tenant = Tenant(cluster, "cache.* again/", door="rpc", node=slow.name)

    def metric(name):
        text = cluster[leader].request("GET", "/metrics", headers=bearer(cluster.root)).body
        return sum(float(line.split()[-1]) for line in text.decode().splitlines()
                   if line.startswith(name))

    def fill(count):
        for _ in range(count):
            admin(cluster, "role.set", name="filler", rules=["lock.info " + "x" * 500] * 100)

    slow.pause()
    try:
        fill(300)  # more than the sockets to the paused node buffer
        admin(cluster, "token.revoke", name=tenant.name)
        admin(cluster, "token.create", name=tenant.name, role=tenant.name)
        fill(300)
    finally:
        slow.resume()
    wait_until(lambda: metric("rukun_snapshots_sent_total"), what="a snapshot for the node")
    with pytest.raises(ConnectionError):
        tenant.rpc.receive()


@pytest.mark.parametrize("limits", ["connections=2", "in_flight=2"])
@needs_events
def test_limits_cover_http_streams(cluster, limits):
    tenant = Tenant(cluster, "cache.* s/", limits=limits)

    def open_stream():
        stream = Stream(tenant.node, tenant.token, "cache=s")
        if stream.status == 200:
            return stream
        assert stream.status == 429
        with pytest.raises(ConnectionError):  # a forgotten socket would hold a descriptor
            stream.until("never")
        stream.close()
        return None

    for _ in range(3):  # requests that open no stream keep no count
        with contextlib.closing(Stream(tenant.node, tenant.token, "")) as invalid:
            assert invalid.status == 400
    streams = [open_stream(), open_stream()]
    assert all(streams) and open_stream() is None
    tenant.ok("cache.get", key="s/k")
    for stream in streams:
        stream.close()
    streams = [wait_until(open_stream, what="a free place") for _ in range(2)]
    for stream in streams:
        stream.close()


@pytest.mark.parametrize("door", ["http", "pipelined http", "paused rpc"])
def test_a_connection_reset_ends_a_wait(fresh, door):
    """Proxies and killed programs reset their connections instead of closing them."""
    cluster = guard(fresh(size=1, flags=["--max-in-flight", "1"]).wait_ready())
    tenant = Tenant(cluster, "lock.* r/", limits="in_flight=1")
    admin(cluster, "lock.acquire", resource="r/lock", owner="holder", lease_ms=600000)
    fields = {"resource": "r/lock", "owner": "waiter", "wait_ms": 60000}

    def waiters():
        return admin(cluster, "lock.info", resource="r/lock")["waiters"]

    if door == "paused rpc":  # the node stops reading at max-in-flight
        rpc = tenant.node.connect(token=tenant.token)
        rpc.send("lock.acquire", **fields)
        sock = rpc.sock
    else:
        connection = http.client.HTTPConnection(tenant.node.http)
        connection.request("POST", "/lock/acquire", json.dumps(fields),
                           bearer(tenant.token) | {"Content-Type": "application/json"})
        sock = connection.sock
    with sock:
        wait_until(waiters, what="the wait")
        if door == "pipelined http":
            sock.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert tenant.status("lock.info", resource="r/lock") == 429 and waiters()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    wait_until(lambda: not waiters(), what="the end of the wait")
    tenant.ok("lock.info", resource="r/lock")


@needs_events
def test_the_rate_limit_covers_subscriptions(cluster):
    tenant = Tenant(cluster, "cache.* s/", door="rpc", limits="calls=1")
    numbers = [tenant.rpc.send("events", caches=["s"]) for _ in range(100)]
    with pytest.raises(RpcError, match="busy"):
        for number in numbers:
            tenant.rpc.wait(number)


def test_a_role_change_leaks_no_count(cluster):
    tenant = Tenant(cluster, "queue.* w/", door="rpc", limits="in_flight=2")
    waits = [tenant.rpc.send("queue.consume", topic="w/q", wait_ms=60000) for _ in range(3)]
    with pytest.raises(RpcError, match="busy"):
        tenant.rpc.wait(waits[2])
    admin(cluster, "role.set", name=tenant.name, rules=["queue.* w/other"])
    for number in waits[:2]:
        with pytest.raises(RpcError, match="forbidden"):
            tenant.rpc.wait(number)
    with tenant.node.connect(token=tenant.token) as rpc:
        for number in [rpc.send("queue.consume", topic="w/other", wait_ms=100) for _ in range(2)]:
            assert rpc.wait(number)["message"] is None


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_a_backup_is_audited(cluster):
    tenant = Tenant(cluster, "cluster.backup")
    assert cluster["n2"].request("GET", "/snapshot", headers=bearer(tenant.token)).status == 200
    notes = wait_until(lambda: admin(cluster, "audit.list", prefix="cluster.backup")["notes"],
                       what="an audit entry")
    assert [(note["token"], note["name"]) for note in notes] == [(tenant.name, "n2")]
    assert notes[0]["from"].startswith("127.0.0.1:")


@pytest.mark.slow
@pytest.mark.embedded("Redis is backed up by its own tools")
def test_a_revocation_ends_a_backup(fresh):
    cluster = guard(fresh(size=1, flags=FLAGS).wait_ready())
    for number in range(40):  # more than the sockets buffer
        admin(cluster, "queue.publish", topic=f"large{number}", data="x" * 1_000_000)
    tenant = Tenant(cluster, "cluster.backup")
    host, port = tenant.node.http.split(":")
    connection = http.client.HTTPConnection(host, int(port), timeout=20)
    connection.request("GET", "/snapshot", headers=bearer(tenant.token))
    response = connection.getresponse()
    assert response.status == 200
    admin(cluster, "token.revoke", name=tenant.name)
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        response.read()


@pytest.mark.slow
@pytest.mark.engines(*OWN_REDIS, reason="stops a Redis server of its own")
def test_a_token_is_revoked_while_redis_is_down(fresh):
    cluster = guard(fresh(size=1, flags=FLAGS).wait_ready())
    tenant = Tenant(cluster, role="app")
    cluster.redis.own.kill()
    try:
        admin(cluster, "token.revoke", name=tenant.name)
        assert tenant.status("cluster.info") == 401
        wait_until(lambda: admin(cluster, "audit.list", prefix="token.revoke")["notes"],
                   what="an audit entry")
    finally:
        cluster.redis.own.start()


@both_doors
def test_equal_owner_names_of_two_tenants_are_no_deadlock(cluster, door):
    a = Tenant(cluster, f"lock.* names-a-{door}/", door=door, node="n2")
    b = Tenant(cluster, f"lock.* names-b-{door}/", door=door, node="n3")
    ours, theirs, second = f"names-a-{door}/1", f"names-b-{door}/1", f"names-b-{door}/2"
    a.ok("lock.acquire", resource=ours, owner="w1")
    b.ok("lock.acquire", resource=theirs, owner="w2")
    b.ok("lock.acquire", resource=second, owner="w1")
    with cluster["n1"].connect(token=b.token) as rpc:
        waiting = rpc.send("lock.acquire", resource=theirs, owner="w1", wait_ms=20000)
        wait_until(lambda: b.ok("lock.info", resource=theirs)["waiters"])
        _, across = a("lock.acquire", resource=ours, owner="w2", wait_ms=100)
        assert across["code"] == "wait_timeout"
        _, within = b("lock.acquire", resource=second, owner="w2", wait_ms=20000)
        assert within["code"] == "deadlock"
        b.ok("lock.release", resource=theirs, owner="w2")
        assert rpc.wait(waiting)["granted"]


def test_errors_of_a_fan_out_topic(cluster):
    tenant = Tenant(cluster, "queue.* fan/")
    tenant.ok("queue.pause", topic="fan/source")
    assert tenant.status("queue.subscribe", topic="fan/source", to="fan/own") == 400
    tenant.ok("queue.subscribe", topic="fan/source", to="fan/own", force=True)
    admin(cluster, "queue.subscribe", topic="fan/source", to="foreign")
    detail = tenant("queue.pause", topic="fan/source")[1]["detail"]
    assert "fan/own" in detail and "foreign" not in detail
    published = tenant("queue.publish", topic="fan/source", data=1)[1]["id"]
    for operation in "queue.delete", "queue.job":
        assert "their own IDs" in tenant(operation, id=published)[1]["detail"]
