"""Measures a worker that drains a backlog, for the benchmarks of workers."""

import contextlib
import os
import pathlib
import select
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from harness.paths import BUILD
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster
from worker_apps import WARM_UP

_PATIENCE_SECONDS = 120


class Servers(NamedTuple):
    url: str
    pids: list[int]


class Result(NamedTuple):
    """The CPU times are microseconds per job."""

    rate: float
    worker_us: float
    servers_us: float


def median(results: Sequence[Result]) -> Result:
    return Result(*map(statistics.median, zip(*results)))


@contextlib.contextmanager
def start(nodes: int, fsync: str = "", build: pathlib.Path = BUILD) -> Iterator[Servers]:
    """With `fsync`, a Redis with that `appendfsync` stores the jobs."""
    with contextlib.ExitStack() as stack:
        url, pids, flags = "", [], []
        if fsync:
            redis = stack.enter_context(Redis(aof=True, appendfsync=fsync))
            url, pids = f"redis://127.0.0.1:{redis.port}", [redis.process.pid]
            flags = ["--engine", "redis", "--redis-url", url]
        if nodes:
            cluster = stack.enter_context(Cluster(nodes, flags, start=False))
            for node in cluster:
                node.program = build / "server/rukund/rukund"
            cluster.start()
            url = ",".join(node.rpc for node in cluster.wait_ready())
            pids += [node.process.pid for node in cluster]
        yield Servers(url, pids)


def _cpu_seconds(pids: list[int]) -> float:
    """Reads the clocks that clock_getcpuclockid(3) returns, which cover all threads."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def _group_of(leader: int) -> list[int]:
    pids = []
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(ProcessLookupError):
            pids += [pid] if os.getpgid(pid) == leader else []
    return pids


def drain(servers: Servers, system: str, jobs: int, *, topics: int = 1, order: str = "round_robin",
          build: pathlib.Path = BUILD, python: str = sys.executable) -> Result:
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("RUKUN_", "LD_LIBRARY_PATH"))}
    environment |= {"URL": servers.url, "PYTHONPATH": str(build / "bindings/python"),
                    "C_WORKER": str(build / "tests/bench/bench_worker"),
                    "ORDER": order, "PYTHONWARNINGS": "ignore"}
    program = [python, "-B", str(pathlib.Path(__file__).with_name("worker_apps.py"))]
    subprocess.run([*program, "fill", system, str(topics), str(jobs)], env=environment, check=True)
    samples = []
    with subprocess.Popen([*program, "work", system, str(topics)], env=environment, bufsize=0,
                          stdout=subprocess.PIPE, start_new_session=True) as worker:
        assert worker.stdout is not None
        try:
            for _ in range(2):
                assert select.select([worker.stdout], [], [], _PATIENCE_SECONDS)[0], "no progress"
                assert worker.stdout.readline() == b"mark\n", f"the worker of {system} has failed"
                samples.append((time.monotonic(), _cpu_seconds(servers.pids),
                                _cpu_seconds(_group_of(worker.pid))))
        finally:
            os.killpg(worker.pid, signal.SIGKILL)
    count = jobs - jobs // WARM_UP
    seconds, servers_cpu, worker_cpu = ((after - before) / count for before, after in zip(*samples))
    return Result(1 / seconds, worker_cpu * 1e6, servers_cpu * 1e6)
