"""A backlog that was accepted before machine version 10 moves to disk after a rolling upgrade.

    rolling_backlog.py NEW_RUKUND TOOL [OLD_RUKUND]

With OLD_RUKUND, a cluster of that binary is upgraded node by node. Without it, the cluster starts
from data-machine-9. Its last node stays down at first, which keeps the cluster at version 9."""

import pathlib
import signal
import subprocess
import sys
import tarfile

from kit import HERE, Checks, Cluster, ask, wait_until
from rolling import replace
from rolling_jobs import served

BACKLOG_VERSION = 10
TOPIC = "backlog"
MEMORY = 128 << 20  # messages move to disk above an eighth of it
BATCH, BATCHES, SIZE = 40, 36, 16 << 10


def body(number):
    return f"{number:08}" * (SIZE // 8)


def versions(node):
    return {group["machine_version"]
            for group in ask(node.http, "GET", "/raft/state").json["groups"]}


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


def doctor(tool, node):
    done = subprocess.run([tool, "doctor", "--endpoints", node.rpc], capture_output=True,
                          text=True, check=False)
    return " ".join(done.stdout.split())


def start_at_old_version(cluster, old):
    if old is not None:
        cluster.start()
        return
    with tarfile.open(HERE / "data-machine-9" / "nodes.tar.xz") as archive:
        archive.extractall(cluster.folder)
    running = cluster.nodes[:2]
    for node in running:
        node.start()
    wait_until(lambda: all(node.is_ready() for node in running), 60, "two nodes are ready")


def upgrade(check, cluster, new, tool, old):
    first, second, last = cluster.nodes
    start_at_old_version(cluster, old)
    publish(check, first, range(BATCHES - 1))
    if old is not None:
        for node in first, second:
            replace(node, new, check)
    publish(check, second, [BATCHES - 1])
    check("the version waits for the last node", max(versions(first)) < BACKLOG_VERSION)
    wait_until(lambda: backlog(first)["memory_bytes"] > BATCHES * BATCH * SIZE, 20,
               "the whole backlog is in memory")
    check.has("nothing is on disk", backlog(first), {"disk_messages": 0, "can_spill": False})
    check("doctor says why", "the backlog must fit in memory" in doctor(tool, first))

    replace(last, new, check)
    for node in cluster.nodes:
        wait_until(lambda node=node: backlog(node)["disk_bytes"] > 0, 60,
                   f"the backlog of {node.name} moves to disk")
    wait_until(lambda: "must fit in memory" not in doctor(tool, first), 20, "doctor is content")

    for node in cluster.nodes:
        node.stop(signal.SIGKILL)
    cluster.program = new
    cluster.start()
    check("messages are on disk after a restart", backlog(last)["disk_messages"] > 0)
    check("every message arrives intact and in order",
          drain(last) == [body(n) for n in range(BATCHES * BATCH)])


def main():
    new, tool, *rest = (pathlib.Path(program).resolve() for program in sys.argv[1:])
    old = rest[0] if rest else None
    check = Checks()
    # Older binaries do not know the flag, and ignore the variable.
    with Cluster(old or new, environment={"RUKUND_MEMORY_BYTES": str(MEMORY)}) as cluster:
        upgrade(check, cluster, new, tool, old)
    check.end()


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    main()
