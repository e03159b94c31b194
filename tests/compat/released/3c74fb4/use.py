"""Everything public of `import rukun` and `rukun.aio`, used as programs use it, by 3c74fb4.

    python3 -m 3c74fb4.use [ENDPOINTS]     else RUKUN_ENDPOINTS; `import rukun` must work"""

import asyncio
import contextlib
import inspect
import logging
import os
import pickle
import signal
import socket
import sys
import threading
import time

import rukun
import rukun.aio

from kit import Checks, wait_until

check = Checks()
stem = f"py-{os.getpid()}-{int(time.time())}"
endpoints = sys.argv[1] if len(sys.argv) > 1 else os.environ.get("RUKUN_ENDPOINTS", "")

CODES = {
    "Busy": "busy", "Cancelled": "cancelled", "CannotConnect": "connect", "Closed": "closed",
    "Corrupt": "corrupt", "Deadlock": "deadlock", "Dropped": "dropped", "Exists": "exists",
    "Forbidden": "forbidden", "Forked": "forked", "Full": "full", "Gone": "gone",
    "InputOutputError": "io", "Invalid": "invalid", "LimitReached": "limit", "LockHeld": "held",
    "LockLost": "lost", "LockTimeout": "wait_timeout", "MethodNotAllowed": "method_not_allowed",
    "NotConvertible": "not_acceptable", "NotFound": "not_found", "NotLeader": "not_leader",
    "NotOwner": "not_owner", "OutOfBounds": "out_of_bounds", "OutOfMemory": "no_memory",
    "OutcomeUnknown": "unknown_outcome", "Paused": "paused", "ProtocolError": "protocol",
    "SessionExpired": "session_expired", "StaleDelivery": "stale_delivery",
    "StaleFence": "stale_fence", "TooLarge": "too_large", "Unauthorized": "unauthorized",
    "Unavailable": "unavailable", "Unsupported": "unsupported",
    "UnsupportedMedia": "unsupported_media", "VersionMismatch": "version_mismatch",
    "VoidToken": "void_token",
}


def name(text):
    return f"{stem}/{text}"


@contextlib.contextmanager
def nobody():
    """An address where nobody answers: a port that this program holds."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


# --- names

def names():
    for title in ("Cache", "Client", "Entry", "Error", "Job", "Lock", "Queue", *CODES):
        check(f"rukun.{title} is a class", inspect.isclass(getattr(rukun, title, None)))
        check(f"{title} is in __all__", title in rukun.__all__)
    check.same("__version__ is a text", type(rukun.__version__), str)
    for title, code in CODES.items():
        kind = getattr(rukun, title)
        check(f"{title} is an Error", issubclass(kind, rukun.Error))
        check.same(f"{title}.code", kind.code, code)
    check("Error is an Exception", issubclass(rukun.Error, Exception))
    # As mocks make them.
    error = rukun.LockTimeout("no lock")
    check.same("an error's text", str(error), "no lock")
    for attribute, value in (("code", "wait_timeout"), ("field", ""), ("node", ""),
                             ("retryable", False), ("outcome", "not_done"), ("request_id", 0),
                             ("retry_after", None)):
        check.same(f"Error.{attribute} by default", getattr(error, attribute), value)
    for title in "Client", "Lock", "Queue", "Job", "Cache", "connect":
        check(f"rukun.aio.{title}", hasattr(rukun.aio, title))


def clients():
    """Each way to make one."""
    first = endpoints.split(",")
    for said, arguments, named in [
            ("by the environment", (), {}), ("a text", (endpoints,), {}),
            ("a list", (first,), {}), ("one of them", (first[0],), {}),
            ("by name", (), {"endpoints": endpoints}),
            ("with all options", (endpoints,), {
                "name": "compat", "token": "t", "session_ttl": 5, "deadline": 20.5,
                "forward": True})]:
        with rukun.Client(*arguments, **named) as client:
            check(f"a client {said}", isinstance(client, rukun.Client) and
                  client.cache().get(name("none")) is None)
    with rukun.Client() as client:
        http = client.cluster()["nodes"][0]["http"]
    with rukun.Client(f"http://{http}") as client:
        check("an http:// endpoint", client.cache().get(name("none")) is None)
    with nobody() as address:
        error = check.raises("nobody answers", rukun.CannotConnect, rukun.Client, address,
                             deadline=0.3)
        check.same("its code", error.code, "connect")
        check.same("it was not done", error.outcome, "not_done")
    check.raises("a negative deadline", ValueError, rukun.Client, endpoints, deadline=-1)
    check.raises("a deadline that is no number", TypeError, rukun.Client, endpoints, deadline="1")
    check.raises("an unknown option", TypeError, rukun.Client, endpoints, colour="red")
    check.raises("options by place", TypeError, rukun.Client, endpoints, "name")
    check.raises("no endpoint", (rukun.Invalid, ValueError), rukun.Client, "nonsense")
    client = rukun.Client()
    client.close()
    client.close()
    check.raises("a closed client", rukun.Closed, client.cache().get, "k")


def clients_and_processes():
    with rukun.Client() as client:
        lock = client.lock(name("forked")).acquire()
        reader, writer = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                client.cache().get("k")
                result = b"nothing raised"
            except rukun.Forked:
                result = b"Forked"
            except BaseException as error:  # pylint: disable=broad-except
                result = repr(error).encode()
            os.write(writer, result)
            os._exit(0)
        os.waitpid(child, 0)
        check.same("the child of a fork", os.read(reader, 1000), b"Forked")
        os.close(reader)
        os.close(writer)
        lock.check()
        lock.release()

        ended = []

        def wait():
            try:
                client.queue(name("silent")).take(wait=None)
            except rukun.Error as error:
                ended.append(error)
        waiting = threading.Thread(target=wait, daemon=True)
        waiting.start()
        time.sleep(0.3)
        client.interrupt()
        waiting.join(20)
        check.same("interrupt()", [type(error) for error in ended], [rukun.Cancelled])


def signals():
    """Ctrl-C ends a call that waits; handlers of other signals run meanwhile."""
    with rukun.Client() as client:
        heard = []
        before = signal.signal(signal.SIGUSR1, lambda *_: heard.append(time.monotonic()))
        for number, seconds in ((signal.SIGUSR1, 0.2), (signal.SIGINT, 0.6)):
            threading.Timer(seconds, os.kill, (os.getpid(), number)).start()
        check.raises("Ctrl-C", KeyboardInterrupt, client.queue(name("silent")).take, wait=None)
        check.same("another signal's handler ran", len(heard), 1)
        signal.signal(signal.SIGUSR1, before)


def calls():
    with rukun.Client() as client:
        answer = client.call("lock.info", resource=name("any"))
        check.has("call() answers as the reference says", answer,
                  {"resource": name("any"), "holders": [], "waiters": []})
        check.raises("call() of nothing", rukun.NotFound, client.call, "lock.invent")
        error = check.raises("call() with a wrong field", rukun.Error, client.call, "lock.info",
                             resorce="x")
        check.same("its kind", type(error), rukun.Invalid)
        error = check.raises("call() out of bounds", rukun.OutOfBounds, client.call, "cache.touch",
                             key="k", ttl_ms=-1)
        check.same("the field is named", error.field, "ttl_ms")
        check.has("cluster()", client.cluster(), {"cluster": str, "history": str, "engine": str,
                                                  "groups": list, "slots": list})
        check.has("cluster()'s nodes", client.cluster()["nodes"][0], {
            "name": str, "http": str, "rpc": str, "peer": str, "role": str, "up": bool})


# --- locks

def locks():
    with rukun.Client() as client:
        lock = client.lock(name("lock"), wait=5)
        check("it is a Lock", isinstance(lock, rukun.Lock))
        check.same("name", lock.name, name("lock"))
        check.same("state before", lock.state, "released")
        check.same("left before", lock.left, 0.0)
        check.raises("a fence before", rukun.Invalid, lambda: lock.fence)
        with lock as held:
            check("with gives the lock itself", held is lock)
            check.same("fence is a number", type(lock.fence), int)
            check.same("owner is a text", type(lock.owner), str)
            check.same("state", lock.state, "safe")
            check("left is seconds", isinstance(lock.left, float) and 0 < lock.left <= 10)
            check.same("check() is silent", lock.check(), None)
            check.raises("held twice by one object", rukun.Invalid, lock.acquire)
            fence = lock.fence
            other = client.lock(name("lock"), wait=0)
            error = check.raises("wait=0", rukun.LockHeld, other.acquire)
            check("it says whether to try again", error.retryable is True and
                  error.outcome == "not_done" and isinstance(error.request_id, int) and
                  (error.retry_after is None or isinstance(error.retry_after, float)), vars(error))
            check("and which node said it", error.node in
                  [node["name"] for node in client.cluster()["nodes"]], error.node)
            check.raises("a short wait", rukun.LockTimeout, other.acquire, 0.1)
            check.raises("by name", rukun.LockTimeout, other.acquire, wait=0.1)
        check.same("state afterwards", lock.state, "released")
        check.raises("check() afterwards", rukun.LockLost, lock.check)
        check.raises("release() again", rukun.NotOwner, lock.release)
        check("acquire() gives the lock itself", lock.acquire() is lock)
        check("fences rise", lock.fence > fence)
        check.same("release()", lock.release(), None)
        check("acquire(None)", lock.acquire(None) is lock)
        lock.release()
        check.raises("options by place", TypeError, client.lock, "a", 5)
        check.raises("a negative wait", ValueError, client.lock, "a", wait=-1)
        check("a name by name", client.lock(name=name("n"), wait=0).acquire().release() is None)


def locks_with_options():
    with rukun.Client() as client:
        many = [client.lock(name("shared"), wait=0, shared=True).acquire() for _ in range(2)]
        check.raises("shared against alone", rukun.LockHeld,
                     client.lock(name("shared"), wait=0, shared=False).acquire)
        for lock in many:
            lock.release()
        lock = client.lock(name("lease"), wait=0, lease=2, owner=name("me"), priority=-3,
                           min_hold=0.1, max_hold=600, lock_delay=0.1).acquire()
        check.same("owner", lock.owner, name("me"))
        check("a lease of its own", 0 < lock.left <= 2, lock.left)
        wait_until(lambda: lock.state == "lost", 20, "the lease runs out by this clock")
        check.raises("a lost lock", rukun.LockLost, lock.check)

        lock = client.lock(name("broken"))

        def lose(error=None):
            with lock:
                client.call("lock.break", resource=name("broken"))
                if error:
                    raise error
        check.raises("lost within with", rukun.LockLost, lose)
        check.raises("the block's own error says more", KeyError, lose, KeyError("x"))

        first, second = name("cycle/1"), name("cycle/2")
        one = client.lock(first, owner="a").acquire()
        two = client.lock(second, owner="b").acquire()
        waiting = threading.Thread(target=lambda: client.lock(
            second, owner="a", wait=30, priority=5).acquire().release())
        waiting.start()
        wait_until(lambda: client.call("lock.info", resource=second)["waiters"], 20, "a waits")
        error = check.raises("a deadlock", rukun.Deadlock,
                             client.lock(first, owner="b", wait=30).acquire)
        check("its text names the cycle", first in str(error), str(error))
        two.release()
        waiting.join(30)
        one.release()


def locks_around_functions():
    with rukun.Client() as client:
        @client.lock(name("function"), wait=5)
        def add(x, *, y):
            """Adds."""
            info = client.call("lock.info", resource=name("function"))
            return x + y, len(info["holders"])
        check.same("a decorated function", add(1, y=2), (3, 1))
        check.same("again", add(2, y=2), (4, 1))
        check.same("is still itself", (add.__name__, add.__doc__), ("add", "Adds."))


def locks_end_with_their_client():
    with rukun.Client() as client:
        client.lock(name("left")).acquire()
    with rukun.Client() as client:
        check("closing frees the locks", client.lock(name("left"), wait=5).acquire() is not None)


# --- queues

def queues():
    with rukun.Client() as client:
        queue = client.queue(name("mail"))
        check("it is a Queue", isinstance(queue, rukun.Queue) and queue.topic == name("mail"))
        check("by name", client.queue(topic=name("mail")).topic == name("mail"))
        check.same("take() of nothing", queue.take(), [])
        for value in (None, True, 1, -2.5, "grüße", [1, [2]], {"a": {"b": None}}, b"\0\xff", b"",
                      bytearray(b"ab")):
            number = queue.publish(value)
            check.same("publish() gives the message's id", type(number), str)
            (job,) = queue.take()
            check("it is a Job", isinstance(job, rukun.Job))
            wanted = bytes(value) if isinstance(value, bytearray) else value
            check.same(f"data {value!r}", job.data, wanted)
            check("raw is bytes", isinstance(job.raw, bytes))
            check.same("message_id", job.message_id, number)
            check.same("attempt", job.attempt, 1)
            check("id, is_settled", isinstance(job.id, str) and job.is_settled is False)
            check.same("ack()", job.ack(), None)
            check.same("is_settled", job.is_settled, True)
        check.raises("ack() again", rukun.Gone, job.ack)
        for wrong in float("nan"), {1, 2}, object():
            check.raises(f"{wrong!r} has no form", (TypeError, ValueError), queue.publish, wrong)

        first = queue.publish(data={"n": 1}, id="p", group="g", delay=0.2, priority=9, ttl=600)
        check.same("the same publish id", queue.publish(2, id="p"), first)
        (job,) = queue.take(visibility=0.3, max=5, wait=20)
        check.same("after its delay", job.data, {"n": 1})
        (later,) = queue.take(wait=20)
        check.same("after its visibility", (later.data, later.attempt), ({"n": 1}, 2))
        check.raises("an outdated delivery", rukun.StaleDelivery, job.ack)
        check.same("extend()", later.extend(30), None)
        check.same("nack()", later.nack(0), None)
        (job,) = queue.take(wait=20)
        check.same("given back", job.attempt, 3)
        job.extend(visibility=30)
        job.nack(delay=600)
        check.same("with a delay", queue.take(), [])


def queues_of_many():
    with rukun.Client() as client:
        queue = client.queue(name("many"))
        ids = queue.publish_many([{"n": n} for n in range(3)])
        check("publish_many() gives ids", len(set(ids)) == 3 and isinstance(ids, list))
        again = queue.publish_many(data=({"n": n} for n in range(3)), ids=["a", "b", "c"],
                                   group="g", delay=0, priority=5, ttl=600)
        check.same("with publish ids", queue.publish_many([1, 2, 3], ids=["a", "b", "c"]), again)
        queue.publish_many([b"\0", b"\1"])
        check.raises("ids that do not fit", ValueError, queue.publish_many, [1, 2], ids=["a"])
        check.raises("none at all", rukun.Error, queue.publish_many, [])
        jobs = queue.take(max=100)
        check.same("priority first, one of a group", [job.data for job in jobs],
                   [{"n": 0}] + [{"n": n} for n in range(3)] + [b"\0", b"\1"])
        for job in jobs:
            job.ack()


def queues_in_loops():
    with rukun.Client() as client:
        queue = client.queue(name("loop"))
        queue.configure(retry_ms=0)
        queue.publish_many([0, 1, 2, 3])
        seen = []
        try:
            for job in queue.consume(visibility=30, max=2, wait=0.5):
                with job as entered:
                    check("with gives the job itself", entered is job)
                    seen.append((job.data, job.attempt))
                    if job.data == 1 and job.attempt == 1:
                        raise KeyError("x")
        except KeyError:
            check("an error of the block goes on", True)
        for job in queue.consume(wait=0.5):
            if job.data == 2 and job.attempt == 1:
                continue  # left alone: given back
            with job:
                seen.append((job.data, job.attempt))
        check("each is done in the end", sorted(set(value for value, _ in seen)) == [0, 1, 2, 3] and
              (1, 2) in seen, seen)
        queue.publish("kept")
        kept = [job.keep() for job in queue.consume(wait=0.2)]
        check.same("keep() gives the job itself, which stays", len(kept), 1)
        check.same("ack() of what was kept", kept[0].ack(), None)

        done, stop = [], threading.Event()
        queue.publish_many(list(range(6)))

        def handle(job):
            done.append((job.data, job.attempt))
            if job.data == 3 and job.attempt == 1:
                raise ValueError("comes again")
            if len({value for value, _ in done}) == 6 and (3, 2) in done:
                stop.set()
        queue.run(handle, concurrency=3, visibility=30, stop=stop)
        check("run() handles all", sorted({value for value, _ in done}) == list(range(6)), done)
        check.raises("no thread at all", ValueError, queue.run, handle, concurrency=0)


def queues_that_are_managed():
    with rukun.Client() as client:
        topic = "{" + stem + "}/managed"  # what is in braces says which topics belong together
        queue = client.queue(topic)
        check.same("configure()", queue.configure(visibility_ms=5000, deliveries_max=1,
                                                  retry_ms=0), None)
        queue.publish("bad")
        queue.take()[0].nack(0)
        check.has("info()", queue.info(), {"topic": topic, "ready": 0, "dead": 1,
                                           "visibility_ms": 5000, "paused": False})
        check.same("redrive()", queue.redrive(), 1)
        queue.take()[0].nack(0)
        other = "{" + stem + "}/other"
        check.same("redrive(to, limit)", queue.redrive(to=other, limit=5), 1)
        check.same("there it is", [job.data for job in client.queue(other).take()], ["bad"])
        check.has("stats()", queue.stats(), {"published": int, "delivered": 2, "failed": int})
        check.same("pause()", queue.pause(), None)
        queue.publish("x")
        check("nothing comes of a paused topic", not paused(queue))
        check.same("resume()", queue.resume(), None)
        check.same("purge()", queue.purge(), 1)
        check.same("purge(dead)", queue.purge(dead=True), 0)
        check.raises("info() of no topic", rukun.NotFound, client.queue(name("none")).info)


def paused(queue):
    try:
        return queue.take()
    except rukun.Paused:
        return []


# --- caches

def caches():
    with rukun.Client() as client:
        for cache in client.cache(), client.cache(""), client.cache(name("c")), \
                client.cache(name=name("d")):
            check("it is a Cache", isinstance(cache, rukun.Cache) and isinstance(cache.name, str))
            key = name("key")
            check.same("get() of nothing", cache.get(key), None)
            check.same("a default", cache.get(key, 5), 5)
            check.same("by name", cache.get(key=key, default=6), 6)
            check.same("entry() of nothing", cache.entry(key), None)
            version = cache.put(key, {"a": [1, None]}, ttl=60)
            check.same("put() gives a version", type(version), int)
            check.same("get()", cache.get(key), {"a": [1, None]})
            entry = cache.entry(key)
            check("an entry", (entry.value, entry.version, entry.is_stale) ==
                  ({"a": [1, None]}, version, False) and isinstance(entry, rukun.Entry), entry)
            check.same("delete()", cache.delete(key), True)
            check.same("delete() again", cache.delete(key=key), False)
        entry = rukun.Entry(1, 2)
        check("an Entry as tests make it", entry == rukun.Entry(value=1, version=2, is_stale=False)
              and pickle.loads(pickle.dumps(entry)) == entry)


def caches_under_conditions():
    with rukun.Client() as client:
        cache, key = client.cache(name("if")), name("key")
        first = cache.put(key=key, value=1, if_absent=True)
        check.raises("if_absent", rukun.Exists, cache.put, key, 2, if_absent=True)
        error = check.raises("if_version", rukun.VersionMismatch, cache.put, key, 2,
                             if_version=first + 1)
        check.same("outcome", error.outcome, "not_done")
        second = cache.put(key, b"\0\xff", ttl=60, soft_ttl=0.1, if_version=first, fence=10,
                           fence_name="l")
        check("versions rise", second > first)
        check.same("bytes", cache.get(key), b"\0\xff")
        check.raises("a lower fence", rukun.StaleFence, cache.put, key, 3, fence=9, fence_name="l")
        wait_until(lambda: cache.entry(key).is_stale, 20, "soft_ttl")
        check.raises("0 is no version", ValueError, cache.put, key, 3, if_version=0)
        check.raises("too large", rukun.TooLarge, cache.put, key, b"x" * ((1 << 20) + 1))
        check.raises("delete() of another version", rukun.VersionMismatch, cache.delete, key,
                     if_version=first)
        check.same("delete(if_version)", cache.delete(key, if_version=second), True)

        check.same("add()", cache.add(name("n")), 1)
        check.same("add(delta)", cache.add(name("n"), 5), 6)
        check.same("add() by name", cache.add(key=name("m"), delta=-2, initial=10, ttl=60), 8)
        cache.put(name("n"), "text")
        check.raises("add() to a text", rukun.NotConvertible, cache.add, name("n"))
        cache.put(name("high"), 2**63 - 1)
        check.raises("add() beyond 64 bits", rukun.OutOfBounds, cache.add, name("high"))

        for key in "a", "b":
            cache.put(key, key)
        cache.put("raw", b"\1")
        check.same("get_many()", cache.get_many(["a", "raw", "none"]), {"a": "a", "raw": b"\1"})
        check.same("of nothing", cache.get_many([]), {})
        check.same("delete_many()", cache.delete_many(["a", "none"]), 1)
        check.same("touch()", cache.touch("b", 60), True)
        check.same("touch() by name", cache.touch(key="none", ttl=1.5), False)
        check.has("stats()", cache.stats(), {"entries": int, "hits": int, "misses": int})
        check.same("configure()", cache.configure(ttl_ms=60000), None)
        check.same("invalidate(prefix)", cache.invalidate("b"), 1)
        check.same("by name", cache.invalidate(prefix="zzz"), 0)
        check("invalidate()", cache.invalidate() >= 1)


def caches_of_functions():
    with rukun.Client() as client:
        computed = []

        @client.cache(name("memo")).memoize(ttl=60, stale=30, name="profile", wait=20)
        def profile(user, *, full=False):
            """Of a user."""
            computed.append(user)
            return {"id": user, "full": full}
        for _ in range(2):
            check.same("a remembered function", profile("ada", full=True),
                       {"id": "ada", "full": True})
        check.same("computed once", computed, ["ada"])
        check.same("forget()", profile.forget("ada", full=True), True)
        profile("ada", full=True)
        check.same("computed again", computed, ["ada", "ada"])
        check.same("is still itself", (profile.__name__, profile.__doc__),
                   ("profile", "Of a user."))

        @client.cache().memoize(60)
        def square(x):
            return x * x
        check.same("memoize(ttl) by place", square(7), 49)
        check.raises("no ttl", ValueError, lambda: client.cache().memoize(ttl=0)(square))


# --- asyncio

def asyncio_names():
    """All that the plain classes offer and can be awaited."""
    for title, lacking in (("Client", {"interrupt"}), ("Lock", set()), ("Queue", set()),
                           ("Cache", set()), ("Job", {"raw", "encoding"})):
        for attribute in set(PUBLIC[title]) - lacking:
            check(f"aio.{title}.{attribute}", attribute in dir(getattr(rukun.aio, title)) or
                  attribute in ("id", "message_id", "attempt"))


PUBLIC = {
    "Client": ["cache", "call", "close", "cluster", "interrupt", "lock", "queue"],
    "Lock": ["acquire", "check", "fence", "left", "name", "owner", "release", "state"],
    "Queue": ["configure", "consume", "info", "pause", "publish", "publish_many", "purge",
              "redrive", "resume", "run", "stats", "take", "topic"],
    "Job": ["ack", "attempt", "data", "encoding", "extend", "id", "is_settled", "keep",
            "message_id", "nack", "raw"],
    "Cache": ["add", "configure", "delete", "delete_many", "entry", "get", "get_many",
              "invalidate", "memoize", "name", "put", "stats", "touch"],
}


async def aio_locks(client):
    lock = client.lock(name("aio"), wait=5)
    async with lock as held:
        check("async with gives the lock itself", held is lock)
        check("fence, owner, left, name, state", lock.fence > 0 and lock.left > 0 and
              lock.state == "safe" and lock.name == name("aio") and isinstance(lock.owner, str))
        check.same("check()", lock.check(), None)
        try:
            await client.lock(name("aio"), wait=0).acquire()
            check("held", False)
        except rukun.LockHeld:
            check("held", True)
    check("acquire() gives the lock itself", await lock.acquire(wait=5) is lock)
    check.same("release()", await lock.release(), None)

    @client.lock(name("aio-function"))
    async def add(x):
        return x + 1
    check.same("a decorated coroutine", await add(1), 2)
    # Cancelling ends the call, and nothing stays held.
    await lock.acquire()
    task = asyncio.ensure_future(client.lock(name("aio")).acquire())
    await asyncio.sleep(0.2)
    task.cancel()
    result = await asyncio.gather(task, return_exceptions=True)
    check.same("a cancelled wait", type(result[0]), asyncio.CancelledError)
    await lock.release()
    async with client.lock(name("aio"), wait=5):
        check("nothing stays held", True)


async def aio_queues(client):
    queue = client.queue(name("aio"))
    check.same("topic", queue.topic, name("aio"))
    await queue.configure(retry_ms=0)
    check.same("publish()", type(await queue.publish({"a": 1}, id="p", priority=1)), str)
    check.same("publish_many()", len(await queue.publish_many([1, 2], delay=0)), 2)
    seen = []
    async for job in queue.consume(visibility=30, max=2, wait=0.5):
        async with job:
            seen.append(job.data)
    check.same("async for", seen, [{"a": 1}, 1, 2])
    await queue.publish("x")
    (job,) = await queue.take(visibility=30, max=1, wait=5)
    check("a job", isinstance(job, rukun.aio.Job) and job.attempt == 1 and not job.is_settled and
          isinstance(job.id, str) and isinstance(job.message_id, str))
    check("keep() gives the job itself", job.keep() is job)
    await job.extend(30)
    await job.nack(0)
    (job,) = await queue.take(wait=5)
    await job.ack()
    check.same("is_settled", job.is_settled, True)
    await queue.publish("run")
    handled = asyncio.Event()

    async def handle(job):
        seen.append(job.data)
        handled.set()
    task = asyncio.ensure_future(queue.run(handle, concurrency=2, visibility=30))
    await asyncio.wait_for(handled.wait(), 30)
    await asyncio.sleep(0.2)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    check.same("run()", seen[-1], "run")
    check.has("info()", await queue.info(), {"topic": name("aio")})
    check.has("stats()", await queue.stats(), {"acked": int})
    await queue.pause()
    await queue.resume()
    check.same("purge()", await queue.purge(dead=False), 0)
    check.same("redrive()", await queue.redrive(limit=1), 0)


async def aio_caches(client):
    cache = client.cache(name("aio"))
    check.same("name", cache.name, name("aio"))
    version = await cache.put("k", [1], ttl=60, if_absent=True)
    check.same("get()", await cache.get("k"), [1])
    check.same("a default", await cache.get("none", 5), 5)
    check.same("entry()", (await cache.entry("k")).version, version)
    check.same("get_many()", await cache.get_many(["k", "none"]), {"k": [1]})
    check.same("add()", await cache.add("n", 2, initial=1), 3)
    check.same("touch()", await cache.touch("k", 60), True)
    check.same("delete()", await cache.delete("k", if_version=None), True)
    check.same("delete_many()", await cache.delete_many(["n", "none"]), 1)
    await cache.configure(ttl_ms=60000)
    check.has("stats()", await cache.stats(), {"entries": int})
    check.same("invalidate()", await cache.invalidate("x"), 0)
    computed = []

    @cache.memoize(ttl=60, stale=0, name="square", wait=10)
    async def square(x):
        computed.append(x)
        return x * x
    check.same("memoize()", [await square(3), await square(3), computed], [9, 9, [3]])


async def aio_all():
    async with await rukun.aio.connect(endpoints, waits=8, calls=4, name="aio",
                                       deadline=20) as client:
        check("it is a Client", isinstance(client, rukun.aio.Client))
        check.has("call()", await client.call("lock.info", resource="x"), {"resource": "x"})
        check.has("cluster()", await client.cluster(), {"nodes": list})
        for part in aio_locks, aio_queues, aio_caches:
            check.where = part.__name__.replace("_", " ")
            await part(client)
    client = await rukun.aio.connect(waits=1)
    lock = await client.lock(name("busy")).acquire()
    task = asyncio.ensure_future(client.lock(name("busy")).acquire())
    await asyncio.sleep(0.2)
    try:
        await client.lock(name("busy2")).acquire()
        check("one wait too many", False)
    except rukun.Busy:
        check("one wait too many", True)
    await lock.release()
    await (await task).release()
    await client.close()


def with_asyncio():
    asyncio.run(asyncio.wait_for(aio_all(), 120))


def members():
    """All names of methods and properties."""
    for title, attributes in PUBLIC.items():
        for attribute in attributes:
            check(f"{title}.{attribute}", attribute in dir(getattr(rukun, title)) or
                  title == "Job")


if __name__ == "__main__":
    if not endpoints:
        sys.exit(__doc__)
    os.environ["RUKUN_ENDPOINTS"] = endpoints
    logging.disable()  # handlers fail here on purpose
    for part in (names, members, clients, clients_and_processes, signals, calls, locks,
                 locks_with_options, locks_around_functions, locks_end_with_their_client, queues,
                 queues_of_many, queues_in_loops, queues_that_are_managed, caches,
                 caches_under_conditions, caches_of_functions, asyncio_names, with_asyncio):
        check.part(part)
    check.end()
