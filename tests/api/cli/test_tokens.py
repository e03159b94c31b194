"""rukun token and rukun role, with what people type."""

import json
import time

import pytest
from harness.rukun_cluster import Cluster
from api.cli.shell import Shell


@pytest.fixture
def shell():
    """Of a cluster of its own: from the first token on all calls need one."""
    with Cluster(size=1) as cluster:
        made = Shell(cluster.wait_ready()["n1"].rpc)
        yield made
        made.close()


def test_life_of_a_token(shell):
    root, name = shell.name(), shell.name()
    made = shell.run("rukun", "token", "create", root, "--role", "admin")
    assert made.returncode == 0, made.stderr
    shell.environment["RUKUN_TOKEN"] = f"Bearer {made.stdout}"
    for words in (["token", "list"], ["doctor"]):
        done = shell.run("rukun", *words)
        assert "RUKUN_TOKEN must contain exactly one token" in done.stdout + done.stderr, done
    shell.environment["RUKUN_TOKEN"] = f" {made.stdout.strip()}\r\n"
    for typed in ("90", "3 months", "soon"):
        done = shell.run("rukun", "token", "create", name, "--role", "app", "--expires", typed)
        assert done.returncode == 64 and "90d" in done.stderr, typed
    done = shell.run("rukun", "token", "create", name, "--role", "app", "--expires", "2 weeks",
                     "--limits", "calls = 500, in-flight=20")
    assert done.returncode == 0, done.stderr
    listed = shell.run("rukun", "token", "list", "-o", "json", "--prefix", name)
    (line,) = json.loads(listed.stdout)["tokens"]
    assert 13 < (line["expires_at"] / 1000 - time.time()) / 86400 < 15, line
    done = shell.run("rukun", "token", "rotate", name, "--keep", "1")
    assert done.returncode == 64 and "invalid value for --keep" in done.stderr
    done = shell.run("rukun", "role", "set", name, "queue.publish mail/*")
    assert done.returncode != 0 and "without *" in done.stderr
    assert shell.run("rukun", "token", "revoke", name).returncode == 0
