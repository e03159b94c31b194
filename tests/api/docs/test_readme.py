"""The examples of the README and of install.md run against a cluster.

tests/deploy/docker runs the Compose section of install.md in Docker."""

import os
import re
import subprocess

import pytest

from harness.authority import Authority
from harness.rukun_cluster import ROOT

README = (ROOT / "README.md").read_text()
INSTALL = (ROOT / "docs/operations/install.md").read_text()
NEEDED = "PYTHONPATH"  # of `./dev env`, which `./dev test` sets


def blocks(heading, language, page=README):
    section = page.split(f"# {heading}\n")[1].split("\n## ")[0]
    return re.findall(rf"```{language}\n(.*?)```", section, re.DOTALL)


@pytest.fixture(scope="module")
def environment(cluster):
    if "bindings/python" not in os.environ.get(NEEDED, ""):
        pytest.skip('eval "$(./dev env)" was not done')
    return os.environ | {"RUKUN_ENDPOINTS": ",".join(node.rpc for node in cluster)}


def run(command, environment, folder, **options):
    done = subprocess.run(command, env=environment, cwd=folder, text=True, timeout=60,
                          capture_output=True, **options)
    assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def test_python(environment, tmp_path):
    (block,) = blocks("Quick start", "python")
    out = run(["/usr/bin/python3", "-c", block], environment, tmp_path)
    assert out == "mail to ada\n"


def test_curl_and_cli(environment, cluster, tmp_path):
    _setup, block = blocks("Quick start", "sh")
    for number, node in enumerate(cluster, 1):
        block = block.replace(f"localhost:740{number}", node.http)
    out = run(["bash", "-ec", block], environment, tmp_path)
    for text in ('"granted":true', '"code":"held"', '"released":true', "one machine at a time",
                 '{"to":"ada"}', "n3"):
        assert text in out, out


def test_clients_of_the_compose_section(environment, fresh, tmp_path):
    """Its CLI, curl and Python lines, and the HTTP guide's, on a node with TLS and a token."""
    token = "root." + os.urandom(32).hex()
    (tmp_path / "admin.token").write_text(token)
    (tmp_path / "admin.token").chmod(0o600)
    authority = Authority(tmp_path / "ca")
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "admin.token")]
    (node,) = fresh(size=1, flags=flags)  # not awaited: the page says that the CLI waits
    start, python = blocks("Run with Docker Compose", "sh", INSTALL)
    clients = start.split("\n}\n")[1] + python.split("\n", 1)[1]
    clients = clients.replace("127.0.0.1:7401", node.http)
    clients = clients.replace(".venv/bin/python", "/usr/bin/python3")
    guide = (ROOT / "docs/clients/http.md").read_text()
    (curl,) = re.findall(r"^curl .*Bearer.*$", guide, re.MULTILINE)
    out = run(["bash", "-ec", clients + curl], environment | {
        "RUKUN_CA": str(authority.ca), "RUKUN_TOKEN": token, "H": f"https://{node.http}",
        "RUKUN_ENDPOINTS": f"tls://{node.rpc}"}, tmp_path)
    assert '"found":true,"value":"hello"' in out and out.endswith('hello\n{"found":false}'), out
