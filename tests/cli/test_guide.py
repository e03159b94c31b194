"""The examples of docs/clients/cli.md run, in order, and print what their comments say."""

import pathlib
import re

from harness.rukun_cluster import Cluster, wait_until
from shell import Shell

GUIDE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "clients" / "cli.md"


def test_the_examples_run():
    blocks = re.findall(r"^```sh\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL)
    assert len(blocks) > 5
    with Cluster(size=1) as nodes:
        shell = Shell(nodes.wait_ready()["n1"].rpc)
        wait_until(lambda: shell.run("rukun", "doctor").returncode == 0, what="a healthy node")
        for block in blocks:
            printed = shell.say("bash", "-euo", "pipefail", "-c", block).splitlines()
            assert set(re.findall(r"# prints: (.*)", block)) <= set(printed), block


def test_the_examples_in_the_help_run(shell):
    reference = shell.say("rukun", "man", "--markdown")
    blocks = re.findall(r"^```sh\n(.*?)^```", reference, re.MULTILINE | re.DOTALL)
    assert len(blocks) > 10
    with Cluster(size=1) as nodes:
        own = Shell(nodes.wait_ready()["n1"].rpc)
        for block in blocks:
            own.say("bash", "-euo", "pipefail", "-c", block)
