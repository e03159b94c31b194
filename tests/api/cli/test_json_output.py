"""Each verb that `rukun --help` lists prints JSON with -o json."""

import json

import pytest
from harness.redis_server import Redis
from harness.rukun_cluster import ENGINE, Cluster, free_ports, wait_until
from api.cli.shell import Shell, command_names

# These print a script and a manual page.
NOT_JSON = {"completion", "man"}
# The verbs in an order in which each one succeeds, and the keys that scripts rely on. None:
# the output is a value. A word in capitals is replaced with its value in `known`.
STEPS = [
    ("lock run l -- echo 1", None), ("lock once l --every 1h -- echo 1", None),
    ("call lock.acquire LOCK", "granted fence"), ("lock list", "locks"),
    ("lock info held", "holders waiters"), ("lock graph", "edges"), ("lock break held", "released"),
    ("queue publish t 1", "id"), ("queue publish t --lines 2", "id"), ("queue peek t", "messages"),
    ("queue consume t", "id message_id attempt message"), ("queue job ID", "state"),
    ("queue nack ID --delay 0", "id ok"), ("queue consume t", "id"), ("queue ack ID", "id ack"),
    ("queue publish t 3", "id"), ("queue consume t", "id"), ("queue snooze ID --delay 1h", "id ok"),
    ("queue repair t ID 4", "ok count"), ("queue cancel ID", "id deleted"),
    ("queue run t --limit 1 -- cat", None), ("queue info t", "ready"),
    ("queue stats", "published"), ("queue list", "topics"), ("queue pause t", "ok"),
    ("queue resume t", "ok"), ("queue redrive t", "ok count"), ("queue purge t", "ok count"),
    ("queue discard-lost t", "ok count"), ("queue failures t", "reasons"),
    ("queue configure t --rate-max 5", "ok"), ("queue tenants t", "tenants count"),
    ("queue plan t a --rate-max 1", "ok"), ("queue controls t", "controls"),
    ("queue plan t a --remove", "ok"), ("queue groups t", "groups"),
    ("queue remove t --tenant a", "ok count"),
    ("queue consumers t", "consumers"), ("queue subscribe t u --force", "ok"),
    ("queue subscriptions", "subscriptions"), ("queue outbox t", "outboxes"),
    ("queue unsubscribe t u", "ok deleted"), ("queue drop t", "ok count"),
    ("call jobset.open SET", "created"), ("jobset list", "jobsets"), ("jobset info t s", "total"),
    ("jobset results t s", "results"), ("jobset redrive t s", "ok count"),
    ("jobset cancel t s", "state"),
    ("schedule set s t --every 1h", "ok next_at"), ("schedule list", "schedules"),
    ("schedule pause s", "ok"), ("schedule resume s", "ok"), ("schedule run s", "ok id"),
    ("schedule delete s", "ok deleted"), ("limit take l --rate 1", "allowed remaining"),
    ("quota set q/ --size-max 1MB", "ok"), ("quota list", "quotas"),
    ("quota delete q/", "ok deleted"),
    ("cache put k word --cache c", "version"), ("cache get k --cache c", None),
    ("cache put k --raw word", "version"), ("cache get k", "value_base64"),
    ("cache delete k", "deleted"), ("cache add n 5", None), ("cache stats", "entries"),
    ("cache put-many {} --cache c", "count"), ("cache invalidate --prefix x", "ok count"),
    ("cache drop c", "ok count"),
    ("top --once", "topics"), ("doctor", "findings"), ("bench --duration 10ms --concurrency 1", ""),
    ("snapshot save backup", "file bytes"), ("snapshot verify backup", ""),
    ("snapshot restore backup --data restored", ""),
    ("migrate backup --to REDIS --drop-definitions", "dry_run topics fence_floor"),
    ("migrate REDIS --to moved --drop-definitions", "dry_run entries"),
    ("certs node n1", "files"), ("certs node n1 db1", "files"), ("certs client ada", "files"),
    ("certs list", "certificates"), ("certs renew", "files"), ("certs renew n1", "files"),
    ("certs revoke ada", "files"), ("certs rotate", "files"), ("certs retire", "files"),
    ("cluster info", "nodes groups"), ("cluster transfer 0 --to n1", "ok"),
    ("cluster add n2 --peer PEER --learner", "ok name done"), ("cluster can-stop n2", "ok name"),
    ("cluster promote n2", "ok done"),
    ("cluster replace n2", "ok done"), ("cluster remove n2 --wait 30s", "ok done"),
    ("token create root --role admin", "token hash"), ("token create app --role app", "token"),
    ("token rotate app", "token"), ("token list", "tokens"), ("token revoke app", "ok"),
    ("token aws-credentials", "access_key_id secret_access_key"),
    ("role set r lock.info", "ok"), ("role list", "roles"), ("role delete r", "ok"),
    ("audit", "notes"),
]


@pytest.fixture
def own_shell(tmp_path_factory):
    """For a cluster of its own, which gets other members and tokens."""
    key = tmp_path_factory.mktemp("key") / "sqs.key"
    key.write_text("0123456789abcdef" * 4)
    with Cluster(size=1, flags=["--sqs-key-file", str(key)]) as nodes:
        node = nodes.wait_ready()["n1"]
        wait_until(lambda: node.post("/token/list", {}).status == 200, what="the machine version")
        yield Shell(node.rpc)


@pytest.fixture
def redis_url():
    with Redis() as server:
        yield f"redis://127.0.0.1:{server.port}"


def documents(text):
    try:
        return [json.loads(text)]
    except ValueError:
        return [json.loads(line) for line in text.splitlines()]


def test_the_steps_have_every_verb():
    assert {verb for verb in set(command_names()) - NOT_JSON
            if not any(f"{line} ".startswith(f"{verb} ") for line, _ in STEPS)} == set()


def test_every_verb_prints_json(own_shell, redis_url, tmp_path):
    known = {"LOCK": '{"resource":"held","owner":"a"}', "PEER": f"127.0.0.1:{free_ports(1)[0]}",
             "REDIS": redis_url, "SET": '{"topic":"t","name":"s"}'}
    wrong = []
    for line, keys in STEPS:
        if line.startswith(("snapshot", "migrate")) and ENGINE != "embedded":
            continue
        words = [known.get(word, word) for word in line.split()]
        at = words.index("--") if "--" in words else len(words)
        done = own_shell.run("rukun", *words[:at], "-o", "json", *words[at:], cwd=tmp_path)
        # doctor may find fault with a loaded machine.
        assert done.returncode == 0 or line == "doctor", done
        try:
            [printed] = documents(done.stdout)
            assert keys is None or set(keys.split()) <= printed.keys()
        except (ValueError, AssertionError):
            wrong.append((line, done.stdout))
            continue
        if keys == "files":
            assert all((tmp_path / path).exists() for path in printed["files"]), printed
            assert printed["files"] or line == "certs renew"
        if line.startswith("queue consume "):
            known["ID"] = printed["id"]
        if line.startswith("token create root"):
            own_shell.environment["RUKUN_TOKEN"] = printed["token"]
    assert wrong == []


def test_the_option_may_come_first(shell):
    for words in ("--version", "-o", "json"), ("--output=json", "version"):
        assert json.loads(shell.say("rukun", *words)).keys() == {"version", "commit"}
    shell.environment["RUKUN_RUKUND"] = "echo"
    assert shell.say("rukun", "-o", "json", "migrate", "a") == "migrate -o json a"


def test_consume_prints_a_message_as_the_api_returns_it(shell, cluster):
    messages = [{"data": {"a": [1]}, "priority": 7, "group": "g\"é", "headers": {"a": "b"}},
                {"data_base64": "/w=="}, {"data": None}]
    topics = [shell.name(), shell.name()]
    for topic in topics:
        shell.call("queue.publish", topic=topic, messages=messages)
    text = shell.say("rukun", "queue", "consume", topics[0], "--limit", 3, "-o", "json")
    printed = documents(text)
    returned = cluster["n1"].post("/queue/consume", {"topic": topics[1], "max": 3})["messages"]
    ids = {"id": "", "message_id": ""}
    assert len(printed) == 3 and [one | ids for one in printed] == [one | ids for one in returned]


def test_ack_reports_each_id(shell):
    topic = shell.name()
    shell.call("queue.publish", topic=topic, data=1)
    taken = shell.call("queue.consume", topic=topic)["id"]
    done = shell.run("rukun", "queue", "ack", taken, 'no"id', "-o", "json")
    assert done.returncode != 0 and documents(done.stdout) == [
        {"id": taken, "ack": True}, {"id": 'no"id', "ack": False, "code": "out_of_bounds"}]
