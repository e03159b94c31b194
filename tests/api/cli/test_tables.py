"""The output for people: width, units, empty results and control characters."""

import json
import re
import shlex

import pytest
from harness.rukun_cluster import ENGINE, Cluster, free_ports, wait_until
from api.cli.shell import Shell, Terminal, command_names

WIDTH = 100
TOPIC = "billing/invoices-to-send-by-email"
LOCK = "tenants/acme-corporation/orders/2026-000042"
OWNER = "worker-7.eu-west-1.example.org:4711"
# Every command, in an order in which each one succeeds, and what its output must match. A word
# in capitals is replaced with its value in `known`.
STEPS = [
    ("lock list", "^No locks"), ("lock graph", "^No client is waiting"),
    ("queue list", "^No topics"), ("token list", "^No tokens"), ("role list", "^No custom roles"),
    ("audit", "^No audit entries"), ("certs list --dir .", "^No certificates"),
    ("lock info l", "No holders.*No waiters"), ("lock break l", "^Lock l was not held"),
    ("token create root --role admin", r"^root\."), ("FURNISH", ""),
    ("lock list", rf"^LOCK +MODE +FENCE +HOLDERS +WAITERS +HELD FOR +HOLDER\n"
                  rf".*{LOCK} +exclusive +\d+ +1 +1 .*{OWNER}\n"),
    (f"lock info {LOCK}", rf"EXPIRES IN.*{OWNER} +exclusive +\d+ .*59m\d*s?.*WAITING FOR"),
    ("lock graph", rf"^WAITER +LOCK +BLOCKED BY\n.*{LOCK}"),
    (f"lock break {LOCK}", "^Broke lock"),
    ("lock run l -- echo ran", "^ran"), ("lock once l --every 1h -- echo ran", "^ran"),
    (f"queue publish {TOPIC} hello", ""), ("queue list", rf"^TOPIC +MESSAGES\n{TOPIC} +4\n"),
    (f"queue peek {TOPIC}", r'PUBLISHED +MESSAGE\n.*"price":1\.10.*…\n.*base64:/w==\n'),
    (f"queue peek {TOPIC} --dead", "^No messages"), (f"queue consume {TOPIC}", "\t1\n"),
    ("queue nack ID --delay 0", ""), (f"queue consume {TOPIC}", "\t1\n"), ("queue ack ID", ""),
    ("queue job ID", "published_at .*Attempts:\nCONSUMER"),
    (f"queue info {TOPIC}", r"size +\d\.\d KiB\n.*visibility +1m30s\n.*ttl +none\n.*keep +1d\n"),
    ("queue stats", r"size +\d\.\d KiB\n"), ("top --once --every 0", f"MEM LIMIT.*{TOPIC}"),
    (f"queue run {TOPIC} --limit 1 -- true", ""),
    (f"queue publish {TOPIC} 2 --priority 9", ""), (f"queue consume {TOPIC}", "\t2\n"),
    ("queue snooze ID --delay 1h", "^$"), (f"queue repair {TOPIC} ID 3", "^Repaired"),
    ("queue cancel ID", "^$"),
    (f"queue configure {TOPIC} --tenant-in-flight-max 2", "^Configured topic"),
    (f"queue tenants {TOPIC}", "^tenants +1\n.*TENANT +READY +DELAYED +IN FLIGHT +SIZE"),
    (f"queue consumers {TOPIC}", "^(CONSUMER +ADDRESS +WAITING +LAST SEEN|No recent consumers)"),
    (f"queue plan {TOPIC} acme --rate-max 600 --in-flight-max 5", "^Saved the plan"),
    (f"queue pause {TOPIC} --group acme --duration 1h", "^Paused group"),
    (f"queue controls {TOPIC}", "^TENANT +GROUP +IN FLIGHT MAX +RATE MAX +PER +PAUSED +RESUMES"),
    (f"queue groups {TOPIC}", "^(GROUP +MESSAGES +FIRST MESSAGE +STATE|No blocked groups)"),
    (f"queue remove {TOPIC} --tenant nobody", "^Deleted 0 messages"),
    (f"queue pause {TOPIC}", "^Paused"), (f"queue resume {TOPIC}", "^Resumed"),
    (f"queue redrive {TOPIC}", "^Requeued 0 dead letters"),
    (f"queue purge {TOPIC}", "^Deleted 2 messages"), (f"queue drop {TOPIC}", "^Deleted topic"),
    ("cache put k word --cache c", "^version"), ("cache get k --cache c", '^"word"'),
    ("cache stats", r"size +\d+ B\n"), ("cache delete k", "^absent"), ("cache add n 5", "^5"),
    ('cache put-many {"a":0.1} --ttl 1h --tag t', "^Stored 1 entry"), ("cache get a", "^0.1$"),
    ("cache invalidate --tag t", "^Deleted"), ("cache delete a", "^absent"),
    ("cache drop c", "^Deleted cache c and 1 entry"),
    ("role set billing-team RULES", "^Saved role"), ("role list", "^NAME +RULES\nbilling-team"),
    ("token create billing-service --role billing-team --expires 90d "
     "--limits calls=500,in_flight=100,connections=20", ""),
    ("token rotate billing-service", ""), ("token list", "EXPIRES.*connections=20"),
    ("token aws-credentials billing-service", "^export AWS_ACCESS_KEY_ID=.*AWS_SECRET_ACCESS_KEY="),
    ("token revoke billing-service", "^Revoked"), ("role delete billing-team", "^Deleted role"),
    ("audit --prefix queue.", f"^TIME +TOKEN +OPERATION +TARGET +TENANT +GROUP +CLIENT\n.*{TOPIC}"),
    ("queue subscriptions", "^No subscriptions"),
    (f"queue subscribe orders {TOPIC} --header region=eu", "^Subscribed"),
    ("queue subscriptions", rf'^TOPIC +TO +CREATED +FILTER\norders +{TOPIC} .*"region":"eu"'),
    ("queue failures orders", "^No dead letters"),
    ("queue discard-lost orders", "^Deleted 0 lost messages"),
    ("queue outbox orders", "^No messages are waiting"),
    (f"queue unsubscribe orders {TOPIC}", "^Unsubscribed"), ("schedule list", "^No schedules"),
    ("schedule set nightly reports --cron CRON --timezone Asia/Jakarta", "^Saved schedule"),
    ("schedule set sweep cleanup --every 36h", "next_at"), ("schedule pause sweep", "^Paused"),
    ("schedule list", "^NAME +TOPIC +CRON +EVERY +ZONE +PAUSED +NEXT.*1d12h +UTC +true"),
    ("schedule resume sweep", "^Resumed"), ("schedule run sweep", "^Ran schedule"),
    ("schedule delete sweep", "^Deleted"), ("limit take l --rate 9", "^allowed +true"),
    ("jobset list", "^No job sets"),
    ('call jobset.open {"topic":"parts","name":"import"}', "created +true"),
    ("jobset list", "^TOPIC +NAME +STATE +PROGRESS +TOTAL"), ("jobset info parts import", " 0%"),
    ("jobset results parts import", "^No such jobs"),
    ("jobset redrive parts import", "^Requeued 0"), ("jobset cancel parts import", "cancelled"),
    ("quota list", "^No quotas"), ("quota set billing/ --size-max 2GiB", "^Saved the quota"),
    ("quota list", "^PREFIX +SIZE +SIZE MAX.*2.0 GiB.*none"), ("quota delete billing/", "^Deleted"),
    ("doctor", "^warning: the cluster is a single node"),
    ("bench --duration 10ms --concurrency 2", "OPERATION +CALLERS"),
    ("call cluster.info {}", "memory_bound"),
    ("snapshot save backup", ""), ("snapshot verify backup", "SIZE +RECORDS.*is sound"),
    ("snapshot restore backup --data restored", ""),
    ("certs node n1 db1.eu-west-1.example.org rukun-0.rukun.default.svc.cluster.local", ""),
    ("certs client ada", ""), ("certs list", "^NAME +TYPE +EXPIRES +HOSTS\n.*cluster.local"),
    ("certs renew n1", ""), ("certs revoke ada", ""), ("certs rotate", ""), ("certs retire", ""),
    ("cluster transfer 0 --to n1", "^Requested"), ("cluster add n2 --peer PEER --learner", ""),
    ("cluster info", r"nodes +1 of 2 up\n.*NODE +ID +ROLE +STATE.*n1 +1 +voter +up +[\d.]+ .iB"),
    ("cluster can-stop n2", "^Node n2 can be stopped"),
    ("cluster promote n2", ""), ("cluster replace n2", ""), ("cluster remove n2 --wait 30s", ""),
]
# These print a script, roff, and the output of rukund.
NOT_TABLES = {"completion", "man", "migrate"}


@pytest.fixture
def own_shell(tmp_path_factory):
    key = tmp_path_factory.mktemp("key") / "sqs.key"
    key.write_text("0123456789abcdef" * 4)
    with Cluster(size=1, flags=["--sqs-key-file", str(key)]) as nodes:
        node = nodes.wait_ready()["n1"]
        wait_until(lambda: node.post("/token/list", {}).status == 200, what="the machine version")
        made = Shell(node.rpc)
        yield made
        made.close()


def furnish(shell):
    shell.call("lock.acquire", resource=LOCK, owner=OWNER, lease_ms=3600000)
    request = {"resource": LOCK, "owner": "cron", "wait_ms": 60000}
    shell.start("rukun", "call", "lock.acquire", json.dumps(request))
    wait_until(lambda: shell.call("lock.info", resource=LOCK)["waiters"], what="a waiter")
    shell.call("queue.configure", topic=TOPIC, visibility_ms=90000, keep_ms=86400000)
    shell.say("rukun", "queue", "publish", TOPIC, "1", "--priority", "9")
    long = '{"price":1.10,"nul":"\\u0000","text":"%s"}' % ("x" * 2000)
    shell.say("rukun", "queue", "publish", TOPIC, long, "--group", "acme")
    shell.call("queue.publish", topic=TOPIC, data_base64="/w==")


def test_the_steps_have_every_command():
    assert {name for name in set(command_names()) - NOT_TABLES
            if not any(f"{line} ".startswith(f"{name} ") for line, _ in STEPS)} == set()


def test_every_command_fits_100_columns(own_shell, tmp_path):
    rules = [f"{area}.* billing/{name}/" for area in ("lock", "queue") for name in "abcdef"]
    known = {"PEER": [f"127.0.0.1:{free_ports(1)[0]}"], "RULES": rules, "CRON": ["30 2 * * *"]}
    wrong = []
    for line, pattern in STEPS:
        if line == "FURNISH":
            furnish(own_shell)
        if line == "FURNISH" or (line.startswith("snapshot") and ENGINE != "embedded"):
            continue
        words = [part for word in line.split() for part in known.get(word, [word])]
        done = own_shell.run("rukun", *words, cwd=tmp_path)
        print(f"$ rukun {line}\n{done.stdout}{done.stderr}")  # for reading, with pytest -s
        assert done.returncode == 0 or line == "doctor", done  # it may fault a loaded machine
        # A restore prints a sentence, which the terminal wraps.
        lines = [] if line.startswith("snapshot restore") else done.stdout.splitlines()
        if line == "lock list":  # A pipe gets a lock and its holder on one line, however long.
            lines = on_terminal(own_shell, *words).splitlines()
        if max(map(len, lines), default=0) > WIDTH or not re.search(pattern, done.stdout, re.S):
            wrong.append((line, done.stdout))
        if line.startswith("queue consume "):
            known["ID"] = done.stdout.split()[:1]
        if line.startswith("token create root"):
            own_shell.environment["RUKUN_TOKEN"] = done.stdout.strip()
    assert wrong == []


def on_terminal(shell, *words, columns=WIDTH):
    terminal = Terminal(shell, "rukun", *words, columns=columns, NO_COLOR="1")
    terminal.close()
    return terminal.text


def test_a_long_name_is_complete_and_affects_only_its_row(shell):
    stem = shell.name()
    short, long = f"{stem}/a", f"{stem}/{'b' * 75}"
    for name in short, long:
        shell.call("lock.acquire", resource=name, owner="a", lease_ms=5000)
    words = "lock", "list", "--prefix", stem
    rows = shell.say("rukun", *words).splitlines()
    assert [row.split()[:2] for row in rows[1:]] == [[short, "exclusive"], [long, "exclusive"]]
    assert rows[0].rindex("HOLDER") == rows[1].rindex("a") < 80
    shown = on_terminal(shell, *words)
    assert long in shown and max(map(len, shown.splitlines())) <= WIDTH
    for name in short, long:
        shell.call("lock.break", resource=name)


def test_a_list_says_how_to_continue(shell):
    stem = shell.name()
    topics = [f"{stem}/it's {number}" for number in range(3)]
    for topic in topics:
        shell.call("queue.publish", topic=topic, data=1)
    words = "rukun", "queue", "list", "--prefix", stem, "--limit", 2
    first = shell.run(*words)
    rest = shell.run(*words, *shlex.split(first.stderr.split("continue with")[1]))
    assert re.findall(rf"{stem}/it's \d", first.stdout + rest.stdout) == topics
    assert shell.say("rukun", "queue", "list", "--prefix", shell.name()).startswith("Nothing")


def test_control_characters_do_not_reach_a_terminal(shell):
    controls = "\x1b]0;title\x07\x9b\u202e"
    name = shell.name() + controls
    for _ in range(2):
        shell.say("rukun", "queue", "publish", name, "--raw", controls, "--group", name + str(_))
    shell.say("rukun", "cache", "put", name, "--raw", controls)
    for words in (["cache", "get", name], ["cache", "get", name + "?"], ["queue", "peek", name],
                  ["queue", "consume", name], ["queue", "consume", name, "-o", "json"],
                  ["queue", "info", name], ["queue", "info", name, "-o", "json"],
                  ["queue", "drop", name]):
        shown = on_terminal(shell, *words)
        assert "\\u009b\\u202e" in shown and not set("\x1b\x07\x9b\u202e") & set(shown), words
    assert shell.say("rukun", "cache", "get", name) == controls  # a pipe gets the data
