"""A node serves while nobody reads its log, and stops although its disk hangs."""

import json
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Callable

import pytest

from harness.paths import ROOT
from harness.rukun_cluster import Cluster, wait_until
from harness.slow_disk import HANGS_MS, SlowDisks

DROPS = "rukun_log_dropped_lines_total"


@pytest.mark.full
@pytest.mark.parametrize("resumes", [pytest.param(False, marks=pytest.mark.slow), True])
def test_a_blocked_log_delays_no_request(
        fresh: Callable[..., Cluster], tmp_path: pathlib.Path, resumes: bool) -> None:
    cluster = fresh(size=1, start=False,
                    flags=["--groups", "1", "--log-format", "json", "--log-level", "debug"])
    node, path = cluster["n1"], tmp_path / "pipe"
    os.mkfifo(path)
    node.prefix = ["sh", "-c", 'exec "$@" 2>"$0"', str(path)]
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as pipe:
        cluster.start()
        cluster.wait_ready()
        text = bytearray()

        def log_lines(count: int) -> None:
            for _ in range(count):
                assert node.post("/cache/put", {"key": "k" * 200, "value": 1}).status == 200

        def overflows() -> bool:
            log_lines(200)
            return node.metric(DROPS) > 0

        def reports_all_drops() -> bool:
            log_lines(1)
            text.extend(pipe.read() or b"")
            lines = map(json.loads, text.split(b"\n")[:-1])
            return sum(line.get("dropped_lines", 0) for line in lines) == node.metric(DROPS)

        wait_until(overflows, 120)
        if resumes:
            wait_until(reports_all_drops)
        assert node.stop() == 0


def test_the_last_lines_outlast_a_stalled_log_thread(
        fresh: Callable[..., Cluster], tmp_path: pathlib.Path) -> None:
    cluster = fresh(size=1, start=False, flags=["--groups", "1"])
    node, path = cluster["n1"], tmp_path / "pipe"
    os.mkfifo(path)
    node.prefix = ["sh", "-c", 'exec "$@" 2>"$0"', str(path)]
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as pipe:
        cluster.start()
        cluster.wait_ready()
        (thread,) = (task for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
                     if (task / "comm").read_text().strip().endswith("log"))
        with subprocess.Popen([sys.executable, "-c", "from harness.pauses import pause; "
                               f"pause([{thread.name}], 5)"], cwd=ROOT / "tests/support") as pauser:
            wait_until(lambda: "tracing stop" in (thread / "status").read_text()
                       or pauser.poll() is not None)
            if pauser.poll() is not None:
                pytest.skip("ptrace is not permitted")
            assert node.stop() == 0
        assert b"msg=stopp" in pipe.read()


@pytest.mark.parametrize("is_repeated", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_node_with_a_hung_disk_stops(fresh: Callable[..., Cluster], is_repeated: bool) -> None:
    cluster = fresh(size=1, flags=["--groups", "1"], start=False)
    disks = SlowDisks(cluster)
    cluster.start()
    (node,) = cluster.wait_ready()
    disks.delay(node, HANGS_MS)
    write = node.post("/quota/set", {"prefix": "a/", "bytes_max": 1 << 20},
                      headers={"Rukun-Deadline-Ms": "500"})
    assert write.status >= 500
    if is_repeated:
        node.process.send_signal(signal.SIGINT)
    assert node.stop() == 0
    assert "the shutdown timed out" in node.log_text()
