"""The CPU time of a node and its Redis servers."""

import pathlib

from harness.rukun_cluster import Cluster


def cpu_us(pids: list[int]) -> float:
    return sum(int(path.read_text().split()[0]) for pid in pids
               for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1000


def redis_pids(nodes: Cluster) -> list[int]:
    if nodes.redis is None:
        return []
    deployment = nodes.redis.own or nodes.redis.shared
    return [server.process.pid for server in getattr(deployment, "servers", [deployment])]
