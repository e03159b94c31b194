"""Checks that a part cannot pass by accident.

    self_check.py RUKUND"""

import contextlib
import io
import os
import signal
import sys

from kit import Checks, Cluster
from parts import Part, Runner


def lose_a_node(is_restarted: bool) -> None:
    with Cluster(sys.argv[1], size=1) as cluster:
        node = cluster.start().nodes[0]
        node.process.kill()
        node.process.wait()
        if is_restarted:
            node.stop(signal.SIGKILL)
            cluster.start()


def report_undefined_behavior() -> None:
    with Cluster(sys.argv[1], size=1) as cluster:
        cluster.nodes[0].log.write_text("a.c:1:2: runtime error: signed integer overflow\n")


def passes(script: str) -> bool:
    with contextlib.redirect_stdout(io.StringIO()):
        return Runner().run(Part("part", ["sh", "-c", script], dict(os.environ)))


if __name__ == "__main__":
    check = Checks()
    check.raises("a node that exits", RuntimeError, lose_a_node, False)
    check.raises("a node that exits before its restart", RuntimeError, lose_a_node, True)
    check.raises("a sanitizer report", RuntimeError, report_undefined_behavior)
    check("a part can pass", passes("echo 1 checks, 0 broken"))
    for script in ("true", "echo 0 checks, 0 broken", "echo 2 checks, 1 broken",
                   "echo 1 checks, 0 broken; false"):
        check(f"`{script}` fails", not passes(script))
    check.end()
