"""Every operation and document over HTTP in JSON, as offered at 3c74fb4.

    python3 -m 3c74fb4.http HOST:PORT,HOST:PORT,...     the HTTP addresses of a running cluster of three

documents.py has what it reads by GET."""

import base64
import json
import os
import socket
import sys
import threading
import time

from kit import Checks, ask, call, check_problem, wait_until

from .documents import CLUSTER, documents, metrics, reference

check = Checks()
nodes = sys.argv[1].split(",") if len(sys.argv) > 1 else []
stem = f"http-{os.getpid()}-{int(time.time())}"
turn = 0
JSON = "application/json"


def name(text):
    return f"{stem}/{text}"


def node():
    """Another one each time: any node answers any call."""
    global turn
    turn += 1
    return nodes[turn % len(nodes)]


def ok(operation, wanted=None, /, **fields):
    status, data = call(node(), operation, **fields)
    said = f"{operation} {json.dumps(fields)[:160]}"
    if check(f"{said} is done", status == 200, data):
        check.has(said, data, wanted or {})
    return data


def refused(operation, status, code, wanted=None, /, **fields):
    """A problem document with all that a program may look at."""
    answer = ask(node(), "POST", "/" + operation.replace(".", "/"), fields)
    return problem(f"{operation} {json.dumps(fields)[:160]}", answer, status, code, wanted)


def problem(said, answer, status, code, wanted=None):
    return check_problem(check, said, answer, status, code, wanted)


def later(operation, /, **fields):
    """A call in a thread: a function that waits for its (status, document)."""
    answers = []
    thread = threading.Thread(target=lambda: answers.append(call(node(), operation, **fields)),
                              daemon=True)
    thread.start()

    def result():
        thread.join(60)
        return answers[0] if answers else (0, "no answer")
    return result


# --- operations

def sessions():
    opened = ok("session.open", {"session": str, "ttl_ms": 5000}, ttl_ms=5000, name=name("s"))
    session = opened["session"]
    ok("session.open", {"session": str, "ttl_ms": 10000})
    ok("session.keepalive", {"ok": True}, session=session)
    lock = name("of-a-session")
    ok("lock.acquire", {"granted": True}, resource=lock, owner="a", session=session)
    lines = ok("session.list", {"sessions": list}, limit=1000)["sessions"]
    mine = [line for line in lines if line["session"] == session]
    check.has("session.list has the session", mine,
              [{"session": session, "ttl_ms": int, "locks": 1}])
    ok("session.list", {"sessions": [{"session": session}]}, prefix=session)
    page = ok("session.list", {"sessions": [dict]}, limit=1)
    if check("session.list pages", "after" in page, page):
        ok("session.list", {"sessions": [dict]}, limit=1, after=page["after"])
    refused("lock.acquire", 409, "held", resource=lock, owner="b")
    ok("session.close", {"closed": True}, session=session)
    ok("lock.acquire", {"granted": True}, resource=lock, owner="b")
    ok("lock.release", {"released": True}, resource=lock, owner="b")
    refused("session.keepalive", 410, "session_expired", session=session)
    refused("lock.acquire", 410, "session_expired", resource=lock, owner="a", session=session)


def locks():
    lock = name("exclusive")
    grant = ok("lock.acquire", {"granted": True, "fence": int, "lease_ms": 30000},
               resource=lock, owner="alice")
    check("a fence is exact in JSON", 0 < grant["fence"] < 2**53, grant)
    held = refused("lock.acquire", 409, "held", {
        "granted": False, "retryable": True, "outcome": "not_done",
        "holders": [{"owner": "alice", "mode": "exclusive"}], "retry_after_ms": int},
        resource=lock, owner="bob")
    check("retry_after_ms is within the lease", 0 < held["retry_after_ms"] <= 30000, held)
    ok("lock.acquire", {"granted": True, "fence": grant["fence"]}, resource=lock, owner="alice")
    ok("lock.check", {"held": True}, resource=lock, owner="alice")
    ok("lock.check", {"held": True}, resource=lock, owner="alice", fence=grant["fence"])
    ok("lock.check", {"held": False}, resource=lock, owner="bob")
    ok("lock.renew", {"renewed": True, "lease_ms": 20000}, resource=lock, owner="alice",
       lease_ms=20000)
    ok("lock.renew", {"renewed": True, "lease_ms": 25000}, resource=lock, owner="alice",
       ttl_ms=25000, fence=grant["fence"])
    refused("lock.renew", 409, "not_owner", resource=lock, owner="bob")
    ok("lock.info", {"resource": lock, "mode": "exclusive", "waiters": [], "holders": [
        {"owner": "alice", "mode": "exclusive", "fence": grant["fence"],
         "lease_left_ms": lambda left: 0 < left <= 25000}]}, resource=lock)
    refused("lock.release", 409, "not_owner", resource=lock, owner="bob")
    refused("lock.release", 409, "not_owner", resource=lock, owner="alice", fence=1)
    ok("lock.release", {"released": True}, resource=lock, owner="alice", fence=grant["fence"])
    refused("lock.release", 409, "not_owner", resource=lock, owner="alice")
    ok("lock.info", {"resource": lock, "holders": [], "waiters": []}, resource=lock)
    ok("lock.acquire", {"fence": lambda fence: fence > grant["fence"], "lease_ms": 1000},
       resource=lock, owner="bob", ttl_ms=1000, mode="exclusive", wait_ms=0)
    ok("lock.release", {"released": True}, resource=lock, owner="bob")


def locks_that_are_shared():
    lock = name("shared")
    for owner in "ab":
        ok("lock.acquire", {"granted": True}, resource=lock, owner=owner, mode="shared")
    refused("lock.acquire", 409, "held", {"holders": [{"owner": "a", "mode": "shared"},
                                                      {"owner": "b", "mode": "shared"}]},
            resource=lock, owner="c")
    ok("lock.info", {"mode": "shared", "holders": [{"owner": "a"}, {"owner": "b"}]},
       resource=lock)
    for owner in "ab":
        ok("lock.release", {"released": True}, resource=lock, owner=owner)

    several = [{"resource": name("one")}, {"resource": name("two"), "mode": "shared"}]
    ok("lock.acquire", {"granted": True, "fence": int}, resources=several, owner="a")
    refused("lock.acquire", 409, "held", resource=name("one"), owner="b")
    ok("lock.release", {"released": True}, resource=name("one"), owner="a")
    ok("lock.check", {"held": False}, resource=name("two"), owner="a")

    semaphore = name("semaphore")
    for owner in "ab":
        ok("lock.acquire", {"granted": True}, resource=semaphore, owner=owner, limit=2)
    refused("lock.acquire", 409, "held", resource=semaphore, owner="c", limit=2)
    for owner in "ab":
        ok("lock.release", {"released": True}, resource=semaphore, owner=owner)

    again = name("reentrant")
    for _ in range(2):
        ok("lock.acquire", {"granted": True}, resource=again, owner="a", reentrant=True)
    ok("lock.info", {"holders": [{"owner": "a", "count": 2}]}, resource=again)
    ok("lock.release", {"released": True}, resource=again, owner="a")
    ok("lock.check", {"held": True}, resource=again, owner="a")
    ok("lock.release", {"released": True}, resource=again, owner="a")
    ok("lock.check", {"held": False}, resource=again, owner="a")


def locks_that_stay_closed():
    lock = name("min-hold")
    ok("lock.acquire", {"granted": True}, resource=lock, owner="a", min_hold_ms=600000)
    ok("lock.release", {"released": True}, resource=lock, owner="a")
    refused("lock.acquire", 409, "held", resource=lock, owner="b")
    lock = name("max-hold")
    ok("lock.acquire", {"granted": True}, resource=lock, owner="a", max_hold_ms=300)
    wait_until(lambda: not ok("lock.check", {"held": bool}, resource=lock, owner="a")["held"],
               20, "max_hold_ms takes the lock away", 0.2)
    lock = name("delay")
    ok("lock.acquire", {"granted": True}, resource=lock, owner="a", lock_delay_ms=600000)
    ok("lock.break", {"released": True}, resource=lock)
    refused("lock.release", 409, "not_owner", resource=lock, owner="a")
    refused("lock.acquire", 409, "held", resource=lock, owner="b")


def locks_that_are_waited_for():
    lock = name("awaited")
    first = ok("lock.acquire", {"granted": True}, resource=lock, owner="a")
    refused("lock.acquire", 409, "wait_timeout", {"retryable": True}, resource=lock, owner="b",
            wait_ms=200)
    waiting = later("lock.acquire", resource=lock, owner="b", wait_ms=30000, priority=-5)
    wait_until(lambda: call(node(), "lock.info", resource=lock)[1]["waiters"], 20, "b waits")
    ok("lock.info", {"waiters": [{"owner": "b", "mode": "exclusive", "waited_ms": int,
                                  "priority": -5}]}, resource=lock)
    ok("lock.list", {"locks": [{"resource": lock, "mode": "exclusive", "fence": first["fence"],
                                "holders": 1, "waiters": 1}]}, prefix=lock)
    edges = ok("lock.graph", {"edges": list})["edges"]
    check("lock.graph shows who waits for whom",
          {"owner": "b", "resource": lock, "by": "a"}.items() <=
          next((edge for edge in edges if edge["resource"] == lock), {}).items(), edges)
    ok("lock.release", {"released": True}, resource=lock, owner="a")
    status, grant = waiting()
    check("who waits gets it", status == 200 and grant["fence"] > first["fence"], grant)
    ok("lock.release", {"released": True}, resource=lock, owner="b")

    one, two = name("cycle/1"), name("cycle/2")
    ok("lock.acquire", {"granted": True}, resource=one, owner="a")
    ok("lock.acquire", {"granted": True}, resource=two, owner="b")
    waiting = later("lock.acquire", resource=two, owner="a", wait_ms=30000, priority=5)
    wait_until(lambda: call(node(), "lock.info", resource=two)[1]["waiters"], 20, "a waits")
    refused("lock.acquire", 409, "deadlock", {"cycle": [
        {"owner": str, "resource": str, "by": str}] * 2, "retryable": True},
        resource=one, owner="b", wait_ms=30000)
    ok("lock.release", {"released": True}, resource=two, owner="b")
    check("the other one of a deadlock gets it", waiting()[0] == 200)
    for resource in one, two:
        ok("lock.release", {"released": True}, resource=resource, owner="a")

    # A wait is ended by the number of its request.
    client = f"c{os.getpid()}"
    ok("lock.acquire", {"granted": True}, resource=lock, owner="a")
    waiting = later("lock.acquire", resource=lock, owner="b", wait_ms=30000, client=client, seq=1)
    wait_until(lambda: call(node(), "lock.info", resource=lock)[1]["waiters"], 20, "b waits")
    ok("lock.cancel", {"cancelled": True}, client=client, seq=1)
    status, ended = waiting()
    check("a cancelled wait ends as that", status == 409 and ended["code"] == "cancelled", ended)
    ok("lock.release", {"released": True}, resource=lock, owner="a")
    grant = ok("lock.acquire", {"granted": True}, resource=lock, owner="b", client=client, seq=2)
    ok("lock.cancel", {"cancelled": False, "granted": True, "fence": grant["fence"]},
       client=client, seq=2)
    ok("lock.release", {"released": True}, resource=lock, owner="b")


def locks_in_lists():
    for part in "abc":
        ok("lock.acquire", {"granted": True}, resource=name("list/" + part), owner="o")
    page = ok("lock.list", {"locks": [{"resource": name("list/a")}, {"resource": name("list/b")}],
                            "after": str}, prefix=name("list/"), limit=2)
    rest = ok("lock.list", {"locks": [{"resource": name("list/c")}]}, prefix=name("list/"),
              limit=2, after=page["after"])
    check("the last page has no after", "after" not in rest, rest)
    for part in "abc":
        ok("lock.break", {"released": True}, resource=name("list/" + part))


def queues():
    topic = name("mail")
    value = {"n": [1, 2.5, "ä", None, True], "big": 2**53 - 1}
    check.same("an empty topic gives null", ok("queue.consume", topic=topic)["message"], None)
    sent = ok("queue.publish", {"ok": True, "id": str}, topic=topic, data=value,
              headers={"trace": "1"}, priority=3, group="g")
    got = ok("queue.consume", {
        "id": str, "message_id": sent["id"], "message": value, "attempt": 1, "priority": 3,
        "group": "g", "headers": {"trace": "1"}}, topic=topic, consumer="c", visibility_ms=20000)
    ok("queue.extend", {"ok": True}, id=got["id"], visibility_ms=30000)
    ok("queue.nack", {"ok": True}, id=got["id"], delay_ms=0)
    second = ok("queue.consume", {"attempt": 2, "message_id": sent["id"]}, topic=topic)
    refused("queue.ack", 409, "stale_delivery", {"retryable": False}, id=got["id"])
    ok("queue.ack", {"ack": True}, id=second["id"], topic=topic)
    refused("queue.ack", 409, "gone", id=second["id"])
    refused("queue.ack", 422, "out_of_bounds", {"field": "id"}, id="nonsense")

    ids = ok("queue.publish", {"ok": True, "ids": [str] * 4}, topic=topic, messages=[
        {"data": n, "priority": 9 if n == 3 else 0} for n in range(4)])["ids"]
    ok("queue.publish", {"ok": True}, topic=name("bytes"), data_base64="AP8=")
    ok("queue.consume", {"message_base64": "AP8="}, topic=name("bytes"))
    got = ok("queue.consume", {"messages": [
        {"id": str, "message_id": ids[n], "message": n, "attempt": 1} for n in (3, 0, 1, 2)]},
        topic=topic, max=10)["messages"]
    taken = [one["id"] for one in got]
    ok("queue.extend", {"ok": True, "results": [{"id": taken[0], "ok": True}]}, ids=taken[:1],
       visibility_ms=60000)
    ok("queue.ack", {"ack": True, "results": [{"id": one, "ack": True} for one in taken[:2]]},
       ids=taken[:2])
    ok("queue.ack", {"ack": False, "results": [
        {"id": taken[0], "ack": False, "code": "gone"}, {"id": taken[2], "ack": True}]},
        ids=[taken[0], taken[2]])
    ok("queue.nack", {"ok": True, "results": [{"id": taken[3], "ok": True}]}, ids=taken[3:],
       dead=True)
    ok("queue.consume", {"messages": []}, topic=topic, max=1)
    ok("queue.peek", {"messages": [{"message_id": ids[2], "message": 2, "state": "dead",
                                    "attempt": int}]}, topic=topic, dead=True)
    ok("queue.redrive", {"ok": True, "count": 1}, topic=topic, limit=10)
    ok("queue.consume", {"message": 2}, topic=topic, wait_ms=5000)
    ok("queue.purge", {"ok": True, "count": int}, topic=topic)


def queues_that_give_later():
    topic = name("later")
    ok("queue.publish", {"ok": True}, topic=topic, data="soon", delay_ms=300)
    far = ok("queue.publish", {"ok": True}, topic=topic, data="far",
             deliver_at=int(time.time() * 1000) + 3600000)["id"]
    ok("queue.consume", {"message": None}, topic=topic)
    job = ok("queue.consume", {"message": "soon"}, topic=topic, wait_ms=20000)
    ok("queue.ack", {"ack": True}, id=job["id"])
    ok("queue.peek", {"messages": [{"message_id": far, "state": "delayed", "message": "far"}]},
       topic=topic)
    ok("queue.peek", {"messages": [{"message": "far"}]}, topic=topic, id=far)
    ok("queue.delete", {"deleted": True}, id=far)
    refused("queue.delete", 409, "gone", id=far)
    ok("queue.delete", {"results": [{"id": far, "deleted": False, "code": "gone"}]}, ids=[far])
    ok("queue.publish", {"ok": True}, topic=topic, data="brief", ttl_ms=200)
    wait_until(lambda: not call(node(), "queue.peek", topic=topic)[1]["messages"], 20, "ttl")
    waiting = later("queue.consume", topic=topic, wait_ms=30000)
    time.sleep(0.2)
    ok("queue.publish", {"ok": True}, topic=topic, data="now")
    check.has("a consumer that waits gets what comes", waiting()[1], {"message": "now"})
    short = ok("queue.consume", {"message": None}, topic=topic, wait_ms=100)
    check("no id where there is no message", "id" not in short, short)


def queues_that_hold_one_of_a_kind():
    topic = name("dedup")
    first = ok("queue.publish", {"id": str}, topic=topic, data=1, publish_id="p")["id"]
    ok("queue.publish", {"id": first}, topic=topic, data=2, publish_id="p")
    for scope in "queued", "acked", "window":
        unique = {"key": scope, "scope": scope}
        first = ok("queue.publish", {"id": str}, topic=topic, data=scope, unique=unique)["id"]
        ok("queue.publish", {"id": first}, topic=topic, data=scope, unique=unique)
    ok("queue.publish", {"id": str}, topic=topic, data=1, unique={"key": "plain"})
    # In a group one after the other.
    topic = name("groups")
    ok("queue.publish", {"ids": [str] * 3}, topic=topic, messages=[
        {"data": "a1", "group": "a"}, {"data": "a2", "group": "a"}, {"data": "b1", "group": "b"}])
    got = ok("queue.consume", {"messages": [{"message": "a1", "group": "a"},
                                            {"message": "b1", "group": "b"}]}, topic=topic, max=9)
    ok("queue.ack", {"ack": True}, ids=[one["id"] for one in got["messages"]])
    ok("queue.consume", {"message": "a2"}, topic=topic)
    # Fences, as for caches.
    ok("queue.publish", {"ok": True}, topic=topic, data=1, fence=10, fence_name="l")
    refused("queue.publish", 409, "stale_fence", topic=topic, data=1, fence=9, fence_name="l")


def queues_that_are_managed():
    topic = "{" + stem + "}/managed"  # what is in braces says which topics belong together
    settings = {"visibility_ms": 5000, "deliveries_max": 2, "retry_ms": 0, "retry_max_ms": 1000,
                "dedup_ms": 60000, "ttl_ms": 3600000, "messages_max": 5, "bytes_max": 100000}
    for one, value in settings.items():
        ok("queue.configure", {"ok": True}, topic=topic, **{one: value})
    ok("queue.info", {"topic": topic, "ready": 0, "delayed": 0, "in_flight": 0, "dead": 0,
                      "bytes": int, "paused": False, **settings}, topic=topic)
    ok("queue.publish", {"ids": [str] * 5}, topic=topic, messages=[{"data": n} for n in range(5)])
    refused("queue.publish", 429, "busy", {"retryable": True}, topic=topic, data="one too many")
    full = ask(node(), "POST", "/queue/publish", {"topic": topic, "data": 1})
    check("429 says when to try again", full.headers.get("Retry-After", "").isdigit(), full)
    for _ in range(2):
        job = ok("queue.consume", {"message": 0}, topic=topic)
        ok("queue.nack", {"ok": True}, id=job["id"], delay_ms=0)
    ok("queue.consume", {"message": 0, "attempt": int}, topic=topic + "/dead")
    ok("queue.pause", {"ok": True}, topic=topic)
    ok("queue.info", {"paused": True}, topic=topic)
    paused = call(node(), "queue.consume", topic=topic)
    check("a paused topic gives nothing", paused[1].get("message") is None, paused)
    ok("queue.resume", {"ok": True}, topic=topic)
    ok("queue.consume", {"message": 1}, topic=topic)
    counts = {"ready": int, "delayed": int, "in_flight": int, "dead": int, "bytes": int,
              "published": int, "delivered": int, "acked": int, "failed": int, "expired": int,
              "durability": str}
    ok("queue.stats", {"topic": topic, **counts, "published": 5}, topic=topic)
    ok("queue.stats", counts)
    ok("queue.list", {"topics": [{"topic": topic, "messages": int}]}, prefix=topic, limit=1)
    ok("queue.redrive", {"ok": True, "count": int}, topic=topic,
       to="{" + stem + "}/elsewhere")
    ok("queue.purge", {"ok": True, "count": int}, topic=topic, dead=True)
    ok("queue.purge", {"ok": True, "count": int}, topic=topic)
    for n in range(20):
        ok("queue.publish", {"ok": True}, topic=name(f"page/{n:02}"), data=n)
    seen, page = [], {"after": None}
    while "after" in page:
        more = {"after": page["after"]} if page["after"] else {}
        page = ok("queue.list", {"topics": list}, limit=7, prefix=name("page/"), **more)
        seen += [line["topic"] for line in page["topics"]]
    check("all topics, in pages", seen == [name(f"page/{n:02}") for n in range(20)], seen)
    ok("queue.publish", {"ids": [str] * 3}, topic=topic, messages=[{"data": n} for n in range(3)])
    page = ok("queue.peek", {"messages": [{"message": 0}, {"message": 1}], "after": str},
              topic=topic, limit=2)
    ok("queue.peek", {"messages": [{"message": 2}]}, topic=topic, limit=2, after=page["after"])
    refused("queue.info", 404, "not_found", topic=name("no such topic"))


def caches():
    key = name("entry")
    ok("cache.get", {"found": False}, k=key)
    first = ok("cache.put", {"ok": True, "version": int}, k=key, v={"a": [1, "ü"]})["version"]
    ok("cache.get", {"found": True, "value": {"a": [1, "ü"]}, "version": first}, key=key)
    for consistency in "local", "linearizable":
        ok("cache.get", {"found": bool}, key=key, consistency=consistency)
    second = ok("cache.put", {"version": lambda version: version > first}, key=key, value=None,
                ttl_ms=60000, soft_ttl_ms=30000)["version"]
    ok("cache.get", {"found": True, "value": None, "version": second}, key=key)
    refused("cache.put", 412, "version_mismatch", {"version": second}, key=key, value=1,
            if_version=first)
    refused("cache.put", 409, "exists", key=key, value=1, if_absent=True)
    third = ok("cache.put", {"ok": True}, key=key, value=3, if_version=second)["version"]
    ok("cache.touch", {"touched": True}, key=key, ttl_ms=60000)
    ok("cache.touch", {"touched": False}, key=name("none"), ttl_ms=60000)
    refused("cache.delete", 412, "version_mismatch", key=key, if_version=first)
    now = ok("cache.get", {"found": True, "version": lambda version: version >= third}, key=key)
    ok("cache.delete", {"deleted": True, "version": int}, key=key, if_version=now["version"])
    ok("cache.delete", {"deleted": False}, k=key)
    ok("cache.put", {"ok": True}, key=key, value=0, if_version=0)
    refused("cache.put", 412, "version_mismatch", key=key, value=0, if_version=0)
    ok("cache.put", {"ok": True}, key=key, value=1, fence=10, fence_name=name("l"))
    refused("cache.put", 409, "stale_fence", key=key, value=2, fence=9, fence_name=name("l"))
    ok("cache.put", {"ok": True}, key=key, value_base64=base64.b64encode(b"\0\xff").decode())
    ok("cache.get", {"found": True, "value_base64": "AP8="}, key=key)
    ok("cache.put", {"ok": True}, key=name("brief"), value=1, ttl_ms=200)
    wait_until(lambda: not call(node(), "cache.get", key=name("brief"))[1]["found"], 20, "ttl")


def caches_with_many_keys():
    keys = [name(f"many/{n}") for n in range(6)]
    for key in keys[::2]:
        ok("cache.put", {"ok": True}, key=key, value=key)
    ok("cache.get", {"entries": [
        {"key": key, "found": True, "value": key, "version": int} if n % 2 == 0 else
        {"key": key, "found": False} for n, key in enumerate(keys)]}, keys=keys)
    ok("cache.delete", {"results": [{"key": key, "deleted": n % 2 == 0}
                                    for n, key in enumerate(keys)]}, keys=keys)
    counter = name("counter")
    ok("cache.add", {"value": 15, "version": int}, key=counter, delta=5, initial=10, ttl_ms=60000)
    ok("cache.add", {"value": -5}, k=counter, delta=-20)
    ok("cache.get", {"value": -5}, key=counter)
    ok("cache.add", {"value": -2**63}, key=name("low"), delta=0, initial=-2**63)
    refused("cache.add", 422, "out_of_bounds", key=name("low"), delta=-1)
    ok("cache.put", {"ok": True}, key=counter, value="text")
    refused("cache.add", 406, "not_acceptable", key=counter, delta=1)


def caches_that_have_names():
    cache = name("cache")
    ok("cache.configure", {"ok": True}, cache=cache, bytes_max=1 << 20, policy="lru",
       ttl_ms=600000)
    ok("cache.configure", {"ok": True}, cache=cache, policy="s3fifo")
    for key in "a/1", "a/2", "b":
        ok("cache.put", {"ok": True}, cache=cache, key=key, value=1)
    ok("cache.get", {"found": False}, key="a/1")
    ok("cache.get", {"found": True}, cache=cache, key="a/1")
    counts = {"entries": int, "bytes": int, "bytes_max": int, "hits": int, "misses": int,
              "evicted": int, "expired": int, "durability": str}
    ok("cache.stats", counts | {"entries": 3}, cache=cache)
    ok("cache.stats", counts)
    ok("cache.add", {"value": 1}, cache=cache, key="n", delta=1)
    ok("cache.touch", {"touched": True}, cache=cache, key="n", ttl_ms=1000)
    ok("cache.delete", {"deleted": True}, cache=cache, key="n")
    ok("cache.invalidate", {"ok": True, "count": 2}, cache=cache, prefix="a/")
    ok("cache.invalidate", {"ok": True, "count": 1}, cache=cache)


def caches_that_are_filled():
    key = name("fill")
    miss = ok("cache.get", {"found": False, "fill_token": str}, key=key, fill_ms=30000)
    waiting = later("cache.get", key=key, fill_ms=30000, wait_ms=30000)
    time.sleep(0.2)
    ok("cache.put", {"ok": True}, key=key, value="filled", fill_token=miss["fill_token"])
    status, answer = waiting()  # whether it waits is the engine's to say
    check("another one gets the value, or a token", status == 200 and
          (answer.get("value") == "filled" or "fill_token" in answer), answer)
    refused("cache.put", 409, "void_token", key=key, value=2, fill_token=miss["fill_token"])
    ok("cache.put", {"ok": True}, key=key, value="old", soft_ttl_ms=100, ttl_ms=600000)
    wait_until(lambda: call(node(), "cache.get", key=key)[1].get("stale"), 20, "soft ttl")
    ok("cache.get", {"found": True, "value": "old", "stale": True, "fill_token": str}, key=key,
       fill_ms=30000)


def clusters():
    info = ok("cluster.info", CLUSTER)
    names = [one["name"] for one in info["nodes"]]
    leader = info["groups"][1]["leader"]
    other = next(one for one in names if one != leader)
    ok("cluster.transfer", {"ok": True}, group=info["groups"][1]["id"], to=other)
    wait_until(lambda: call(node(), "cluster.info")[1]["groups"][1]["leader"] == other, 20,
               "the group is led by who was named")
    # A member that never comes, at an address that is held here meanwhile.
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{held.getsockname()[1]}"
        ok("cluster.add", {"ok": True}, name="later", peer=address, http=address, rpc=address)
        wait_until(lambda: any(one["name"] == "later"
                               for one in call(node(), "cluster.info")[1]["nodes"]), 20, "added")
        refused("cluster.add", 409, "exists", name="later", peer=address)
        ok("cluster.promote", {"ok": True}, name="later")
        ok("cluster.replace", {"ok": True}, name="later", peer=address)
        ok("cluster.remove", {"ok": True}, name="later")
        wait_until(lambda: names == [one["name"] for one in
                                     call(node(), "cluster.info")[1]["nodes"]], 60, "removed")
    refused("cluster.remove", 404, "not_found", name="nobody")


# --- what is around a call

def names_of_requests():
    """A retry under the same key, at any node, gives the first answer and does nothing."""
    topic = name("idempotent")
    for key in "some text", "x" * 300, f"k{os.getpid()}/7":
        headers = {"Idempotency-Key": key if "/" in key else stem + key}
        ids = {call(at, "queue.publish", headers, topic=topic, data=key)[1]["id"] for at in nodes}
        check(f"Idempotency-Key {key[:9]}", len(ids) == 1, ids)
    client = f"body{os.getpid()}"
    ids = {call(at, "queue.publish", topic=topic, data=0, client=client, seq=1,
                first_unanswered=1)[1]["id"] for at in nodes}
    check("client and seq in the body", len(ids) == 1, ids)
    ok("queue.stats", {"published": 4}, topic=topic)


def positions():
    key = name("position")
    for n in range(20):
        put = ask(node(), "POST", "/cache/put", {"k": key, "v": n})
        position = put.headers["Rukun-Position"]
        if not check("a write gives Rukun-Position", bool(position), put):
            return
        _, got = call(node(), "cache.get", {"Rukun-Position": position}, k=key)
        check.same("a read with it is not older", got["value"], n)
    ok("cache.get", {"value": 19}, k=key, position=position)
    history, rest = position.split(":")
    check.has("its form is <history>:<group>=<index>", call(node(), "cluster.info")[1],
              {"history": history})
    check("of numbers", all(part.isdigit() for part in rest.split("=")), position)


def headers():
    lock = {"resource": name("forward"), "owner": "o"}
    statuses = []
    for at in nodes:
        answer = ask(at, "POST", "/lock/acquire", lock, {"Rukun-Forward": "off"})
        statuses.append(answer.status)
        if answer.status != 200:
            leader = problem("a call that is not forwarded", answer, 421, "not_leader",
                             {"leader": str, "retryable": True})
            check("it names the leader's HTTP address", leader.get("leader") in nodes, leader)
    check("one node leads", sorted(statuses) == [200, 421, 421], statuses)
    status = [call(at, "lock.renew", **lock, forward=False)[0] for at in nodes]
    check("forward in the body", sorted(status) == [200, 421, 421], status)
    ok("lock.release", {"released": True}, **lock)
    status, _ = call(node(), "cache.get", {"Rukun-Deadline-Ms": "5000"}, k="x", deadline_ms=5000)
    check.same("a deadline", status, 200)
    for header, text, status, code in [
            ("Rukun-Deadline-Ms", "soon", 422, "out_of_bounds"),
            ("Rukun-Position", "here", 400, "invalid"), ("Rukun-Forward", "maybe", 400, "invalid"),
            ("Idempotency-Key", "x" * 600, 422, "out_of_bounds")]:
        answer = ask(node(), "POST", "/cache/get", {"k": "a"}, {header: text})
        problem(f"{header}: {text[:9]}", answer, status, code, {"field": header})


def kinds_of_content():
    body = b'{"k":"a"}'
    for kind in (None, "application/x-www-form-urlencoded", JSON, JSON + "; charset=utf-8"):
        answer = ask(node(), "POST", "/cache/get", body, {"Content-Type": kind} if kind else {})
        check(f"Content-Type {kind}", answer.status == 200 and answer.type == JSON, answer)
    answer = ask(node(), "POST", "/v1/cache/get", body)
    check("paths stand under /v1 too", answer.status == 200, answer)
    for path in "/v1/health", "/v1/cluster", "/v1/raw/cache/-/none":
        check(f"also {path}", ask(node(), "GET", path).type.endswith("json"))
    # {"k": "a"} in msgpack, asked for by each of its names.
    for kind in "application/vnd.msgpack", "application/msgpack", "application/x-msgpack":
        answer = ask(node(), "POST", "/cache/get", b"\x81\xa1k\xa1a", {"Content-Type": kind})
        check(f"{kind} is answered in msgpack", answer.status == 200 and
              "msgpack" in answer.type and answer.body[:1] >= b"\x80", answer)
        answer = ask(node(), "POST", "/cache/get", body, {"Accept": kind})
        check(f"Accept: {kind}", answer.status == 200 and answer.type == kind, answer)
    answer = ask(node(), "POST", "/cache/get", b"\x81\xa1k\x01",
                 {"Content-Type": "application/msgpack"})
    check("a problem in msgpack", answer.status == 400 and
          answer.type == "application/problem+msgpack", answer)
    problem("text/plain", ask(node(), "POST", "/cache/get", body, {"Content-Type": "text/plain"}),
            415, "unsupported_media")
    problem("Accept: text/html", ask(node(), "POST", "/cache/get", body, {"Accept": "text/html"}),
            406, "not_acceptable")
    problem("a web page's form", ask(node(), "POST", "/cache/get", body,
                                     {"Origin": "http://page.example"}), 415, "unsupported_media")
    answer = ask(node(), "POST", "/cache/get", body,
                 {"Origin": "http://page.example", "Content-Type": JSON})
    check("a web page's JSON", answer.status == 200, answer)


def raw_bytes():
    topic, data = name("raw").replace("/", "%2F"), b"\0\xff raw"
    sent = ask(node(), "POST", f"/raw/queue/{topic}", data, {
        "Rukun-Priority": "3", "Rukun-Delay-Ms": "0", "Rukun-Ttl-Ms": "600000",
        "Rukun-Publish-Id": "p", "Rukun-Group": "g", "Rukun-Header-Trace": "1"})
    check.has("POST /raw/queue", sent.json, {"ok": True, "id": str})
    again = ask(node(), "PUT", f"/raw/queue/{topic}", data, {"Rukun-Publish-Id": "p"})
    check.same("PUT /raw/queue", again.json["id"], sent.json["id"])
    got = ask(node(), "GET", f"/raw/queue/{topic}?wait_ms=5000&visibility_ms=20000&consumer=c")
    check("GET /raw/queue gives the bytes", got.status == 200 and got.body == data and
          got.type == "application/octet-stream", got)
    check.same("Rukun-Message-Id", got.headers["Rukun-Message-Id"], sent.json["id"])
    check.same("Rukun-Attempt", got.headers["Rukun-Attempt"], "1")
    check.same("a header of the message", got.headers["Rukun-Header-Trace"], "1")
    done = ask(node(), "DELETE", f"/raw/queue/{topic}?id={got.headers['Rukun-Id']}")
    check.has("DELETE /raw/queue", done.json, {"ack": True})
    check.same("204 without a message", ask(node(), "GET", f"/raw/queue/{topic}").status, 204)
    ok("queue.publish", {"ok": True}, topic=name("raw"), data={"a": 1})
    got = ask(node(), "GET", f"/raw/queue/{topic}")
    check("JSON comes with its type", got.type == JSON and got.json == {"a": 1}, got)

    path = f"/raw/cache/-/{topic}/%7Bmore%7D/of%20it"
    put = ask(node(), "PUT", path, data, {"Rukun-Ttl-Ms": "600000", "Rukun-Soft-Ttl-Ms": "300000",
                                          "If-None-Match": "*", "Rukun-Fence": "5",
                                          "Rukun-Fence-Name": name("raw")})
    check.has("PUT /raw/cache", put.json, {"ok": True, "version": int})
    version = put.json["version"]
    got = ask(node(), "GET", path)
    check("GET /raw/cache gives the bytes", got.status == 200 and got.body == data and
          got.type == "application/octet-stream", got)
    check.same("ETag", got.headers["ETag"], f'"{version}"')
    check.same("Rukun-Version", got.headers["Rukun-Version"], str(version))
    ok("cache.get", {"found": True, "version": version}, key=f"{name('raw')}/{{more}}/of it")
    problem("If-None-Match: *", ask(node(), "PUT", path, data, {"If-None-Match": "*"}), 409,
            "exists")
    problem("another If-Match", ask(node(), "PUT", path, data, {"If-Match": f'"{version + 1}"'}),
            412, "version_mismatch")
    problem("a lower Rukun-Fence", ask(node(), "PUT", path, data,
                                       {"Rukun-Fence": "4", "Rukun-Fence-Name": name("raw")}), 409,
            "stale_fence")
    put = ask(node(), "POST", path, b"{}", {"If-Match": got.headers["ETag"]})
    check.has("If-Match as the ETag was", put.json, {"ok": True})
    gone = ask(node(), "DELETE", path, headers={"If-Match": f'"{put.json["version"]}"'})
    check.has("DELETE /raw/cache", gone.json, {"deleted": True})
    problem("an absent key", ask(node(), "GET", path), 404, "not_found")
    named = f"/raw/cache/{topic}/key"
    check.same("a cache with a name", ask(node(), "PUT", named, b"1").status, 200)
    ok("cache.get", {"found": True}, cache=name("raw"), key="key")
    token = ok("cache.get", {"fill_token": str}, key=name("raw-fill"), fill_ms=30000)["fill_token"]
    put = ask(node(), "PUT", f"/raw/cache/-/{topic}-fill", b"1", {"Rukun-Fill-Token": token})
    check.has("Rukun-Fill-Token", put.json, {"ok": True})
    problem("raw paths are no web page's", ask(node(), "GET", path,
                                               headers={"Origin": "http://page.example"}), 403,
            "forbidden")


def errors():
    refused("lock.acquire", 400, "invalid", {"field": "owner"}, resource="a", owner=1)
    refused("lock.acquire", 422, "out_of_bounds", {"field": "wait_ms"}, resource="a", owner="o",
            wait_ms=60001)
    refused("lock.acquire", 422, "out_of_bounds", {"field": "mode"}, resource="a", owner="o",
            mode="greedy")
    refused("lock.acquire", 400, "invalid", {"field": "nonsense"}, resource="a", owner="o",
            nonsense=1)
    refused("cache.put", 413, "too_large", {"field": "value"}, key="large", value="x" * (1 << 20))
    check.same("1 MiB is taken", call(node(), "cache.put", key=name("large"),
                                      value="x" * ((1 << 20) - 2))[0], 200)
    ok("cache.delete", {"deleted": True}, key=name("large"))
    problem("no JSON", ask(node(), "POST", "/cache/get", b"{", {"Content-Type": JSON}), 400,
            "invalid")
    problem("an unknown path", ask(node(), "POST", "/lock/invent", {}), 404, "not_found")
    answer = ask(node(), "GET", "/lock/acquire")
    problem("GET of an operation", answer, 405, "method_not_allowed")
    check.same("Allow", answer.headers["Allow"], "POST")
    binary = b"\x82\xa1k" + b"\xa6binary" + b"\xa1v\x81\xa1a\xc4\x01\xff"
    ask(node(), "POST", "/cache/put", binary, {"Content-Type": "application/msgpack"})
    problem("what has no JSON form", ask(node(), "POST", "/cache/get", {"k": "binary"}), 406,
            "not_acceptable")


if __name__ == "__main__":
    if len(nodes) != 3:
        sys.exit(__doc__)
    for part in (sessions, locks, locks_that_are_shared, locks_that_stay_closed,
                 locks_that_are_waited_for, locks_in_lists, queues, queues_that_give_later,
                 queues_that_hold_one_of_a_kind, queues_that_are_managed, caches,
                 caches_with_many_keys, caches_that_have_names, caches_that_are_filled,
                 names_of_requests, positions, headers, kinds_of_content, raw_bytes, errors,
                 clusters):
        check.part(part)
    for part in documents, metrics, reference:
        check.part(part, check, nodes)
    check.end()
