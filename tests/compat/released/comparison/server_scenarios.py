"""Programs for which time must pass, memory must fill or a disk must slow down.

Each scenario starts its world, and yields the names of its probes with their success. Where two
releases differ, it has a probe for each of them."""

import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Iterator

from harness.paths import ROOT
from kit import wait_until
from probes import HOUR_MS, in_background
from world import Failure, World

Probes = Iterator[tuple[str, bool]]


def succeeds(function: Callable[..., object], *arguments: object, **named: object) -> bool:
    try:
        function(*arguments, **named)
    except (Failure, TimeoutError):
        return False
    return True


def run_job(world: World, topic: str, **ack: object) -> None:
    world.app("queue.ack", id=world.app("queue.consume", topic=topic)["id"], **ack)


def stay_idle(world: World) -> None:
    """A node checks every topic after its start."""
    for _ in range(3):
        world.skip(610)
        time.sleep(3)


def quiet_topic(world: World) -> Probes:
    world.use_clock()
    world.start(1)
    for topic in "quiet", "dropped":
        world.app("queue.publish", topic=topic, data=1)
        run_job(world, topic)
    world.app("queue.drop", topic="dropped")
    stay_idle(world)
    for verb in "stats", "info", "peek", "tenants", "outbox", "redrive", "resume":
        yield verb, succeeds(world.app, f"queue.{verb}", topic="quiet")
    yield "deleted", not world.redis("EXISTS", "q:{quiet}:info")
    yield "dropped", not succeeds(world.app, "queue.info", topic="dropped")


def old_id(world: World) -> Probes:
    def scans() -> list[str]:
        return [server.info("cmdstat_scan") for server in world.redis.servers]

    def deletes_without_a_scan() -> bool:
        before = scans()
        return not succeeds(world.app, "queue.delete", id=job) and scans() == before

    world.use_clock()
    world.start(1)
    job = world.app("queue.publish", topic="reminders", data=1)["id"]
    run_job(world, "reminders")
    stay_idle(world)
    world.skip(2 * 3600)
    yield "lookup", succeeds(wait_until, deletes_without_a_scan, 10, pause=1)


def set_names(world: World) -> Probes:
    """The requests are those that the SDKs send for `wait_for`."""
    def parent() -> str:
        return world.app("queue.publish", topic="parents", data=1)["id"]

    world.use_clock()
    world.start(1)
    first, second, failed = parent(), parent(), parent()
    owners = {"script": ["nightly"], "shared-wait": [first, second], "failed-parent": [failed],
              "waiting-parent": [parent()], "readable": ["nightly"]}
    for name, ids in owners.items():
        world.app("jobset.open", topic="parts", name=name, keep_ms=600_000)
        for owner in ids:
            world.app("jobset.retain", topic="parts", name=name, owner=owner)
        world.app("jobset.seal", topic="parts", name=name)
    for owner in first, second:
        run_job(world, "parents")
        world.app("jobset.retain", topic="parts", name="shared-wait", owner=owner, ttl_ms=100)
    world.app("queue.nack", id=world.app("queue.consume", topic="parents")["id"], dead=True)
    world.skip(1200)
    time.sleep(1)  # for the timers that are due
    yield "readable", succeeds(world.app, "jobset.results", topic="parts", name="readable")
    for name in "script", "shared-wait", "failed-parent", "waiting-parent":
        yield name, world.app("jobset.open", topic="parts", name=name)["created"] != (name == "waiting-parent")


def sets_beside_cache(world: World) -> Probes:
    def upload(number: int) -> None:
        key = {"topic": "parts", "name": str(number)}
        world.app("jobset.open", **key)
        world.app("queue.publish", topic="parts", jobset=key["name"], data=1)
        world.app("jobset.seal", **key)
        run_job(world, "parts", value="x" * 40_000)
        time.sleep(0.02)

    def uploads(numbers: range) -> None:
        for number in numbers:
            upload(number)

    world.start(1)
    if world.redis:
        world.redis("CONFIG", "SET", "maxmemory", "32mb")
    else:
        world.admin("quota.set", prefix="pa", bytes_max=28_000_000)
    time.sleep(3)
    for number in range(160):
        world.app("cache.put", cache="pages", key=str(number), value="x" * 98_000)
    uploads(range(100))
    yield "first-results", succeeds(world.app, "jobset.results", topic="parts", name="0")
    yield "publishers", succeeds(uploads, range(100, 500))
    yield "names", succeeds(world.app, "jobset.info", topic="parts", name="0")


def slow_follower(world: World) -> Probes:
    """One node is down, and each sync of the other follower takes 6 s."""
    def keep_writing(name: str) -> None:
        for number in range(1000):
            with contextlib.suppress(Failure):
                send("lock.acquire", resource=f"{name}/{number}", owner="other", lease_ms=HOUR_MS)
            time.sleep(0.1 + number % 7 / 10)

    def send(operation: str, **fields: object) -> dict:
        return world.send(None, operation, {"deadline_ms": 30_000, **fields}, world.nodes[0])

    library, delay = world.folder / "slow_disk.so", world.folder / "delay"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library,
                    ROOT / "tests/support/harness/slow_disk.c"], check=True)
    os.environ.update(LD_PRELOAD=str(library), ASAN_OPTIONS="verify_asan_link_order=0")
    world.start(3, environments={"n2": {"RUKUN_SYNC_DELAY": str(delay)}})
    world.nodes[2].stop()
    held = {"resource": "stalled", "owner": "live", "lease_ms": 5000}
    send("lock.acquire", **held)
    delay.write_text("12000")
    renewal = in_background(send, "lock.renew", **held)
    time.sleep(12)
    delay.write_text("0")
    renewal.exception()
    time.sleep(1.5)
    yield "live-lease", succeeds(send, "lock.renew", **held)

    send("lock.acquire", resource="report", owner="dead", lease_ms=10_000)
    delay.write_text("6000")
    for name in "abcdef":  # Some write is always waiting.
        in_background(keep_writing, name)
        time.sleep(0.2)
    yield "dead-lease", succeeds(send, "lock.acquire", resource="report", owner="next",
                                 wait_ms=48_000, deadline_ms=50_000)
    delay.write_text("0")
