"""A program written against the Python SDK of e1be994d and its adapters, on both engines.

    python3 -m e1be994d.adapters RUKUND BINDINGS/PYTHON"""

import asyncio
import datetime
import sys
import time
from typing import Any

import rukun
import rukun.aio
from fixtures.engines import WAIT, run_on_both_engines
from fixtures.stubs import LIMITS_SCHEMES, install_stubs
from kit import Checks, Cluster, ask, free_ports, wait_until

check = Checks()


def django(url: str, **options: Any) -> Any:
    from django_rukun import RukunCache
    return RukunCache(url, {"KEY_PREFIX": "site", "OPTIONS": options})


def django_redis(client: rukun.Client, url: str) -> None:
    cache = django(url, CLIENT_CLASS="django_redis.client.DefaultClient", SOCKET_TIMEOUT=WAIT)
    check.same("nx", [cache.set("user:1", value, 600, nx=True) for value in "ab"], [True, False])
    check.same("the URL's path is a namespace",
               client.cache("shop:django").entry("site:1:user:1") is not None, True)
    check("ttl", 500 < cache.ttl("user:1") <= 600 and cache.ttl("none") == 0)
    check.same("persist", [cache.persist("user:1"), cache.ttl("user:1")], [True, None])
    check.same("expire", [cache.expire(key, datetime.timedelta(hours=1)) for key in ("user:1", "none")],
               [True, False])
    long = "user:" + "ü" * 300
    cache.set_many({"user:2": 2, long: [3], "order:1": 4})
    check.same("keys", sorted(cache.keys("user:*")), ["user:1", "user:2", long])
    check.same("a character class", cache.keys("user:[^1]"), ["user:2"])
    check.same("delete_pattern", [cache.delete_pattern("user:*"), cache.keys("*")], [3, ["order:1"]])


def django_locks(client: rukun.Client, url: str) -> None:
    from django_rukun import LockError, LockNotOwnedError
    cache = django(url, deadline=WAIT)
    first, second = (cache.lock("report", timeout=600, blocking_timeout=0.1) for _ in range(2))
    check.same("acquire", [first.acquire(token="t"), second.acquire(blocking=False)], [True, False])
    check.same("locked and owned", [second.locked(), first.owned(), second.owned()], [True, True, False])
    check("it excludes Rukun's own lock", client.holders("shop:django/site:1:report"))
    check.raises("a with block", LockError, second.__enter__)
    check.same("extend", [first.extend(60), first.reacquire()], [True, True])
    second.local.token = "t"
    second.release()
    check.raises("another holder has released it", LockNotOwnedError, first.release)
    with cache.lock("report", blocking=True) as held:
        check("without a timeout", held.owned())


def ignored_outage(*_: object) -> None:
    cache = django(f"127.0.0.1:{free_ports(1)[0]}", IGNORE_EXCEPTIONS=True, deadline=0.3)
    check.same("an outage is a miss", [cache.get("k", 7), cache.get_many(["k"]), cache.set("k", 1)],
               [7, {}, None])


def limits(client: rukun.Client, url: str) -> None:
    import rukun.backends.limits  # noqa: F401
    check("the URL schemes", {"rukun", "rukuns"} <= LIMITS_SCHEMES.keys())
    storage = LIMITS_SCHEMES["rukun"](url, socket_timeout=WAIT)
    check.same("incr", [storage.incr("ip/1", 600), storage.incr("ip/1", 600, amount=2)], [1, 3])
    check.same("get", [storage.get("ip/1"), storage.get("none"), storage.check()], [3, 0, True])
    check("get_expiry", 500 < storage.get_expiry("ip/1") - time.time() <= 601)
    check.same("the cache of limits", client.cache("shop:limits").get("ip/1"), 3)
    storage.clear("ip/1")
    storage.incr("ip/2", 600)
    check.same("clear and reset", [storage.get("ip/1"), storage.reset(), storage.get("ip/2")], [0, 1, 0])


def cachelib(client: rukun.Client, url: str) -> None:
    from rukun.backends import cachelib, flask_caching
    cache, other = (cachelib.RukunCache(url, 600, prefix, deadline=WAIT) for prefix in ("a/", "b/"))
    check.same("set and add", [cache.set("k", {1: (2,)}), cache.add("k", 1), other.add("k", 1)],
               [True, False, True])
    check.same("get", [cache.get("k"), cache.get("none"), cache.has("k")], [{1: (2,)}, None, True])
    check.same("inc and dec", [cache.inc("n", 5), cache.dec("n"), cache.inc("k")], [5, 4, None])
    check.same("delete", [cache.delete("n"), cache.delete("n")], [True, False])
    check.same("clear", [cache.clear(), cache.has("k"), client.cache("shop:cachelib").get("b/k")],
               [True, False, 1])
    flask_caching.RukunCache.factory(None, {"CACHE_RUKUN_URL": url, "CACHE_KEY_PREFIX": "f/"}, [],
                                     {"deadline": WAIT}).set("k", 7)
    check.same("Flask-Caching", client.cache("shop:flask").get("f/k"), 7)


def extensions(client: rukun.Client, address: str) -> None:
    packed = b"\x92\xd6\xff\x00\x00\x00\x3c\xd5\x07ab"
    ask(address, "POST", "/cache/put", b"\x82\xa1k\xa3ext\xa1v" + packed,
        {"Content-Type": "application/msgpack"})
    check.same("a timestamp and an extension", client.cache().get("ext"), [
        datetime.datetime(1970, 1, 1, 0, 1, tzinfo=datetime.timezone.utc), rukun.Extension(7, b"ab")])


def many_keys(client: rukun.Client, endpoints: str) -> None:
    async def main() -> dict[str, int]:
        async with await rukun.aio.connect(endpoints, deadline=WAIT) as other:
            return await other.cache("many").get_many(keys)
    keys, stored = [str(n) for n in range(2500)], {"0": 0, "2499": 1}
    client.cache("many").put_many(stored)
    check.same("get_many", [client.cache("many").get_many(keys), asyncio.run(main())], [stored] * 2)


def corrected_job(client: rukun.Client, _: str) -> None:
    queue = client.queue("corrected")
    queue.jobset("s").submit(["bad"])
    failed = queue.take(wait=WAIT)[0]
    failed.nack(delay=3600)
    check.same("a job that waits for a retry", queue.redrive(ids=[failed.message_id], data="good"), 1)
    job = queue.take(wait=WAIT)[0]
    check.same("the job keeps its ID and set", (job.message_id, job.jobset, job.data), (failed.message_id, "s", "good"))


def rerun_after_wait(client: rukun.Client, _: str) -> None:
    """A set that is named after its waiting job outlasts its `keep`. The rerun may submit other jobs."""
    parents, parts = client.queue("parents"), client.queue("parts")
    parents.publish(1)
    with parents.take(wait=WAIT)[0] as job:
        jobset = parts.jobset(f"parts of {job.message_id}")
        jobset.submit([1], keep=0.1)
        job.wait_for(jobset)
    parts.take(wait=WAIT)[0].ack(7)
    time.sleep(1.5)
    with parents.take(wait=WAIT)[0] as job:
        check.same("a submit of other jobs", jobset.submit([2, 3], keep=0.1).total, 1)
        check.same("the results", [job.wait_for(jobset).done, *(row.result for row in jobset.results())], [1, 7])


def use(cluster: Cluster) -> None:
    cluster.start().wait_settled()
    url = f"rukun://{cluster.rpc}/shop"
    with rukun.Client(cluster.rpc, deadline=WAIT) as client:
        wait_until(lambda: client.call("jobset.open", topic="first", name="s").get("keyed"))
        for part in (django_redis, django_locks, ignored_outage, limits, cachelib, corrected_job,
                     rerun_after_wait):
            check.part(part, client, url)
        check.part(extensions, client, cluster.http)
        check.part(many_keys, client, cluster.rpc)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    install_stubs(sys.argv[2])
    run_on_both_engines(check, sys.argv[1], use)
