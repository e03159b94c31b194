"""Passwords and keys stay in the node: not on screens, in lists of processes, logs or cores."""

import http.client
import os
import pathlib
import pty
import resource
import signal
import subprocess

import pytest
from harness.authority import Authority
from harness.crashes import NodeProcess
from harness.rukun_cluster import RUKUND, free_ports, wait_until

SECRETS = ("pa55word", "s3cret")


def flags(folder):
    http, rpc, peer = (f"127.0.0.1:{port}" for port in free_ports(3))
    return [str(RUKUND), "--data", str(folder / "data"), "--http", http, "--rpc", rpc,
            "--peer", peer]


def store():
    port = free_ports(1)[0]
    url = f"redis+sentinel://ada:{SECRETS[0]}@127.0.0.1:{port}/main?"
    return ["--engine", "redis", "--redis-url", url + f"sentinel-password={SECRETS[1]}"]


def has_secret(text):
    return any(secret in text for secret in SECRETS)


def terminal_text(own):
    """All that was written to a terminal until nobody has it open any more."""
    text = b""
    while True:
        try:
            text += os.read(own, 1 << 16)
        except OSError:
            return text.decode()


def test_settings_that_are_shown(tmp_path):
    command = [*flags(tmp_path), *store(), "--check-config"]
    shown = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert "ada:********@127.0.0.1" in shown and not has_secret(shown)
    assert "; flag, password hidden" in shown
    own, other = pty.openpty()
    with subprocess.Popen(command, stdout=other) as process:
        os.close(other)
        shown = terminal_text(own)
        assert process.wait() == 0
    os.close(own)
    assert "redis-url" in shown and not has_secret(shown)
    # The URL without its flag.
    stray = subprocess.run([RUKUND, command[-2]], capture_output=True, text=True, check=False)
    assert stray.returncode == 2 and "unexpected argument" in stray.stderr
    assert not has_secret(stray.stderr)


def test_settings_that_are_written_to_a_file(tmp_path):
    """They work as settings, and nobody else can read them; in a log they are of no use."""
    conf, log = tmp_path / "conf", tmp_path / "log"
    command = [*flags(tmp_path), *store(), "--check-config"]

    def write(path, mode, *more):
        with open(path, "a", opener=lambda name, how: os.open(name, how, mode)) as file:
            subprocess.run([*command, *more], stdout=file, check=True)
        return path.read_text(), path.stat().st_mode & 0o777

    old = os.umask(0o022)
    try:
        assert write(conf, 0o640)[1] == 0o640  # a group that somebody chose
        conf.unlink()
        text, mode = write(conf, 0o666)
    finally:
        os.umask(old)
    assert mode == 0o600 and all(secret in text for secret in SECRETS)
    again = [str(RUKUND), "--config", str(conf), "--check-config"]
    assert subprocess.run(again, capture_output=True, check=False).returncode == 0
    log.write_text("a line of somebody else\n")
    text, mode = write(log, 0o644)
    assert "redis-url" in text and not has_secret(text) and mode & 0o044
    # Without a password nothing is changed.
    bare = tmp_path / "bare"
    with open(bare, "w") as file:
        subprocess.run([*flags(tmp_path), "--check-config"], stdout=file, check=True)
    assert bare.stat().st_mode == log.stat().st_mode


def test_the_list_of_processes_and_the_log(tmp_path):
    command = [*flags(tmp_path), *store()]
    with NodeProcess(command, tmp_path / "log") as process:
        try:
            wait_until(lambda: "listening" in (tmp_path / "log").read_text(), what="it has begun")
            words = pathlib.Path(f"/proc/{process.pid}/cmdline").read_text()
            assert "ada:****" in words and "/main?sentinel-password=****" in words
            wait_until(lambda: "edis" in (tmp_path / "log").read_text(), what="a word of Redis")
        finally:
            process.kill()
    assert not has_secret(words + (tmp_path / "log").read_text())


def make_token(address):
    """The first one, as soon as the node takes it."""
    connection = http.client.HTTPConnection(address, timeout=10)
    try:
        connection.request("POST", "/token/create", '{"name": "root", "role": "admin"}',
                           {"Content-Type": "application/json"})
        return connection.getresponse().status == 200
    except ConnectionError:
        return False
    finally:
        connection.close()


def is_dumped(folder, more, has_token=False):
    """Whether the end of such a node leaves a core."""
    def prepare():
        _, most = resource.getrlimit(resource.RLIMIT_CORE)
        resource.setrlimit(resource.RLIMIT_CORE, (most, most))
    folder.mkdir()
    log, own = folder / "log", flags(folder)
    with open(log, "w") as file:
        process = subprocess.Popen([*own, *more], stderr=file, cwd=folder, preexec_fn=prepare)
    wait_until(lambda: "listening for=rpc" in log.read_text(), what="it has begun")
    if has_token:
        wait_until(lambda: make_token(own[own.index("--http") + 1]), what="the first token")
    process.send_signal(signal.SIGABRT)  # whoever runs tests in the background ignores SIGQUIT
    _, status = os.waitpid(process.pid, 0)
    process.returncode = -signal.SIGABRT
    return os.WCOREDUMP(status)


def test_no_core_has_a_key(tmp_path):
    if not is_dumped(tmp_path / "plain", []):
        pytest.skip("no cores are dumped on this machine")
    shown = Authority(tmp_path / "ca").node("n1")
    shown.cert.write_text(shown.cert.read_text() + shown.key.read_text())
    assert not is_dumped(tmp_path / "tls", ["--tls-cert", shown.cert])
    assert not is_dumped(tmp_path / "redis", store())
    # Callers show theirs.
    assert not is_dumped(tmp_path / "tokens", [], has_token=True)
