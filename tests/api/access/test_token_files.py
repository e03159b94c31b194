"""rukund and the CLI read a token file as the SDKs do."""

import subprocess

from harness import token_files
from harness.migration import RUKUN
from harness.rukun_cluster import RUKUND, Cluster, free_ports

TOKEN = "root.9f86d081884c7d659a2feaa0c55ad015"
ACCEPTED = [form for form, (_, _, cause) in token_files.FORMS.items() if cause is None]


def saved(folder, form):
    file = folder / f"{form}.token"
    file.write_bytes(token_files.content(form, TOKEN))
    return file


def run(*command, **variables):
    return subprocess.run(command, env=variables, capture_output=True, text=True, timeout=60,
                          check=False)


def test_a_node_and_the_cli_accept_the_same_files(tmp_path):
    for form in ACCEPTED:
        file = saved(tmp_path, form)
        with Cluster(size=1, flags=["--admin-token-file", str(file)]) as cluster:
            endpoint = cluster.wait_ready()["n1"].rpc
            assert run(RUKUN, "token", "list", RUKUN_ENDPOINTS=endpoint).returncode != 0
            done = run(RUKUN, "token", "list", RUKUN_ENDPOINTS=endpoint, RUKUN_TOKEN_FILE=file)
            assert done.returncode == 0, (form, done)


def test_a_node_and_the_cli_name_the_file_and_the_cause(tmp_path):
    http, rpc, peer = (f"127.0.0.1:{port}" for port in free_ports(3))
    for form in token_files.FORMS.keys() - ACCEPTED:
        file = saved(tmp_path, form)
        for command in ([RUKUN, "token", "list"], [RUKUN, "doctor"],
                        [RUKUND, "--http", http, "--rpc", rpc, "--peer", peer, "--data",
                         tmp_path / "data", "--disk-reserve-bytes", "0",
                         "--admin-token-file", file]):
            done = run(*command, RUKUN_ENDPOINTS=rpc, RUKUN_TOKEN_FILE=file)
            assert done.returncode > 0, done
            message = " ".join((done.stdout + done.stderr).split())
            token_files.assert_names_the_cause(message, form, file.name, TOKEN)
