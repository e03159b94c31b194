"""A token that is typed in the wrong place is not logged, audited, stored or printed."""

import hashlib
import os
import subprocess

import pytest
from harness.rukun_cluster import BUILD, RUKUND, Cluster, RpcError, wait_until
from api.access.test_rights import FLAGS, NAMED, admin, bearer, guard, make_token

RUKUN = BUILD / "clients" / "cli" / "rukun"


@pytest.fixture(scope="module")
def cluster():
    with Cluster(1, flags=[*FLAGS, "--log-level", "debug"]) as nodes:
        yield guard(nodes.wait_ready())


def import_token(cluster, token):
    admin(cluster, "token.create", name=token.split(".")[0], role="app",
          hash=hashlib.sha256(token.encode()).hexdigest())
    return token


def published(cluster):
    """All that the node shows to operators."""
    node = cluster["n1"]
    admin(cluster, "queue.pause", topic="last")
    wait_until(lambda: admin(cluster, "audit.list")["notes"][0]["name"] == "last", what="audit")
    lists = [admin(cluster, name, limit=1000).body.decode()
             for name in ("audit.list", "token.list", "role.list")]
    metrics = node.request("GET", "/metrics", headers=bearer(cluster.root)).body.decode()
    return "\n".join([node.log_text(), metrics, *lists])


@pytest.mark.parametrize("form", ["generated", "imported"])
def test_in_any_field(cluster, form):
    node, root = cluster["n1"], bearer(cluster.root)
    token = make_token(cluster, "g", "app") if form == "generated" else \
        import_token(cluster, "i.Correct-Horse_Battery")
    secret = token.split(".")[1]
    requests = [("token.create", {"name": token, "role": "app"}),
                ("token.create", {"name": "x", "role": token}),
                ("token.create", {"name": "x", "role": "app", "hash": token}),
                ("token.rotate", {"name": token}), ("token.revoke", {"name": token}),
                ("role.set", {"name": token, "rules": ["*"]}),
                ("role.set", {"name": "x", "rules": ["lock.* " + token]}),
                ("role.delete", {"name": token})]
    for operation, fields in requests:
        answer = node.post("/" + operation.replace(".", "/"), fields, headers=root)
        assert answer.status == 400 and secret.encode() not in answer.body, (operation, answer)
    for path in node.data.rglob("*"):
        assert not path.is_file() or secret.encode() not in path.read_bytes(), path

    admin(cluster, "role.set", name="narrow", rules=["* narrow/"])
    narrow = bearer(make_token(cluster, "narrow-" + form, "narrow"))
    for operation, fields in NAMED.items():
        path = "/" + operation.replace(".", "/")
        node.post(path, fields(token), headers={**root, "User-Agent": token})
        assert secret.encode() not in node.post(path, fields(token), headers=narrow).body
    node.post("/cluster/promote", {"name": token}, headers=root)
    assert secret not in published(cluster)


def test_in_a_request_that_is_malformed(cluster):
    node, root = cluster["n1"], bearer(cluster.root)
    token = "malformed.p2vohggoetmdham76a7ms2bw6tjajk4ecyhsk3xq5rzuilnfd2wa"
    part = token.split(".")[1][:16]  # errors cut long values short
    answers = [node.request("GET", "/" + token, headers=root),
               node.request("GET", f"/events?{token}=1", headers=root),
               node.request("GET", f"/events?cache=c&position={token}", headers=root),
               node.post("/lock/list", {token: 1}, headers=root),
               node.post("/lock/acquire", {"resource": "r", "owner": "o", "mode": token},
                         headers=root),
               *[node.post("/lock/list", {}, headers={**root, name: token})
                 for name in ("Rukun-Position", "Rukun-Deadline-Ms", "Rukun-Forward",
                              "Content-Type", "Content-Encoding")]]
    for answer in answers:
        assert answer.status >= 400 and part.encode() not in answer.body, answer
    with node.connect(token=cluster.root) as rpc, pytest.raises(RpcError) as caught:
        rpc.call(token)
    assert part not in str(caught.value.problem)
    assert part not in published(cluster)


def test_on_a_command_line(cluster, tmp_path):
    token = make_token(cluster, "typed", "app")
    own = import_token(cluster, "own.Staple-Battery_Horse")
    environment = {**os.environ, "RUKUN_ENDPOINTS": cluster["n1"].rpc, "RUKUN_TOKEN": own}
    commands = [[RUKUN, token], [RUKUN, own], [RUKUN, "token", token], [RUKUN, "--" + token],
                [RUKUN, "token", "revoke", token], [RUKUN, "token", "list", "--limit", token],
                [RUKUN, "token", "create", "x", "--role", "app", "--expires", token],
                [RUKUN, "snapshot", "verify", token], [RUKUN, "call", token, "{}"],
                [RUKUND, "--" + token], [RUKUND, "--groups", token], [RUKUND, "verify", token],
                [RUKUND, "--data", tmp_path, "--admin-token-file", token, "--check-config"]]
    for command in commands:
        done = subprocess.run(command, env=environment if command[0] == RUKUN else {},
                              cwd=tmp_path, capture_output=True, text=True, timeout=60)
        output = done.stdout + done.stderr
        assert output, command
        for secret in token, own:
            assert secret.split(".")[1][:16] not in output, (command, output)
