"""A running node follows its cgroup's memory limit."""

import pytest

from harness.cgroups import V1, V2, Cgroup, share
from harness.rukun_cluster import wait_until

MIB = 1 << 20


@pytest.fixture
def start(fresh, tmp_path):
    def started(version, *flags):
        node = fresh(size=1, flags=["--groups", "1", *flags], start=False)["n1"]
        cgroup = Cgroup(tmp_path, node, version)
        cgroup.write(512 * MIB)
        node.start()
        node.cluster.wait_ready()
        return node, cgroup
    return started


def await_log(node, text):
    wait_until(lambda: text in node.log_text(), 60, text)


@pytest.mark.parametrize("version", [V1, V2], ids=["v1", "v2"])
def test_the_default_follows_down_and_up(start, version):
    node, cgroup = start(version)
    cgroup.resize(128 * MIB)
    await_log(node, f"limit={share(128 * MIB)} previous={share(512 * MIB)}")
    await_log(node, "--max-value-bytes is too large")
    cgroup.resize(600 * MIB)
    await_log(node, f"limit={share(600 * MIB)} previous={share(128 * MIB)}")
    assert node.log_text().count("the memory limit has changed") == 2


def test_a_setting_is_capped_while_it_does_not_fit(start):
    node, cgroup = start(V2, "--memory-bytes", str(400 * MIB))
    cgroup.resize(256 * MIB)
    await_log(node, f"configured={400 * MIB} cgroup={256 * MIB}")
    cgroup.resize(cgroup.unlimited, 400 * MIB)


@pytest.mark.full
@pytest.mark.embedded("the entries must be in the node's memory")
def test_writes_are_rejected_until_the_limit_is_raised(start):
    node, cgroup = start(V1)

    def put(key):
        return node.post("/cache/put", {"cache": "kept", "k": str(key), "v": "v" * 500_000})

    settings = {"cache": "kept", "policy": "none", "bytes_max": 1024 * MIB}
    assert node.post("/cache/configure", settings).status == 200
    assert all(put(key).status == 200 for key in range(120))
    cgroup.resize(64 * MIB)
    rejected = put("more")
    assert rejected.status == 507 and f"--memory-bytes={share(64 * MIB)}" in str(rejected.data)
    assert node.post("/cache/get", {"cache": "kept", "k": "0"}).status == 200
    cgroup.resize(512 * MIB)
    wait_until(lambda: put("more").status == 200, 60, "writes are accepted")
