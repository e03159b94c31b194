"""Counts the instructions of pipelined requests, for `instructions` and `regressions`."""

import argparse
import json
import pathlib
import subprocess
import time

from callgrind import Counts, control, read_counts, slow_clocks, start
from harness.rukun_cluster import BUILD, Cluster, Node, wait_until

FLAGS = ["--leader-placement", "together"]


def run_round(load: "subprocess.Popen[str]") -> None:
    assert load.stdout is not None
    print(file=load.stdin, flush=True)
    result = json.loads(load.stdout.readline() or "null")
    if result is None or result["errors"]:
        raise SystemExit(f"instructions: the load failed: {result}")


def wait_applied(leader: Node, node: Node) -> None:
    def applied(of: Node) -> list[int]:
        return [group["applied"] for group in of.raft()["groups"]]

    wanted = applied(leader)
    wait_until(lambda: all(has >= want for has, want in zip(applied(node), wanted)), 120,
               f"{node.name} to catch up")


def measure(program: pathlib.Path, work: str, options: argparse.Namespace,
            directory: pathlib.Path) -> dict[str, Counts]:
    """Returns the counts by role."""
    with Cluster(options.nodes, FLAGS, start=False) as cluster:
        start(cluster, program, directory)
        leader = cluster.leader()
        roles = {"leader": leader} | {"follower": node for node in cluster if node is not leader}
        command = [BUILD / "tests" / "bench" / "bench_load", "--http", leader.http, "--work", work,
                   "--workers", options.workers, "--depth", options.depth, "--request-ids",
                   "--seconds", options.seconds, "--warm", 0, "--paced"]
        with subprocess.Popen([str(part) for part in command], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as load:
            slow_clocks(cluster, time.monotonic_ns())
            control(cluster, "instrumentation", "on")
            run_round(load)
            before = leader.metric("rukun_requests_total")
            control(roles.values(), "zero")
            run_round(load)
            if "follower" in roles:
                wait_applied(leader, roles["follower"])
            control(roles.values(), "dump")
            requests = leader.metric("rukun_requests_total") - before
    return {role: read_counts(directory / f"{node.name}.1", requests)
            for role, node in roles.items()}
