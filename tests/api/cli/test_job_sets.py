"""`rukun jobset`."""

import json
import re

import pytest
from harness.rukun_cluster import wait_until
from api.cli.shell import Shell, finish


def sealed_set(shell: Shell, topic: str, name: str = "import") -> None:
    shell.call("jobset.open", topic=topic, name=name)
    shell.call("queue.publish", topic=topic, jobset=name, jobset_offset=0,
               messages=[{"data": 1}, {"data": 2}])
    shell.call("jobset.seal", topic=topic, name=name)


def take(shell: Shell, topic: str) -> str:
    return str(shell.call("queue.consume", topic=topic, wait_ms=10_000)["id"])


@pytest.mark.parametrize("has_dead_topic", [False, True])
def test_progress_failures_and_a_redrive(shell: Shell, has_dead_topic: bool) -> None:
    topic, failed = shell.name(), shell.name()
    shell.call("queue.configure", topic=failed)
    shell.call("queue.configure", topic=topic, dead_topic=failed if has_dead_topic else "")
    sealed_set(shell, topic)
    wait = "rukun", "jobset", "info", topic, "import", "--wait"
    waiting = shell.start(*wait, "1h")
    shell.call("queue.ack", id=take(shell, topic), value="50 rows")
    assert "[##########----------]  50%" in shell.say("rukun", "jobset", "list", topic)
    assert shell.run(*wait, "10ms").returncode == 75

    shell.call("queue.nack", id=take(shell, topic), dead=True, reason="no\x1b[31m paper")
    assert finish(waiting)[0] == 3
    assert "50 rows" in shell.say("rukun", "jobset", "results", topic, "import")
    _, line = shell.say("rukun", "jobset", "results", topic, "import", "--dead").splitlines()
    assert re.match(r" *1 +m\w+ +dead +\S+ paper", line) and "\x1b" not in line

    wait_until(lambda: shell.call("queue.stats", topic=failed)["ready"] == has_dead_topic)
    assert "Requeued 1 dead job of" in shell.say("rukun", "jobset", "redrive", topic, "import")
    shell.call("queue.ack", id=take(shell, topic))
    assert json.loads(shell.say(*wait, "1h", "-o", "json"))["done"] == 2


def test_a_cancelled_set_has_not_succeeded(shell: Shell) -> None:
    sealed_set(shell, topic := shell.name())
    assert "cancelled" in shell.say("rukun", "jobset", "cancel", topic, "import")
    assert shell.run("rukun", "jobset", "info", topic, "import", "--wait", "1h").returncode == 3
    shell.say("rukun", "jobset", "cancel", topic, "import", "--keep", "100ms")
    wait_until(lambda: not shell.call("jobset.list", topic=topic)["jobsets"])
    for verb in "info", "results", "redrive", "cancel":
        assert shell.run("rukun", "jobset", verb, topic, "unknown").returncode == 1


def test_the_cursor_of_a_listing_can_be_pasted(shell: Shell) -> None:
    topic = shell.name()
    for name in "first", "second":
        sealed_set(shell, topic, name)
    hint = shell.run("rukun", "jobset", "list", topic, "--limit", 1).stderr
    rest = shell.say("bash", "-c", f"rukun jobset list {topic} {hint[hint.index('--after'):]}")
    assert "second" in rest and "first" not in rest


def test_a_redrive_reports_the_jobs_that_remain_dead(shell: Shell) -> None:
    sealed_set(shell, topic := shell.name())
    shell.call("queue.nack", id=take(shell, topic), dead=True)
    shell.call("queue.purge", topic=topic, dead=True)
    done = shell.run("rukun", "jobset", "redrive", topic, "import")
    assert done.returncode == 1 and "1 of 1 jobs remain dead" in done.stderr
