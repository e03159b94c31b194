"""A node reports readiness to systemd, and survives SIGHUP, SIGUSR1 and SIGUSR2.

    python3 -m 39b9cda1.signals RUKUND"""

import signal
import socket
import sys
import time

from kit import SLOW, Checks, Cluster, done

check = Checks()


def signals(rukund: str) -> None:
    with Cluster(rukund, size=1) as cluster, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        node, cluster.environment["NOTIFY_SOCKET"] = cluster.nodes[0], f"{cluster.folder}/notify"
        manager.bind(cluster.environment["NOTIFY_SOCKET"])
        manager.settimeout(30 * SLOW)
        cluster.start()
        check("a unit with Type=notify starts",
              any(b"READY=1" in manager.recv(4096) for _ in range(100)))
        for number in signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2:
            node.process.send_signal(number)
            time.sleep(0.3)
            check(f"it serves after {number.name}", done(node.http, "cache.put", key="k", value=1))
        check.same("it still stops", node.stop(), 0)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    check.part(signals, sys.argv[1])
    check.end()
