"""The chart makes nothing public as a side effect, and its notes name what is public."""

import re
import subprocess

import pytest
import yaml
from harness.paths import ROOT
from test_values import container, of_kind

pytestmark = pytest.mark.slow

SECURED = {"tls": {"secret": "own"}, "adminTokenSecret": "admin"}


@pytest.fixture(scope="module")
def notes(programs):
    def printed(values):
        done = subprocess.run([programs / "helm", "install", "rukun", "--dry-run=client",
                               ROOT / "docker/kubernetes/rukun", "--values", "-"], check=True,
                              input=yaml.safe_dump(values), text=True, capture_output=True)
        return done.stdout.split("\nNOTES:\n")[1]
    return printed


def production_values():
    page = (ROOT / "docs/operations/kubernetes.md").read_text()
    return yaml.safe_load(re.search(r"A production example:\n\n```yaml\n(.*?)```", page, re.S)[1])


def has_public_metrics(documents):
    return {"name": "RUKUND_PUBLIC_METRICS", "value": "on"} in container(documents)["env"]


def test_the_production_values_scrape_with_a_token(render, notes):
    documents = render(production_values())
    (scrape,) = of_kind(documents, "ServiceMonitor")["spec"]["endpoints"]
    assert scrape["authorization"] == {"credentials": {"name": "rukun-metrics", "key": "token"}}
    assert not has_public_metrics(documents)
    assert "WARNING" not in notes(production_values())


def test_released_values_are_still_scraped_with_a_warning(render, notes):
    values = SECURED | {"serviceMonitor": {"enabled": True, "tokenSecret": None},
                        "networkPolicy": None}
    assert has_public_metrics(render(values))
    assert "/metrics is public" in notes(values) and "serviceMonitor.tokenSecret" in notes(values)


def test_the_notes_warn_of_a_cluster_without_authentication(notes):
    assert "need no authentication" in notes({}) and "outside" not in notes({})
    assert "outside" in notes({"service": {"type": "LoadBalancer"}})
    assert "WARNING" not in notes(SECURED)


@pytest.mark.parametrize("changes, open_ports", [
    ({}, {7400, 7500}),
    ({"sqs": {"enabled": True, "keySecret": "sqs"}}, {7400, 7500, 7700}),
    ({"networkPolicy": {"enabled": True, "allowClients": False}}, set())])
def test_only_the_nodes_reach_the_peer_port(render, changes, open_ports):
    documents = render(production_values() | changes)
    policy = of_kind(documents, "NetworkPolicy")["spec"]
    nodes = of_kind(documents, "StatefulSet")["spec"]["selector"]
    among_nodes, *others = policy["ingress"]
    assert policy["podSelector"] == nodes and among_nodes["from"] == [{"podSelector": nodes}]
    assert {"port": 7600} in among_nodes["ports"]
    assert {port["port"] for rule in others for port in rule["ports"]} == open_ports
