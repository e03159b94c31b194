"""Compares a build with what 2f6f8116 added to the public interface.

    surface.py flags RUKUND
    surface.py abi LIBRUKUN.SO INCLUDE_FOLDER
    surface.py python BINDINGS/PYTHON
    surface.py api|tool|metrics|sqs RUKUND TOOL
    surface.py go|typescript SOURCE_FOLDER       uses the nodes in RUKUN_ENDPOINTS

Most parts run the programs of ../bb09a4f with the tables below. --write records the lists again,
and is only for the build of 2f6f8116."""

import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from release import EARLIER, HERE, aws, notification, queue_arn, subscription, with_sqs
import answers
import names
from api import documents, record
from builds import ROOT, build_typescript
from common import RECORDED, Access, Secured, ask, compare, done, wait_settled
from kit import SLOW, Cluster, wait_until

check = names.check = answers.check
flags, abi, api, tool, metrics = names.flags, names.abi, answers.api, answers.tool, answers.metrics
IS_WRITING = "--write" in sys.argv

# Facts that are not recorded, because they are no promise.
UNPINNED = re.compile("|".join([
    r"^size rukun_(?!\w+_opts|limit_result|follow_up)",  # Items of lists may gain members.
    r"^base .* Consumer$| django_rukun\.",  # A private base, and methods that Django also supplies.
    r"snapshot verify: \.groups|^doctor",  # Internals, and what depends on timing.
    r"^queue configure --overlap|^man --markdown",
    r"\bapi\.(Effect|Route|Method|[Oo]peration)|RawMsgpack",  # Exported for the SDKs' own use.
    r" undefined$",  # The facts "accepts" and "requires" already say what is optional.
]))


# --- settings, C and Python

names.SETTINGS = [
    ("sqs", "127.0.0.1:9324", ""),
    ("advertise-sqs", "https://sqs.example.com", "--sqs 127.0.0.1:9324"),
    ("sqs-key-file", "{certs}/token", "--sqs 127.0.0.1:9324"),
    ("bootstrap-wait-ms", "0 1h", ""),
    ("leader-placement", "auto together spread", ""),
    ("leader-spread-percent", "1 100", ""),
    ("allowed-hosts", "a.example.com,b.example.com", ""),
    ("min-fencing-token", "9007199254740991", ""),
    ("disk-reserve-bytes", "1TiB", ""),
    ("snapshot-threshold-bytes", "1TiB", ""),
    ("snapshot-verify-seconds", "365d", ""),
    ("auth-mode", "auto optional required", ""),
    ("admin-token-file", "{certs}/token", ""),
    ("max-unauthenticated-connections", "1000000", ""),
    ("tls-client-auth", "optional required", names.TLS),
    ("redis-local-cache-bytes", "1TiB", ""),
    ("redis-lock-grace-ms", "24h", ""),
    ("public-metrics", "on off", ""),
    ("metrics-max-names", "1000", ""),
    ("metrics-max-clients", "1000", ""),
]
names.DEFAULTS, names.FILES = ("sqs", "allowed-hosts"), {}
names.asked = lambda text, earlier=names.asked: [
    *earlier(text), ("constant RUKUN_UNCHANGED", "RUKUN_UNCHANGED")]
names.BESIDE_ALL |= {"rukun.worker": ["Worker"], "rukun.outbox": ["Outbox"]}
names.MADE_BY_PROGRAMS |= {"Message", "Outbox", "TypedSerializer", "Worker"}

# Settings files name these. They cannot be imported without Celery or Django.
DOTTED_PATHS = """kombu_rukun.beat.RukunScheduler django_rukun.tasks.RukunBackend
    django_rukun.tasks.WorkerLost django_rukun.outbox.enqueue django_rukun.outbox.models.Message
    django_rukun.management.commands.rukun_worker.Command
    django_rukun.outbox.management.commands.rukun_outbox.Command""".split()
MODULE_OPTIONS = {
    "rukun.worker": "--concurrency --shutdown-timeout --topic --retries --backoff --log-level",
    "rukun.outbox": "--table --create-table --endpoints --interval --once"}


def python(sources):
    names.python(sources)
    for path in DOTTED_PATHS:
        package, *modules, name = path.split(".")
        stem = pathlib.Path(sys.modules[package].__file__).parent.joinpath(*modules)
        check(path, any(
            file.exists() and re.search(rf"^(class |def |from .* )?{name}\b", file.read_text(), re.M)
            for file in (stem.with_suffix(".py"), stem / "__init__.py")))
    for module, options in MODULE_OPTIONS.items():
        listed = re.findall(r"--[-a-z]+", run(HERE, sys.executable, "-Bm", module, "--help"))
        for option in options.split():
            check(f"python -m {module} {option}", option in listed)


# --- HTTP, the CLI and metrics

class Nodes(Secured):
    """Nodes with a token and SQS ports. The parts of bb09a4f already cover TLS."""

    def start(self, seconds=60):
        if "--admin-token" not in self.flags:
            self.use_token_file()
        Access.token = (self.folder / "own/admin-token").read_text().strip()
        Nodes.running = Cluster.start(with_sqs(self), seconds)
        wait_settled(self)
        return self

    @property
    def client_environment(self):
        return os.environ | {"RUKUN_ENDPOINTS": self.rpc, "RUKUN_TOKEN": Access.token,
                             "RUKUN_RUKUND": self.program}


def furnish(at, earlier=answers.furnish):
    """Adds one of each new kind of object, so that listings and metrics have rows."""
    done(at, "quota.set", prefix="team/", bytes_max=10 ** 6, objects_max=1)
    done(at, "queue.publish", topic="team/a", data=1)
    done(at, "queue.configure", topic="copy", messages_max=1, in_flight_max=9, rate_max=900,
         tenant_in_flight_max=9, tenant_rate_max=900, dead_topic="failed")
    done(at, "queue.subscribe", topic="events", to="copy", filter={"h": {"exists": False}})
    done(at, "queue.publish", topic="events", messages=[{"data": 1, "tenant": "t"}] * 2)
    wait_until(lambda: done(at, "queue.info", topic="events").get("outbox") == 1, 20, "one copy")
    done(at, "schedule.set", name="yearly", cron="@yearly", topic="reports", data=1)
    aws(Nodes.running.nodes[0], done(at, "token.access_key"), "CreateQueue", {"QueueName": "q"})
    return earlier(at)


def calls(first, second):
    limiter, yearly = {"name": "l", "rate": 1, "per_ms": 3600000}, {"name": "yearly"}
    return [
        ("lock.info", {"resource": "busy"}), ("token.access_key", {}),
        ("queue.subscriptions", {}), ("queue.outbox", {"topic": "events"}),
        ("queue.tenants", {"topic": "copy"}), ("queue.consumers", {"topic": "jobs"}),
        ("queue.info", {"topic": "copy"}), ("queue.info", {"topic": "events"}),
        ("queue.peek", {"topic": "copy", "state": "ready"}),
        ("queue.consume", {"topics": ["none", "copy"], "order": "round_robin"}),
        ("queue.consume", {"topic": "jobs", "max": 2, "group_batch": True, "details": True}),
        ("queue.extend", {"id": second, "visibility_ms": 60000, "if_in_flight": True}),
        ("queue.ack", {"id": first, "publish": [{"topic": "next", "data": 1}]}),
        ("queue.redrive", {"topic": "jobs", "to": "elsewhere"}),
        ("queue.subscribe", {"topic": "copy", "to": "events"}),
        ("queue.unsubscribe", {"topic": "events", "to": "copy"}),
        ("limit.take", limiter), ("limit.take", limiter),
        ("queue.publish", {"topic": "team/a", "data": 2}), ("quota.list", {}),
        ("quota.delete", {"prefix": "team/"}),
        ("schedule.set", {"name": "s", "topic": "t", "cron": "0 24 * * *"}),
        ("schedule.set", {"name": "s", "topic": "t", "cron": "0 */15 9-17/2 LW JAN,7 MON#2,5L"}),
        ("schedule.set", {"name": "s", "topic": "t", "every_ms": 3600000, "overlap": "skip"}),
        ("schedule.list", {}), ("schedule.pause", yearly), ("schedule.run", yearly),
        ("schedule.resume", yearly), ("schedule.delete", yearly), ("schedule.run", yearly),
        ("cache.configure", {"cache": "kept", "policy": "none", "bytes_max": 1 << 20}),
        ("cache.stats", {"cache": "kept"}),
    ]


def routed_schemas(spec):
    """The schemas that the operations' routes use, whatever their names in the document are."""
    def resolved(value):
        if not isinstance(value, dict):
            return value
        if "$ref" in value:
            return resolved(spec["components"]["schemas"][value["$ref"].rpartition("/")[2]])
        return {name: resolved(item) for name, item in value.items()
                if not name.endswith("_json")}  # These fields exist only in msgpack.
    for path, methods in spec["paths"].items():
        if re.fullmatch(r"/(?!ui/)\w+/\w+", path) and "post" in methods:
            post, name = methods["post"], path[1:].replace("/", ".")
            for end, body in ("", post["requestBody"]), (".reply", post["responses"]["200"]):
                yield name + end, resolved(body["content"]["application/json"]["schema"])


def write_reference(file, spec):
    """Records what differs from bb09a4f. The fields that all requests share are recorded once."""
    earlier = json.loads((EARLIER / "recorded/operations.json").read_text())
    shared, lines = "client seq first_unanswered deadline_ms position forward".split(), []
    for title, schema in routed_schemas(spec):
        now, was = record.fields(schema, title.endswith(".reply")), earlier["schemas"].get(title)
        now["fields"] = {
            name: field for name, field in now["fields"].items()
            if (title == "cache.put" or now["is_answer"] or name not in shared) and
            (not was or field != was["fields"].get(name) and
             "unpinned" not in was["fields"].get(name, {}))}
        if now["fields"].get("after", {}).pop("maxLength", None):  # A cursor is opaque.
            now["fields"]["after"]["unpinned"] = ["maxLength"]
        if now["fields"]:
            lines.append(f"{json.dumps(title)}: {json.dumps(now)}")
    paths = {path: [name for name in methods if name != "parameters"]
             for path, methods in spec["paths"].items() if path not in earlier["paths"]}
    file.write_text(f'{{"paths": {json.dumps(paths)},\n"schemas": {{\n' + ",\n".join(lines) + "}}\n")


def reference(at):
    file, spec = RECORDED / "operations.json", ask(at, "GET", "/openapi.json").json
    if IS_WRITING:
        write_reference(file, spec)
    released, schemas = json.loads(file.read_text()), dict(routed_schemas(spec))
    for path, methods in released["paths"].items():
        check(f"{path} is in the reference", set(methods) <= set(spec["paths"].get(path, {})))
    for title, was in released["schemas"].items():
        documents.compare(check, title, schemas.get(title, {}), was)


def options_in_help(cluster):
    """Only for recording: each command and option in the CLI reference, and their aliases."""
    values = answers.VALUES | {"SIZE": "1MB", "JSON": "{}", "NAME=VALUE": "a=b",
                               "TOPIC=VALUE": "a=1"}
    for section in answers.run_tool(cluster, ["man", "--markdown"]).stdout.split("### rukun ")[1:]:
        command = section.partition("\n")[0]
        yield command
        yield from re.findall(r"Alias:\s`(\w.*?)`", section)
        for option, value, text in re.findall(r"^\| `(--[-a-z]+) ?(.*?)` (.*)", section, re.M):
            for name in option, *re.findall(r"Alias: `(.*?)`", text):
                for word in values.get(value, value.lower()).split("\\|"):
                    yield f"{command} {name} {word}".strip()


answers.Secured, answers.furnish, answers.calls, answers.requests = Nodes, furnish, calls, list
answers.reference, answers.options_in_help = reference, options_in_help
answers.COMMANDS = r"""
? queue subscriptions events --output json
? queue outbox events -o json
? queue tenants copy -o json
? queue consumers jobs -o json
? queue peek copy --state ready -o json
? queue configure mail --rate-max none --dead-topic failed --size-max 1MB -o json
? queue subscribe orders mail --header region=eu --header region=us -o json
? queue publish orders 1 --tenant acme --header region=eu -o json
= queue run none mail --limit 1 --wait 20s -- sh -c 'echo $RUKUN_TOPIC $RUKUN_TENANT'
? queue unsubscribe orders mail -o json
? queue ack {first} --publish next=7 -o json
= queue run next --limit 1 --wait 20s -- cat
? schedule set s t daily --cron '30 2 29 2 *' --timezone UTC --missed skip --no-overlap -o json
? schedule list -o json
? schedule pause s -o json
? schedule resume s -o json
? schedule run s -o json
? schedule delete s -o json
? limit take l --rate 1 --per 1h -o json
= limit take l --rate 1 --per 1h --quiet
- queue publish team/a 2
? quota set team/ --size-max 500MB --objects-max 9 -o json
? quota list -o json
? quota delete team/ -o json
? token aws-credentials -o json
= lock run l -- sh -c 'eval "$("$0" token aws-credentials)"; printenv AWS_ACCESS_KEY_ID | cut -c-2' {tool}
? snapshot save backup -o json
? snapshot verify backup -o json
? snapshot restore backup --data-dir restored -o json
? certs client app --dir own -o json
"""


# --- SQS and SNS

def sqs(rukund, program):
    with with_sqs(Secured(rukund, program, size=1)) as cluster:
        node = cluster.start().nodes[0]
        pair = done(node.http, "token.access_key")

        def call(action, wanted=None, /, **fields):
            answer = aws(node, pair, action, fields)
            check.has(action, answer, {"status": 200} | (wanted or {}))
            return answer

        def create(name, **attributes):
            wanted = {"QueueUrl": f"https://{node.sqs}/000000000000/{name}"}
            return call("CreateQueue", wanted, QueueName=name, Attributes=attributes)["QueueUrl"]

        def receive(url, *messages):
            return call("ReceiveMessage", {"Messages": list(messages)}, QueueUrl=url,
                        WaitTimeSeconds=20, MaxNumberOfMessages=10, AttributeNames=["All"],
                        MessageAttributeNames=["All"])["Messages"][0]

        dead, fifo = create("dead"), create("jobs.fifo", FifoQueue="true")
        url = create("orders", RedrivePolicy=json.dumps(
            {"deadLetterTargetArn": queue_arn("dead"), "maxReceiveCount": 1}))
        call("ListQueues", {"QueueUrls": [url]}, QueueNamePrefix="o")
        call("sqs:GetQueueUrl", {"QueueUrl": url}, QueueName="orders")
        attributes = {"n": {"DataType": "Number", "StringValue": "7"}}
        sent = call("SendMessage", {"MD5OfMessageBody": hashlib.md5("ü".encode()).hexdigest()},
                    QueueUrl=url, MessageBody="ü", MessageAttributes=attributes, MessageGroupId="t")
        check.has("the native view", done(node.http, "queue.peek", topic="orders"),
                  {"messages": [{"message": "ü", "headers": {"n": "7"}, "tenant": "t"}]})
        got = receive(url, {"MessageId": sent["MessageId"], "MessageAttributes": attributes,
                            "Attributes": {"ApproximateReceiveCount": "1"}})
        call("ChangeMessageVisibility", QueueUrl=url, ReceiptHandle=got["ReceiptHandle"],
             VisibilityTimeout=0)
        call("ReceiveMessage", QueueUrl=url)
        call("DeleteMessage", QueueUrl=dead,
             ReceiptHandle=receive(dead, {"Body": "ü"})["ReceiptHandle"])

        for bodies in "ab", "bc":
            call("SendMessageBatch", {"Successful": [{"SequenceNumber": str}] * 2}, QueueUrl=fifo,
                 Entries=[{"Id": body, "MessageBody": body, "MessageGroupId": "g",
                           "MessageDeduplicationId": body} for body in bodies])
        receive(fifo, *({"Body": body} for body in "abc"))

        topic = call("sns:CreateTopic", Name="events")["TopicArn"]
        call("sns:Subscribe", **subscription(topic, "orders", RawMessageDelivery="true",
                                             FilterPolicy='{"kind": ["order"]}'))
        call("sns:Publish", {"MessageId": str}, **notification(topic, "other"))
        made = call("sns:Subscribe", **subscription(topic, "dead"))["SubscriptionArn"]
        call("sns:Publish", **notification(topic, "order"))
        receive(url, {"Body": "order"})
        check.has("the envelope", json.loads(receive(dead, {})["Body"]),
                  {"Type": "Notification", "TopicArn": topic, "Message": "order"})
        call("sns:Unsubscribe", SubscriptionArn=made)
        call("sns:DeleteTopic", TopicArn=topic)
        call("PurgeQueue", QueueUrl=url)
        call("DeleteQueue", QueueUrl=url)
        call("GetQueueUrl", {"status": 400, "Code": "QueueDoesNotExist"}, QueueName="orders")
        pair["secret_access_key"] = "wrong"
        call("sqs:ListQueues", {"status": 403, "Code": "SignatureDoesNotMatch"})


# --- Go and TypeScript

def run(folder, *command, **variables):
    """Returns the output of a command that must succeed."""
    result = subprocess.run(command, cwd=folder, env=os.environ | variables, text=True,
                            capture_output=True, timeout=300 * SLOW)
    check(" ".join(os.path.basename(word) for word in command[:3]), result.returncode == 0,
          result.stderr + result.stdout)
    return result.stdout


def go(source):
    """recorded/names.go compiles only while every exported name has its released type."""
    offline = {"GOPROXY": "off", "GOTOOLCHAIN": "local", "GOFLAGS": "-mod=mod", "GOWORK": "off"}
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "go.mod").write_text(
            "module compat\ngo 1.19\nrequire rukun.invalid/rukun v0.2.0\n"
            f'replace rukun.invalid/rukun => "{os.path.abspath(source)}/clients/go"\n')
        for file in HERE / "record.go", HERE / "use.go":
            shutil.copy(file, folder)
        if IS_WRITING:
            (RECORDED / "names.go").write_text(run(folder, "go", "run", "record.go", **offline))
        shutil.copy(RECORDED / "names.go", folder)
        run(folder, "go", "build", "names.go", **offline)
        run(folder, "go", "run", "use.go", **offline)


def typescript(source):
    """Puts the compiled package in a temporary node_modules, and uses it by its name."""
    compiler = pathlib.Path(shutil.which("tsc")).resolve().parents[1]
    types = ROOT / "node_modules/@types"
    if not (types / "node").is_dir():
        run(ROOT, ROOT / "tests/sdk/build-typescript")
    with tempfile.TemporaryDirectory() as folder:
        modules = pathlib.Path(folder, "node_modules")
        shutil.copytree(build_typescript(pathlib.Path(source)), modules / "rukun")
        (modules / "typescript").symlink_to(compiler)
        (modules / "@types").symlink_to(types)
        for file in HERE / "names.js", HERE / "use.ts":
            shutil.copy(file, folder)
        compare(check, "typescript.txt", run(folder, "node", "names.js").splitlines())
        run(folder, "node", "use.js")


def trim_lists():
    """After --write: keeps only the documented facts that bb09a4f's lists lack."""
    for file in *RECORDED.glob("*.txt"), RECORDED / "names.go":
        earlier = EARLIER / "recorded" / file.name
        known = set(earlier.read_text().splitlines()) if earlier.exists() else set()
        if file.name == "metrics-redis.txt":  # That engine has no backlog on disk.
            known.update(re.findall(r"rukun_(?:backlog|topic_disk|topic_memory)_.*", file.read_text()))
        file.write_text("".join(line + "\n" for line in file.read_text().splitlines()
                                if line not in known and not UNPINNED.search(line)))


if __name__ == "__main__":
    part, *words = [word for word in sys.argv[1:] if word != "--write"] or [""]
    if part not in "flags abi python api tool metrics sqs go typescript".split() or not words:
        sys.exit(__doc__)
    check.part(globals()[part], *(os.path.abspath(shutil.which(word) or word) for word in words))
    if IS_WRITING:
        trim_lists()
    check.end()
