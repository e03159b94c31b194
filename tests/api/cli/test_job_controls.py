"""Snoozing, cancelling and awaiting jobs, and the timeout of `rukun queue run`."""

import json
import re

import pytest
from api.cli.shell import finish


@pytest.fixture
def topic(shell):
    name = shell.name()
    shell.call("queue.configure", topic=name, keep_ms=600_000, deliveries_max=1)
    return name


def publish(shell, topic, value=1):
    return shell.say("rukun", "queue", "publish", topic, value)


def consume(shell, topic):
    return shell.say("rukun", "queue", "consume", topic).split()[0]


@pytest.mark.parametrize("verb, state, code", [("ack", "done", 0), ("nack", "dead", 3),
                                               ("cancel", "removed", 3)])
def test_the_exit_code_of_a_wait_tells_how_the_job_ended(shell, topic, verb, state, code):
    message = publish(shell, topic)
    waiting = shell.start("rukun", "queue", "job", message, "--wait", "1h")
    early = shell.run("rukun", "queue", "job", message, "--wait", "50ms")
    assert early.returncode == 75 and "ready" in early.stdout
    shell.say("rukun", "queue", verb, consume(shell, topic))
    returned, output, _ = finish(waiting)
    assert returned == code and state in output


@pytest.mark.parametrize("is_dead, code, last", [
    (False, 0, 'done  attempts 1  progress {"page":1}  result "a.csv"'),
    (True, 3, 'dead  attempts 1  progress {"page":1}  reason "no paper"')])
def test_following_prints_each_change(shell, topic, is_dead, code, last):
    message = publish(shell, topic)
    early = shell.run("rukun", "queue", "job", message, "--follow", "--wait", "50ms", "-o", "json")
    assert (early.returncode, early.stdout) == (75, '{"state":"ready","attempts":0}\n')
    following = shell.start("rukun", "queue", "job", message, "--follow")
    assert following.stdout.readline() == "ready  attempts 0\n"
    delivery = consume(shell, topic)
    assert following.stdout.readline() == "in_flight  attempts 1\n"
    shell.call("queue.progress", id=delivery, value={"page": 1})
    assert following.stdout.readline() == 'in_flight  attempts 1  progress {"page":1}\n'
    if is_dead:
        shell.call("queue.nack", id=delivery, dead=True, reason="no paper")
    else:
        shell.call("queue.ack", id=delivery, value="a.csv")
    assert finish(following)[:2] == (code, last + "\n")


def test_snooze_and_cancel(shell, topic):
    message = publish(shell, topic)
    delivery = consume(shell, topic)
    assert shell.run("rukun", "queue", "snooze", delivery).returncode == 64
    shell.say("rukun", "queue", "snooze", delivery, "--delay", "1h")
    job = shell.call("queue.job", id=message)
    assert (job["state"], job["failures"]) == ("delayed", 0)
    shell.say("rukun", "queue", "cancel", message)
    again = shell.run("rukun", "queue", "cancel", message)
    assert again.returncode == 1 and "already ended" in again.stderr


@pytest.mark.parametrize("options, state, code", [(["--snooze", "1h"], "delayed", 0),
                                                  ([], "dead", 1)])
def test_a_command_snoozes_only_with_the_option(shell, topic, options, state, code):
    message = publish(shell, topic)
    done = shell.run("rukun", "queue", "run", topic, "--limit", 1, *options, "--", "sh", "-c",
                     "exit 75")
    assert (done.returncode, shell.call("queue.job", id=message)["state"]) == (code, state)


@pytest.mark.parametrize("trap", ["exit 0", ""])
def test_a_timeout_stops_the_command_and_fails_the_attempt(shell, topic, trap):
    messages, seconds = [publish(shell, topic) for _ in range(2)], shell.sleeper()
    done = shell.run("rukun", "queue", "run", topic, "--limit", 2, "--timeout", "100ms", "--grace",
                     "100ms", "--", "sh", "-c", f"trap '{trap}' TERM; sleep {seconds} & wait")
    assert done.returncode == 1 and not shell.sleeping(seconds)
    for message in messages:
        job = shell.call("queue.job", id=message)
        assert (job["state"], job["reason"]) == ("dead", "command sh exceeded its timeout of 0.1 s")


def test_a_command_within_its_timeout_succeeds(shell, topic):
    message = publish(shell, topic)
    shell.say("rukun", "queue", "run", topic, "--limit", 1, "--timeout", "1h", "--", "sleep", 0.2)
    assert shell.call("queue.job", id=message)["state"] == "done"


def test_the_command_of_a_cancelled_job_is_stopped(shell, topic):
    shell.call("queue.configure", topic=topic, deliveries_max=0)
    message, seconds = publish(shell, topic), shell.sleeper()
    worker = shell.start("rukun", "queue", "run", topic, "--limit", 1, "--visibility", "600ms",
                         "--", "sh", "-c", f"echo started; sleep {seconds}")
    assert worker.stdout.readline() == "started\n"
    shell.say("rukun", "queue", "cancel", message)
    assert "cancelled" in finish(worker)[2] and not shell.sleeping(seconds)


def test_a_publish_reports_a_duplicate(shell, topic):
    words = "rukun", "queue", "publish", topic, 1, "--publish-id", "once", "--report-duplicate"
    message, verdict = shell.say(*words).split()
    assert verdict == "new"
    assert shell.say(*words, "-o", "json") == f'{{"id":"{message}","duplicate":true}}'


def test_redrive_takes_ids(shell, topic):
    messages = [publish(shell, topic) for _ in range(2)]
    for _ in messages:
        shell.say("rukun", "queue", "nack", consume(shell, topic))
    assert "Requeued 1 " in shell.say("rukun", "queue", "redrive", topic, messages[1])
    assert [shell.call("queue.job", id=each)["state"] for each in messages] == ["dead", "ready"]
    assert shell.run("rukun", "queue", "redrive", topic, messages[0], "--limit", 1).returncode == 64


def test_a_command_continues_after_its_own_ack(shell, topic):
    publish(shell, topic)
    script = 'rukun queue ack "$RUKUN_DELIVERY" >/dev/null; sleep 0.6; echo "$RUKUN_FAILURES"'
    assert shell.say("rukun", "queue", "run", topic, "--limit", 1, "--", "sh", "-c", script) == "0"


def test_a_command_can_save_its_state_at_a_shutdown(shell, topic):
    message = publish(shell, topic)
    worker = shell.start("rukun", "queue", "run", topic, "--forward-signal", "--grace", "1m",
                         "--snooze", "1h", "--", "sh", "-c",
                         "trap 'echo saved; exit 75' TERM; echo began; while :; do sleep 0.1; done")
    assert worker.stdout.readline() == "began\n"
    worker.terminate()
    assert finish(worker)[:2] == (0, "saved\n")
    assert shell.call("queue.job", id=message)["state"] == "delayed"


def test_a_wait_continues_with_the_job_that_replaces_its_job(shell, topic):
    def publish():
        return shell.say("rukun", "queue", "publish", topic, 1, "--unique", "doc",
                         "--replace").strip()

    first = publish()
    delivery = shell.call("queue.consume", topic=topic)["id"]
    shell.say("rukun", "queue", "snooze", delivery, "--delay", "1h")
    second = publish()
    assert re.search(f"removed\nreplaced_by +{second}", shell.say("rukun", "queue", "job", first))
    assert shell.run("rukun", "queue", "job", first, "--wait", "10ms").returncode == 75
    shell.call("queue.ack", id=shell.call("queue.consume", topic=topic)["id"], value="indexed")
    done = shell.run("rukun", "queue", "job", first, "--wait", "1h")
    assert done.returncode == 0 and "indexed" in done.stdout
    assert f"was replaced by {second}" in done.stderr
    update = json.loads(shell.say("rukun", "queue", "job", first, "--follow", "-o", "json"))
    assert (update["state"], update["id"]) == ("done", second)
