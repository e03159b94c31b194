"""Each command of the CLI uses an option or rejects it.

Commands and options come from `rukun man --markdown`, which prints the CLI's tables. An option is
used if it changes the requests, the output, the exit code or the files that the command writes.
"""

import dataclasses
import os
import pathlib
import re
import socketserver
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

import msgpack
import pytest

from api.cli.shell import TOOL, Shell
from harness.rukun_cluster import Cluster, Rpc
from harness.waiting import SLOW

LATIN_1 = os.fsdecode("réparation".encode("latin-1"))


@dataclasses.dataclass
class Command:
    name: str
    arguments: list[str]  # the synopsis, without the name
    options: dict[str, str]  # by name, the placeholder of the value


def read_commands() -> list[Command]:
    manual = subprocess.run([TOOL, "man", "--markdown"], capture_output=True, text=True,
                            check=True).stdout
    commands = []
    for section in manual.split("\n### rukun ")[1:]:
        name = section.split("\n")[0]
        synopsis = section.split(f"```text\nrukun {name}")[1].split("\n")[0]
        options = dict(re.findall(r"^\| `(--[a-z-]+) ?([^`]*)` \|", section, re.M))
        if name != "migrate":  # rukund parses its options
            commands.append(Command(name, synopsis.split(), options))
    assert len(commands) > 70
    return commands


COMMANDS = read_commands()
OPTIONS = {name: value for command in COMMANDS for name, value in command.options.items()}
each_command = pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)

#: The values of options, by name or by placeholder. Any other is "x".
SAMPLES = {
    "TIME": "7s", "N": "7", "SIZE": "7MB", "ADDR": "127.0.0.1:1", "JSON": '{"a":"b"}',
    "NAME=VALUE": "a=b", "TOPIC=VALUE": "a=1", "FILE": "input", "--cron": "0 3 * * *",
    "--timezone": "Asia/Jakarta", "--limits": "calls=7", "--order": "round_robin",
    "--state": "delayed", "--missed": "skip", "--every": "1d",
}
#: The values for the placeholders of a synopsis. Any other is "z".
ARGUMENTS = {
    "TIME": "2d", "N": "2", "ADDR": "127.0.0.1:2", "NUMBER": "2", "GROUP": "1", "JSON": "{}",
    "[ENTRIES]": '{"a":1}',
    "[VALUE]": "1", "OPERATION": "lock.list", "bash|zsh|fish": "bash", "COMMAND": "true",
    "FILE": "input",
}
#: Results by operation. Any other request fails.
RESULTS = {
    "session.open": {"session": "s", "ttl_ms": 3_600_000},
    "cache.get": {"found": True, "value": "a", "version": 1},
    "queue.peek": {"messages": []},
    "cluster.info": {"nodes": [{"name": "z", "role": "voter", "number": 1}]},
    "limit.take": {"allowed": True, "remaining": 1, "retry_after_ms": 0},
    "cluster.add": {"ok": True},
}
#: What a command needs besides its synopsis. An option under test replaces its own entry.
NEEDS = {
    "queue consume": ["y"], "queue run": ["y"], "queue ack": ["--publish", "b=2"],
    "queue snooze": ["--delay", "1s"], "queue configure": ["--dead-topic", "y"],
    "schedule set": ["--cron", "0 4 * * *"], "quota set": ["--objects-max", "1"],
    "queue plan": ["--rate-max", "1"], "queue remove": ["--tenant", "y"],
    "top": ["--once"], "cache invalidate": ["--tag", "y"],
}
#: Options whose effect the recorder cannot show, by reason.
UNOBSERVED = {
    "it acts on a running program": [
        "lock run --grace", "lock once --grace", "queue run --forward-signal", "queue run --grace",
        "queue run --limit", "queue run --snooze", "queue run --text", "queue run --timeout"],
    "it acts on a terminal": [
        "lock once --quiet", "queue purge --yes", "queue redrive --yes", "queue remove --yes",
        "top --once"],
    "it sets how long the command repeats a request": [
        "lock once --wait", "limit take --wait", "top --every", "bench --duration",
        "queue job --follow",
        *(f"cluster {verb} --wait"
          for verb in ("add", "promote", "remove", "replace", "can-stop"))],
    "it acts on stored data": [
        "queue publish --quiet", "queue failures --limit", "queue failures --reason",
        "snapshot restore --data", "bench --concurrency"],
    "it acts on the content of a certificate": [
        "certs node --days", "certs client --days", "certs renew --days"],
}


def words_of(option: str) -> list[str]:
    placeholder = OPTIONS[option]
    return [option, SAMPLES.get(option, SAMPLES.get(placeholder, "x"))] if placeholder else [option]


def line_of(command: Command, *more: str) -> list[str]:
    """A valid command line, in which `more` comes last of the options."""
    words = [word if word.startswith("--") else ARGUMENTS.get(word, "z")
             for word in command.arguments if not word.startswith("...")
             and (word in ARGUMENTS and "--file" not in more or not word.startswith("["))]
    end = words.index("--") if "--" in words else len(words)
    return [*command.name.split(), *words[:end], *NEEDS.get(command.name, []), *more, *words[end:]]


class Recorder(socketserver.ThreadingTCPServer):
    """A node that records requests and fails them. A real node supplies its handshake."""

    def __init__(self, node: Rpc) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        # The real node's statistics change, so no address may lead there.
        addresses = {"rpc": f"127.0.0.1:{self.server_address[1]}", "http": "127.0.0.1:1"}
        self.hello = node.hello | {"nodes": [one | addresses for one in node.hello["nodes"]]}
        self.requests: set[str] = set()


class Connection(socketserver.BaseRequestHandler):
    server: Recorder

    def handle(self) -> None:
        unpacker = msgpack.Unpacker(strict_map_key=False)
        while data := self.request.recv(1 << 16):
            unpacker.feed(data)
            for message in unpacker:
                if message[0] == 0:
                    self.request.sendall(msgpack.packb([1, message[1], *self.reply(*message[2:])]))

    def reply(self, method: str, parameters: list[dict[str, Any]]) -> tuple[Any, Any]:
        if method == "hello":
            return None, self.server.hello
        fields = {name: value for name, value in parameters[0].items()
                  if name not in ("client", "seq", "owner", "timeout_ms", "deadline_ms")}
        if "wait_ms" in fields:  # the client subtracts the time that has passed
            fields["wait_ms"] = fields["wait_ms"] > 100_000
        if not method.startswith("session."):
            self.server.requests.add(re.sub(r"rukun[-.][^' ]*", "NAME", f"{method} {fields}"))
        if method in RESULTS:
            return None, RESULTS[method]
        code = "held" if method == "lock.acquire" else "not_found"
        return {"code": code, "retryable": False, "outcome": "not_done"}, None

    def finish(self) -> None:
        self.request.close()


@pytest.fixture(scope="module")
def recorder(cluster: Cluster) -> Iterator[Recorder]:
    with Recorder(Rpc(cluster["n1"].rpc)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@dataclasses.dataclass
class Outcome:
    code: int
    output: bytes
    requests: set[str]
    files: set[str]
    errors: str


def observe(recorder: Recorder, words: list[str]) -> Outcome:
    recorder.requests = set()
    environment = Shell(f"127.0.0.1:{recorder.server_address[1]}").environment
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        (directory / "input").write_text('{"b":2}' if "put-many" in words else "2")
        done = subprocess.run([TOOL, *words], cwd=directory, env=environment, input=b"",
                              capture_output=True, timeout=30 * SLOW, check=False)
        files = {str(path.relative_to(directory)) for path in directory.rglob("*")}
    output = re.sub(rb"\d\d:\d\d:\d\d", b"TIME", done.stdout)
    return Outcome(done.returncode, output, recorder.requests, files,
                   done.stderr.decode(errors="replace"))


def assert_rejected(outcome: Outcome, part: str) -> None:
    assert (outcome.code, outcome.requests, outcome.files) == (64, set(), {"input"}), outcome
    assert part in outcome.errors


@each_command
def test_other_options_are_rejected(recorder: Recorder, command: Command) -> None:
    others = OPTIONS.keys() - command.options.keys()
    outcome = observe(recorder, line_of(command, *(w for name in others for w in words_of(name))))
    assert_rejected(outcome, command.name)
    assert set(re.findall(r"has no option (\S+);", outcome.errors)) == others


@each_command
def test_own_options_are_used(recorder: Recorder, command: Command) -> None:
    plain = observe(recorder, line_of(command))
    assert plain.code != 64, plain.errors
    endpoint = f"127.0.0.1:{recorder.server_address[1]}"
    same = ["--cluster", "", "-o", "table", "--endpoints", endpoint]
    again = observe(recorder, line_of(command, *same))
    assert again == plain, f"a repeated run differs: {again} {plain}"
    unused = {f"{command.name} {option}" for option in command.options
              if observe(recorder, line_of(command, *words_of(option))) == plain}
    listed = {entry for entries in UNOBSERVED.values() for entry in entries
              if entry.startswith(f"{command.name} --")}
    assert unused == listed, plain


@each_command
def test_names_and_texts_must_be_utf8(recorder: Recorder, command: Command) -> None:
    for option, placeholder in command.options.items():
        if placeholder not in ("", "FILE", "DIR"):
            assert_rejected(observe(recorder, line_of(command, option, "a=" + LATIN_1)), option)
    words = line_of(command)
    start = len(command.name.split())
    for at, placeholder in enumerate(command.arguments):
        if placeholder.startswith("--"):
            break
        if re.fullmatch(r"[A-Z]+|\[VALUE\]", placeholder) and placeholder != "FILE":
            changed = [*words[:start + at], LATIN_1, *words[start + at + 1:]]
            assert_rejected(observe(recorder, changed), "UTF-8")


@pytest.mark.parametrize("line, error", [
    ("queue ack x --delay 1m", "without --publish has no option --delay"),
    ("schedule set x x --every 1m --raw", "need a VALUE"),
    ("snapshot save x --node n1 --http 127.0.0.1:1", "not both"),
])
def test_options_that_need_another_are_rejected(recorder: Recorder, line: str, error: str) -> None:
    assert_rejected(observe(recorder, line.split()), error)


@pytest.mark.parametrize("line", ["cache put k 1 --ttl 0", "queue publish t 1 --ttl 0",
                                  "cache get k --cache="])
def test_a_value_that_would_mean_unset_is_rejected(recorder: Recorder, line: str) -> None:
    assert_rejected(observe(recorder, line.split()), "omit the option")


def test_paths_raw_values_and_commands_can_be_any_bytes(shell: Shell,
                                                        tmp_path: pathlib.Path) -> None:
    key, path = shell.name(), tmp_path / LATIN_1
    shell.say("rukun", "lock", "run", key, "--", "touch", path)
    shell.say("rukun", "cache", "put", key, "--file", path)
    shell.say("rukun", "cache", "put", key, "--raw", LATIN_1)
    assert shell.call("cache.get", key=key)["value_base64"] == "culwYXJhdGlvbg=="
    for words in (["snapshot", "verify", path], ["snapshot", "restore", path, "--data", path],
                  ["certs", "list", "--dir", path]):
        assert shell.run("rukun", *words, errors="replace").returncode != 64
