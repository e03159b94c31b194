"""The README's flows through a client that was generated from the OpenAPI document.

    openapi_flows.py URL [TOKEN]

test_openapi_client.py runs this beside the generated package `rukun_api`."""

import importlib
import io
import pkgutil
import sys

import rukun_api
from rukun_api import models
from rukun_api.types import File


def call(route, **arguments):
    module = f"rukun_api.api.{route.split('.')[0]}.{route.replace('.', '_')}"
    return importlib.import_module(module).sync_detailed(client=client, **arguments).parsed


def operation(name, /, **fields):
    """The constructor of the request fills in each default that the document states."""
    model = name.title().replace(".", "")
    return call(name, body=getattr(models, model)(**fields))


def locks():
    granted = operation("lock.acquire", resource="r1", owner="alice")
    assert granted.granted and granted.fence > 0 and granted.lease_ms == 30000, granted
    held = operation("lock.acquire", resource="r1", owner="bob")
    assert isinstance(held, models.Problem) and (held.status, held.code) == (409, "held"), held
    assert [holder.owner for holder in held.holders] == ["alice"]
    assert operation("lock.release", resource="r1", owner="alice").released

    session = operation("session.open", ttl_ms=60000).session
    lock = {"resource": "orders/42", "owner": "alice", "session": session}
    assert operation("lock.acquire", wait_ms=5000, **lock).fence > granted.fence
    assert operation("lock.renew", **lock).renewed
    assert operation("session.close", session=session).closed
    both = [models.LockAcquireResourcesItem(resource=name) for name in "ab"]
    assert operation("lock.acquire", resources=both, owner="alice").granted


def queues():
    published = operation("queue.publish", topic="mail", data={"to": "ada"})
    job = operation("queue.consume", topic="mail")
    assert (job.message, job.message_id, job.attempt) == ({"to": "ada"}, published.id, 1), job
    assert operation("queue.nack", id=job.id, delay_ms=0).ok
    [job] = operation("queue.consume", topic="mail", max_=10, wait_ms=20000).messages
    assert job.attempt == 2 and operation("queue.ack", id=job.id).ack
    assert operation("queue.consume", topic="mail").message is None


def caches():
    version = operation("cache.put", k="a", v=[1, 2, 3]).version
    entry = operation("cache.get", k="a")
    assert (entry.found, entry.value, entry.version) == (True, [1, 2, 3], version), entry
    assert operation("cache.put", key="greeting", value={"text": "hello"}, ttl_ms=60000).ok
    assert operation("cache.get", key="greeting").value == {"text": "hello"}
    assert not operation("cache.get", key="missing").found


def raw_bytes():
    assert call("raw.publish", topic="a/b", body=File(io.BytesIO(b"\xff")), rukun_priority=3).ok
    [message] = operation("queue.peek", topic="a/b").messages
    assert (message.message_base64, message.priority) == ("/w==", 3), message
    assert call("raw.consume", topic="a/b").payload.read() == b"\xff"
    assert call("raw.consume", topic="a/b") is None
    assert call("raw.put", cache="c", key="k/1", body=File(io.BytesIO(b"\x00"))).ok
    assert call("raw.get", cache="c", key="k/1").payload.read() == b"\x00"
    assert [key.key for key in operation("cache.find", cache="c").keys] == ["k/1"]


for found in pkgutil.walk_packages(rukun_api.__path__, "rukun_api."):
    importlib.import_module(found.name)
client = rukun_api.Client(sys.argv[1])
assert call("node.ready").status == "ok"
if len(sys.argv) > 2:
    assert operation("cache.get", key="a").code == "unauthorized"
    client = rukun_api.AuthenticatedClient(sys.argv[1], token=sys.argv[2])
assert [node.name for node in operation("cluster.info").nodes] == ["n1", "n2", "n3"]
for flow in (locks, queues, caches, raw_bytes):
    flow()
print("done")
