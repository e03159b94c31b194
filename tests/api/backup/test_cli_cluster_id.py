"""With --cluster or RUKUN_CLUSTER, the CLI uses no other cluster."""

import pathlib
from collections.abc import Callable

import pytest

from harness.rukun_cluster import Cluster
from api.backup.test_backup import rukun


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_commands_check_the_cluster_id(fresh: Callable[..., Cluster], tmp_path: pathlib.Path,
                                       monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = fresh(size=1, flags=["--groups", "1"]).wait_ready()
    own = cluster["n1"].map()["cluster"]
    save = ["snapshot", "save", tmp_path / "backup", "--http", cluster["n1"].http]
    monkeypatch.setenv("RUKUN_CLUSTER", "0" * 32)
    assert "does not match RUKUN_CLUSTER" in rukun(*save, code=69)
    assert "different cluster" in rukun("doctor", cluster=cluster, code=1)
    assert own in rukun("cluster", "info", "--cluster", own, cluster=cluster)
    rukun(*save, "--cluster", own)
    assert "hex digits" in rukun("queue", "list", "--cluster", "prod", cluster=cluster, code=64)
