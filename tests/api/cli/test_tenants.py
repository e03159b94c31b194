"""Plans, pauses, selections and debounce in the CLI."""

import json

import pytest
from api.cli.shell import Terminal


def queue(shell, *words):
    return shell.say("rukun", "queue", *words)


def parsed(shell, *words):
    return json.loads(queue(shell, *words, "-o", "json"))


def fill(shell, topic, count, **fields):
    return shell.call("queue.publish", topic=topic, messages=[{"data": 0, **fields}] * count)["ids"]


def test_plans_and_pauses_are_listed(shell):
    topic = shell.name()
    assert queue(shell, "plan", topic, "acme", "--rate-max", "600", "--rate-period", "1m") == \
        f"Saved the plan of tenant acme of topic {topic}."
    assert queue(shell, "pause", topic, "--group", "g") == f"Paused group g of topic {topic}."
    queue(shell, "pause", topic, "--duration", "1h")
    assert [line.split() for line in queue(shell, "controls", topic).splitlines()[1:]] == [
        ["-", "g", "-", "-", "true"], ["acme", "-", "600", "1m", "false"]]
    assert len(parsed(shell, "controls", topic, "--tenant", "acme")["controls"]) == 1
    assert {"plans", "pauses", "resume_at"} <= set(queue(shell, "info", topic).split())
    queue(shell, "resume", topic, "--group", "g")
    queue(shell, "plan", topic, "acme", "--remove")
    assert queue(shell, "controls", topic) == "No plans or pauses."
    assert shell.call("queue.info", topic=topic)["paused"]


def test_listings_and_removals_pass_empty_pages(shell):
    topic = shell.name()
    for _ in range(11):
        fill(shell, topic, 1000)
    ids = fill(shell, topic, 3, group="g", tenant="acme")
    queue(shell, "pause", topic, "--tenant", "acme")
    assert queue(shell, "groups", topic).splitlines()[1].split() == [
        "g", "acme", "3", ids[0], "paused"]
    first = parsed(shell, "peek", topic, "--tenant", "acme", "--limit", "2")
    rest = parsed(shell, "peek", topic, "--tenant", "acme", "--after", first["after"])
    assert [line["message_id"] for line in first["messages"] + rest["messages"]] == ids
    assert [line["ready"] for line in parsed(shell, "tenants", topic, "--tenant", "acme")["tenants"]
            ] == [3]
    assert parsed(shell, "remove", topic, "--tenant", "acme")["count"] == 3
    assert shell.call("queue.drop", topic=topic)["count"] == 11_000


def test_a_misspelled_name_gets_a_warning(shell):
    topic = shell.name()

    def warning(verb, *words):
        done = shell.run("rukun", "queue", verb, topic, *words)
        assert done.returncode == 0, done.stderr
        return done.stderr

    assert f"topic {topic} did not exist" in warning("remove", "--tenant", "acme")
    queue(shell, "plan", topic, "planned", "--in-flight-max", "1")
    assert warning("remove", "--tenant", "acme") == ""
    assert "tenant planned was not paused" in warning("resume", "--tenant", "planned")
    for kind in "tenant", "group":
        queue(shell, "pause", topic, f"--{kind}", "a")
        assert warning("resume", f"--{kind}", "a") == ""
        assert f"{kind} a was not paused" in warning("resume", f"--{kind}", "a")


def test_only_the_selected_dead_letters_are_redriven(shell):
    topic = shell.name()
    for tenant in "aaaab":
        fill(shell, topic, 1, tenant=tenant)
        (job,) = shell.call("queue.consume", topic=topic, max=1)["messages"]
        shell.call("queue.nack", id=job["id"], dead=True, reason="HTTP 500")
    assert parsed(shell, "failures", topic, "--tenant", "a")["reasons"][0]["count"] == 4
    assert parsed(shell, "redrive", topic, "--tenant", "a", "--limit", "1")["count"] == 1
    assert parsed(shell, "redrive", topic, "--tenant", "a")["count"] == 3
    assert parsed(shell, "remove", topic, "--tenant", "b", "--dead")["count"] == 1
    assert shell.call("queue.info", topic=topic)["ready"] == 4


@pytest.mark.parametrize("answer, left", [("y", 0), ("n", 1)])
def test_a_removal_asks_on_a_terminal(shell, answer, left):
    topic = shell.name()
    fill(shell, topic, 1, tenant="acme")
    terminal = Terminal(shell, "rukun", "queue", "remove", topic, "--tenant", "acme")
    terminal.wait('of tenant "acme"')
    terminal.type(answer + "\n")
    terminal.wait("canceled" if left else "Deleted 1 message")
    terminal.close()
    assert shell.call("queue.info", topic=topic)["ready"] == left


@pytest.mark.parametrize("line", [
    *(f"{verb} t --tenant=" for verb in
      ("pause", "resume", "peek", "redrive", "remove", "tenants", "controls", "failures")),
    "remove t --tenant a --tenant b --yes",
    "remove t", "remove t --group=", "pause t --tenant a --group b", "pause t --duration 0",
    "plan t a", "plan t a --rate-max none", "plan t a --remove --rate-max 1",
    "redrive t id --tenant a", "publish t 1 --replace", "publish t 1 --unique k --delay-max 1s",
    "publish t --lines --unique k", "job t --unique=", "cancel t u --unique k",
    "job id --tenant a", "cancel id --tenant a", "remove t --group g --finished",
    "remove t --tenant a --finished --dead"])
def test_misuse_is_rejected(shell, line):
    assert shell.run("rukun", "queue", *line.split()).returncode == 64


def test_a_debounced_job_is_found_and_cancelled_by_its_key(shell):
    topic, key = shell.name(), ("--unique", "doc")
    options = (*key, "--replace", "--delay", "1h", "--delay-max", "2h", "--report-duplicate")
    id, outcome = queue(shell, "publish", topic, "1", *options).split()
    assert outcome == "new"
    assert queue(shell, "publish", topic, "2", *options) == f"{id} replaced"
    assert parsed(shell, "publish", topic, "3", *options) == {
        "id": id, "duplicate": False, "replaced": True}
    assert parsed(shell, "job", topic, *key)["id"] == id
    waited = shell.run("rukun", "queue", "job", topic, *key, "--wait", "1ms")
    assert waited.returncode == 75 and "delayed" in waited.stdout
    assert [shell.run("rukun", "queue", "cancel", topic, *key).returncode
            for _ in range(2)] == [0, 1]


def test_a_key_is_looked_up_in_its_tenant(shell):
    topic, key = shell.name(), ("--unique", "doc")
    ids = {tenant: queue(shell, "publish", topic, "1", *key, *["--tenant", tenant] * bool(tenant))
           for tenant in ("", "acme", "globex")}
    assert {line["unique_key"] for line in parsed(shell, "peek", topic)["messages"]} == {"doc"}
    for tenant, id in ids.items():
        assert parsed(shell, "job", topic, *key, "--tenant", tenant)["id"] == id
        assert [shell.run("rukun", "queue", "cancel", topic, *key, "--tenant", tenant).returncode
                for _ in range(2)] == [0, 1]
        if not tenant:
            assert "tenant" in shell.run("rukun", "queue", "job", topic, *key).stderr


def test_the_records_of_a_tenant_are_removed(shell):
    topic = shell.name()
    queue(shell, "configure", topic, "--keep", "1h")
    fill(shell, topic, 2, tenant="acme")
    shell.call("queue.ack", id=shell.call("queue.consume", topic=topic)["id"])
    assert queue(shell, "remove", topic, "--tenant", "acme", "--finished") == \
        f"Deleted 1 job record from topic {topic}."
    assert shell.call("queue.info", topic=topic)["ready"] == 1
