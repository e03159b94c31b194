"""The diagnosis warns if a cluster with tokens serves its metrics to anyone."""

import os
import re
import subprocess

import pytest
from harness.rukun_cluster import BUILD, ROOT, Cluster, wait_until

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


def test_the_kubernetes_page_creates_a_token_that_can_scrape(tmp_path):
    """kubectl is a function that runs the CLI here, and prints the Secret's value."""
    page = (ROOT / "docs/operations/kubernetes.md").read_text().split("## Monitoring")[1]
    kubectl = 'kubectl() { if [ $1 = exec ]; then "${@:4}"; else echo "${5#*token=}"; fi; }\n'
    (tmp_path / "token").write_text(TOKEN)
    with Cluster(1, ["--admin-token-file", str(tmp_path / "token")]) as cluster:
        node = cluster.wait_ready()["n1"]
        printed = subprocess.check_output(
            ["bash", "-ec", kubectl + re.search(r"```sh\n(.*?)```", page, re.S)[1]], text=True,
            env=os.environ | {"PATH": f"{BUILD / 'clients/cli'}:{os.environ['PATH']}",
                              "RUKUN_ENDPOINTS": node.rpc,
                              "RUKUN_TOKEN_FILE": str(tmp_path / "token")})
        scraper = {"Authorization": f"Bearer {printed.split()[-1]}"}
        assert node.request("GET", "/metrics", headers=scraper).status == 200
        assert node.post("/queue/list", {}, headers=scraper).status == 403
