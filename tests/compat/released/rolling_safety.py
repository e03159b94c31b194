"""The new CLI keeps a partly upgraded cluster from losing its majority.

    rolling_safety.py OLD_RUKUND NEW_RUKUND NEW_CLI

One node is upgraded and another one fails. Under the old leader, the CLI decides by itself. Under
the new leader, the node decides, although the other voter sends no health report."""

import os
import signal
import subprocess
import sys

from kit import SLOW, Checks, Cluster, call, wait_until


def main():
    old, new, tool = sys.argv[1:]
    check = Checks()
    with Cluster(old, flags=["--groups", "1"]) as cluster:
        upgraded, kept, failed = cluster.start().nodes

        def expect(code, line):
            done = subprocess.run([tool, "cluster", *line.split()], capture_output=True, text=True,
                                  env=os.environ | {"RUKUN_ENDPOINTS": kept.rpc},
                                  timeout=90 * SLOW)
            check(f"cluster {line} exits with {code}", done.returncode == code, done)

        expect(0, "can-stop n1 --wait 60s")
        upgraded.stop()
        upgraded.start(new)
        expect(0, "can-stop n3 --wait 60s")
        failed.stop(signal.SIGKILL)
        for leader in kept, upgraded:
            check.where = f"{leader.name} leads"
            wait_until(lambda: call(kept.http, "cluster.transfer", to=leader.name)[0] == 200, 30,
                       "the transfer")
            wait_until(lambda: {group["leader"] for node in (kept, upgraded)
                                for group in call(node.http, "cluster.info")[1]["groups"]}
                       == {leader.name}, 30, "both nodes know the leader")
            expect(75, "can-stop n2")
            expect(64, "replace n2")
        expect(0, "replace n3")
        check("the cluster accepts writes", call(kept.http, "cache.put", key="k", value=1)[0] == 200)
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main()
