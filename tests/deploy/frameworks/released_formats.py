"""What the released Celery and Django adapters store, each with its smallest role.

Never change the expected values or add a rule. test_transport.py runs these tests. See
docs/internals/sdk-formats.md."""

import base64
import hashlib
import json
import uuid
import zlib
from collections.abc import Iterator
from typing import Any
from unittest.mock import ANY

import django
import kombu
import pytest
from celery import Celery
from celery.app.task import Context
from django.conf import settings
from django.core.management import call_command
from django_rukun import RukunCache
from harness.roles import Roles
from harness.rukun_cluster import Cluster
from kombu_rukun.beat import RukunScheduler

MESSAGE = {
    "body": "eyJhIjogMX0=", "content-encoding": "utf-8", "content-type": "application/json",
    "headers": {"h": 1},
    "properties": {"delivery_mode": 2, "delivery_info": {"exchange": "", "routing_key": "q"},
                   "priority": 0, "body_encoding": "base64", "delivery_tag": "t"}}
RESULT = {"status": "SUCCESS", "result": 3, "traceback": None, "children": None,
          "date_done": "2026-12-27T00:00:00+00:00", "task_id": "old"}
RECORD = {
    "id": "a" * 32, "task": "released_formats.add", "arguments": '[[1], {"b": 2}]',
    "queue": "default", "priority": 0, "enqueued_at": 1.5, "run_after": None, "status": "READY",
    "started_at": None, "last_attempted_at": None, "finished_at": None, "worker_ids": [],
    "errors": [], "return_value": "null", "delivery": "", "is_dead": False,
    "attempts_before_redrive": 0}
PICKLE = b"\x80\x05\x95\x05\x00\x00\x00\x00\x00\x00\x00\x8c\x01x\x94."
STORE = ["cache.get", "cache.put", "cache.delete", "cache.stats", "cache.configure"]


@pytest.fixture(scope="module")
def roles() -> Iterator[Roles]:
    with Cluster(1) as cluster, Roles(cluster.wait_ready().nodes[0].rpc) as made:
        yield made


def url(roles: Roles, namespace: str, *rules: str) -> str:
    token = roles.token(*(rule if " " in rule else f"{rule} {namespace}:" for rule in rules))
    return f"rukun://:{token}@{roles.address}/{namespace}"


def messages(roles: Roles, topic: str) -> list[Any]:
    return [line["message"] for line in roles.admin.queue(topic).peek()]


def test_messages(roles: Roles) -> None:
    with kombu.Connection(url(roles, "m", "queue.*"), connect_timeout=60) as connection:
        kombu.Producer(connection).publish({"a": 1}, "q", headers={"h": 1})
        assert messages(roles, "m:q") == [
            MESSAGE | {"properties": MESSAGE["properties"] | {"delivery_tag": ANY}}]
        text = base64.b64encode(zlib.compress(json.dumps(MESSAGE).encode())).decode()
        parts = roles.admin.queue("m:kombu.parts").publish_many([text[:9], text[9:]])
        for stored in MESSAGE, json.dumps(MESSAGE).encode(), {"rukun-parts": parts}:
            roles.admin.queue("m:old").publish(stored)
            message = connection.default_channel.basic_get("old", no_ack=True)
            assert (message.payload, message.headers) == ({"a": 1}, {"h": 1})


def test_bindings_and_expiry(roles: Roles) -> None:
    exchange = kombu.Exchange("a/b")
    with kombu.Connection(url(roles, "b", "queue.*", "lock.*"), connect_timeout=60) as connection:
        kombu.Consumer(connection, [kombu.Queue("kept", exchange, "k"), kombu.Queue(
            "own", exchange, "k", exclusive=True, expires=600)]).consume()
        assert messages(roles, "b:kombu.bindings.a%2Fb") == [["a/b", "k", "", "kept"]]
        assert {lock["resource"] for lock in roles.admin.call("lock.list", prefix="b:")["locks"]} \
            == {"b:kombu/a%2Fb/k//own", "b:kombu/a%2Fb/k/%28%3F%23durable%29/kept",
                "b:kombu.queue/kept", "b:kombu.queue/own"}
        assert messages(roles, "b:kombu.expiry") == [{
            "queue": "own", "due_ms": 660000, "period_ms": 660000, "temporary": True,
            "in_use": True}]
        roles.admin.queue("b:kombu.bindings.a%2Fb").publish(["a/b", "old", "", "old"])
        kombu.Producer(connection, exchange).publish(1, "old")
        assert len(messages(roles, "b:old")) == 1


def test_results(roles: Roles) -> None:
    cache, stored = roles.admin.cache("r:celery-results"), json.dumps(RESULT).encode()
    reader = Celery(backend=url(roles, "r", "cache.get"), set_as_current=False)
    cache.put_many({"ready/{old}": b"=" + stored, "ready/{large}": b"*name 2",
                    "chunk/name/0": stored[:9], "chunk/name/1": stored[9:]})
    assert [reader.AsyncResult(id).get(timeout=60) for id in ("old", "large")] == [3, 3]

    writer = Celery(backend=url(roles, "r", *STORE), set_as_current=False)
    writer.backend.store_result("new", None, "STARTED")
    assert cache.get("progress/{new}").startswith(b'={"status": "STARTED"')
    writer.backend.store_result("new", 3, "SUCCESS")
    assert json.loads(cache.get("ready/{new}").removeprefix(b"=")) == RESULT | {
        "task_id": "new", "date_done": ANY}
    writer.backend.store_result("long", "x" * 300_000, "SUCCESS")
    name, count = cache.get("ready/{long}").decode().removeprefix("*").split()
    assert count == "2" and len(cache.get(f"chunk/{name}/0")) == 256 << 10
    writer.GroupResult("g", [writer.AsyncResult("old")]).save(writer.backend)
    assert cache.get("group/g") == b'={"result": [["g", null], [[["old", null], null]]]}'


def test_a_chord_that_a_release_began(roles: Roles) -> None:
    cache = roles.admin.cache("c:celery-results")
    cache.put_many({"chord/g/size": b"=3 origin", "chord/g/counter": 1,
                    "chord/g/1": b'=["t0", 0, "SUCCESS", 10]'})
    with Celery(broker=url(roles, "c", "queue.*"), set_as_current=False, backend=url(
            roles, "c", *STORE, "cache.add", "lock.acquire", "lock.release")) as app:
        def finish(index: int) -> None:
            app.backend.on_chord_part_return(Context(
                id=f"t{index}", group="g", group_index=index, chord=app.signature("sum")),
                "SUCCESS", 10 + index)
        finish(1)
        assert cache.get("chord/g/2") == b'=["t1", 1, "SUCCESS", 11]'
        finish(2)
    (callback,) = messages(roles, "c:celery")
    assert json.loads(base64.b64decode(callback["body"]))[0] == [[10, 11, 12]]
    assert cache.get("chord/g/done") == b"=origin"


def test_beat(roles: Roles) -> None:
    cache = roles.admin.cache("s:celery-beat")
    record = '={"last_run_at": "2020-01-01T00:00:00+00:00", "runs": 7}'
    cache.put("entry/a%20b", record.encode())
    with Celery(set_as_current=False, broker=url(
            roles, "s", *STORE, "queue.publish", "queue.info", "queue.peek",
            "lock.acquire election/s:celery-beat")) as app:
        app.conf.update(result_expires=None, beat_schedule={"a b": {"task": "t", "schedule": 3600}})
        scheduler = RukunScheduler(app)
        scheduler.tick()
        scheduler.close()
    assert cache.get("names") == b'=["entry/a%20b"]'
    assert json.loads(cache.get("entry/a%20b")[1:]) == {"last_run_at": ANY, "runs": 8}
    assert [task["headers"]["id"] for task in messages(roles, "s:celery")] == [
        str(uuid.uuid5(uuid.NAMESPACE_URL, f"s:celery-beat/'a b'/{record}"))]


@pytest.mark.filterwarnings("ignore:Cache key will cause errors")
def test_django_cache(roles: Roles) -> None:
    def only(*operations: str) -> RukunCache:
        token = roles.token(*(f"{operation} django/" for operation in operations))
        return RukunCache(roles.address, {"OPTIONS": {"token": token}})

    long = "k" * 600
    values = {"text": "x", "number": 7, long: 1}
    stored = {":1:text": PICKLE, ":1:number": 7,
              "sha256:" + hashlib.sha256(f":1:{long}".encode()).hexdigest(): 1}
    only("cache.put").set_many(values)
    assert roles.admin.cache("django").get_many(stored) == stored
    assert only("cache.get").get_many(values) == values
    assert only("cache.put").add("other", 1) and only("cache.touch").touch("other", 600)
    assert only("cache.get", "cache.add").incr("number") == 8
    assert only("cache.delete").delete("other")
    with only("lock.acquire", "lock.release").lock("k"):
        assert roles.admin.holders("django/:1:k")
    only("cache.invalidate").clear()
    assert not roles.admin.cache("django").get_many(stored)


def test_django_timed_locks(roles: Roles) -> None:
    def lock(*operations: str) -> Any:
        token = roles.token(*(f"{operation} django/" for operation in operations))
        return RukunCache(roles.address, {"OPTIONS": {"token": token}}).lock("k", timeout=600)

    prefix = "850f7dc43910ff890f8879c0ed26fe69/"
    own = lock("lock.acquire", "lock.renew", "lock.release")
    assert own.acquire(token="café")
    (holder,) = roles.admin.holders("django/:1:k")
    assert holder["owner"].startswith(prefix) and len(holder["owner"]) == len(prefix) + 32
    assert own.reacquire()
    own.release()

    roles.admin.call("lock.acquire", resource="django/:1:k", owner=prefix + "0" * 32,
                     lease_ms=600_000)
    other = lock("lock.info", "lock.renew", "lock.release")
    other.local.token = "café".encode()
    assert other.owned() and other.extend(60)
    other.release()
    assert not roles.admin.holders("django/:1:k")


def add(a: int, b: int) -> int:
    return a + b


def test_django_tasks(roles: Roles, monkeypatch: pytest.MonkeyPatch) -> None:
    name = "django-tasks:default"

    def backend(*operations: str, **options: str) -> dict[str, Any]:
        token = roles.token(*(f"{operation} {name}" for operation in operations))
        return {"BACKEND": "django_rukun.tasks.RukunBackend",
                "OPTIONS": {"endpoints": roles.address, "token": token, **options}}

    settings.configure(INSTALLED_APPS=["django_rukun", "django_tasks"], TASKS={
        "default": backend("queue.publish", "cache.put"),
        "reader": backend("cache.get", namespace=name),
        "worker": backend("queue.consume", "queue.ack", "cache.get", "cache.put", namespace=name)})
    django.setup()
    from django_tasks import task, task_backends
    monkeypatch.setitem(globals(), "add", task(add))

    id = add.enqueue(1, b=2).id
    assert messages(roles, f"{name}:default") == [roles.admin.cache(name).get(id)] == [
        {name: value for name, value in RECORD.items() if name != "attempts_before_redrive"}
        | {"id": id, "enqueued_at": ANY}]
    roles.admin.queue(f"{name}:default").publish(RECORD)
    call_command("rukun_worker", "--burst", "--backend=worker")
    finished = roles.admin.cache(name).get(RECORD["id"])
    assert (finished["status"], finished["return_value"]) == ("SUCCESSFUL", "3")
    assert task_backends["reader"].get_result(RECORD["id"]).return_value == 3
