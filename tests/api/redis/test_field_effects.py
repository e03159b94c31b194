"""No field is accepted and then ignored, and both engines accept the same requests.

The fields come from the OpenAPI document. Each optional field is added to each form of its
operation, alone and beside every other optional field. It must change the response or the state,
cause an error, or have a reason in EXCUSES.
"""

import concurrent.futures
import datetime
import fnmatch
import itertools

import pytest

from api.redis.field_scenarios import HIGH, HOUR, Scenario
from harness import openapi
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster

BY_ID = [{"id": "$delivery"}, {"ids": ["$delivery"]}]
HOLDER = {"resource": "$t", "owner": "a"}
JOB_SET = {"topic": "$t", "name": "a"}
NEXT_STEP = {"topic": "$t/other", "data": 1}
IN_SIX_MONTHS = f"0 3 1 {(datetime.date.today().month + 5) % 12 + 1} *"
#: The required fields of each form. An operation that is not listed needs only `topic`, or nothing.
FORMS = {
    "session.open": [{}],
    "lock.acquire": [{"resource": "$t/free", "owner": "a"},
                     {"resources": [{"resource": "$t/free"}], "owner": "a"}],
    **{f"lock.{verb}": [HOLDER] for verb in ("renew", "release", "check")},
    "lock.break": [{"resource": "$t"}],
    "queue.publish": [{"topic": "$t", "data": 1}, {"topic": "$t", "messages": [{"data": 1}]}],
    "queue.consume": [{"topic": "$t"}, {"topics": ["$t", "$t/other"]}],
    **{f"queue.{verb}": BY_ID for verb in ("ack", "nack", "return", "delete")},
    "queue.extend": [form | {"visibility_ms": HOUR} for form in BY_ID],
    "queue.progress": [form | {"value": 1} for form in BY_ID],
    "queue.wait_for": [{"id": "$delivery", "to": "$t/other", "jobset": "a"}],
    "queue.job": [{"id": "$job"}],
    "queue.watch": [{"id": "$job"}],
    "queue.redrive": [{"topic": "$t"}, {"topic": "$t", "ids": ["$delayed"]}],
    "queue.plan": [{"topic": "$t", "tenant": "b"}],
    "queue.remove": [{"topic": "$t", "group": "g"}],
    "queue.subscribe": [{"topic": "$t/third", "to": "$t/other"}],
    "jobset.open": [{"topic": "$t", "name": "new"}],
    **{f"jobset.{verb}": [JOB_SET]
       for verb in ("seal", "cancel", "retain", "info", "results", "hashes")},
    "schedule.set": [{"name": "$t/new", "topic": "$t", "cron": IN_SIX_MONTHS},
                     {"name": "$t/new", "topic": "$t", "every_ms": HOUR}],
    "limit.take": [{"name": "$t", "rate": 1, "per_ms": 9 * HOUR}],
    "quota.set": [{"prefix": "$t/new"}],
    "cache.get": [{"cache": "$t", "key": "$t/new"}, {"cache": "$t", "keys": ["$t/new"]}],
    "cache.put": [{"cache": "$t", "key": "$t/a", "value": 2},
                  {"cache": "$t", "entries": [{"key": "$t/a", "value": 2}]}],
    "cache.delete": [{"cache": "$t", "key": "$t/a"}, {"cache": "$t", "keys": ["$t/a"]}],
    "cache.touch": [{"cache": "$t", "key": "$t/a", "ttl_ms": HOUR}],
    "cache.add": [{"cache": "$t", "key": "$t/new", "delta": 1}],
    **{f"cache.{verb}": [{"cache": "$t"}] for verb in ("invalidate", "configure", "find")},
    "token.create": [{"name": "$new", "role": "app"}],
    "token.rotate": [{"name": "$name"}],
}
#: A value that should make a difference, by "operation field" or by field.
VALUES = {
    "topic": "$t/other", "to": "$t/other", "dead_topic": "$t/other", "cache": "$t/other",
    "id": "$job", "ids": ["$dead"], "session": "$session", "client": "$t", "seq": 1,
    "fence": HIGH, "fence_name": "$t/lock", "if_version": HIGH, "fill_token": "none",
    "prefix": "$t/b", "contains": "b", "search": "later", "after": "~", "below": "1", "limit": 1,
    "max": 9, "unique": {"key": "u"}, "headers": {"a": "b"}, "filter": {"a": "b"},
    "deliver_at": "$now+5h", "timezone": "Asia/Tokyo", "priority": 5, "publish": [NEXT_STEP],
    "on_complete": NEXT_STEP, "on_success": NEXT_STEP, "on_abort": NEXT_STEP,
    "json_values": ["1"], "jobset_keys": ["k"], "jobset_offset": 7, "added": 7,
    "jobset_hashes": ["0123456789abcdef"], "tags": ["$t/tag"],
    "other_topics": ["$t"], "other_jobsets": ["b"],
    "incarnation": HIGH, "jobset_incarnation": HIGH, "cost": 0, "burst": 2, "initial": 7,
    "bytes_max": 1 << 30, "wait_ms": 1, "fill_ms": 60_000, "takeover_ms": 1, "hash": "ab" * 32,
    "limits": "calls=5", "deadline_ms": 60_000, "position": "", "forward": False,
    "order": "round_robin", "lock.acquire limit": 2,
    "queue.controls limit": 1, "queue.controls after": "group:x",
    "queue.configure retry_max_ms": 5 * HOUR, "queue.peek state": "delayed",
}
#: All requests of these verbs share one scenario.
READS = {"check", "controls", "find", "finished", "groups", "hashes", "history", "info", "job",
         "list", "outbox", "peek", "results", "stats", "subscriptions", "table", "tenants",
         "top", "watch"}
#: A run may not need these two excuses. A sample can fall into its scenario, and the keys of the
#: scenarios can fill more than one page.
BEFORE_A_SAMPLE = ("queue.history cache.history", "topic cache", "", "it has no sample yet")
WITHIN_A_PAGE = ("cache.find", "limit", "", "Redis returns a whole SCAN page")
#: Operations, fields, a condition on the other fields of the request, and why those fields can
#: have no visible effect. In a condition, `a b` means that one of them is there, and `!a` that it
#: is not.
EXCUSES = [
    # Their effect needs a fault, another caller, or time.
    ("*", "deadline_ms first_unanswered forward position consistency use_reserve", "", "faults"),
    ("lock.acquire queue.* jobset.info", "wait_ms", "", "there is nothing to wait for"),
    ("cache.get", "wait_ms takeover_ms", "fill_ms", "they are about another caller's fill"),
    ("cache.get", "fill_token", "key", "it wakes another caller"),
    ("lock.acquire", "max_hold_ms lock_delay_ms priority", "", "expiry and deadlocks"),
    ("lock.top", "limit stuck_ms", "", "it lists contended locks"),
    ("queue.outbox", "limit after", "", "it lists stalled copies"),
    BEFORE_A_SAMPLE,
    ("queue.publish", "ttl_ms", "data", "expiry"),
    ("queue.ack queue.extend", "if_in_flight", "", "an expired visibility timeout"),
    ("queue.return", "snooze", "delay_ms", "it applies when the message is due"),
    ("queue.subscribe", "force", "", "the topic has no pause, limit or consumer"),
    ("jobset.retain", "ttl_ms owner", "", "eviction"),
    # The response is what the caller asked for.
    (" ".join(f"*.{verb}" for verb in [*READS, "get"]), "client seq", "", "a read may be repeated"),
    ("queue.publish", "report_duplicates", "data", "a single message reports only a duplicate"),
    ("queue.consume", "order", "topic", "one topic has no order"),
    ("queue.consume", "order group_batch", "!max", "one message has no order"),
    ("queue.peek", "limit report_failures", "id state search", "one message without failures"),
    ("queue.peek queue.redrive", "*", "tenant group", "the selection is empty"),
    ("queue.remove", "limit state dead", "state dead", "the selection is empty"),
    ("queue.redrive", "limit", "ids", "the IDs are the limit"),
    ("queue.redrive", "data", "to", "`to` skips a delayed job, as `count` shows"),
    ("cache.get", "takeover_ms", "fill_token", "librukun repeats it when it releases a token"),
    WITHIN_A_PAGE,
    ("cache.configure", "policy", "", "`none` is the only policy of the Redis engine"),
]
#: What only the embedded engine has: it evicts entries itself, while Redis has its own policy.
EMBEDDED_ONLY = {("cache.configure", "bytes_max"), ("cache.configure", "policy")}
#: Their fields change the members of the cluster, which tests/api/nodes checks.
SKIPPED = ("cluster.*", "token.access_key")


def value_of(operation, name, schema):
    for key in f"{operation} {name}", name:
        if key in VALUES:
            return VALUES[key]
    if "enum" in schema:
        return next(word for word in reversed(schema["enum"]) if word != schema.get("default"))
    if name.endswith("_ms"):
        return 3 * HOUR
    return {"boolean": True, "integer": 3, "string": "x", None: 5}[schema.get("type")]


def optional_fields(schema, common):
    """The fields that are neither common to all requests, nor a choice, nor another's name."""
    choices = {name for rule in schema.get("allOf", []) for form in rule["oneOf"]
               for name in form["required"]}
    return [name for name, field in schema["properties"].items()
            if name not in {*schema.get("required", []), *choices, *common}
            and not name.endswith(("_base64", "_json")) and "Alias" not in field["description"]]


def run_trials(node):
    """Maps (operation, form, fields) to the error code and the outcome."""
    api = openapi.Api(node)
    common = list(api.document["components"]["schemas"]["Call"]["properties"])
    results = {}
    with node.connect(token=openapi.TOKEN) as rpc:
        rpc.call("token.create", name="first", role="admin")
        for subscriber in "a", "b":
            rpc.call("queue.subscribe", topic="listed", to=subscriber)
        # Reads go first, so that a page of a listing covers all that exists.
        for operation in sorted(api.bodies, key=lambda name: name.split(".")[1] not in READS):
            schema = api.bodies[operation]
            names = optional_fields(schema, common)
            if not names or any(fnmatch.fnmatch(operation, pattern) for pattern in SKIPPED):
                continue
            area, verb = operation.split(".")
            is_read = verb in READS
            shared = Scenario(rpc, area) if is_read else None
            plain = dict.fromkeys(schema.get("required", []), "$t")
            for form in FORMS.get(operation, [plain]):
                own = [name for name in names if name not in form]
                # The filters of a listing hide each other.
                pairs = itertools.combinations(own if verb == "peek" or not is_read else [], 2)
                for chosen in [(), *zip(own + common), *pairs]:
                    fields = form | {name: value_of(operation, name, schema["properties"][name])
                                     for name in chosen}
                    results[operation, " ".join(form), frozenset(chosen)] = \
                        (shared or Scenario(rpc, area)).run(operation, fields, is_read)
    return results


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    flags = [*openapi.admin_flags(tmp_path_factory.mktemp("token")), "--groups", "1"]
    with Redis(aof=True) as redis, concurrent.futures.ThreadPoolExecutor() as pool, \
            Cluster(1, [*flags, "--engine", "embedded"]) as embedded, \
            Cluster(1, [*flags, "--engine", "redis", "--redis-url", redis.url()]) as on_redis:
        nodes = [cluster.wait_ready()["n1"] for cluster in (embedded, on_redis)]
        return dict(zip(("embedded", "redis"), pool.map(run_trials, nodes)))


def ignored_fields(trials):
    """Yields the operation, a field without an effect, and the other fields of its request."""
    for (operation, form, chosen), (code, outcome) in trials.items():
        assert chosen or code is None, f"{operation} with {form} fails with {code}"
        for name in chosen:
            if code is None and trials[operation, form, chosen - {name}] == (code, outcome):
                yield operation, name, {*form.split(), *chosen} - {name}


def excuse_for(operation, name, others):
    for excuse in EXCUSES:
        operations, names, condition, _ = excuse
        is_met = bool(others & set(condition.lstrip("!").split())) != condition.startswith("!")
        if any(fnmatch.fnmatch(operation, pattern) for pattern in operations.split()) and \
                (names == "*" or name in names.split()) and (is_met or not condition):
            return excuse
    return None


def test_every_field_has_an_effect_or_is_rejected(results):
    ignored = [(engine, *trial) for engine, trials in results.items()
               for trial in ignored_fields(trials)]
    assert [f"{engine}: {operation} ignores {name} beside {' '.join(sorted(others))}"
            for engine, operation, name, others in ignored
            if excuse_for(operation, name, others) is None] == []
    used = {BEFORE_A_SAMPLE, WITHIN_A_PAGE, *(excuse_for(*trial) for _, *trial in ignored)}
    assert [excuse for excuse in EXCUSES if excuse not in used] == []


def test_both_engines_accept_the_same_requests(results):
    assert [(operation, form, *sorted(chosen), code, other)
            for (operation, form, chosen), (code, _) in results["embedded"].items()
            if (code is None) != ((other := results["redis"][operation, form, chosen][0]) is None)
            and not any((operation, name) in EMBEDDED_ONLY for name in chosen)] == []
