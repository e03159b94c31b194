"""A program written against the Python SDK of e5ec8546. It starts a node for each engine.

    python3 -m e5ec8546.jobs RUKUND"""

import asyncio
import concurrent.futures
import sys
import threading

import rukun
import rukun.aio
from fixtures.engines import WAIT, run_on_both_engines, topic
from kit import Checks, wait_until

check = Checks()


def snooze(client):
    queue = topic(client, "snooze", deliveries_max=1)
    sent = queue.publish(1)
    queue.take(wait=WAIT)[0].snooze(0.05)
    with queue.take(wait=WAIT)[0]:
        raise rukun.Snooze(3600)
    status = queue.status(sent)
    check.same("it uses no attempt", (status.state, status.failures), ("delayed", 0))
    check.same("it hides the job", queue.take(wait=0), [])


def cancel(client):
    queue = topic(client, "cancel")
    running, ready, delayed = queue.publish(1), queue.publish(2), queue.publish(3, delay=3600)
    job = queue.take(wait=WAIT, visibility=3, keepalive=True)[0]
    for sent in running, ready, delayed:
        check.same("only once", [queue.cancel(sent), queue.cancel(sent)], [True, False])
        check.same("the state", queue.status(sent).state, "removed")
    wait_until(lambda: job.is_cancelled, 30, "the worker is told")
    check.raises("job.check", rukun.Gone, job.check)
    check.same("nothing is left", queue.take(wait=0), [])


def wait(client):
    queue = topic(client, "wait")
    good, bad = queue.publish(1), queue.publish(2)
    check.same("a timeout returns the state", queue.wait(good, timeout=0.05).state, "ready")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done, dead = (pool.submit(queue.wait, sent, timeout=WAIT) for sent in (good, bad))
        queue.take(wait=WAIT)[0].ack(result={"url": "ü"})
        queue.take(wait=WAIT)[0].reject("no such user")
    check.same("a result", (done.result().state, done.result().result), ("done", {"url": "ü"}))
    check.same("a failure", (dead.result().state, dead.result().reason), ("dead", "no such user"))


def search(client):
    queue = topic(client, "search")
    sent = [queue.publish({"order": name}) for name in ("Ada", "Bob", "Eve")]
    for reason in "SMTP timeout", "bad address":
        queue.take(wait=WAIT)[0].reject(reason)
    for text, dead, wanted in (("ada", True, ["Ada"]), ("BAD ADDR", True, ["Bob"]),
                               (sent[1], True, ["Bob"]), ("eve", True, []), ("eve", False, ["Eve"])):
        found = queue.peek(dead=dead, search=text)
        check.same(text, [line["message"]["order"] for line in found], wanted)


def handler_timeout(client):
    queue, stop, ended = topic(client, "timeout", deliveries_max=1), threading.Event(), []
    sent = queue.publish(1)

    def handle(job):
        ended.append((job, queue.wait(sent, timeout=WAIT).state))
        stop.set()
    queue.run(handle, timeout=0.1, limit=client.limiter("timeout", rate=100), stop=stop)
    check.same("the attempt fails", ended[0][1], "dead")
    check.raises("job.check", rukun.JobTimeout, ended[0][0].check)


def alone(client):
    queue = topic(client, "alone", deliveries_max=4)
    queue.publish(1)
    jobs = [queue.take(wait=WAIT, visibility=0.1)[0] for _ in range(4)]
    check.same("after two timeouts", [job.alone for job in jobs], [False, False, True, True])
    check.same("the last attempt", [job.last_attempt for job in jobs], [False, False, False, True])


def with_asyncio(endpoints):
    async def main():
        async with await rukun.aio.connect(endpoints, deadline=WAIT) as client:
            queue = client.queue("aio")
            await queue.configure(keep_ms=3600000)
            sent = await queue.publish(1)
            await (await queue.take(wait=WAIT))[0].snooze(3600)
            return [(await queue.status(sent)).state, await queue.cancel(sent),
                    (await queue.wait(sent, timeout=WAIT)).state]
    check.same("snooze, cancel and wait", asyncio.run(main()), ["delayed", True, "removed"])


def use(cluster):
    """The client starts before its node."""
    states, calls = [], []
    with rukun.Client(cluster.rpc, connect="background", deadline=WAIT, on_call=calls.append,
                      on_state=lambda connection: states.append(connection.state)) as client:
        wait_until(lambda: "unavailable" in states, 20, "on_state reports the outage")
        cluster.start().wait_settled()
        wait_until(lambda: "connected" in states, 20, "on_state reports its end")
        for part in snooze, cancel, wait, search, handler_timeout, alone:
            check.part(part, client)
        check("on_call", any(call.operation == "queue.publish" for call in calls))
    check.part(with_asyncio, cluster.rpc)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    run_on_both_engines(check, sys.argv[1], use)
