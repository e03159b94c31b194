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


def test_metrics_are_public_only_by_name(template, render, notes):
    values = SECURED | {"serviceMonitor": {"enabled": True, "tokenSecret": None},
                        "networkPolicy": None}
    assert "serviceMonitor.tokenSecret" in template(yaml.safe_dump(values)).stderr
    values["settings"] = {"public-metrics": True}
    assert has_public_metrics(render(values)) and "/metrics is public" in notes(values)


@pytest.mark.parametrize("values", ["{}", "adminTokenSecret: admin",
                                    "{tls: {secret: own}, settings: {tls: 'off'}}"])
def test_plaintext_is_a_choice(template, values):
    done = template(values, is_open=False)
    assert done.returncode != 0 and "settings.insecure: true" in done.stderr


def test_browsers_may_use_the_hosts_of_the_routes(render):
    values = {"settings": {"allowed-hosts": "own.test"},
              "ingress": {"enabled": True, "hosts": [{"host": "a.test"}]},
              "httpRoute": {"enabled": True, "hostnames": ["b.test"],
                            "parentRefs": [{"name": "g"}]}}
    allowed = {"name": "RUKUND_ALLOWED_HOSTS", "value": "own.test,a.test,b.test"}
    assert allowed in container(render(values))["env"]


def test_the_notes_warn_of_a_cluster_without_authentication(notes):
    values = {"settings": {"insecure": True}}
    assert "need no authentication" in notes(values) and "outside" not in notes(values)
    assert "outside" in notes(values | {"service": {"type": "LoadBalancer"}})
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
