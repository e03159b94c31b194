"""Terminals of all kinds, files on full disks, and names of all scripts in tables."""

import json
import unicodedata
from datetime import datetime, timedelta, timezone

import pytest
from harness.rukun_cluster import wait_until
from api.cli.shell import Terminal

ONCE = ("rukun", "top", "--once", "--every", "0")
PLAIN = {"TERM": "dumb"}, {"TERM": ""}, {"TERM": None}


def test_what_is_not_written_is_an_error(shell):
    """A file on a full disk would be cut short, and the script go on."""
    key = shell.name()
    assert shell.run("rukun", "cache", "put", key, "value").returncode == 0
    for words in (
        "--version",
        "--help",
        "man",
        "completion bash",
        "cluster info",
        "doctor",
        "top --once --every 0 -o json",
        "queue list",
        f"cache get {key}",
        f"cache get {key} --raw",
    ):
        done = shell.run("sh", "-c", f"rukun {words} >/dev/full")
        assert done.returncode == 1 and "cannot write to standard output" in done.stderr, done
    done = shell.run("sh", "-c", "rukun cache get none/at/all >/dev/full")
    assert done.returncode == 1
    assert shell.run("sh", "-c", "rukun man | head -n 1").stderr == ""


@pytest.mark.parametrize("variables", PLAIN, ids=str)
def test_a_terminal_that_takes_only_lines(shell, variables):
    """It sees one look, as a pipe does, and nothing of how long something takes."""
    terminal = Terminal(shell, "rukun", "top", **variables)
    assert terminal.close() == 0
    assert terminal.text.count("NODE") == 1 and "\x1b" not in terminal.text


def test_no_progress_where_lines_stay(shell):
    name = shell.name()
    held = ("rukun", "lock", "run", name, "--wait", "1500ms", "--", "true")
    terminal = Terminal(shell, "rukun", "lock", "run", name, "--", *held, **PLAIN[0])
    assert terminal.close() == 75
    assert "\x1b" not in terminal.text


def test_colours(shell):
    for value, has_colours in ("1", False), ("", True), (None, True):
        terminal = Terminal(shell, *ONCE, NO_COLOR=value)
        assert terminal.close() == 0
        assert ("\x1b[1m" in terminal.text) == has_colours, value


@pytest.mark.parametrize("columns", [20, 80, 100, 132])
def test_figures_are_whole_or_missing(shell, columns):
    """Of 12 GiB no 12 is left where the line ends."""
    wide = shell.run(*ONCE).stdout.splitlines()
    [full] = [line.split() for line in wide if line.startswith("n1 ")]
    terminal = Terminal(shell, *ONCE, columns=columns, **PLAIN[0])
    assert terminal.close() == 0
    lines = terminal.text.splitlines()
    [node] = [line.split() for line in lines if line.startswith("n1 ")]
    assert max(map(len, lines)) <= columns
    assert node[:3] == full[: len(node)][:3]
    assert len(node) in (1, 2, 3) or node[-1] in ("B", "KiB", "MiB", "GiB", "TiB"), node
    assert len(node) > 5 or columns < 80


def places(text):
    """Columns that a text takes."""
    wide = sum(unicodedata.east_asian_width(c) in "WF" for c in text)
    return len(text) + wide - sum(unicodedata.combining(c) > 0 for c in text)


def test_columns_stand_below_each_other(shell):
    stem = shell.name()
    names = [f"{stem}/{name}" for name in ("plain", "שלום", "日本語", "e\u0301té")]
    for name in names:
        assert shell.run("rukun", "queue", "publish", name, "1").returncode == 0
    for locale in "C", "C.UTF-8":
        done = shell.run("env", f"LC_ALL={locale}", "rukun", "queue", "list", "--prefix", stem)
        lines = [line for line in done.stdout.splitlines() if line.startswith(stem)]
        names = [line.removesuffix("1") for line in lines]
        at = {places(name) for name in names}
        assert len(lines) == 4 and len(at) == 1, done.stdout


def test_words_that_are_no_command(shell):
    """An area alone lists its verbs, and what is none is named."""
    done = shell.run("rukun", "token")
    assert done.returncode == 64 and done.stderr.startswith("usage: rukun token COMMAND")
    done = shell.run("rukun", "doctr")
    assert done.returncode == 64 and 'command "doctr"; did you mean doctor?' in done.stderr
    assert "--duration" in shell.run("rukun", "bench", "--duration", "0").stderr


def test_moments_are_local(shell, cluster):
    """Milliseconds since 1970 are for programs."""
    topic = shell.name()
    wait_until(
        lambda: all(group["machine_version"] >= 4 for group in cluster["n1"].raft()["groups"]),
        what="the version",
    )
    assert shell.call("queue.configure", topic=topic, keep_ms=60000)["ok"]
    asked = json.dumps({"id": shell.say("rukun", "queue", "publish", topic, "1")})
    at = shell.call("queue.job", **json.loads(asked))["published_at"]
    shown = shell.say("env", "TZ=UTC-5:30", "rukun", "call", "queue.job", asked)
    zone = timezone(timedelta(hours=5, minutes=30))
    moment = datetime.fromtimestamp(at // 1000, zone).strftime("%Y-%m-%dT%H:%M:%S+0530")
    assert f"published_at     {moment}\n" in shown + "\n"
