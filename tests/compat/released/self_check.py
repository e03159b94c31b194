"""Checks that a part cannot pass by accident.

    self_check.py RUKUND"""

import contextlib
import io
import os
import signal
import sys

from breaks import parse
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


def passes(script: str, *breaks: str) -> bool:
    with contextlib.redirect_stdout(io.StringIO()):
        return Runner().run(Part("part", ["sh", "-c", script], dict(os.environ), breaks=breaks))


if __name__ == "__main__":
    check = Checks()
    check.raises("a node that exits", RuntimeError, lose_a_node, False)
    check.raises("a node that exits before its restart", RuntimeError, lose_a_node, True)
    check.raises("a sanitizer report", RuntimeError, report_undefined_behavior)
    check("a part can pass", passes("echo 1 checks, 0 broken"))
    for script in ("true", "echo 0 checks, 0 broken", "echo 2 checks, 1 broken",
                   "echo 1 checks, 0 broken; false"):
        check(f"`{script}` fails", not passes(script))
    two = "echo BROKEN a is 1; echo BROKEN b is 2; echo 5 checks, 2 broken; false"
    check("intended breaks pass", passes(two, "a is", "b is 2"))
    check("another break fails", not passes(two, "a is"))
    check("an intended break that does not occur fails", not passes(two, "a is", "b is", "c is"))
    check("a part that ends early fails", not passes("echo BROKEN a is 1; false", "a is"))
    check("an exception is not an intended break", not passes(
        "echo BROKEN ended by KeyError: a is; echo 5 checks, 1 broken; false", "a is"))
    check.raises("a break of stored data", ValueError, parse, "data/machine-5: a lock # why")
    check.raises("a break without a reason", ValueError, parse, "names/go: rukun.Job")
    check.same("a line of breaks.txt", parse("# Comment\nnames/go: go.txt: a # why"), {"names/go": ["go.txt: a"]})
    check.end()
