"""What the adapters send, which a comparison of results cannot show."""

import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from typing import Any

import django_rukun
import pytest
import rukun
import rukun.backends.limits
from harness.paths import BUILD
from harness.waiting import wait_until
from rukun.backends.cachelib import RukunCache

from sdk.bindings.fake_node import FakeNode, Problem

SESSION = "django.contrib.sessions.cacheabc"


@pytest.fixture
def reads() -> Iterator[tuple[str, list[Any]]]:
    """The URL of a node without entries, and the consistency of each read that it gets."""
    seen = []

    def get(fields: dict[str, Any]) -> dict[str, Any]:
        seen.append(fields.get("consistency"))
        return {"entries": [{"key": key, "found": False} for key in fields["keys"]]} \
            if "keys" in fields else {"found": False}
    with FakeNode(cache_get=get) as node:
        yield f"rukun://{node.address}", seen


def test_only_djangos_sessions_are_read_linearizably(reads: tuple[str, list[Any]]) -> None:
    url, seen = reads
    cache = django_rukun.RukunCache(url, {})
    for key in SESSION, "page":
        assert cache.get(key) is None and key not in cache
    assert seen == ["linearizable"] * 2 + [None] * 2


def test_flasks_reads_are_linearizable_and_batched(reads: tuple[str, list[Any]]) -> None:
    url, seen = reads
    cache, storage = RukunCache(url), rukun.backends.limits.RukunStorage(url)
    assert cache.get_many(*"abc") == [None] * 3 and not cache.has("a") and not storage.get("a")
    assert storage.get_moving_window("a", 5, 60)[1] == storage.get_sliding_window("a", 60)[0] == 0
    assert seen == ["linearizable"] * 5


def test_only_stale_reads_serve_a_session_without_a_quorum() -> None:
    deadlines = []

    def get(fields: dict[str, Any]) -> dict[str, Any]:
        if "consistency" in fields:
            raise Problem("unavailable", 503)
        deadlines.append(fields["deadline_ms"])
        return {"found": True, "value": 7, "version": 1}
    with FakeNode(cache_get=get) as node:
        with pytest.raises(rukun.Unavailable):
            django_rukun.RukunCache(node.address, {"OPTIONS": {"deadline": 0.2}}).get(SESSION)
        options = {"deadline": 2, "stale_reads": True}
        assert django_rukun.RukunCache(node.address, {"OPTIONS": options}).get(SESSION) == 7
    assert deadlines[0] <= 1500, "the local read has a whole deadline of its own"


def test_set_many_of_cachelib_is_pipelined(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(rukun._rukun, "cache_put")  # It waits for each response.
    cache, rows = RukunCache(url), {str(number): [number] for number in range(20)}
    assert cache.set_many(rows) == list(rows) and cache.get_dict(*rows) == rows


def test_a_waiter_gets_its_timeout_only_if_it_still_runs(url: str,
                                                         monkeypatch: pytest.MonkeyPatch) -> None:
    cache = django_rukun.RukunCache(url, {})
    holder, waiter = (cache.lock("job", timeout=3600, thread_local=False) for _ in range(2))
    call, granted = cache.client.call, []

    def record(operation: str, **fields: Any) -> dict[str, Any]:
        assert operation != "lock.renew", "a role of an earlier release lacks it"
        response = call(operation, **fields)
        if operation == "lock.acquire":
            granted.append(response["lease_ms"])
        return response
    assert holder.acquire()
    monkeypatch.setattr(cache.client, "call", record)
    thread = threading.Thread(target=waiter.acquire, daemon=True)
    thread.start()
    wait_until(lambda: call("lock.info", resource=holder.name)["waiters"])
    holder.release()
    thread.join()
    assert granted[0] == 2000 and granted[-1] == 3_600_000 and waiter.owned()


@pytest.mark.parametrize("strategy", ["acquire_entry", "acquire_sliding_window_entry"])
def test_a_hit_that_is_overtaken_counts_the_other_one(url: str, strategy: str) -> None:
    first, second = (rukun.backends.limits.RukunStorage(url) for _ in range(2))
    read = second._store.read
    for key, earlier in ("new", 0), ("used", 1):
        def overtaken(*arguments: Any) -> Any:
            second._store.read, found = read, read(*arguments)
            assert getattr(first, strategy)(key, 2, 3600, 2 - earlier)
            return found
        assert not earlier or getattr(first, strategy)(key, 2, 3600)
        second._store.read = overtaken
        assert not getattr(second, strategy)(key, 2, 3600)


def test_an_evicted_segment_admits_no_more_hits(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rukun.backends._shared.windows.SEGMENT_HITS", 2)
    store = rukun.backends.limits.RukunStorage(url)._store

    def window(now: float) -> Any:
        return rukun.backends._shared.windows.MovingWindow(store, "key{}".format, 10_000, now)
    assert [window(now).acquire(3, 1) for now in (0, 5000, 6000, 7000)] == [True] * 3 + [False]
    assert window(12_000).usage() == (5000, 2)
    assert store.cache.invalidate("key/moving/") == 1
    assert window(12_000).usage() == (5000, 3) and window(15_500).usage() == (6000, 1)


LATE_PATCH = """
import sys, rukun
client = rukun.Client(sys.argv[1], connect=False)
from gevent import monkey
monkey.patch_all()
import gevent

def use(owner):
    client.call("lock.acquire", resource=sys.argv[2], owner=owner, wait_ms=600_000)
    gevent.sleep(0)
    client.call("lock.release", resource=sys.argv[2], owner=owner)

release = lambda: client.call("lock.release", resource=sys.argv[2], owner="test")
gevent.joinall([gevent.spawn(use, "a"), gevent.spawn(use, "b"), gevent.spawn(release)],
               raise_error=True)
"""


def test_gevent_may_patch_after_the_client_is_created(url: str) -> None:
    """As under gunicorn --preload. Neither the connect nor the first call may block the others."""
    address, name = url.rsplit("/", 1)
    with rukun.Client(address) as client:
        client.call("lock.acquire", resource=name, owner="test", lease_ms=3_600_000)
    subprocess.run([sys.executable, "-c", LATE_PATCH, address, name], check=True, timeout=120,
                   env=os.environ | {"PYTHONPATH": str(BUILD / "bindings/python")})


@pytest.mark.nightly
def test_timeouts_beyond_the_longest_lease(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The longest lease is 2 s here instead of a day."""
    monkeypatch.setattr("django_rukun.locks._LEASE_MAX", 2.0)
    cache = django_rukun.RukunCache(url, {})
    extended, long, expiring = (cache.lock(name, timeout=timeout)
                                for name, timeout in (("a", 2), ("b", 3), ("c", 6)))
    assert extended.acquire() and extended.extend(4) and extended.extend(4)
    assert long.acquire() and long.extend(7) and expiring.acquire()
    wait_until(lambda: not expiring.locked())
    assert extended.owned() and long.owned() and long.locked() and not expiring.owned()
    wait_until(lambda: not extended.locked() and not long.locked())
    for lock in extended, long, expiring:
        with pytest.raises(django_rukun.LockNotOwnedError):
            lock.release()
