"""Finding failed jobs and stuck work."""

import json
import re

import pytest
from harness.dead_letters import fail
from harness.rukun_cluster import wait_until
from api.cli.shell import Terminal
from api.cli.test_jobs import rows, run, say
from api.cli.test_tables import on_terminal


@pytest.fixture
def rpc(cluster):
    with cluster["n1"].connect() as connection:
        yield connection


def bodies(rpc, topic, **fields):
    return [line["message"] for line in rpc.call("queue.peek", topic=topic, **fields)["messages"]]


@pytest.fixture(params=["own", "dead_topic"])
def failed(request, shell, rpc):
    """A topic, and the name under which its five dead letters are."""
    topic, holder = shell.name(), shell.name()
    if request.param == "own":
        holder = topic
    else:
        rpc.call("queue.configure", topic=topic, dead_topic=holder)
        rpc.call("queue.publish", topic=holder, data="ada is no dead letter", delay_ms=600000)
    fail(rpc, topic, ["ada", "bob"], "no order A-1234\n  in load()")
    fail(rpc, topic, ["eve"], "no order 98765")
    fail(rpc, topic, ["adam"], "HTTP 503")
    fail(rpc, topic, ["joe"])
    wait_until(lambda: len(bodies(rpc, holder, dead=holder == topic)) >= 5 + (holder != topic))
    return topic, holder


def test_failures_are_grouped_by_reason(shell, failed):
    topic, holder = failed
    heading, *lines = rows(say(shell, f"queue failures {holder}"))
    assert heading == ["COUNT", "FIRST", "LAST", "REASON"]
    assert [(line[0], line[3]) for line in lines] == [
        ("3", "no order *"), ("1", "(no reason)"), ("1", "HTTP 503")]
    [group] = json.loads(say(shell, f"queue failures {holder} --limit 1 -o json"))["reasons"]
    assert 0 < group["first_failed_at"] <= group["last_failed_at"]
    assert (holder in run(shell, f"queue failures {topic}").stderr) == (holder != topic)


def test_only_matches_are_redriven_or_deleted(shell, rpc, failed):
    topic, holder = failed
    dead = "--dead" * (holder == topic)
    assert say(shell, f"queue redrive {holder} --search ADA").startswith("Requeued 2 dead")
    wait_until(lambda: bodies(rpc, topic) == ["ada", "adam"])
    assert "FAILED" in say(shell, f"queue peek {holder} {dead} --reason 'no order *'")
    for reason in "no order 98765", "no order *":
        assert say(shell, f"queue purge {holder} {dead} --reason '{reason}'").startswith(
            "Deleted 1 message ")
    assert bodies(rpc, holder, dead=holder == topic)[-1:] == ["joe"]
    assert rpc.call("queue.info", topic=holder)["delayed"] == (holder != topic)


def test_an_empty_text_selects_nothing(shell, rpc):
    topic = shell.name()
    rpc.call("queue.publish", topic=topic, data=1)
    for option in "--search", "--reason":
        assert run(shell, f"queue purge {topic} {option} ''").returncode == 64
    assert bodies(rpc, topic) == [1]


@pytest.mark.full
def test_a_search_continues_through_empty_pages(shell, rpc):
    topic = shell.name()
    for _ in range(10):
        fail(rpc, topic, ["hay"] * 1000)
    for _ in range(2):
        fail(rpc, topic, [f"needle {number}" for number in range(600)])
    line = f"queue peek {topic} --dead --search 'needle 599' -o json --limit 1"
    first = json.loads(say(shell, line))
    second = json.loads(say(shell, f"{line} --after {first['after']}"))
    assert [page["messages"][0]["message"] for page in (first, second)] == ["needle 599"] * 2
    assert first["after"] != second["after"]
    assert say(shell, f"queue redrive {topic} --search needle --limit 50").startswith("Requeued 50")
    assert say(shell, f"queue purge {topic} --dead --search needle").startswith("Deleted 1150 ")
    info = rpc.call("queue.info", topic=topic)
    assert (info["ready"], info["dead"]) == (50, 10000)
    rpc.call("queue.drop", topic=topic)


def test_a_person_confirms_and_sees_only_text(shell, rpc):
    controls = "\x1b]0;title\x07\x9b\u202e"
    topic = shell.name() + controls
    fail(rpc, topic, ["a", "ab", "c"], controls)
    shown = on_terminal(shell, "queue", "failures", topic)
    for answer, left in ("", 3), ("y", 1):
        terminal = Terminal(shell, "rukun", "queue", "purge", topic, "--dead", "--search", '"a',
                            NO_COLOR="1")
        terminal.wait("Permanently delete 2 matching messages")
        terminal.type(answer + "\n")
        assert terminal.close() == (0 if answer else 1)
        assert len(bodies(rpc, topic, dead=True)) == left
        shown += terminal.text
    assert shown.count("\\u009b\\u202e") >= 3 and not set("\x07\x9b\u202e") & set(shown)


def test_a_purge_by_reason_spares_live_jobs(shell, rpc):
    topic = shell.name()
    fail(rpc, topic, ["redriven", "dead"], "HTTP 502\r\nBad Gateway")
    rpc.call("queue.publish", topic=topic, data="retrying")
    rpc.call("queue.nack", id=rpc.call("queue.consume", topic=topic)["id"], reason="HTTP 502",
             delay_ms=3_600_000)
    terminal = Terminal(shell, "rukun", "queue", "purge", topic, "--reason", "HTTP 502")
    terminal.wait("Permanently delete 2 matching messages")
    rpc.call("queue.redrive", topic=topic, limit=1)
    terminal.type("y\n")
    assert terminal.close() == 0 and "1 of 2 matches" in terminal.text
    assert (bodies(rpc, topic), bodies(rpc, topic, dead=True)) == (["retrying", "redriven"], [])


def test_subscribe_needs_force_to_cut_off_consumers(shell, rpc):
    topic, unused = shell.name(), shell.name()
    rpc.call("queue.consume", topic=topic, max=1)
    wait_until(lambda: rpc.call("queue.consumers", topic=topic)["consumers"])
    done = run(shell, f"queue subscribe {topic} {shell.name()}")
    assert done.returncode != 0 and "has a consumer" in done.stderr
    assert run(shell, f"queue subscribe {topic} {shell.name()} --force").returncode == 0
    for source in topic, unused:
        assert run(shell, f"queue subscribe {source} {shell.name()}").stderr == ""


def test_lock_list_shows_the_holder_and_its_age(shell, rpc):
    name = shell.name()
    rpc.call("lock.acquire", resource=name, owner="importer", lease_ms=600000)
    waiting = rpc.send("lock.acquire", resource=name, owner="next", wait_ms=60000)

    def line():
        return rpc.call("lock.list", prefix=name)["locks"][0]

    wait_until(lambda: line().get("waited_ms", 0) > 50)
    ages = line()
    assert ages["waited_ms"] <= ages["held_ms"] < 600000
    heading, row = rows(say(shell, f"lock list --prefix {name}"))
    assert (heading[-2:], row[-1]) == (["HELD FOR", "HOLDER"], "importer")
    assert re.fullmatch(r"[\d.]+m?s", row[-2])
    rpc.call("lock.break", resource=name)
    rpc.wait(waiting)
    assert line()["owner"] == "next" and "waited_ms" not in line()
    rpc.call("lock.break", resource=name)


@pytest.mark.full
def test_a_blocked_schedule_is_shown(shell):
    name = shell.name()
    say(shell, f"schedule set {name} {name} --every 1s --no-overlap")
    wait_until(lambda: "BLOCKED" in say(shell, f"schedule list --prefix {name}"))
    line = dict(zip(*rows(say(shell, f"schedule list --prefix {name}"))))
    assert (line["FIRED"], line["BLOCKED"]) == ("1", "true") and int(line["SKIPPED"]) > 0
    assert f"schedule {name} is blocked" in run(shell, "doctor").stdout
    say(shell, f"schedule delete {name}")
