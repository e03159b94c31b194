"""What a client is told that has no right: the same in the tool (C), Python and Lua, and soon."""

import os
import subprocess

import pytest
import rukun
from harness.hangs import NEVER, must_return
from harness.paths import BUILD
from harness.rukun_cluster import Cluster, wait_until

LUA = """
local rukun = require "rukun"
local client, message, code = rukun.connect{endpoints = arg[1], token = arg[2], deadline = 600}
if client then
    local done
    done, message, code = client:call("token.list", {})
    client:close()
end
print(code, message)
"""


@pytest.fixture(scope="module")
def guarded():
    with Cluster() as cluster:
        cluster.wait_ready()
        cluster.endpoints = ",".join(node.rpc for node in cluster)

        def first():
            answer = cluster["n1"].post("/token/create", {"name": "root", "role": "admin"})
            return answer if answer.status != 503 else None
        cluster.root = wait_until(first, what="the first token")["token"]
        with rukun.Client(cluster.endpoints, token=cluster.root) as admin:
            cluster.app = admin.call("token.create", name="app", role="app")["token"]
        yield cluster


def login_failures(cluster):
    headers = {"Authorization": f"Bearer {cluster.root}"}
    return sum(int(line.split()[1]) for node in cluster
               for line in node.request("GET", "/metrics", headers=headers).body.splitlines()
               if line.startswith(b"rukun_login_failures_total"))


def tool(cluster, token):
    done = subprocess.run(
        [BUILD / "clients" / "cli" / "rukun", "token", "list", "--endpoints", cluster.endpoints],
        env={**os.environ, "RUKUN_TOKEN": token}, capture_output=True, text=True, timeout=20)
    return done.stderr.removeprefix("rukun: ").strip()


def python(cluster, token):
    try:
        with rukun.Client(cluster.endpoints, token=token, deadline=NEVER) as client:
            client.call("token.list")
            return "ok"
    except rukun.Error as error:
        return f"{error.code}: {error}"


def lua(cluster, token):
    library = BUILD / "bindings" / "lua"
    env = {**os.environ, "LUA_PATH": f"{library}/?.lua;{library}/?/init.lua;;",
           "LUA_CPATH": f"{library}/?.so;;"}
    done = subprocess.run(["lua5.4", "-", cluster.endpoints, token], input=LUA, env=env,
                          capture_output=True, text=True, timeout=20)
    code, _, message = done.stdout.strip().partition("\t")
    return f"{code}: {message}{done.stderr}"


@pytest.mark.parametrize("ask", [tool, python, lua])
def test_the_same_words(guarded, ask):
    before = login_failures(guarded)
    wrong = must_return(ask, guarded, "root.wrong")
    assert 1 <= login_failures(guarded) - before <= len(guarded.nodes), "the client kept trying"
    assert wrong.startswith("unauthorized: ") and "invalid token: it is unknown" in wrong
    missing = must_return(ask, guarded, "")
    assert missing.startswith("unauthorized: ") and "authentication required" in missing
    denied = must_return(ask, guarded, guarded.app)
    assert denied == ('forbidden: token app has the role app, which lacks the rule '
                      '"token.list"; add the rule or use another token')


def test_a_revoked_token_is_told_soon(guarded):
    """Calls that wait for a node are over, too."""
    with rukun.Client(guarded.endpoints, token=guarded.root) as admin:
        token = admin.call("token.create", name="short", role="app")["token"]
        client = rukun.Client(guarded.endpoints, token=token, deadline=NEVER)
        client.cache().put("a", 1)
        admin.call("token.revoke", name="short")
        with pytest.raises(rukun.Unauthorized):
            # Each node learns of the revocation by itself.
            wait_until(lambda: must_return(client.cache().get, "a") != 1, what="a rejection")
        client.close()
