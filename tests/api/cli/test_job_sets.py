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


def test_a_parent_is_shown_as_waiting_with_the_progress_of_its_set(shell: Shell) -> None:
    parents, rows = shell.name(), shell.name()
    sealed_set(shell, rows)
    parent = shell.call("queue.publish", topic=parents, data="report", tenant="acme")["id"]
    shell.call("queue.wait_for", id=take(shell, parents), to=rows, jobset="import",
               delay_ms=600_000)
    shell.call("queue.nack", id=take(shell, rows), dead=True)
    for words in (["job", parent], ["peek", parents], ["peek", parents, "--tenant", "acme"],
                  ["peek", parents, "--search", "report"]):
        text = shell.say("rukun", "queue", *words)
        for part in " waiting", f"import in {rows}", "1 of 2 ended, 1 dead":
            assert part in text
        shown = json.loads(shell.say("rukun", "queue", *words, "-o", "json"))
        job, = shown.get("messages", [shown])
        assert (job["state"], job["waiting_for"]) == ("delayed", {"topic": rows, "name": "import"})
    first = shell.run("rukun", "queue", "job", parent, "--follow", "--wait", "10ms", "-o", "json")
    assert json.loads(first.stdout)["waiting_for"] == {"topic": rows, "name": "import"}

    shell.call("queue.ack", id=take(shell, rows))
    take(shell, parents)
    text = shell.say("rukun", "queue", "job", parent)
    assert re.search(r"in_flight\nwaited_for +import in", text), text


@pytest.mark.parametrize("has_dead_topic", [False, True])
def test_a_failed_set_is_listed_and_its_job_is_repaired(shell: Shell, has_dead_topic: bool) -> None:
    topic, failed = shell.name(), shell.name()
    shell.call("queue.configure", topic=failed)
    shell.call("queue.configure", topic=topic, dead_topic=failed if has_dead_topic else "")
    sealed_set(shell, topic)
    shell.call("jobset.open", topic=topic, name="healthy")
    shell.call("queue.ack", id=take(shell, topic))
    shell.call("queue.nack", id=take(shell, topic), dead=True)
    wait_until(lambda: shell.call("queue.stats", topic=failed)["ready"] == has_dead_topic)
    _, line = shell.say("rukun", "jobset", "list", topic, "--dead").splitlines()
    assert "import" in line

    bad = shell.call("jobset.results", topic=topic, name="import", state="dead")["results"][0]["id"]
    other = shell.name()
    shell.call("queue.configure", topic=other, dead_topic=failed)
    assert shell.run("rukun", "queue", "repair", other, bad, "1").returncode == 1
    repair = "rukun", "queue", "repair", topic, bad
    assert shell.run(*repair, '{"row":').returncode == 64
    assert f"Repaired and requeued job {bad}." in shell.say(*repair, '{"row":18446744073709551615}')
    job = shell.call("queue.consume", topic=topic, wait_ms=10_000)
    assert (job["message_id"], job["message"]) == (bad, {"row": 2 ** 64 - 1})
    in_flight = shell.run(*repair, "3")
    assert in_flight.returncode == 1 and "in flight" in in_flight.stderr
    shell.call("queue.nack", id=job["id"], delay_ms=600_000)
    shell.say(*repair, "--raw", "bytes")
    job = shell.call("queue.consume", topic=topic)
    assert job["message_base64"] == "Ynl0ZXM="
    shell.call("queue.ack", id=job["id"])
    assert shell.say("rukun", "jobset", "list", topic, "--dead").strip() == "No job sets."
