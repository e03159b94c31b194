"""A duplicate of a completed request does not undo later writes.

A paused node executes such a duplicate when it resumes, after the client has retried elsewhere.
"""

import contextlib
import http.client
import itertools
import json

import pytest
from harness.rukun_cluster import RpcError

HOUR_MS = 3_600_000
NUMBERS = itertools.count()


def entry_rows(name):
    entry = {"cache": name, "key": "user/1"}
    put = ("cache.put", entry | {"value": 1, "tags": ["t"], "ttl_ms": HOUR_MS})

    def read(rpc):
        return rpc.call("cache.get", **entry).get("version")

    return {
        "put": (put, ("cache.put", entry | {"value": 2}), read),
        "delete": (put, ("cache.delete", entry), read),
        "invalidate": (put, ("cache.invalidate", {"cache": name}), read),
        "invalidate prefix": (put, ("cache.invalidate", {"cache": name, "prefix": "user/"}), read),
        "invalidate tag": (put, ("cache.invalidate", {"cache": name, "tags": ["t"]}), read),
        "drop a cache": (put, ("cache.drop", {"cache": name}), read),
    }


def setting_rows(name):
    configure = ("cache.configure", {"cache": name, "ttl_ms": 3 * HOUR_MS})

    def read(rpc):
        rpc.call("cache.put", cache=name, key="probe", value=1)
        return round(rpc.call("cache.get", cache=name, key="probe").get("ttl_ms", 0) / HOUR_MS)

    return {
        "configure a cache": (configure, ("cache.configure", {"cache": name, "ttl_ms": HOUR_MS}),
                              read),
        "drop the settings": (configure, ("cache.drop", {"cache": name}), read),
    }


def topic_rows(name):
    topic = {"topic": name}
    publish = ("queue.publish", topic | {"data": 1, "tenant": "t"})

    def read(rpc):
        try:
            info = rpc.call("queue.info", **topic)
        except RpcError as error:
            return error.code
        return {field: info.get(field) for field in ("ready", "paused", "keep_ms")}

    return {
        "purge": (publish, ("queue.purge", topic), read),
        "remove": (publish, ("queue.remove", topic | {"tenant": "t"}), read),
        "drop a topic": (publish, ("queue.drop", topic), read),
        "pause": (("queue.resume", topic), ("queue.pause", topic), read),
        "resume": (("queue.pause", topic), ("queue.resume", topic), read),
        "configure a topic": (("queue.configure", topic | {"keep_ms": HOUR_MS}),
                              ("queue.configure", topic | {"keep_ms": 2 * HOUR_MS}), read),
    }


def rows(name):
    """Each row has a write, a request that undoes it, and a function that reads the state."""
    return entry_rows(name) | setting_rows(name) | topic_rows(name)


@pytest.mark.parametrize("confirms", [False, True])
@pytest.mark.parametrize("row", rows(""))
def test_a_duplicate_has_no_effect(cluster, row, confirms):
    name = f"name{next(NUMBERS)}"
    write, (method, fields), read = rows(name)[row]
    fields = fields | {"client": name, "seq": 5} | ({"first_unanswered": 5} if confirms else {})
    with cluster["n1"].connect() as rpc:
        rpc.call("queue.configure", topic=name, keep_ms=HOUR_MS)
        rpc.call(write[0], **write[1])
        written = read(rpc)
        first = rpc.call(method, **fields)
        assert read(rpc) != written
        rpc.call(write[0], **write[1])
        expected = read(rpc)
        for node in cluster:
            with node.connect() as late:
                assert late.call(method, **fields).get("count") == first.get("count")
            assert read(rpc) == expected


def test_a_confirmed_invalidation_is_rejected(cluster):
    request = {"cache": "confirmed", "client": "confirms"}
    with cluster["n1"].connect() as rpc, cluster["n2"].connect() as late:
        for seq in 1, 2:
            rpc.call("cache.invalidate", seq=seq, first_unanswered=seq, **request)
        rpc.call("cache.put", cache="confirmed", key="k", value=1)
        with pytest.raises(RpcError, match="gone"):
            late.call("cache.invalidate", seq=1, first_unanswered=1, **request)
        assert rpc.call("cache.get", cache="confirmed", key="k")["value"] == 1


@pytest.mark.nightly
def test_a_paused_node_resumes_with_an_abandoned_invalidation(fresh):
    nodes = fresh().wait_ready()
    leaders = {group["leader"] for group in nodes["n1"].map()["groups"]}
    paused, other = sorted(nodes, key=lambda node: node.name in leaders)[:2]
    request, headers = {"prefix": "user/"}, {"Idempotency-Key": "retried"}
    with contextlib.closing(http.client.HTTPConnection(paused.http)) as abandoned:
        abandoned.request("GET", "/readyz")
        abandoned.getresponse().read()
        paused.pause()
        abandoned.request("POST", "/cache/invalidate", json.dumps(request), headers)
        assert other.post("/cache/invalidate", request, headers=headers).status == 200
        assert other.post("/cache/put", {"key": "user/1", "value": 1}).status == 200
        paused.resume()
        assert abandoned.getresponse().status in (200, 503, 504)
    assert other.post("/cache/get", {"key": "user/1"})["found"]
