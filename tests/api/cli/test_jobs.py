"""The commands of the job system."""

import base64
import json
import re
import shlex
import socket

import msgpack
import pytest
from harness.rukun_cluster import wait_until


def say(shell, line):
    return shell.say("rukun", *shlex.split(line))


def run(shell, line):
    return shell.run("rukun", *shlex.split(line))


def receive(shell, topics):
    return json.loads(say(shell, f"queue consume {topics} --wait 30s -o json"))


def rows(text):
    return [re.split(r" {2,}", line.strip()) for line in text.splitlines()]


def test_subscriptions(shell):
    source, to = shell.name(), shell.name()
    assert say(shell, f"queue subscribe {source} {to} --header r=a --header r=b --header r=c"
               " --header k=x=y") == f"Subscribed topic {to} to {source}."
    heading, line = rows(say(shell, f"queue subscriptions {source}"))
    assert heading == ["TOPIC", "TO", "CREATED", "FILTER"]
    assert json.loads(line[3]) == {"r": ["a", "b", "c"], "k": "x=y"}
    for region in "zb":
        say(shell, f"queue publish {source} {region} --header r={region} --header k=x=y")
    assert receive(shell, to)["message"] == "b"
    assert ["unrouted", "1"] in rows(say(shell, f"queue stats {source}"))
    assert "cycle" in run(shell, f"queue subscribe {to} {source} --force").stderr
    assert say(shell, f"queue unsubscribe {source} {to}").startswith("Unsubscribed")
    assert "is not subscribed" in say(shell, f"queue unsubscribe {source} {to}")


def test_configure_changes_only_what_is_given(shell):
    topic, dead = shell.name(), shell.name()
    say(shell, f"queue configure {topic} --visibility 1m --deliveries-max unlimited --retry 2s"
        " --retry-max 3s --dedup 4s --ttl 5s --keep 6s --messages-max 7 --size-max 8KiB"
        " --in-flight-max 9 --rate-max 10 --tenant-in-flight-max 11 --tenant-rate-max 12"
        f" --dead-topic {dead}")
    settings = {"visibility_ms": 60000, "deliveries_max": 0, "retry_ms": 2000, "retry_max_ms": 3000,
                "dedup_ms": 4000, "ttl_ms": 5000, "keep_ms": 6000, "messages_max": 7,
                "bytes_max": 8192, "in_flight_max": 9, "rate_max": 10, "tenant_in_flight_max": 11,
                "tenant_rate_max": 12, "dead_topic": dead}
    assert settings.items() <= shell.call("queue.info", topic=topic).items()
    assert ["dead_topic", dead] in rows(say(shell, f"queue info {topic}"))
    say(shell, f"queue configure {topic} --rate-max 0 --size-max none --dead-topic ''")
    info = shell.call("queue.info", topic=topic)
    assert {key for key in settings if info.get(key) != settings[key]} == {
        "rate_max", "bytes_max", "dead_topic"}


def test_redrive_from_a_dead_letter_topic(shell):
    topic, dead, other = shell.name(), shell.name(), shell.name()
    say(shell, f"queue configure {topic} --deliveries-max 1 --dead-topic {dead}")
    say(shell, f"queue configure {dead} --ttl 0")
    shell.run("rukun", "queue", "publish", topic, "--lines", text="1\n2\n3\n")
    run(shell, f"queue run {topic} --limit 3 -- false")
    wait_until(lambda: shell.call("queue.info", topic=dead)["ready"] == 3, what="dead letters")
    assert "Requeued 1 " in say(shell, f"queue redrive {dead} --to {other} --limit 1")
    assert "Requeued 2 " in say(shell, f"queue redrive {dead}")
    assert [receive(shell, name)["message"] for name in (other, topic, topic)] == [1, 2, 3]


def test_tenants_consumers_and_peek(shell):
    topic = shell.name()
    shell.run("rukun", "queue", "publish", topic, "--lines", "--tenant", "big", text="1\n2\n")
    say(shell, f"queue publish {topic} 3 --tenant small --delay 48h")
    assert receive(shell, f"{topic} --consumer me")["tenant"] == "big"
    tenants = rows(say(shell, f"queue tenants {topic} --limit 1"))
    assert tenants[0] == ["tenants", "2"] and tenants[-1][:4] == ["big", "1", "0", "1"]
    wait_until(lambda: "\nme " in say(shell, f"queue consumers {topic}"), what="the consumer")
    [line] = shell.call("queue.peek", topic=topic, state="delayed")["messages"]
    shell.environment["TZ"] = "Asia/Jakarta"
    due = shell.say("date", "-d", f"@{line['due_at'] // 1000}", "+%FT%H:%M")
    heading, shown = rows(say(shell, f"queue peek {topic} --state delayed"))
    assert {"TENANT": "small", "DUE": due}.items() <= dict(zip(heading, shown)).items()


def test_several_topics_and_ack_with_publish(shell):
    first, second = shell.name(), shell.name()
    say(shell, f"queue configure {second} --visibility 1h")
    say(shell, f"queue publish {second} 1")
    delivery, topic, data = say(shell, f"queue consume {first} {second}").split("\t")
    assert (topic, data) == (second, "1")
    ack = f"queue ack {delivery} --publish {second}=a=b --tenant acme"
    say(shell, ack)
    assert "gone" in run(shell, ack).stderr
    printed = say(shell, f"queue run {first} {second} --limit 1 -- sh -c 'cat; echo;"
                  " echo $RUKUN_TOPIC $RUKUN_TENANT; rukun queue peek $RUKUN_TOPIC -o json'")
    data, names, peeked = printed.splitlines()
    assert (data, names) == ('"a=b"', f"{second} acme")
    [line] = json.loads(peeked)["messages"]
    assert line["due_at"] - line["published_at"] >= 3600_000
    assert shell.call("queue.peek", topic=second)["messages"] == []


def test_schedules(shell):
    name, topic = shell.name(), shell.name()
    shell.environment["TZ"] = "UTC"
    saved = say(shell, f"schedule set {name} {topic} hello --cron '0 0 29 2 *' --missed all"
                " --timezone Asia/Jakarta --no-overlap --header a=b --priority 3")
    assert re.fullmatch(rf"Saved schedule {name}\.\nnext_at +\d+-02-28T17:00:00\+0000", saved)
    [line] = shell.call("schedule.list", prefix=name)["schedules"]
    assert {"data": "hello", "missed": "all", "overlap": "skip", "headers": {"a": "b"},
            "priority": 3}.items() <= line.items()
    assert rows(say(shell, f"schedule list --prefix {name}"))[1][:4] == [
        name, topic, "0 0 29 2 *", "Asia/Jakarta"]
    assert say(shell, f"schedule run {name}").split()[-1] == receive(shell, topic)["message_id"]
    assert "Mars" in run(shell, f"schedule set {name} t --cron '* * * * *' --timezone Mars").stderr
    assert say(shell, f"schedule delete {name}") == f"Deleted schedule {name}."
    assert say(shell, f"schedule delete {name}") == f"Schedule {name} does not exist."
    assert run(shell, f"schedule pause {name}").returncode == 1


def test_limit_take_has_an_exit_code_for_scripts(shell):
    take = f"limit take {shell.name()} --rate 2 --per 1h"
    assert ["remaining", "1"] in rows(say(shell, take))
    assert say(shell, f"{take} --quiet") == ""
    denied = run(shell, f"{take} --wait 10m -o json")
    assert denied.returncode == 75 and json.loads(denied.stdout)["retry_after_ms"] > 600_000
    take = f"limit take {shell.name()} --rate 5 --burst 1 --wait 30s"
    assert [run(shell, take).returncode for _ in range(2)] == [0, 0]


def findings(shell, part):
    report = json.loads(run(shell, "doctor -o json").stdout)
    return [finding for finding in report["findings"] if part in finding["what"]]


@pytest.mark.parametrize("value", ["1", "x" * 400], ids=["objects", "bytes"])
def test_doctor_reports_a_full_quota(shell, value):
    prefix = f"{shell.name()}/"
    say(shell, f"quota set {prefix} --objects-max 3 --size-max 1500")
    assert rows(say(shell, f"quota list --prefix {prefix}"))[1][3:6] == ["0", "3", "0"]
    assert findings(shell, prefix) == []
    try:
        wait_until(lambda: run(shell, f"queue publish {prefix}t {value}").returncode != 0,
                   what="a rejected publish")
        wait_until(lambda: findings(shell, f"{prefix} is full"), what="a finding")
        assert run(shell, "doctor").returncode == 1
    finally:
        assert say(shell, f"quota delete {prefix}") == f"Deleted the quota of prefix {prefix}."


def test_doctor_and_quota_list_show_who_holds_memory(shell):
    prefix, to = f"{shell.name()}/", shell.name()
    say(shell, f"quota set {prefix} --objects-max 1")
    say(shell, f"queue configure {to} --messages-max 1")
    say(shell, f"queue publish {to} 1")
    say(shell, f"queue subscribe {prefix}t {to}")
    say(shell, f"queue publish {prefix}t 2")
    try:
        listed = say(shell, f"quota list --prefix {prefix}")
        assert rows(listed)[1][3:6] == ["0", "1", "1"]
        assert re.search(rf"MEMORY HELD BY.*\nprefix {prefix} ", listed)
        report = json.loads(run(shell, "doctor -o json").stdout)
        assert prefix in [line.get("prefix") for line in report["memory"]]
        assert findings(shell, f"outbox allowance of prefix {prefix} is full")
    finally:
        say(shell, f"queue drop {to}")
        say(shell, f"quota delete {prefix}")


@pytest.mark.slow
def test_doctor_reports_a_stuck_outbox(shell):
    source, to = shell.name(), shell.name()
    say(shell, f"queue configure {to} --messages-max 1")
    say(shell, f"queue publish {to} 1")
    say(shell, f"queue subscribe {source} {to}")
    say(shell, f"queue publish {source} 2")
    assert rows(say(shell, f"queue outbox {source}"))[1][:2] == [to, "1"]
    for word, level in ("delayed", "note"), ("stuck", "wrong"):
        part = f"from topic {source} to {to} is {word}"
        wait_until(lambda: findings(shell, part), 120, part, pause=2)
        assert findings(shell, part)[0]["level"] == level
    say(shell, f"queue drop {to}")
    wait_until(lambda: not findings(shell, source), 60, "a drained outbox", pause=1)


def test_lock_info_names_the_process_and_host(shell):
    name = shell.name()
    printed = say(shell, f"lock run {name} -- rukun lock info {name}")
    assert "SINCE" in printed and re.search(rf" rukun\.\d+@{socket.gethostname()}\n", printed)
    assert max(map(len, printed.splitlines())) <= 100


def test_peek_shows_a_message_that_has_no_json_form(shell, cluster):
    topic, packed = shell.name(), msgpack.packb({"image": b"\0\xff"})
    say(shell, f"queue publish {topic} 1.10 --header a=b")
    before = json.loads(say(shell, f"queue peek {topic} -o json"))["messages"]
    with cluster["n1"].connect() as rpc:
        rpc.call("queue.publish", topic=topic, data={"image": b"\0\xff"})
    printed = say(shell, f"queue peek {topic} -o json")
    plain, binary = json.loads(printed)["messages"]
    assert [plain] == before and '"message":1.10' in printed
    assert (base64.b64decode(binary["message_base64"]), binary["encoding"]) == (packed, "msgpack")
    assert "base64:" in say(shell, f"queue peek {topic}")
    consumed = say(shell, f"queue consume {topic} --limit 2 -o json").splitlines()
    assert [json.loads(line).get("encoding") for line in consumed] == [None, "msgpack"]


def test_drop_says_if_the_topic_does_not_exist(shell):
    topic = shell.name()
    assert say(shell, f"queue drop {topic}") == f"Topic {topic} does not exist."
    say(shell, f"queue configure {topic} --ttl 1h")
    assert say(shell, f"queue drop {topic}") == f"Deleted topic {topic} and 0 messages."


def test_a_word_can_be_typed_with_a_hyphen(shell):
    topic = shell.name()
    say(shell, f"queue publish {topic} taken")
    assert "taken" in say(shell, f"queue consume {topic} {shell.name()} --order round-robin")
    assert "taken" in say(shell, f"queue peek {topic} --state in-flight")


@pytest.mark.parametrize("line, said", [
    ("queue configure t", "no setting was given"),
    ("queue configure t --size-max 5M", "a size such as 500MB"),
    ("queue configure t --rate-max 18446744073709551615", "rate_max"),
    ("queue publish t 1 --header region", "expected NAME=VALUE"),
    ("queue peek t --state read", "expected ready|delayed|in_flight"),
    ("queue subscribe a b --filter {", "filter: "),
    ("queue subscribe a b --filter {} --header a=b", "not both"),
    ("queue ack a b --publish t=1", "exactly one delivery ID"),
    ("schedule set s t", "either --cron"),
    ("schedule set s t --every 1h --overlap skip", "unknown option --overlap"),
    ("schedule set s t --every 0", "longer than 0"),
    ("limit take l", "needs --rate"),
    ("quota set p/", "needs --size-max"),
])
def test_mistakes(shell, line, said):
    done = run(shell, line)
    assert done.returncode == 64 and said in done.stderr, done
