"""A backlog that was accepted before machine version 10 moves to disk after an upgrade.

    stopped_backlog.py OLD_RUKUND NEW_RUKUND"""

import signal
import sys

from kit import Checks, Cluster, ask, served, wait_until

TOPIC = "backlog"
MEMORY = 128 << 20  # messages move to disk above an eighth of it
BATCH, BATCHES, SIZE = 40, 36, 16 << 10


def body(number):
    return f"{number:08}" * (SIZE // 8)


def backlog(node):
    return ask(node.http, "GET", "/health").json["backlog"]


def publish(check, node, batches):
    for batch in batches:
        status, response = served(node, "queue.publish", topic=TOPIC, messages=[
            {"data": body(n), "publish_id": str(n)}
            for n in range(batch * BATCH, (batch + 1) * BATCH)])
        check("a publish", status == 200, response)


def drain(node):
    received = []
    while messages := served(node, "queue.consume", topic=TOPIC, max=BATCH)[1].get("messages"):
        received += [message["message"] for message in messages]
        served(node, "queue.ack", ids=[message["id"] for message in messages])
    return received


def upgrade(check, cluster, new):
    first, _, last = cluster.start().nodes
    publish(check, first, range(BATCHES))
    cluster.upgrade_with_a_stop(new)
    for node in cluster.nodes:
        wait_until(lambda node=node: backlog(node)["disk_bytes"] > 0, 60,
                   f"the backlog of {node.name} moves to disk")

    for node in cluster.nodes:
        node.stop(signal.SIGKILL)
    cluster.start()
    check("messages are on disk after a restart", backlog(last)["disk_messages"] > 0)
    check("every message arrives intact and in order",
          drain(last) == [body(n) for n in range(BATCHES * BATCH)])


def main(old, new):
    check = Checks()
    # The old binary does not know these settings as flags, and ignores unknown variables.
    with Cluster(old, environment={"RUKUND_MEMORY_BYTES": str(MEMORY),
                                   "RUKUND_DISK_RESERVE_BYTES": "1048576"}) as cluster:
        cluster.flags = []
        upgrade(check, cluster, new)
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
