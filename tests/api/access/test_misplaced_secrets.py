"""rukund and the CLI print no invalid value, URL password or private key."""

import os
import re
import subprocess

import pytest
from harness.authority import Authority
from harness.migration import RUKUN
from harness.redis_server import Redis
from harness.rukun_cluster import RUKUND, free_ports, wait_until

KEY = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
BASE64 = "k3Jx+Qm9ZpA7vLw2/Rt8YbN4cHs6DfG1eUo5iXq0Twz="
PASSWORD = "hunter2hunter2"
# Each value with its secret. The long user makes a message end inside the password.
VALUES = {
    f"redis://{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"redis://{'u' * 45}:{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"redis://ada:12/34?{PASSWORD}@127.0.0.1:1": PASSWORD,
    f"-----BEGIN PRIVATE KEY-----\\n{BASE64}": BASE64,
}
# Only the first could be recognized as a secret by its form.
WORDS = [KEY, BASE64, PASSWORD, "opensesame"]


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
    check_settings(["engine", "admin-token-file", "peers", "name", "groups"], source, tmp_path)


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


def test_an_invalid_value_is_not_printed(tmp_path):
    for word in WORDS:
        for name in ("engine", "groups", "memory-bytes", "heartbeat-ms", "forward", "http",
                     "advertise-rpc", "peers"):
            shown = output_of(RUKUND, f"--{name}={word}", "--check-config", cwd=tmp_path)
            assert f"{name}: " in shown
            assert_hidden(word, shown, name)
        for words in ([word], ["--name", f"{word}!"], ["--peers", f"n1={word}"],
                      ["--peers", f"{word}!=h:1"]):
            assert_hidden(word, output_of(RUKUND, *words, "--check-config", cwd=tmp_path), words)
        for line in (f"data = 'a' {word}", f"[rukund] {word}", word.rstrip("=")):
            (tmp_path / "conf").write_text(line)
            shown = output_of(RUKUND, "--config", "conf", "--check-config", cwd=tmp_path)
            assert "line 1" in shown
            assert_hidden(word, shown, line)
        for option in ("--limit", "--output"):
            shown = output_of(RUKUN, "queue", "list", f"{option}={word}", cwd=tmp_path)
            assert f"invalid value for {option}" in shown
            assert_hidden(word, shown, option)


def test_a_valid_name_is_printed_however_random_it_looks(tmp_path):
    assert KEY in output_of(RUKUND, "--data", KEY, "--check-config", cwd=tmp_path)
    assert KEY in output_of(RUKUN, "snapshot", "verify", KEY, cwd=tmp_path)


@pytest.mark.parametrize("flag", ["--admin-token-file", "--sqs-key-file", "--tls-key"])
def test_the_log_of_a_node_that_gets_a_secret_as_a_file_name(flag, tmp_path):
    cert = Authority(tmp_path / "ca", "a CA").node("n1").cert
    others = ["--tls-cert", cert] if flag == "--tls-key" else []
    for value in WORDS:
        http, rpc, peer = (f"127.0.0.1:{port}" for port in free_ports(3))
        log = output_of(RUKUND, "--http", http, "--rpc", rpc, "--peer", peer,
                        "--disk-reserve-bytes", "0", *others, flag, value, cwd=tmp_path)
        assert "No such file" in log
        assert_hidden(value, log, flag)


@pytest.mark.parametrize("value", [KEY, BASE64])
def test_a_key_or_token_as_the_name_of_its_file(value, tmp_path):
    for flag in "--admin-token-file", "--sqs-key-file":
        shown = output_of(RUKUND, flag, value, "--check-config", cwd=tmp_path)
        assert f"{flag[2:]} = (no such file)" in shown
        assert_hidden(value, shown, flag)
    shown = output_of(RUKUN, "queue", "list", cwd=tmp_path, RUKUN_TOKEN_FILE=value)
    assert "cannot read the token file" in shown
    assert_hidden(value, shown, "RUKUN_TOKEN_FILE")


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


def test_the_cli(tmp_path, tmp_path_factory):
    cert = Authority(tmp_path_factory.mktemp("pki") / "ca", "a CA").client("ada").cert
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
    for word in WORDS:
        shown = output_of(RUKUN, "queue", "list", cwd=tmp_path, RUKUN_ENDPOINTS=f"tls://{nowhere}",
                          RUKUN_CERT=str(cert), RUKUN_KEY=word)
        assert "key: " in shown
        assert_hidden(word, shown, "RUKUN_KEY")
    assert not os.listdir(tmp_path)


def test_doctor_with_a_token_as_its_endpoint(tmp_path):
    """The namespace keeps the lookup of that name on this machine."""
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True, check=False).returncode:
        pytest.skip("network namespaces are not available")
    shown = output_of("unshare", "-rn", RUKUN, "doctor", "--endpoints", f"root.{KEY[:60]}",
                      cwd=tmp_path)
    assert "the endpoint root.***" in shown
    assert_hidden(KEY[:32], shown, "doctor")
