"""Near caches of the client library: right while the nodes tell what changes, silent when no node
can say that it was all. Under faults they are part of the histories of test_faults."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
import time

import pytest
from harness.engine_markers import needs_events
from harness.rukun_cluster import BUILD, SLOW, wait_until

rukun = pytest.importorskip("rukun", reason="the Python binding is not built")
pytest.importorskip("rukun.aio")

pytestmark = needs_events


def clients(cluster, **options):
    options.setdefault("deadline", 20 * SLOW)
    return rukun.Client([node.rpc for node in cluster], **options)


def live(cache):
    wait_until(lambda: cache.near_stats()["live"], 10, "hits are served")
    return cache


def hits(cache):
    return cache.near_stats()["hits"]


def test_changes_are_seen(cluster):
    with clients(cluster) as here, clients(cluster) as there:
        near, far = live(here.cache("seen", near=True)), there.cache("seen")
        assert here.cache("seen", near=True) is near
        assert near.get("k", "none") == "none"
        for number, change in enumerate((
                lambda: far.put("k", [1]), lambda: far.put("k", {"a": "b"}),
                lambda: far.delete("k"), lambda: far.put("k", "text"),
                lambda: far.invalidate("k"), lambda: far.put("k", b"raw"), far.invalidate)):
            change()
            wanted = far.get("k", "none")
            wait_until(lambda: near.get("k", "none") == wanted, 5, f"change {number}")
            before = hits(near)
            # What is told twice, as of a whole cache, costs the copy once more.
            wait_until(lambda: near.entry("k") == far.entry("k") and hits(near) > before, 5,
                       f"a copy after change {number}")
        far.put("k", {"list": [1]})
        wait_until(lambda: near.get("k") == {"list": [1]}, 5, "the list")
        near.get("k")["list"].append(2)
        assert near.get("k") == {"list": [1]}  # a caller's changes are its own


def test_own_writes_are_seen_at_once(cluster):
    with clients(cluster) as client:
        near, plain = live(client.cache("own", near=True)), client.cache("own")
        for number in range(100):
            (near, plain)[number % 2].put("k", number)
            assert near.get("k") == near.entry("k").value == number
        for change, wanted in ((lambda: plain.add("k"), 100), (lambda: plain.delete("k"), None),
                               (lambda: plain.put("k", 1), 1), (plain.invalidate, None)):
            change()
            assert near.get("k") == wanted


@pytest.mark.parametrize("count", [3, 300, pytest.param(5000, marks=pytest.mark.full)])
def test_a_prefix_leaves_other_copies(cluster, count):
    """The tag puts all keys in one group, which reports a few keys, many, or sweeps them."""
    with clients(cluster) as here, clients(cluster) as there:
        name = f"prefix{count}"
        far = there.cache(name)
        far.put_many({f"{{x}}user/{number}": 1 for number in range(count)} | {"{x}report": 1})
        near = live(here.cache(name, near=rukun.Near(stale=10)))
        for invalidating in (far, near):
            far.put("{x}user/0", 1)
            wait_until(lambda: near.get("{x}user/0") == 1 and near.entry("{x}report") and
                       near.near_stats()["entries"] == 2, 10, "both copies")
            dropped = near.near_stats()["dropped"]
            invalidating.invalidate("{x}user/")
            wait_until(lambda: near.get("{x}user/0") is None, 10, "the invalidation")
            before = hits(near)
            assert near.entry("{x}report").value == 1
            assert hits(near) == before + 1 or not near.near_stats()["live"]
            assert near.near_stats()["dropped"] > dropped


def test_a_tag_leaves_other_copies(cluster):
    with clients(cluster) as here, clients(cluster) as there:
        far = there.cache("tagged")
        far.put("other", 1, ttl=600, tags=["u"])
        near = live(here.cache("tagged", near=rukun.Near(stale=10)))
        for invalidating in (far, near):
            far.put("k", 1, ttl=600, tags=["t", "v"])
            wait_until(lambda: near.get("k") == 1 and near.entry("other") and
                       near.near_stats()["entries"] == 2, 10, "both copies")
            assert near.entry("k").tags == ("t", "v")
            invalidating.invalidate(tags=["v"])
            wait_until(lambda: near.get("k") is None, 10, "the invalidation")
            before = hits(near)
            assert near.entry("other").value == 1
            assert hits(near) == before + 1 or not near.near_stats()["live"]


def test_a_grant_suspends_hits_until_the_stream_has_caught_up(cluster):
    with clients(cluster) as here, clients(cluster) as there:
        near, far = live(here.cache("grant", near=rukun.Near(stale=60))), there.cache("grant")
        suspended = 0
        for number in range(20):
            far.put("k", number)
            with here.lock("grant"):
                suspended += not near.near_stats()["live"]
                assert near.get("k") == number
            before = hits(near)
            wait_until(lambda: near.entry("k") and hits(near) > before, 10,
                       "hits resume before the next regular confirmation")
        assert suspended > 0  # a regular confirmation can come at any moment


def test_entries_end_in_time(cluster):
    with clients(cluster) as client:
        near = live(client.cache("ends", near=True))
        began = time.monotonic()
        near.put("short", 1, ttl=1.5)
        near.put("soft", 1, ttl=60, soft_ttl=1.5)
        seen = near.get("short"), near.get("short"), near.entry("soft").is_stale
        assert seen == (1, 1, False) or time.monotonic() - began > 1.4, "they ended early"
        wait_until(lambda: near.get("short") is None and near.entry("soft").is_stale, 20, "the end")


@pytest.mark.embedded("one node is enough to hear Redis")
def test_silent_when_nobody_knows(fresh):
    """Two of three nodes stand still: what the third one has may be old."""
    cluster = fresh().wait_ready()
    with clients(cluster) as client:
        near = live(client.cache("silent", near=rukun.Near(stale=0.5)))
        near.put("k", 1)
        assert near.get("k") == near.get("k") == 1
        for node in cluster.nodes[:2]:
            node.pause()
        paused = time.monotonic()
        with pytest.raises(rukun.Error), rukun.deadline(0.5):
            while time.monotonic() < paused + 20:
                near.get("k")
        assert not near.near_stats()["live"]
        for node in cluster.nodes[:2]:
            node.resume()
        live(near)
        assert near.get("k") == 1


READER = """
import sys, time, rukun
near = rukun.Client(sys.argv[1]).cache("gap", near=rukun.Near(stale=60))
while not near.near_stats()["live"]:
    time.sleep(0.01)
assert near.get("{x}") == near.get("{x}") == "old"
print("ready", flush=True)
for _ in range(1500):  # a deadline would pass while the process is stopped
    if (found := near.get("{x}")) != "old":
        break
    time.sleep(0.01)
print(found)
"""


def test_a_missed_change_is_known_to_be_missed(cluster):
    """A process stands still while more changes than anybody keeps for it, and its key last."""
    keys = ["{x}" + "k" * 500 + str(number) for number in range(1000)]
    with clients(cluster) as client:
        cache = client.cache("gap")
        cache.put("{x}", "old")
        with subprocess.Popen([sys.executable, "-c", READER, ",".join(n.rpc for n in cluster)],
                              env={**os.environ, "PYTHONPATH": str(BUILD / "bindings/python")},
                              stdout=subprocess.PIPE, text=True) as reader:
            assert reader.stdout.readline() == "ready\n"
            reader.send_signal(signal.SIGSTOP)
            for _ in range(32):
                cache.delete_many(keys)
            cache.put("{x}", "new")
            reader.send_signal(signal.SIGCONT)
            assert reader.stdout.read() == "new\n"


@pytest.mark.full
def test_bounds(cluster):
    with clients(cluster) as client:
        for wrong in (rukun.Near(stale=0.01), rukun.Near(stale=61), rukun.Near(bytes_max=1)):
            with pytest.raises(rukun.OutOfBounds):
                client.cache("wrong", near=wrong)
        small = live(client.cache("small", near=rukun.Near(bytes_max=1 << 20)))
        for number in range(400):
            small.put(f"k{number}", b"x" * 5000)
            assert len(small.get(f"k{number}")) == 5000
        assert small.near_stats()["bytes"] <= 1 << 20 and small.near_stats()["entries"] > 50
        grown = live(client.cache("grown", near=rukun.Near(bytes_max=1 << 20)))
        for size in (10, 5000):
            for number in range(400):
                grown.put(f"k{number}", b"x" * size)
                grown.get(f"k{number}")
        assert 0 < sum(len(kept[3]) for kept in grown._kept.values()) <= 1 << 20


def test_in_a_loop_a_hit_needs_no_turn(cluster):
    async def main():
        there = clients(cluster)
        async with await rukun.aio.connect([node.rpc for node in cluster]) as here:
            near, far = here.cache("loop", near=rukun.Near(stale=30)), there.cache("loop")
            while not near.near_stats()["live"]:
                await asyncio.sleep(0.01)
            for value in ("text", {"list": [1]}, b"raw", None):
                far.put("k", value)
                while await near.get("k", "none") != value:
                    await asyncio.sleep(0.001)
                with pytest.raises(StopIteration) as hit:
                    near.get("k").send(None)
                assert hit.value.value == value
            assert (await near.entry("k")).version == far.entry("k").version
            for number in range(50):
                await near.put("k", number)
                assert await near.get("k") == (await near.entry("k")).value == number
            assert await near.get_many(["k", "other", "k"]) == {"k": 49}
            far.put("other", 1)
            while not await near.get_many(["other"]):
                await asyncio.sleep(0.001)
            assert {thread.name for thread in threading.enumerate()
                    if "memoize" in thread.name} == set()
            # Reads whose tasks are cancelled, and what they found nevertheless, harm nothing.
            for number in range(100):
                far.put("k", number)
                reads = [asyncio.ensure_future(near.get("k")) for _ in range(5)]
                await asyncio.sleep(0)
                reads[number % 5].cancel()
                await asyncio.gather(*reads, return_exceptions=True)
            while await near.get("k") != 99:
                await asyncio.sleep(0.001)
        there.close()
    asyncio.run(asyncio.wait_for(main(), 60 * SLOW))
