"""Renders the chart with Helm."""

import subprocess

import pytest
import tools
import yaml
from harness.paths import ROOT

pytest.register_assert_rewrite("kube")


@pytest.fixture(scope="session")
def programs():
    return tools.find()


@pytest.fixture(scope="session")
def template(programs):
    """A function from values, as YAML text, to the finished process. Values that name no
    certificate get `insecure`, unless the call has `is_open=False`."""
    def run(text, release="rukun", namespace="default", is_open=True):
        tls = (yaml.safe_load(text) or {}).get("tls") or {}
        is_open &= not (tls.get("secret") or tls.get("issuer") or "insecure" in text)
        return subprocess.run([programs / "helm", "template", release,
                               ROOT / "docker/kubernetes/rukun", "--namespace", namespace,
                               "--values", "-", *["--set=settings.insecure=true"] * is_open],
                              input=text, text=True, capture_output=True)
    return run


@pytest.fixture(scope="session")
def render(template):
    """A function from values, as a dict or as YAML text, to the documents."""
    def rendered(values, **names):
        done = template(values if isinstance(values, str) else yaml.safe_dump(values), **names)
        assert done.returncode == 0, done.stderr
        return [one for one in yaml.safe_load_all(done.stdout) if one]
    return rendered
