"""The arm64 build of `deploy/platforms` under qemu-user, together with this machine's build."""

import os
import subprocess

import pytest

from harness import faults
from harness.paths import ROOT
from harness.rukun_cluster import SPREAD, Cluster, wait_until

pytestmark = pytest.mark.slow

ARM64 = ROOT / "build/test-arm64"
QEMU = ["qemu-aarch64", "-L", str(ROOT / "build/sysroot-arm64")]


def use_arm64(node, is_arm64=True):
    node.prefix = QEMU if is_arm64 else []
    node.program = ARM64 / "server/rukund/rukund" if is_arm64 else None


def cli(node, *words):
    return subprocess.run([*QEMU, ARM64 / "clients/cli/rukun", *words], check=True, timeout=120,
                          env=os.environ | {"RUKUN_ENDPOINTS": node.rpc}, stdout=subprocess.PIPE,
                          text=True).stdout


def test_crc32c_uses_the_instructions():
    """The unit test compares them with the portable code. qemu logs the code that it runs."""
    log = subprocess.run([*QEMU, "-d", "in_asm", ARM64 / "tests/unit/base/test_base_crc32c"],
                         check=True, capture_output=True, text=True).stderr
    assert "crc32cx" in log and "crc32cb" in log


def test_a_mixed_cluster_keeps_its_guarantees_when_leaders_are_killed():
    with Cluster(flags=[*SPREAD, "--groups", "3"], start=False) as cluster:
        for node in cluster.nodes[1:]:
            use_arm64(node)
        cluster.start()
        cluster.wait_ready(timeout=120)
        with faults.Run(cluster) as run:
            run.repeat(15, faults.kill_leader, faults.kill_one).finish()


@pytest.mark.parametrize("is_arm64", [False, True], ids=["x86-64", "arm64"])
def test_an_error_does_not_repeat_high_bytes(is_arm64):
    """A byte above 127 is negative in a char on x86-64, and positive on arm64."""
    with Cluster(size=1, flags=["--groups", "1"], start=False) as cluster:
        use_arm64(cluster["n1"], is_arm64)
        cluster.start()
        cluster.wait_ready(timeout=120)
        answer = cluster["n1"].post("/queue/stats?a%C3%A9=1", {"topic": "t"})
    assert answer["field"] == "a??", answer


@pytest.mark.parametrize("is_writer_arm64", [False, True], ids=["to arm64", "from arm64"])
def test_a_data_directory_moves_to_the_other_architecture(is_writer_arm64):
    values = {f"clé-{number}-鍵": "é" * 20 * number for number in range(100)}
    with Cluster(size=1, flags=["--groups", "2", "--snapshot-threshold-bytes", "64Ki"],
                 start=False) as cluster:
        node = cluster["n1"]
        use_arm64(node, is_writer_arm64)
        cluster.start()
        cluster.wait_ready(timeout=120)
        for key, value in values.items():
            assert node.post("/cache/put", {"key": key, "value": value}).status == 200
        wait_until(lambda: node.metric("rukun_snapshots_total") > 0, 60, "a snapshot")
        cli(node, "queue", "publish", "tâches", "é")
        node.kill()
        use_arm64(node, not is_writer_arm64)
        node.start()
        cluster.wait_ready(timeout=120)
        entries = node.post("/cache/get", {"keys": list(values)})["entries"]
        assert {entry["key"]: entry["value"] for entry in entries} == values
        assert cli(node, "queue", "run", "tâches", "--limit", "1", "--", "cat").strip() == '"é"'
