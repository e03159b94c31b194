"""A cluster whose memory 2f6f8116 filled beyond recovery works again after an upgrade.

    stopped_stuck.py OLD_RUKUND NEW_RUKUND

The memory holds follow-ups that wait for a topic at its limit, and the messages of consumes that
were sent with an Idempotency-Key."""

import pathlib
import sys

from kit import Checks, Cluster, call, served, wait_until

MEMORY = 128 << 20
KEYED, JOBS, SIZE = 10, 200, 100_000
FOLLOW_UPS = [{"topic": "parse", "data": "x" * SIZE}] * 5


def take(node, topic, count, headers=None):
    return call(node.http, "queue.consume", headers, topic=topic, max=count)[1].get("messages", [])


def fill(check, node):
    """Returns the number of follow-ups that were accepted."""
    served(node, "queue.configure", topic="parse", messages_max=50)
    served(node, "queue.publish", topic="fetch", messages=[{"data": n} for n in range(JOBS)])
    for number in range(KEYED):
        served(node, "queue.publish", topic="keyed", messages=[{"data": "x" * SIZE}] * 8)
        messages = take(node, "keyed", 8, {"Idempotency-Key": f"key{number}"})
        served(node, "queue.ack", ids=[message["id"] for message in messages])
    accepted = 0
    for job in take(node, "fetch", JOBS):
        if served(node, "queue.ack", id=job["id"], publish=FOLLOW_UPS)[0] == 200:
            accepted += len(FOLLOW_UPS)
    wait_until(lambda: served(node, "queue.publish", topic="other", data=1)[0] == 507, 30,
               "the old release rejects publishes")
    check("most of the memory waits in an outbox", accepted * SIZE > MEMORY // 2, accepted)
    return accepted


def drain(node, count):
    while count > 0:
        messages = wait_until(lambda: take(node, "parse", 8), 60, f"{count} more follow-ups")
        served(node, "queue.ack", ids=[message["id"] for message in messages])
        count -= len(messages)
    return count


def main():
    old, new = (pathlib.Path(program).resolve() for program in sys.argv[1:])
    check = Checks()
    with Cluster(old, flags=["--memory-bytes", str(MEMORY)]) as cluster:
        first = cluster.start().nodes[0]
        wait_until(lambda: served(first, "queue.subscribe", topic="a", to="b")[0] == 200, 30,
                   "the newest state machine version")
        accepted = fill(check, first)
        cluster.upgrade_with_a_stop(new)
        wait_until(lambda: served(first, "queue.publish", topic="other", data=1)[0] == 200, 90,
                   "publishes are accepted, although nothing was consumed")
        check.same("a lock", served(first, "lock.acquire", resource="r", owner="o")[0], 200)
        check.same("missing or extra follow-ups", drain(first, accepted), 0)
        check.same("messages that are left", take(first, "parse", 8), [])
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main()
