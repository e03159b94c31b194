"""A msgpack value without a JSON form does not fail the batch or the listing that contains it."""

import base64
import json
import uuid
from collections.abc import Iterator
from typing import Any

import msgpack
import pytest

from api.backup.test_backup import rukun
from harness.rukun_cluster import MSGPACK, Cluster, Node, wait_until

NEVER_MS = 3_600_000
UNREADABLE = [{"paid": msgpack.Timestamp(1)}, [b"\xff"], {1: 2}, float("inf"),
              {"x" + "é" * 40: [b""]}]


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Cluster(size=1) as nodes:
        yield nodes.wait_ready()["n1"]


def call(node: Node, operation: str, media: str = "application/json", **fields: Any) -> Any:
    response = node.post("/" + operation.replace(".", "/"), fields, media)
    assert response.status == 200, response
    return response.data


def publish(node: Node, values: list[Any], group: str | None = None, **settings: int) -> str:
    topic = uuid.uuid4().hex
    call(node, "queue.configure", topic=topic, visibility_ms=NEVER_MS, **settings)
    call(node, "queue.publish", MSGPACK, topic=topic,
         messages=[{"data": value} | ({"group": group} if group else {}) for value in values])
    return topic


def await_counts(node: Node, topic: str, **counts: int) -> None:
    wait_until(lambda: counts.items() <= call(node, "queue.info", topic=topic).items())


def unpack(line: dict[str, Any], field: str) -> Any:
    assert line["encoding"] == "msgpack" and field not in line
    return msgpack.unpackb(base64.b64decode(line[f"{field}_base64"]), strict_map_key=False)


@pytest.mark.parametrize("size", [1, 300_000], ids=["small", "streamed"])
def test_a_json_consume_fails_only_those_deliveries(node: Node, size: int) -> None:
    readable = [letter * size for letter in "abc"]
    topic = publish(node, [readable[0], *UNREADABLE, *readable[1:]], deliveries_max=1)
    messages = call(node, "queue.consume", topic=topic, max=100)["messages"]
    assert [line["message"] for line in messages] == readable
    await_counts(node, topic, in_flight=3, dead=len(UNREADABLE))
    letters = call(node, "queue.peek", topic=topic, dead=True)["messages"]
    assert [unpack(line, "message") for line in letters] == UNREADABLE
    reason = letters[0]["headers"]["rukun-reason"]
    assert "message.paid: JSON cannot represent a msgpack extension" in reason


@pytest.mark.parametrize("size", [1, 300_000], ids=["small", "streamed"])
def test_a_single_message_is_retried_like_any_failure(node: Node, size: int) -> None:
    topic = publish(node, [[b"x" * size]], retry_ms=NEVER_MS, retry_max_ms=NEVER_MS)
    assert call(node, "queue.consume", topic=topic) == {"message": None}
    await_counts(node, topic, delayed=1)


def test_no_message_overtakes_it_in_its_group(node: Node) -> None:
    topic = publish(node, [1, [b""], 2], group="g", deliveries_max=1)
    first, = call(node, "queue.consume", topic=topic, max=3, group_batch=True)["messages"]
    assert first["message"] == 1
    await_counts(node, topic, in_flight=1, dead=1, ready=1)


def test_listings_show_the_bytes(node: Node) -> None:
    value = UNREADABLE[0]
    topic = publish(node, [b"raw", value, "x" * 300_000], keep_ms=NEVER_MS)
    for limit in 2, 3:  # the longer page is streamed
        raw, line, *_ = call(node, "queue.peek", topic=topic, limit=limit)["messages"]
        assert unpack(line, "message") == value and "encoding" not in raw
    call(node, "queue.purge", topic=topic)
    call(node, "jobset.open", topic=topic, name="s")
    call(node, "queue.publish", topic=topic, jobset="s", data=1)
    call(node, "queue.ack", MSGPACK, id=call(node, "queue.consume", topic=topic)["id"], value=value)
    line, = call(node, "jobset.results", topic=topic, name="s")["results"]
    assert unpack(line, "result") == value
    line = call(node, "queue.finished", topic=topic)["jobs"][0]
    assert unpack(line, "result") == value
    call(node, "schedule.set", MSGPACK, name=topic, topic=topic, every_ms=NEVER_MS, data=value)
    line, = call(node, "schedule.list", prefix=topic)["schedules"]
    assert unpack(line, "data") == value


def test_a_consume_by_name_in_librukun_omits_them_too(node: Node) -> None:
    topic = publish(node, ["a", *UNREADABLE, "b"], deliveries_max=1)
    said = rukun("--endpoints", node.rpc, "-o", "json", "call", "queue.consume",
                 json.dumps({"topic": topic, "max": 100}))
    assert [line["message"] for line in json.loads(said)["messages"]] == ["a", "b"]
    await_counts(node, topic, in_flight=2, dead=len(UNREADABLE))


def test_a_batch_of_cache_reads_shows_the_bytes(node: Node) -> None:
    cache = uuid.uuid4().hex
    for key, value in ("odd", UNREADABLE[0]), ("plain", 7):
        call(node, "cache.put", MSGPACK, cache=cache, key=key, value=value)
    odd, plain = call(node, "cache.get", cache=cache, keys=["odd", "plain"])["entries"]
    assert (unpack(odd, "value"), plain["value"]) == (UNREADABLE[0], 7)
    assert node.post("/cache/get", {"cache": cache, "key": "odd"}).status == 406
