"""Tokens at http:// and https:// endpoints, in the CLI, Python and Lua."""

import os
import secrets
import ssl
import subprocess
import types

import pytest
from harness.authority import Authority
from harness.paths import BUILD
from harness.rukun_cluster import Cluster, free_ports
from test_tokens import lua, python, tool


@pytest.fixture(scope="module", params=["http", "https"])
def guarded(request, tmp_path_factory):
    folder, token = tmp_path_factory.mktemp("guarded"), f"root.{secrets.token_hex(32)}"
    (folder / "token").write_text(token)
    (folder / "token").chmod(0o600)
    flags = ["--admin-token-file", str(folder / "token"), "--auth-mode", "required"]
    with Cluster(1, flags=flags, start=False) as cluster, pytest.MonkeyPatch.context() as patch:
        node = cluster["n1"]
        if request.param == "https":
            authority = Authority(folder / "ca")
            node.extra = authority.node("n1").flags
            node.context = ssl.create_default_context(cafile=authority.ca)
            patch.setenv("RUKUN_CA", str(authority.ca))
        cluster.start()
        cluster.wait_ready()
        unused = f"127.0.0.1:{free_ports(1)[0]}"
        # The failure of the unreachable endpoint must not replace the cause.
        endpoints = f"{request.param}://{node.http},{request.param}://{unused}"
        yield types.SimpleNamespace(endpoints=endpoints, url=endpoints.split(",")[0], token=token)


@pytest.mark.parametrize("ask", [tool, python, lua])
def test_the_token_is_sent(guarded, ask):
    assert "unauthorized" not in (said := ask(guarded, guarded.token)) and "connect" not in said
    # At the deadline the code would be another one.
    for token, code, cause in (("root.wrong", "unauthorized", "invalid token: it is unknown"),
                               ("", "unauthorized", "authentication required"),
                               ("root.a\r\nb", "invalid", "exactly one token")):
        said = ask(guarded, token)
        assert said.startswith(f"{code}: ") and cause in said, said


def test_snapshot_save(guarded, tmp_path):
    def save(token, *words):
        return subprocess.run(
            [BUILD / "clients" / "cli" / "rukun", "snapshot", "save", tmp_path / "backup", *words],
            env=os.environ | {"RUKUN_TOKEN": token}, capture_output=True, text=True, timeout=60)

    for words in (["--endpoints", guarded.url], ["--http", guarded.url]):
        assert "authentication required" in save("", *words).stderr
        done = save(guarded.token, *words)
        assert done.returncode == 0 or "not supported" in done.stderr.lower(), done
