"""The probes. Each one is a generator that prepares on a healthy cluster. It then yields the check
to run during the situation, and the check to run after its end. A check fails by raising an
exception, and None stands for no check."""

import concurrent.futures
import contextlib
import functools
import threading
import time

import rukun
from kit import wait_until
from world import DEADLINE_MS, Failure

HOUR_MS = 3_600_000
LATE_JOBS = 200  # more than a topic keeps records of when memory is short


def expect(is_so, otherwise):
    if not is_so:
        raise Failure(otherwise)


def in_background(function, *arguments, **named):
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(function(*arguments, **named))
        except Exception as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return future


# --- operations, which run once during the situation and once after it

def lock(send, name):
    fence = send("lock.acquire", resource=name, owner="probe")["fence"]
    send("lock.renew", resource=name, owner="probe", fence=fence)
    send("lock.release", resource=name, owner="probe", fence=fence)


def publish(send, name):
    send("queue.publish", topic=name, data=1)


def settle(operation, send, name):
    job = send("queue.consume", topic=name)
    expect("id" in job, "no message")
    send("queue.extend", id=job["id"], visibility_ms=HOUR_MS)
    send(operation, id=job["id"])


def get(send, name):
    expect(send("cache.get", cache=name, key="old").get("value") == 1, "no entry")


def local_get(send, name):
    expect(send("cache.get", cache=name, key="old", consistency="local").get("value") == 1, "no entry")


def put(send, name):
    send("cache.put", cache=name, key="new", value=1)


def delete(send, name):
    send("cache.delete", cache=name, key="old")


def count(send, name):
    send("cache.add", cache=name, key="old", delta=1)


def rate_limit(send, name):
    send("limit.take", name=name, rate=100, per_ms=1000)


def over_http(operation, sender, name, world):
    send = getattr(world, sender)
    world.retry("queue.publish", topic=name, messages=[{"data": 1}] * 2)
    world.retry("cache.put", cache=name, key="old", value=1)
    while True:
        yield lambda: operation(send, name)


def sdk_lock(client, name):
    with client.lock(name, wait=2):
        pass


def sdk_get(client, name):
    expect(client.cache(name).get("old") == 1, "no entry")


def sdk_put(client, name):
    client.cache(name).put("new", 1)


def sdk_publish(client, name):
    client.queue(name).publish(1)


def sdk_ack(client, name):
    jobs = client.queue(name).take(wait=1)
    expect(jobs, "no message")
    jobs[0].ack()


def sdk_results(client, name):
    expect(len(list(client.queue(f"{name}/parts").jobset("report").results())) == 3, "results are missing")


def through_sdk(operation, name, world):
    """The client has used a cache, a job set and a lock. It reads from the application's node."""
    client = rukun.Client(world.node.rpc, token=world.token, deadline=DEADLINE_MS / 1000)
    client.queue(name).publish_many([1, 2])
    client.cache(name).put("old", 1)
    sdk_get(client, name)
    parts = client.queue(f"{name}/parts")
    parts.jobset("report").submit(range(3))
    for job in parts.take(max=3, wait=5):
        job.ack("result")
    sdk_lock(client, name)
    while True:
        yield lambda: operation(client, name)


# --- work that began before the situation

def lock_wait(name, world):
    held = {"resource": name, "owner": "holder"}
    fence = world.app("lock.acquire", lease_ms=HOUR_MS, **held)["fence"]
    waiting = in_background(world.app, "lock.acquire", resource=name, owner="waiter", wait_ms=60_000)
    wait_until(lambda: world.admin("lock.info", resource=name)["waiters"])
    yield lambda: expect(not waiting.done(), "the wait has ended")

    def end():
        world.app("lock.release", fence=fence, **held)
        waiting.result(10)
    yield end


def consume_wait(name, world):
    waiting = in_background(world.app, "queue.consume", topic=name, wait_ms=60_000)
    time.sleep(0.5)
    yield lambda: expect(not waiting.done(), "the wait has ended")

    def end():
        world.app("queue.publish", topic=name, data=1)
        expect("id" in waiting.result(10), "no message")
    yield end


def running_job(name, world):
    """A worker extends a job that must not be retried."""
    def keep_alive():
        while not is_done.wait(1.5):
            with contextlib.suppress(Failure):
                world.app("queue.extend", id=job, visibility_ms=10_000)

    def end():
        is_done.set()
        world.app("queue.ack", id=job, if_in_flight=True)

    world.admin("queue.configure", topic=name, deliveries_max=1, visibility_ms=10_000)
    world.app("queue.publish", topic=name, data=1)
    job, is_done = world.app("queue.consume", topic=name)["id"], threading.Event()
    in_background(keep_alive)
    yield None
    yield end


def stored_result(name, world):
    world.admin("queue.configure", topic=name, keep_ms=HOUR_MS)
    world.app("queue.publish", topic=name, data=1)
    job = world.app("queue.consume", topic=name)["id"]
    world.app("queue.ack", id=job, value="done")
    while True:
        yield lambda: expect(world.app("queue.job", id=job).get("result") == "done", "no result")


def late_acks(name, world):
    def letters():
        return world.admin("queue.stats", topic=f"{name}/failed")["ready"]

    def ack():
        acked = sum(line["ack"] for line in world.app("queue.ack", ids=ids)["results"])
        expect(acked == LATE_JOBS, "some are rejected")

    world.admin("queue.configure", topic=f"{name}/failed", deliveries_max=3)
    world.retry("queue.configure", topic=name, deliveries_max=1, dead_topic=f"{name}/failed")
    world.app("queue.publish", topic=name, messages=[{"data": 1}] * LATE_JOBS)
    ids = [job["id"] for job in world.app("queue.consume", topic=name, max=LATE_JOBS, visibility_ms=100)["messages"]]
    wait_until(lambda: letters() == LATE_JOBS, 30, "the dead letters", 0.2)
    yield ack
    yield lambda: wait_until(lambda: letters() == 0, 5, "the dead letters are removed", 0.2)


def revocation(name, world):
    if not world.has_tokens:
        yield from (None, None)
    for number in range(2):
        world.admin("token.create", name=f"leaked{number}", role="app")
    for number in range(2):
        yield lambda: world.admin("token.revoke", name=f"leaked{number}")


OPERATIONS = {
    "lock": lock, "publish": publish, "ack": functools.partial(settle, "queue.ack"),
    "nack": functools.partial(settle, "queue.nack"), "get": get, "local-get": local_get, "put": put,
    "delete": delete, "count": count, "rate-limit": rate_limit}
SDK_OPERATIONS = {"lock": sdk_lock, "get": sdk_get, "put": sdk_put, "publish": sdk_publish, "ack": sdk_ack,
                  "results": sdk_results}

PROBES = {
    **{f"http-{name}": functools.partial(over_http, one, "app") for name, one in OPERATIONS.items()},
    **{f"keyed-{name}": functools.partial(over_http, one, "keyed") for name, one in OPERATIONS.items()},
    **{f"sdk-{name}": functools.partial(through_sdk, one) for name, one in SDK_OPERATIONS.items()},
    "lock-wait": lock_wait,
    "consume-wait": consume_wait,
    "running-job": running_job,
    "stored-result": stored_result,
    "late-acks": late_acks,
    "revocation": revocation,
}
