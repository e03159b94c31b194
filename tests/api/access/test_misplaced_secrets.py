"""A secret that is typed into the wrong setting appears in no output of rukund or the CLI."""

import os
import re
import subprocess

import pytest
from harness.migration import RUKUN
from harness.redis_server import Redis
from harness.rukun_cluster import RUKUND, free_ports, wait_until

KEY = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
BASE64 = "k3Jx+Qm9ZpA7vLw2/Rt8YbN4cHs6DfG1eUo5iXq0Twz="
PASSWORD = "hunter2hunter2"
# Each value with its secret. The long user makes a message end inside the password.
VALUES = {
    KEY: KEY,
    BASE64: BASE64,
    f"root.{KEY[:32]}": KEY[:32],
    f"redis://{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"redis://{'u' * 45}:{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"redis://ada:12/34?{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"-----BEGIN PRIVATE KEY-----\\n{BASE64}": BASE64,
}


def output_of(program, *words, cwd, **variables):
    done = subprocess.run([program, *map(str, words)], capture_output=True, text=True, cwd=cwd,
                          env={"RUKUN_RUKUND": str(RUKUND)} | variables, timeout=60, check=False)
    assert done.returncode >= 0, done
    return done.stdout + done.stderr


def assert_hidden(secret, text, what):
    assert text and not any(secret[at:at + 7] in text for at in range(len(secret) - 6)), \
        (what, text)


def setting_names():
    names = re.findall(r"^  --([a-z-]+) [^ ]", output_of(RUKUND, "--help", cwd="/"), re.M)
    assert {"engine", "admin-token-file", "config"} <= set(names)
    return names


def check_settings(names, source, folder, values=VALUES):
    for name in names:
        for value in values:
            (folder / "conf").write_text(f"{name} = {value}\n")
            words = {"flag": [f"--{name}", value], "file": ["--config", "conf"]}.get(source, [])
            variables = {f"RUKUND_{name.upper().replace('-', '_')}": value} if not words else {}
            shown = output_of(RUKUND, *words, "--check-config", cwd=folder, **variables)
            assert_hidden(VALUES[value], shown, name)


@pytest.mark.parametrize("source", ["flag", "variable", "file"])
def test_each_kind_of_setting(source, tmp_path):
    check_settings(["engine", "admin-token", "peers", "name", "groups"], source, tmp_path)


@pytest.mark.full
def test_every_setting(tmp_path):
    check_settings(setting_names(), "flag", tmp_path, list(VALUES)[::2])


def test_a_secret_outside_any_setting(tmp_path):
    for value, secret in VALUES.items():
        for words in ([value], [f"--{value}"], [f"--redis-url {value}"],
                      ["--http", f"'a' {value}"]):
            assert_hidden(secret, output_of(RUKUND, *words, "--check-config", cwd=tmp_path), words)
        for text in (value, f"[{value}]\nname = a", f"peers = 'a' {value}"):
            (tmp_path / "conf").write_text(text)
            assert_hidden(secret, output_of(RUKUND, "--config", "conf", "--check-config",
                                            cwd=tmp_path), text)


def test_ordinary_mistakes_are_still_quoted(tmp_path):
    for words in (["--engine", "rediss"], ["--memory-bytes", "1024MiBs"], ["--name", KEY[:32]],
                  ["--tls-cert", "certs/node12.pem"], ["--http", "node12:76000"],
                  ["--cluster", "prod.eu-west-1a-k8s-v2-blue01x"], ["--engine", "redis7"],
                  ["--http", "node01"], ["--peers", "node01"],
                  ["--election-timeout-ms", "1h30minutes5s"]):
        assert words[1] in output_of(RUKUND, *words, "--check-config", cwd=tmp_path)
    missing = "backup.2026-12-29T14-00-00Z-prod1"
    assert missing in output_of(RUKUN, "snapshot", "verify", missing, cwd=tmp_path)


def test_a_path_is_quoted_once_it_exists(tmp_path):
    name = f"rukun.{KEY[:32]}"
    commands = ([RUKUND, "--data", name, "--check-config"], [RUKUND, "verify", name],
                [RUKUN, "queue", "list", "--limit", name],
                [RUKUN, "queue", "list", f"--limit={name}"])
    for command in commands:
        assert_hidden(KEY[:32], output_of(*command, cwd=tmp_path), command)
    (tmp_path / name).mkdir()
    for command in commands:
        assert name in output_of(*command, cwd=tmp_path), command


@pytest.mark.parametrize("flag", ["--admin-token-file", "--sqs-key-file", "--tls-cert"])
def test_the_log_of_a_node_that_gets_a_secret_as_a_file_name(flag, tmp_path):
    for value in (KEY[:32], BASE64, PASSWORD):
        http, rpc, peer = (f"127.0.0.1:{port}" for port in free_ports(3))
        log = output_of(RUKUND, "--http", http, "--rpc", rpc, "--peer", peer, "--reserve-bytes",
                        "0", flag, value, cwd=tmp_path)
        assert "No such file" in log
        assert_hidden(value, log, flag)


def test_a_redis_password_without_its_colon(fresh):
    with Redis(password=PASSWORD) as redis:
        node = fresh(size=1, flags=["--engine", "redis", "--redis-url",
                                    f"redis://{PASSWORD}@{redis.address}"])["n1"]
        wait_until(lambda: "alone as :PASSWORD@HOST" in node.log_text(), what="the advice")
        with open(f"/proc/{node.process.pid}/cmdline", encoding="ascii") as words:
            assert_hidden(PASSWORD, node.log_text() + words.read() + str(node.get("/health")), "")


def test_the_offline_commands(tmp_path):
    for value, secret in VALUES.items():
        for words in (["inspect", value], ["verify", value], ["restore", value, "--data", "d"],
                      ["recover", value, "--to", "f"], ["migrate", value, "--to", "redis://"],
                      ["migrate", "missing", "--to", value, "--definitions", value]):
            assert_hidden(secret, output_of(RUKUND, *words, cwd=tmp_path), words)


def test_the_cli(tmp_path):
    nowhere = f"127.0.0.1:{free_ports(1)[0]}"
    for value, secret in VALUES.items():
        for words in ([value], ["queue", value], ["queue", "list", "--limit", value],
                      ["queue", "list", f"--password={value}"], ["snapshot", "verify", value]):
            assert_hidden(secret, output_of(RUKUN, *words, cwd=tmp_path, RUKUN_ENDPOINTS=nowhere),
                          words)
        for words in (["queue", "list"], ["doctor"], ["doctor", "-o", "json"]):
            variables = ["RUKUN_TOKEN_FILE", "RUKUN_CA"]
            variables += ["RUKUN_ENDPOINTS"] if "@" in value else []  # others are host names
            for variable in variables:
                assert_hidden(secret, output_of(RUKUN, *words, cwd=tmp_path, **{
                    "RUKUN_ENDPOINTS": nowhere, variable: value}), (words, variable))
    assert not os.listdir(tmp_path)


def test_doctor_with_a_token_as_its_endpoint(tmp_path):
    """The namespace keeps the lookup of that name on this machine."""
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True, check=False).returncode:
        pytest.skip("network namespaces are not available")
    shown = output_of("unshare", "-rn", RUKUN, "doctor", "--endpoints", f"root.{KEY[:32]}",
                      cwd=tmp_path)
    assert "the endpoint root.***" in shown
    assert_hidden(KEY[:32], shown, "doctor")
