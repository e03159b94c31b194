"""The examples of docs/clients/cli.md run, in order, and print what their comments say."""

import pathlib
import re

from harness.rukun_cluster import Cluster, wait_until
from api.cli.shell import Shell

GUIDE = pathlib.Path(__file__).resolve().parents[3] / "docs" / "clients" / "cli.md"


def test_the_examples_run():
    blocks = re.findall(r"^```sh\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL)
    assert len(blocks) > 5
    with Cluster(size=1) as nodes:
        shell = Shell(nodes.wait_ready()["n1"].rpc)
        wait_until(lambda: shell.run("rukun", "doctor").returncode == 0, what="a healthy node")
        for block in blocks:
            printed = shell.say("bash", "-euo", "pipefail", "-c", block).splitlines()
            assert set(re.findall(r"# prints: (.*)", block)) <= set(printed), block


def test_the_examples_in_the_help_run(shell):
    reference = shell.say("rukun", "man", "--markdown")
    blocks = re.findall(r"^```sh\n(.*?)^```", reference, re.MULTILINE | re.DOTALL)
    assert len(blocks) > 10
    with Cluster(size=1) as nodes:
        own = Shell(nodes.wait_ready()["n1"].rpc)
        for block in blocks:
            own.say("bash", "-euo", "pipefail", "-c", block)


def test_the_overview_starts_with_examples_that_run(shell):
    _, examples, locks, *_ = shell.say("rukun", "--help").split("\n\n")
    assert locks.startswith("locks:\n  lock ")
    with Cluster(size=1) as nodes:
        own = Shell(nodes.wait_ready()["n1"].rpc)
        wait_until(lambda: own.run("rukun", "doctor").returncode == 0, what="a healthy node")
        assert "ada@example.org" in own.say("bash", "-ec", examples.removeprefix("examples:"))


def test_the_field_queue_points_to_topic(shell):
    done = shell.run("rukun", "call", "queue.info", '{"queue": "mail"}')
    assert "did you mean topic?" in done.stderr


def test_pausing_a_missing_topic_warns(shell):
    topic = shell.name()
    first, second = (shell.run("rukun", "queue", "pause", topic) for _ in range(2))
    assert first.returncode == 0 and f"topic {topic} did not exist" in first.stderr
    assert (second.returncode, second.stderr) == (0, "")


def test_no_line_break_of_a_name_is_printed(shell):
    prefix = shell.name()
    name = prefix + "'\nforged"
    shell.say("rukun", "queue", "publish", prefix + "z", "1")
    page = ("queue", "list", "--prefix", prefix, "--limit", "1")
    for words in [*(("queue", verb, name) for verb in ("info", "pause", "resume", "info")),
                  ("queue", "publish", name, "1"), ("queue", "consume", name, prefix),
                  ("lock", "break", name), ("lock", "info", name), ("cache", "get", name),
                  ("schedule", "delete", name), (name,), page]:
        done = shell.run("rukun", *words)
        assert "\nforged" not in done.stdout + done.stderr, words
    after = done.stderr.split("continue with ")[1]
    assert prefix + "z" in shell.say("bash", "-c", f"rukun {' '.join(page)} {after}")
