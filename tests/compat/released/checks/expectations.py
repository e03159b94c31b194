"""Interprets the lines of an expect.json.xz, which say what stored data must contain.

Each line has a request, and in `is` a pattern for the response. `since` and `until` limit it to a
period. Besides the operations of the API, a line can call these steps:

    await   repeats `operation` until its response matches `wanted`
    work    acks `count` jobs of a topic, each with the result "later"
    crowd   runs job sets with large results, until they exceed the topic's quota or are rejected"""

import base64
import json
import time
from collections.abc import Callable, Sequence
from typing import Any

from kit import SLOW, Checks, Cluster, Fields, ask, call, done, lack, wait_until

DAY = 86400 * 1000
TYPES = {"int": int, "str": str, "bool": bool, "list": list, "dict": dict}
#: The quota that `crowd` exceeds, and the result of each of its job sets.
QUOTA, RESULT = 300000, {"$text": 20000}

Response = tuple[int, Fields]


def pattern(value: Any) -> Any:
    """Converts {"$above": 5}, {"$not": 5} and {"$type": "int"} to patterns for `lack`."""
    if isinstance(value, dict):
        if "$above" in value:
            return lambda seen: type(seen) is int and seen > value["$above"]
        if "$not" in value:
            return lambda seen: seen != value["$not"]
        if "$type" in value:
            return TYPES[value["$type"]]
        return {name: pattern(item) for name, item in value.items()}
    return [pattern(item) for item in value] if isinstance(value, list) else value


def expanded(value: Any) -> Any:
    """Replaces {"$bytes": SIZE} and {"$text": SIZE} with values of that size.

    The values compress well. Each KiB starts with its number, so a misplaced one is detected."""
    if isinstance(value, list):
        return [expanded(item) for item in value]
    if not isinstance(value, dict):
        return value
    size = value.get("$bytes", value.get("$text"))
    if size is None:
        return {name: expanded(item) for name, item in value.items()}
    filler = b"\0\xff" if "$bytes" in value else b"ab"
    data = b"".join(b"%04d" % n + filler * 510 for n in range(size // 1024 + 1))[:size]
    return (base64.b64encode(data) if "$bytes" in value else data).decode()


def run_set(at: str, topic: str, name: str) -> bool:
    """Runs a job set with one job, and returns whether the job stored its result."""
    key = {"topic": topic, "name": name}
    call(at, "jobset.open", **key, keep_ms=365 * DAY)
    call(at, "queue.publish", topic=topic, jobset=name, data=1)
    call(at, "jobset.seal", **key)
    job = call(at, "queue.consume", topic=topic)[1]
    return "id" in job and call(at, "queue.ack", id=job["id"], value=expanded(RESULT))[0] == 200


def crowd(at: str, topic: str) -> Response:
    for number in range(2 * QUOTA // RESULT["$text"]):
        if not run_set(at, topic, f"crowd {number}"):
            break
        time.sleep(0.05)
    return 200, {}


def await_response(at: str, operation: str, wanted: Fields, **fields: Any) -> Response:
    end = time.monotonic() + 20 * SLOW
    wait_until(lambda: time.monotonic() > end or not lack(call(at, operation, **fields)[1], wanted), 30)
    return call(at, operation, **fields)


def work(at: str, topic: str, count: int) -> Response:
    acked = 0
    while acked < count and (jobs := done(at, "queue.consume", topic=topic,
                                          max=min(count - acked, 8), wait_ms=20000)["messages"]):
        acked += len([done(at, "queue.ack", id=job["id"], value="later") for job in jobs])
    return 200, {"acked": acked}


STEPS: dict[str, Callable[..., Response]] = {"await": await_response, "work": work, "crowd": crowd}


def response_to(at: str, line: Fields) -> Fields:
    """Returns the fields of the response, and its `status`."""
    if "get" in line:
        answer = ask(at, "GET", line["get"])
        return {"status": answer.status, "type": answer.type, "bytes": answer.body.decode("latin-1")}
    if line["call"] in STEPS:
        status, fields = STEPS[line["call"]](at, **line["with"])
    else:
        status, fields = call(at, line["call"], line.get("headers"), **line["with"])
    return fields | {"status": status}


def verify(check: Checks, cluster: Cluster, lines: Sequence[Fields], now_ms: float,
           attempts: int = 1) -> None:
    """Sends the requests in order, to one node after the other."""
    cluster.wait_connected()
    for number, line in enumerate(lines):
        if not line.get("since", 0) <= now_ms <= line.get("until", now_ms):
            continue
        for _ in range(attempts):  # A busy machine can delay Redis. After a 503, nothing has changed.
            seen = response_to(cluster.nodes[number % len(cluster.nodes)].http, line)
            if seen["status"] != 503:
                break
        missing = lack(seen, pattern(expanded({"status": 200} | line["is"])))
        check(line["what"], not missing, f"{missing[:150]} in {json.dumps(seen)[:400]}")


def verify_writable(check: Checks, cluster: Cluster) -> None:
    for node in cluster.nodes:
        status, answer = call(node.http, "cache.put", key="now", value=node.name)
        check(f"{node.name} takes a put", status == 200, answer)
        status, answer = call(node.http, "lock.acquire", resource="now/" + node.name, owner="o")
        check(f"{node.name} takes a lock", status == 200, answer)
        status, answer = call(node.http, "queue.publish", topic="now", data=node.name)
        check(f"{node.name} takes a message", status == 200, answer)
