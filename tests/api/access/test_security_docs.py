"""Runs the shell examples of the access control and monitoring pages."""

import os
import re
import subprocess

from harness.rukun_cluster import BUILD, ROOT, wait_until

# A line that the page marks with "# fails: CODE" must fail with that error code.
FAILS = re.compile(r"^(.*?) +# fails: (\w+)$", re.MULTILINE)


def examples(page):
    text = (ROOT / "docs/operations" / page).read_text()
    return re.findall(r"```sh\n(.*?)```", text, re.DOTALL)


def run(script, node, directory):
    script = FAILS.sub(r"if \1 2>error; then exit 1; fi; grep -q \2 error", script)
    environment = os.environ | {"PATH": f"{BUILD / 'clients/cli'}:{os.environ['PATH']}",
                                "RUKUN_ENDPOINTS": node.rpc}
    done = subprocess.run(["bash", "-euc", script], cwd=directory, env=environment, check=False,
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done
    return done.stdout


def bearer(file):
    return {"Authorization": f"Bearer {file.read_text().strip()}"}


def test_access_control(fresh, tmp_path):
    (tmp_path / "sqs.key").write_text("0123456789abcdef" * 4)
    node = fresh(size=1, flags=["--sqs-key-file", str(tmp_path / "sqs.key")]).wait_ready()["n1"]
    assert node.post("/queue/publish", {"topic": "shop/orders", "data": 1}).status == 200
    output = run("".join(examples("access-control.md")), node, tmp_path)
    assert "billing/invoices" in output and "shop/orders" not in output
    assert "token.revoke" in output and "secret_access_key" in output
    team = bearer(tmp_path / "billing.token")
    for path, fields, status in [
        ("/queue/consume", {"topic": "billing/invoices"}, 200),
        ("/queue/peek", {"topic": "billing/invoices", "dead": True}, 200),
        ("/queue/consume", {"topic": "shop/orders"}, 403),
        ("/lock/acquire", {"resource": "billing/close", "owner": "a"}, 200),
        ("/cache/put", {"cache": "billing", "key": "k", "value": 1}, 200),
        ("/cache/put", {"cache": "shop", "key": "k", "value": 1}, 403),
    ]:
        assert node.post(path, fields, headers=team).status == status, (path, fields)


def test_monitoring_with_an_admin_token_in_a_file(fresh, tmp_path):
    """Docker Compose and the packages set a cluster up like this."""
    admin = tmp_path / "admin.token"
    admin.write_text("root." + "s" * 40)
    node = fresh(size=1, flags=["--admin-token-file", str(admin)], start=False)["n1"]
    node.start()
    wait_until(node.is_ready)
    run(f"export RUKUN_TOKEN_FILE={admin}\n" + examples("monitoring.md")[0], node, tmp_path)
    prometheus = bearer(tmp_path / "prometheus.token")
    assert node.request("GET", "/metrics", headers=prometheus).status == 200


def test_monitoring(fresh, tmp_path):
    node = fresh(size=1).wait_ready()["n1"]
    create_token, statistics = examples("monitoring.md")
    assert node.post("/queue/publish", {"topic": "mail", "data": 1}).status == 200
    assert '"mail"' in run(statistics.replace("localhost:7401", node.http), node, tmp_path)
    run(examples("access-control.md")[0] + create_token, node, tmp_path)
    prometheus = bearer(tmp_path / "prometheus.token")
    assert node.request("GET", "/metrics", headers=prometheus).status == 200
    assert node.post("/queue/peek", {"topic": "mail"}, headers=prometheus).status == 403
