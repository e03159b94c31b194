"""The CPU time of a node and its Redis servers."""

import pathlib
import time

from harness.rukun_cluster import Cluster


def cpu_us(pids: list[int]) -> float:
    return sum(int(path.read_text().split()[0]) for pid in pids
               for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1000


def total_cpu_us(pids: list[int]) -> float:
    """Includes threads that have ended. clock_getcpuclockid(3) returns these IDs on Linux."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids) * 1e6


def redis_pids(nodes: Cluster) -> list[int]:
    if nodes.redis is None:
        return []
    deployment = nodes.redis.own or nodes.redis.shared
    return [server.process.pid for server in getattr(deployment, "servers", [deployment])]
