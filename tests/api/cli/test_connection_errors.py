"""A wrong CA, scheme or token fails at once, and the error names the variable to set."""

import pathlib
import secrets
import signal
import time

import pytest
from harness.authority import Authority
from harness.rukun_cluster import SLOW, Cluster, wait_until
from api.cli.shell import Shell, Terminal

TOKEN = f"root.{secrets.token_hex(32)}"
# The scheme, variables that differ from the working ones, and the variable to be named.
MISTAKES = {
    "no token": ("tls", {"RUKUN_TOKEN": ""}, "RUKUN_TOKEN"),
    "wrong token": ("tls", {"RUKUN_TOKEN": "root.wrong"}, "RUKUN_TOKEN"),
    "no CA": ("tls", {"RUKUN_CA": ""}, "RUKUN_CA"),
    "wrong CA": ("tls", {"RUKUN_CA": "other/ca.pem"}, "RUKUN_CA"),
    "missing CA file": ("tls", {"RUKUN_CA": "missing.pem"}, "RUKUN_CA"),
    "plaintext to a TLS port": ("tcp", {"RUKUN_CA": ""}, "RUKUN_CA"),
}
HTTP_SCHEMES = {"tls": "https", "tcp": "http"}


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """A node with TLS and tokens, the directory of its files, and working variables."""
    directory = tmp_path_factory.mktemp("secured")
    authority = Authority(directory / "ca")
    Authority(directory / "other", "other")
    (directory / "token").write_text(TOKEN)
    (directory / "token").chmod(0o600)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(directory / "token"),
             "--auth-mode", "required"]
    with Cluster(size=1, flags=flags) as nodes:
        variables = {"RUKUN_CA": str(authority.ca), "RUKUN_TOKEN": TOKEN}
        shell = Shell(nodes["n1"].rpc)
        shell.environment |= variables
        wait_until(lambda: shell.run("rukun", "lock", "list").returncode == 0, what="the node")
        yield nodes["n1"], directory, variables


def check_commands(node, scheme, variables, named, directory):
    """One command for each way of connecting: the client library, probes, and a download."""
    http = f"{HTTP_SCHEMES[scheme]}://{node.http}"
    wrong = []
    for endpoint in f"{scheme}://{node.rpc}", http:
        shell = Shell(endpoint)
        shell.environment |= variables
        for line in ("lock list", "doctor", "top --once", "snapshot save backup",
                     f"snapshot save backup --http {http}"):
            began = time.monotonic()
            done = shell.run("rukun", *line.split(), cwd=directory)
            seconds = time.monotonic() - began
            if done.returncode == 0 or named not in done.stdout + done.stderr or seconds > 5 * SLOW:
                wrong.append((endpoint, line, round(seconds), done.stdout + done.stderr))
    assert wrong == []


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_secured_node(secured, mistake):
    node, directory, variables = secured
    scheme, changes, named = MISTAKES[mistake]
    check_commands(node, scheme, variables | changes, named, directory)


def test_tls_to_a_plaintext_port(secured, cluster):
    _, directory, variables = secured
    check_commands(cluster["n1"], "tls", variables, "RUKUN_ENDPOINTS", directory)


def test_a_download_survives_ctrl_z_during_the_handshake(secured):
    node, directory, variables = secured
    url = f"https://{node.http}"
    shell = Shell(url)
    shell.environment |= variables
    node.pause()
    try:
        saving = shell.start("rukun", "snapshot", "save", "resumed", "--http", url, cwd=directory)
        stat = pathlib.Path(f"/proc/{saving.pid}/stat")
        for _ in range(3):
            for state, number in ("S", signal.SIGSTOP), ("T", signal.SIGCONT):
                wait_until(lambda: saving.poll() is not None or f") {state} " in stat.read_text(),
                           what=f"process state {state}")
                saving.send_signal(number)
    finally:
        node.resume()
    _, errors = saving.communicate(timeout=30)
    assert saving.returncode == 0, errors


def test_live_top_does_not_keep_trying(secured):
    node, directory, _ = secured
    terminal = Terminal(Shell(node.rpc), "rukun", "top", RUKUN_CA=str(directory / "other/ca.pem"))
    terminal.wait("rukun: ", timeout=10)
    assert terminal.close() == 69 and "RUKUN_CA" in terminal.text.split("rukun: ")[1]
