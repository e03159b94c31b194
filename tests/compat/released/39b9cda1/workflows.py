"""A program written against the Python SDK of 39b9cda1. It starts a node for each engine.

    python3 -m 39b9cda1.workflows RUKUND"""

import asyncio
import contextlib
import json
import sys
import threading
import time

import rukun
import rukun.aio
import rukun.worker
from fixtures.engines import WAIT, run_on_both_engines, topic
from kit import Checks, send, wait_until

check = Checks()

# The cluster stores these, and all SDKs must compute the same: see use.go and use.ts.
ITEMS = [{"b": 1.5, "a": "ü"}, 7, 7, None]
DIGEST_BY_DATA, DIGEST_BY_KEY = 225175528795330, 90680852615091


def resuming(client):
    rows = [[number, "x" * 200000] for number in range(7)]  # They need several requests.

    def interrupted():
        yield from rows[:4]
        raise ConnectionError

    for name, options in ("key", {"key": lambda row: row[0]}), ("key_by_data", {"key_by_data": True}):
        jobset = client.queue(name).jobset("s")
        check.raises(f"{name}: the first run", ConnectionError, jobset.submit, interrupted(), **options)
        check.same(f"{name}: another order", jobset.submit(rows[5::-1], **options).total, 6)
        check.same(f"{name}: after the seal", jobset.submit(rows[:6], **options).created, False)
        check.raises(f"{name}: other jobs", rukun.VersionMismatch, jobset.submit, rows[1:], **options)
        check.same(f"{name}: each job once", sorted(
            client.queue(name).take(wait=WAIT)[0].data[0] for _ in range(6)), list(range(6)))
    queue = client.queue("digests")
    check.same("equal data are two jobs", queue.jobset("data").submit(ITEMS, key_by_data=True).total, 4)
    check.same("equal keys are one", queue.jobset("key").submit([7, "ü", 7], key=lambda x: x).total, 2)
    check.same("the digests", [client.call("jobset.info", topic="digests", name=name)["digest"]
                               for name in ("data", "key")], [DIGEST_BY_DATA, DIGEST_BY_KEY])


def aborting(client):
    queue, steps = client.queue("aborted"), client.queue("aborts")
    given = {name: rukun.Message("aborts", name) for name in ("on_complete", "on_abort")}
    queue.jobset("cancelled").submit([1, 2], **given)
    queue.jobset("cancelled").cancel()
    check.same("a cancelled set delivers nothing", queue.take(wait=0), [])
    for name, removed in ("cancelled", "2"), ("expired", "0"):
        if name == "expired":
            queue.jobset(name).open(ttl=0.1, **given)
        with steps.take(wait=WAIT)[0] as step:
            check.has(name, [step.data, step.headers], ["on_abort", {
                "rukun-jobset": name, "rukun-jobset-event": "abort", "rukun-jobset-removed": removed}])
        check.same("by state", [one.name for one in queue.jobsets(state=name)], [name])
    check.same("no other step", steps.take(wait=0.2), [])


def repairing(client):
    queue = client.queue("repaired")
    jobset = queue.jobset("s")
    jobset.submit(["bad"], keep=1, on_success=rukun.Message("repairs", 1))
    [row] = jobset.results(state="pending")
    queue.take(wait=WAIT)[0].reject("invalid row")
    time.sleep(2)
    check.same("a set outlives its keep while it has a dead letter",
               [one.name for one in client.jobsets("repaired", state="failed")], ["s"])
    check.same("new data", queue.redrive(ids=[row.id], data={"a": 1}), 1)
    job = queue.take(wait=WAIT)[0]
    check.same("the same job", (job.message_id, job.jobset, job.data), (row.id, "s", {"a": 1}))
    job.ack(7)
    with client.queue("repairs").take(wait=WAIT)[0]:
        time.sleep(2)
        check.same("and while its step runs", [row.result for row in jobset.results()], [7])


def nesting(client):
    """One slot and one attempt are enough for a parent that waits for sets on two topics."""
    app, stop = rukun.worker.Worker(client, concurrency=1, hung_handlers_max=1), threading.Event()
    parents = topic(client, "parents", deliveries_max=1)

    @app.handler("parents")
    def parent(job):
        if job.jobset:
            check.raises("a wait for its own set", rukun.Deadlock, job.wait_for, parents.jobset("own"))
            return
        sets = [client.queue(name).jobset(job.message_id) for name in ("left", "right")]
        for one in sets:
            one.submit(range(3))
        job.ack([[job.wait_for(one).done, [row.result for row in one.results()]] for one in sets])
    for name in "left", "right":
        app.handler(name)(lambda job: job.ack(job.data * 2))
    running = threading.Thread(target=app.run, kwargs={"stop": stop}, daemon=True)
    running.start()
    status = parents.wait(parents.publish(1), timeout=WAIT)
    check.same("the parent", (status.state, status.result), ("done", [[3, [0, 2, 4]]] * 2))
    parents.jobset("own").submit([1])
    check.same("a member", parents.jobset("own").wait(WAIT).done, 1)
    stop.set()
    running.join(WAIT)


def retaining(client):
    """Whether the other sets are evicted or rejected is not pinned."""
    queue, result = client.queue("team/parts"), "x" * 20000
    client.call("quota.set", prefix="team/", bytes_max=300000)
    with contextlib.suppress(rukun.Full):
        for number in range(25):
            queue.jobset(str(number)).submit([1])
            if number == 0:
                for owner, ttl_ms in ("report", 3600000), ("another", 100):
                    client.call("jobset.retain", topic="team/parts", name="0", owner=owner, ttl_ms=ttl_ms)
            queue.take(wait=WAIT)[0].ack(result)
            time.sleep(0.05)
    check("a retained set keeps its results",
          [row.result for row in queue.jobset("0").results()] == [result])


def failing_function(client):
    errors, prices = [], [1]

    @client.cache().memoize(0.1, stale_if_error=3600, name="price", on_error=errors.append)
    def price():
        return prices.pop()
    price()
    time.sleep(0.3)
    check.same("stale_if_error", [price(), *map(type, errors)], [1, IndexError])
    prices.append(2)
    wait_until(lambda: price() == 2, 30, "the function runs again")
    price.forget()
    check.raises("a deleted value is not returned", IndexError, price)


def prefixes(client, address):
    tokens = {key: client.call("cache.get", cache="shop", key=key, fill_ms=60000)["fill_token"]
              for key in ("a/1", "b/1")}
    client.cache("shop").put("a/2", 1)
    with contextlib.closing(send(address, "GET", "/events?cache=shop")) as connection:
        events = (json.loads(line[5:]) for line in connection.getresponse() if line.startswith(b"data:"))
        client.call("cache.invalidate", cache="shop", prefix="a/")
        event = next(event for event in events if event.get("cache") == "shop")
    check("the event names the prefix or its key", event.get("prefix", event.get("key")) in ("a/", "a/2"), event)
    client.call("cache.put", cache="shop", key="b/1", value=1, fill_token=tokens["b/1"])
    error = check.raises("a fill of that prefix", rukun.Error, client.call, "cache.put", cache="shop",
                         key="a/1", value=1, fill_token=tokens["a/1"])
    check.same("its code", error.code, "void_token")


def vacancies(client):
    election = client.election("boss")
    changes = election.observe(vacancies=True)
    check.same("at the start", next(changes), None)
    with election.campaign("ada"):
        check.same("a leader", next(changes).value, "ada")
    check.same("after it", next(changes), None)
    client.call("lock.acquire", resource="election/boss", owner="a7=10.0.0.1:80")
    check.same("a candidate without an SDK", next(changes).value, "10.0.0.1:80")


def with_asyncio(endpoints):
    async def main():
        async with await rukun.aio.connect(endpoints, deadline=WAIT) as client:
            queue, stop = client.queue("aio"), asyncio.Event()

            async def handle(job):
                if job.data == "parent":
                    await queue.jobset("inner").submit(range(3), key=str)
                    await job.ack((await job.wait_for(queue.jobset("inner"))).done)
            await queue.jobset("outer").submit(["parent"])
            running = asyncio.create_task(queue.run(handle, concurrency=1, stop=stop))
            await queue.jobset("outer").wait(WAIT)
            stop.set()
            await running
            return [row.result async for row in queue.jobset("outer").results()]
    check.same("wait_for", asyncio.run(main()), [3])


def use(cluster):
    cluster.start().wait_settled()
    with rukun.Client(cluster.rpc, deadline=WAIT) as client:
        wait_until(lambda: client.call("jobset.open", topic="first", name="s").get("keyed"))
        for part in resuming, aborting, repairing, nesting, retaining, failing_function, vacancies:
            check.part(part, client)
        check.part(prefixes, client, cluster.nodes[0].http)
    check.part(with_asyncio, cluster.rpc)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    run_on_both_engines(check, sys.argv[1], use)
