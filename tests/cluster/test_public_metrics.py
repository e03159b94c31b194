"""The diagnosis warns if a cluster with tokens serves its metrics to anyone."""

import pytest
from harness.rukun_cluster import Cluster, wait_until

TOKEN = "setup." + "0123456789abcdef" * 4
ADMIN = {"Authorization": f"Bearer {TOKEN}"}


@pytest.mark.parametrize("is_public", [True, False])
def test_public_metrics_are_a_warning(tmp_path, is_public):
    (tmp_path / "token").write_text(TOKEN)
    flags = ["--admin-token-file", str(tmp_path / "token"), "--auth-mode", "required"]
    with Cluster(1, flags + ["--public-metrics", "on"] * is_public) as cluster:
        node = cluster.wait_ready()["n1"]
        wait_until(lambda: node.request("GET", "/health", headers=ADMIN).status == 200)
        assert node.get("/metrics").status == (200 if is_public else 401)
        report = node.request("GET", "/diagnosis?scope=node", headers=ADMIN).data
        levels = [one["level"] for one in report["findings"] if one["check"] == "exposure"]
        assert levels == ["note"] * is_public
