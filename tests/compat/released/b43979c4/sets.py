"""A program written against the Python SDK of b43979c4. It starts a node for each engine.

    python3 -m b43979c4.sets RUKUND"""

import asyncio
import sys
import threading

import rukun
import rukun.aio
import rukun.worker
from fixtures.engines import WAIT, run_on_both_engines, topic
from kit import Checks, wait_until

check = Checks()


def counts(info):
    return info.state, info.total, info.pending, info.done, info.dead, info.removed


def next_steps(client):
    failed, steps = topic(client, "failed"), client.queue("steps")
    parts = topic(client, "parts", dead_topic="failed")
    given = {name: rukun.Message("steps", name) for name in ("on_complete", "on_success")}
    jobset = parts.jobset("import")
    check.same("created once", [jobset.submit(["a", "b"], **given).created
                                for _ in range(2)], [True, False])
    check.raises("other jobs", rukun.VersionMismatch, jobset.submit, ["x", "y"], **given)
    check.same("without verify", jobset.submit(["x", "y"], verify=False, **given).total, 2)
    check.raises("other steps", rukun.Exists, jobset.open, on_success=given["on_success"])
    check.raises("it is sealed", rukun.Invalid, parts.publish, 1, jobset="import")
    good, bad = parts.take(max=2, wait=WAIT)
    check.same("a job knows its set", good.jobset, "import")
    good.ack({"url": "ü"}, publish=rukun.Message("parts", "child", jobset="import"))
    bad.reject("invalid row")
    check.same("a timeout returns the state", counts(jobset.wait(0.05)), ("running", 3, 1, 1, 1, 0))
    parts.take(wait=WAIT)[0].ack()
    check.same("its end", counts(jobset.wait(WAIT)), ("complete", 3, 0, 2, 1, 0))
    check.same("its results", [(row.index, row.state, row.result, row.reason)
                               for row in jobset.results()],
               [(0, "done", {"url": "ü"}, None), (1, "dead", None, "invalid row"),
                (None, "done", None, None)])
    with steps.take(wait=WAIT)[0] as step:
        check.has("the first step", [step.data, step.headers], ["on_complete", {
            "rukun-jobset" + name: text for name, text in {
                "": "import", "-topic": "parts", "-event": "complete", "-total": "3", "-done": "2",
                "-dead": "1", "-removed": "0"}.items()}])
    wait_until(lambda: failed.info()["ready"], 30, "the dead letter arrives")
    check.same("a redrive", jobset.redrive(), 1)
    with parts.take(wait=WAIT)[0] as again:
        check.same("keeps the ID", (again.message_id, again.failures), (bad.message_id, 0))
    check.same("the second step", [job.data for job in steps.take(max=9, wait=WAIT)], ["on_success"])


def in_steps(client):
    queue = topic(client, "stepwise")
    jobset = queue.jobset("s")
    check.raises("before it exists", rukun.NotFound, jobset.info)
    check.same("open", jobset.open(ttl=3600, keep=3600).state, "open")
    queue.publish(1, jobset="s")
    queue.publish_many([2, 3], jobset="s")
    check.same("seal", counts(jobset.seal()), ("running", 3, 3, 0, 0, 0))
    check.same("listings", [[(one.topic, one.name) for one in found] for found in (
        queue.jobsets(), client.jobsets("stepw"))], [[("stepwise", "s")]] * 2)
    check.same("cancel", jobset.cancel(keep=3600).state, "cancelled")
    wait_until(lambda: jobset.info().removed == 3, 30, "its jobs are removed")
    check.raises("a cancelled set", rukun.Gone, jobset.seal)
    queue.jobset("forgotten").open(ttl=0.1)
    check.same("expiry", queue.jobset("forgotten").wait(WAIT).state, "expired")


def controls(client):
    queue = topic(client, "controls", retry_jitter_ms=1)
    first, second = (queue.publish_detailed(1, id="p") for _ in range(2))
    check.same("a duplicate", [first.duplicate, *second], [False, first.id, True])
    queue.take(wait=WAIT)[0].nack(0)
    queue.publish(2)
    queue.take(wait=WAIT)[0].snooze(0.05)
    wait_until(lambda: queue.info()["ready"] == 2)
    taken = queue.take(max=2, wait=WAIT)
    check.same("a snoozed job goes last, and keeps its failures",
               [(job.data, job.failures) for job in taken], [(2, 0), (1, 1)])
    for job in taken:
        job.reject("no")
    check.same("a redrive by ID", [queue.redrive(ids=[first.id]), queue.info()["dead"]], [1, 1])
    for name in "ab":
        client.queue(name).publish_many([name] * 2)
    batch = client.queues("a", "b", order="rotate").take(max=2, wait=WAIT)
    check("rotate", len(batch) == 2 and batch[0].data == batch[1].data, batch)


def worker(client):
    app, stop, seen = rukun.worker.Worker(client), threading.Event(), []

    @app.handler("cancelled", cancel_with_job=True, keep_ms=3600000, jitter=0.5)
    async def cancelled(job):
        try:
            await asyncio.to_thread(client.queue("cancelled").cancel, job.message_id)
            await asyncio.sleep(WAIT)
        except asyncio.CancelledError:
            client.queue("last").publish(1)
            raise

    @app.handler("last")
    def last(job):
        seen.append(job.is_stopping)
        stop.set()
        seen.append(wait_until(lambda: job.is_stopping))
    client.queue("cancelled").publish(1)
    limit = threading.Timer(WAIT, stop.set)
    limit.start()
    app.run(stop=stop)
    limit.cancel()
    check.same("cancel_with_job and is_stopping", seen, [False, True])
    check.has("its settings", client.queue("cancelled").info(),
              {"keep_ms": 3600000, "retry_jitter_ms": 500})


def pinned(client, endpoints):
    with rukun.Client(endpoints, cluster=client.connection.cluster) as same:
        check("the right cluster ID", same.cluster()["nodes"])
    check.raises("another one", rukun.CannotConnect, rukun.Client, endpoints, cluster="0" * 32,
                 deadline=0.3)


def with_asyncio(endpoints):
    async def main():
        async with await rukun.aio.connect(endpoints, deadline=WAIT) as client:
            queue, stop = client.queue("aio"), asyncio.Event()
            await queue.jobset("s").submit(range(50))
            running = asyncio.create_task(queue.run(lambda job: job.ack(job.data * 2), stop=stop))
            info = await queue.jobset("s").wait(WAIT)
            stop.set()
            await running
            return info.done, [row.result async for row in queue.jobset("s").results()]
    check.same("a set", asyncio.run(main()), (50, list(range(0, 100, 2))))


def use(cluster):
    cluster.start().wait_settled()
    with rukun.Client(cluster.rpc, deadline=WAIT) as client:
        for part in next_steps, in_steps, controls, worker:
            check.part(part, client)
        check.part(pinned, client, cluster.rpc)
    check.part(with_asyncio, cluster.rpc)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    run_on_both_engines(check, sys.argv[1], use)
