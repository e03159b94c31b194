"""Data that 2f6f8116 once opened with a fast clock follows the right one after an upgrade.

    stopped_clock.py OLD_RUKUND NEW_RUKUND"""

import pathlib
import struct
import subprocess
import sys
import time

from kit import Checks, Cluster, served, wait_until

HOUR_MS = 3600_000
SOURCE = pathlib.Path(__file__).resolve().parents[2] / "support/harness/clock.c"


def start_once_with_a_fast_clock(cluster):
    library, file = cluster.folder / "clock.so", cluster.folder / "clock"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", SOURCE, "-o", library], check=True)
    file.write_bytes(struct.pack("q", 7200))
    usual = cluster.environment
    cluster.environment = usual | {"LD_PRELOAD": str(library), "RUKUN_CLOCK_FILE": str(file)}
    first = cluster.start().nodes[0]
    wait_until(lambda: served(first, "queue.subscribe", topic="a", to="b")[0] == 200, 30,
               "the newest state machine version")
    served(first, "queue.publish", topic="later", data="first")
    for node in cluster.nodes:
        node.stop()
    cluster.environment = usual


def next_at(node):
    return served(node, "schedule.list")[1]["schedules"][0].get("next_at")


def main():
    old, new = (pathlib.Path(program).resolve() for program in sys.argv[1:])
    check = Checks()
    with Cluster(old) as cluster:
        start_once_with_a_fast_clock(cluster)
        first = cluster.start().nodes[0]
        at = int(time.time()) * 1000 + HOUR_MS
        cron = time.strftime("%S %M %H * * *", time.gmtime(at / 1000))
        served(first, "schedule.set", name="daily", topic="t", data=1, cron=cron)
        check.same("the old release skips today's firing", next_at(first), at + 24 * HOUR_MS)

        cluster.upgrade_with_a_stop(new)
        wait_until(lambda: next_at(first) == at, 30, "the schedule is planned for today")

        def is_delayed():
            served(first, "queue.publish", topic="later", data=1, deliver_at=at)
            return served(first, "queue.stats", topic="later")[1]["delayed"]

        wait_until(is_delayed, 30, "deliver_at follows the clock")
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main()
