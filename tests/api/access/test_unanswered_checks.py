"""A check of a secret that cannot be completed accepts nothing."""

import os
import pathlib
import subprocess

from harness.rukun_cluster import Cluster, RpcError, wait_until
from api.access.tenants import Tenant
from api.access.test_rights import bearer, guard

OLD, NEW = "root." + "a" * 40, "root." + "b" * 40


def status(node, token):
    return node.post("/token/list", {}, headers=bearer(token)).status


def code(rpc, operation, /, **fields):
    try:
        rpc.call(operation, **fields)
    except RpcError as error:
        return error.code
    return "ok"


def test_a_hash_that_fails_matches_nothing(tmp_path):
    library, switch = tmp_path / "failing_hash.so", tmp_path / "fail"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library,
                    pathlib.Path(__file__).with_name("failing_hash.c")], check=True)
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        node.prefix = ["env", f"LD_PRELOAD={library}", "ASAN_OPTIONS=verify_asan_link_order=0",
                       f"RUKUN_FAIL_HASH={switch}"]
        cluster.start()
        tenant = Tenant(guard(cluster.wait_ready()), "* shop/", door="rpc")
        root = node.connect(token=cluster.root)
        switch.touch()
        assert status(node, "root.wrong") == status(node, cluster.root) == 503
        assert code(root, "token.create", name="new", role="app") != "ok"
        assert code(tenant.rpc, "lock.acquire", resource="shop/r", owner="o") != "ok"
        assert code(tenant.rpc, "cache.put", key="shop/k", value=1, client="c", seq=1) != "ok"
        switch.unlink()
        assert (status(node, "root.wrong"), status(node, cluster.root)) == (401, 200)
        assert code(root, "token.create", name="new", role="app") == "ok"
        assert code(tenant.rpc, "lock.acquire", resource="shop/r", owner="o") == "ok"
        assert code(tenant.rpc, "cache.put", key="shop/k", value=1, client="c", seq=1) == "ok"


def test_a_token_file_that_keeps_its_size_and_time_is_reloaded(tmp_path):
    def write(token):
        path.write_text(token)
        os.utime(path, (1, 1))

    path = tmp_path / "token"
    write(OLD)
    with Cluster(1, flags=["--admin-token-file", str(path)]) as cluster:
        node = cluster.wait_ready()["n1"]
        assert status(node, OLD) == 200
        write(NEW)
        wait_until(lambda: status(node, OLD) == 401, what="the old token is rejected")
        assert status(node, NEW) == 200
