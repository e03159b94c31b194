"""Under kills, pauses and partitions, every acknowledged publish reaches every subscriber exactly
once and in the order of its group. RUKUN_SECONDS and RUKUN_SEED set the length and the faults."""

import contextlib
import http.client
import itertools
import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import faults
import pytest
from harness.rukun_cluster import SPREAD, wait_until
from harness.waiting import soak_seconds
from api.backup.test_backup import ok
from api.queues.test_fan_out import drained

SUBSCRIBERS = ["copy-a", "copy-b", "copy-c"]
BATCH = 5


class Gate:
    """A proxy on loopback for a node's peer port. It stalls the traffic of an isolated node."""

    def __init__(self, node, isolated):
        self.node, self.isolated = node, isolated
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.stall_count = 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1],
                                 daemon=True).start()

    def serve(self, client):
        port = int(self.node.peer.split(":")[1])
        with contextlib.suppress(OSError), client, \
                socket.create_connection(("127.0.0.1", port)) as server:
            names = client.recv(256, socket.MSG_PEEK) + self.node.name.encode()
            threading.Thread(target=self.copy, args=(server, client, names), daemon=True).start()
            self.copy(client, server, names)

    def copy(self, source, target, names):
        """`names` contains those of both ends: a peer's first frame has its name."""
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while chunk := source.recv(1 << 16):
                while any(name.encode() in names for name in list(self.isolated)):
                    self.stall_count += 1
                    time.sleep(0.05)
                target.sendall(chunk)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


def publisher(cluster, group, is_over):
    """Publishes 0, 1, 2 and so on, retrying each batch until it is acknowledged."""
    nodes = itertools.cycle(cluster)

    def attempt(first):
        messages = [{"data": [group, first + i], "group": group} for i in range(BATCH)]
        with contextlib.suppress(OSError, http.client.HTTPException):
            return next(nodes).post("/queue/publish", {"topic": f"source-{group}",
                                                       "messages": messages}, timeout=1,
                                    headers={"Idempotency-Key": f"{group}-{first}"}).status == 200
        return False

    count = 0
    while not is_over.wait(0.02):
        wait_until(lambda: attempt(count), 60, "a publish")
        count += BATCH
    return count


def stored(node, topic):
    page = {}
    while not page or "after" in page:
        page = ok(node, "/queue/peek", topic=topic, limit=1000,
                  **({"after": page["after"]} if page else {}))
        yield from (line["message"] for line in page["messages"])


@pytest.mark.slow
def test_no_copy_is_lost_doubled_or_reordered(fresh):
    cluster, isolated = fresh(start=False, flags=["--groups", "3", *SPREAD]), set()
    gates = [Gate(node, isolated) for node in cluster]
    cluster.peers = ",".join(f"{gate.node.name}={gate.address}" for gate in gates)
    for gate in gates:
        gate.node.extra += ["--advertise-peer", gate.address]
    cluster.start()
    node = cluster.wait_ready()["n1"]
    groups = ["ada", "bob", "eve", "joe"]
    for group in groups:
        for to in ("copy-a", "copy-b", "middle"):
            ok(node, "/queue/subscribe", topic=f"source-{group}", to=to)
    ok(node, "/queue/subscribe", topic="middle", to="copy-c")

    def isolate_leader(run):
        isolated.add(run.leader(run.rng.randrange(4)).name)
        run.sleep(2.5, 3.5)
        isolated.clear()
        cluster.wait_ready()

    is_over = threading.Event()
    with ThreadPoolExecutor(len(groups)) as pool:
        counts = {group: pool.submit(publisher, cluster, group, is_over) for group in groups}
        try:
            faults.Run(cluster, int(os.environ.get("RUKUN_SEED", "1"))).repeat(
                soak_seconds(20), faults.kill_leader, isolate_leader,
                faults.pause_leader, faults.kill_all, faults.hand_over)
        finally:
            is_over.set()
    assert sum(gate.stall_count for gate in gates) > 0
    for topic in [f"source-{group}" for group in groups] + ["middle"]:
        drained(node, topic)
    for topic in SUBSCRIBERS:
        copies = list(stored(node, topic))
        for group, count in counts.items():
            assert count.result() >= 10 * BATCH
            assert [n for name, n in copies if name == group] == list(range(count.result()))
    for gate in gates:
        gate.listener.close()
