"""Every number in the tables of docs/reference/limits.md equals its source: a C constant, the
table of settings, or the range of an API field in the OpenAPI document."""

import functools
import re

import pytest

from harness.rukun_cluster import ROOT

UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "s": 1000, "minute": 60_000, "hour": 3_600_000,
         "day": 86_400_000}
NUMBER = re.compile(rf"(?<!UTF-)(\d+(?:,\d\d\d)*)(?: ({'|'.join(UNITS)})s?\b)?")


@functools.cache
def source(path):
    return (ROOT / path).read_text()


def evaluate(path, expression):
    """The value of a C expression whose names are constants of the same file."""
    expression = expression.replace("UINT64_C", "")
    expression = re.sub(r"\b[A-Z][A-Z_]+\b", lambda name: str(constant(path, name[0])), expression)
    return eval(expression.replace("/", "//"), {"__builtins__": {}})


def constant(path, name):
    return evaluate(path, re.search(rf"(?:#define {name} |\b{name} = )(.*?)(?:/\*|[,}}\n])",
                                    source(path))[1])


def constants(path):
    return lambda *names: [constant(path, name) for name in names]


def setting(name):
    """Default and maximum."""
    path = "server/rukund/config/settings.def"
    found = re.search(rf'^RK_\w+\({name},\s+"[\w-]+",([^,]+),[^,]+,([^,]+),', source(path), re.M)
    return [evaluate(path, found[1].strip()), evaluate(path, found[2].strip())]


def from_constants():
    request, table = constants("core/api/request.h"), constants("core/api/table.h")
    queues = constants("core/state/queues/queues.h")
    caches = constants("core/state/caches/caches.h")
    machine, tokens = constants("core/state/machine.h"), constants("core/state/tokens.h")
    shard, pressure = constants("server/host/shard/shard.h"), "core/policy/thresholds.h"
    return {
        "Name of a lock": request("RK_NAME_MAX"),
        "`publish_id`": request("RK_NAME_MAX"),
        "Message or cache value": setting("max_value_bytes"),
        "Items in a batch": request("RK_BATCH_MAX"),
        "Tags of an entry": request("RK_TAGS_MAX", "RK_NAME_MAX"),
        "All items of one write": [constant("server/host/host.h", "RK_HOST_REQUEST_MAX")],
        "HTTP body or RPC message": setting("max_body_bytes"),
        "HTTP request headers": setting("max_header_bytes"),
        "Nesting of a value": request("RK_DEPTH_MAX"),
        "Integers in a value": [64],  # test_integers
        "Request deadline": request("RK_DEADLINE_MAX_MS"),
        "`wait_ms`": [constant("core/api/http_limits.h", "RK_HTTP_WAIT_MAX_MS"),
                      *request("RK_DEADLINE_MAX_MS")],
        "Waiters for one lock": [constant("core/state/locks/locks.h", "RK_LOCK_WAITERS_MAX")],
        "Holders and waiters": constants("core/state/locks/locks_query.c")(
            "INFO_HOLDERS_MAX", "INFO_WAITERS_MAX"),
        "Edges in": [constant("core/state/locks/locks_graph.c", "EDGES_MAX")],
        "Messages or bytes in a topic": [],
        "Headers of a message": table("RK_HEADERS_MAX") + request("RK_NAME_MAX")
        + table("RK_HEADER_VALUE_MAX"),
        "`topics` of": table("RK_CONSUME_TOPICS_MAX"),
        "Nack": table("RK_REASON_MAX"),
        "Job progress": table("RK_PROGRESS_MAX"),
        "Size of a consumed batch": queues("RK_CONSUME_BYTES_MAX", "RK_CONSUME_COST_MAX"),
        "Topics with": [constant("server/redis/queues/queues_internal.h", "RK_STORE_TOPICS_MAX")],
        "Size of a cache": caches("RK_CACHE_BYTES_MAX", "RK_CACHE_BYTES_MIN"),
        "Size of one entry": [1, *caches("RK_CACHE_ITEM_DIVISOR")],
        "Keys being": [constant("server/host/shard/shard_internal.h", "RK_HOST_FILLS_MAX")],
        "Nodes": [constant("core/state/members.h", "RK_MEMBERS_NODES_MAX")],
        "Data groups": setting("groups"),
        "Memory use for publishes": [constant(pressure, "RK_HIGH")],
        "Memory use for new locks": [constant(pressure, "RK_FULL")],
        "Retained records": constants(pressure)(
            "RK_SHARE_PERCENT", "RK_RECORDS_LEAST_PERCENT"),
        "Minimum free disk space": setting("reserve_bytes")[:1],
        "RPC connections": setting("max_connections")[:1],
        "Requests in flight per RPC": setting("max_in_flight")[:1],
        "Input that one connection": constants("server/rukund/listener/connection.c")(
            "REQUESTS_PER_ITERATION", "BYTES_PER_ITERATION"),
        "Requests in flight per node": shard("RK_HOST_CALLS_MAX"),
        "Waiting requests": shard("RK_HOST_WAITS_MAX"),
        "Locks, topics or caches": [
            constant("server/rukund/runtime/events.h", "RK_WISH_NAMES_MAX")],
        "Clock offset": [constant("server/host/node/node_internal.h", "RK_HOST_CLOCK_MAX_MS")],
        "Tokens": tokens("RK_TOKENS_MAX"),
        "Roles": tokens("RK_ROLES_MAX"),
        "Name of a token": tokens("RK_TOKEN_NAME_MAX"),
        "Request rate": [],
        "Unauthenticated connections": setting("max_strangers")[:1],
        "HTTP body without": [
            constant("server/rukund/http/http_internal.h", "HTTP_UNAUTHENTICATED_BODY_MAX")],
        "Session TTL in the SDKs": constants("clients/c/src/client.c")(
            "SESSION_TTL_MIN_MS", "SESSION_TTL_MAX_MS"),
        "Endpoints": constants("clients/c/src/topology/discovery.h")("RK_ENDPOINTS_MAX"),
        "Calls in flight": constants("clients/c/src/call/call.h")("RK_CALLS_MAX"),
        "Size of a response": request("RK_ANSWER_MAX"),
        "Election": [constant("clients/c/src/lock/election.c", "VALUE_MAX")],
        "Response to an SDK": machine("RK_RETRY_MARGIN_MS"),
        "Response stored": machine("RK_KEY_MS", "RK_KEY_LEAST_MS"),
        "Response to a publish": [constant("server/redis/queues/store.h", "RK_STORE_KEEP_MS")],
        "All stored responses": machine("RK_DEDUP_MAX", "RK_CLIENT_BYTES_MAX"),
        "Highest fencing token": constants("core/state/fences/fences.h")(
            "RK_FENCE_IDLE_MS", "RK_FENCE_LEAST_MS", "RK_FENCES_ROOM"),
        "Records of finished jobs": [constant("core/state/queues/jobs/jobs.h", "RK_JOBS_ENDED")],
        "Events for resuming": [constant("server/host/feed.h", "RK_FEED_EVENTS")],
        "Audit entries": tokens("RK_NOTES_MAX", "RK_NOTES_MAX"),
    }


def from_job_constants():
    request, table = constants("core/api/request.h"), constants("core/api/table.h")
    jobset = constants("core/api/jobset.h")
    schedules = constants("core/state/schedules.h")
    definitions = constants("core/state/definitions.h")
    firings = constants("server/broker/schedules/firings.h")
    history = "server/rukund/runtime/history.h"
    return {
        "`in_flight_max`": table("RK_FLOW_MAX"),
        "Batch for a topic": constants("core/api/contracts/outbox.h")(
            "RK_FANOUT_COPIES_MAX", "RK_FANOUT_SIZE_MAX"),
        "Messages that one `queue.peek` searches": constants("server/broker/search.c")(
            "EXAMINED_MAX", "SEARCHED_MAX"),
        "Jobs in a job set": jobset("RK_JOBSET_JOBS_MAX"),
        "Next step of": [*jobset("RK_JOBSET_STEP_SIZE_MAX"),
                         table("RK_HEADERS_MAX")[0] - jobset("RK_JOBSET_STEP_HEADERS")[0]],
        "Result in `json_values`": request("RK_BATCHED_RESULT_MAX"),
        "Sets that a page": jobset("RK_JOBSET_EXAMINED_MAX"),
        "Results in a page": jobset("RK_JOBSET_RESULTS_SIZE"),
        "ID of a job": [constant("core/api/contracts/dead_letter.h", "RK_DEAD_JOB_MS")],
        "Late ack": [constant("core/api/contracts/dead_letter.h", "RK_LATE_ACK_MS")],
        "Messages that one": [constant("core/state/queues/operations/queues_read.c",
                                       "PEEK_LOOKS_MAX")],
        "Subscriptions to a topic": [constant("core/state/routes.h", "RK_TOPIC_SUBSCRIPTIONS_MAX")],
        "Subscriptions and `dead_topic`": [constant("core/state/routes.h", "RK_ROUTES_MAX")],
        "Size of a subscription's filter": table("RK_FILTER_MAX"),
        "Headers in a filter": table("RK_HEADERS_MAX"),
        "Consumers in": request("RK_BATCH_MAX"),
        "Consumers that": [constant("server/rukund/runtime/consumers.h", "RK_CONSUMERS_SIZE_MAX"),
                           constant("server/rukund/runtime/consumers.c", "ROW_SIZE")],
        "`queue.history`": [
            evaluate(history, "RK_HISTORY_STEP_MS * RK_HISTORY_SAMPLES_MAX"),
            *constants(history)("RK_HISTORY_TOPICS", "RK_HISTORY_CACHES")],
        "Schedules": schedules("RK_SCHEDULES_MAX"),
        "Size of all schedules": schedules("RK_SCHEDULES_BYTES_MAX"),
        "Message of a schedule": schedules("RK_SCHEDULE_MESSAGE_MAX"),
        "Headers of a schedule": firings("RK_SCHEDULE_HEADERS_MAX"),
        "Firings that": firings("RK_CATCH_UP_MAX"),
        "SQS queues, and": definitions("RK_DEFINITIONS_MAX"),
        "Stored attributes and": definitions("RK_DEFINITION_VALUE_MAX"),
        "Stored attributes, tags": definitions("RK_DEFINITIONS_BYTES_MAX"),
        "Memory for rate": [1, constant("server/host/shard/services/limiters.h",
                                        "RK_LIMITERS_DIVISOR")],
        "Time to resolve,": [constant("server/rukund/peer/peers.c", "ATTEMPT_MS")],
        "Quotas": [constant("core/state/quotas.h", "RK_QUOTAS_MAX")],
        "Bytes or objects under": [],
    }


def from_sqs():
    def sqs(path, *names):
        return constants(f"server/rukund/sqs/{path}")(*names)

    def attribute_ms(name):
        found = re.search(rf'{{"{name}", NUMBER, [^}}]*\.min = (\d+), \.max = (\d+)',
                          source("server/rukund/sqs/queues/settings.c"))
        return [int(seconds) * 1000 for seconds in found.groups() if seconds != "0"]

    message_size = sqs("messages/message.h", "RK_SQS_MESSAGE_SIZE_MAX")
    return {
        "SQS queue name": sqs("queues/names.h", "RK_SQS_QUEUE_NAME_MAX"),
        "SQS message,": message_size,
        "Attributes of an SQS": sqs("messages/attributes.h", "RK_SQS_ATTRIBUTES_MAX"),
        "SQS batch": sqs("messages/batch.h", "RK_SQS_BATCH_MAX") + message_size,
        "Messages that a node returns": constants("server/rukund/sqs/messages/receive.c")(
            "BUDGET_SIZE", "BUDGET_PERIOD_MS", "DELIVERY_SIZE"),
        "Response to an SQS": [constant("server/redis/queues/store_calls.c", "ADAPTER_KEEP_MS")],
        "`WaitTimeSeconds`": attribute_ms("ReceiveMessageWaitTimeSeconds"),
        "`DelaySeconds`": attribute_ms("DelaySeconds"),
        "`VisibilityTimeout`": attribute_ms("VisibilityTimeout"),
        "`MessageRetentionPeriod`": attribute_ms("MessageRetentionPeriod"),
        "`maxReceiveCount`": sqs("queues/redrive.c", "RECEIVES_MAX"),
        "Tags of an SQS": sqs("queues/tags.c", "TAGS_MAX"),
    }


def from_fields(document):
    def field(operation, name, *keywords):
        body = document["paths"]["/" + operation.replace(".", "/")]["post"]["requestBody"]
        schema = body["content"]["application/json"]["schema"]["$ref"].rsplit("/", 1)[1]
        member = document["components"]["schemas"][schema]["properties"][name]
        return [member[keyword] for keyword in keywords or ["maximum"]]

    def shared(operation, *names):
        return sorted({field(operation, name)[0] for name in names})

    both = ("minimum", "maximum")
    return {
        "Page size": field("queue.list", "limit") + field("queue.find", "limit"),
        "Lease": field("lock.acquire", "lease_ms", *both),
        "Session TTL over": field("session.open", "ttl_ms", *both),
        "`min_hold_ms`": shared("lock.acquire", "min_hold_ms", "max_hold_ms"),
        "`lock_delay_ms`": field("lock.acquire", "lock_delay_ms"),
        "Semaphore": field("lock.acquire", "limit"),
        "Deliveries": [int(re.search(r"X\(DELIVERIES_MAX, \w+, \w+, (\d+),",
                                     source("core/api/topic_settings.def"))[1]),
                       *field("queue.configure", "deliveries_max", "maximum", "minimum")],
        "Visibility": field("queue.consume", "visibility_ms", *both),
        "`delay_ms`": field("queue.publish", "delay_ms"),
        "Retry backoff": shared("queue.configure", "retry_ms", "retry_max_ms"),
        "`rate_period_ms`": field("queue.configure", "rate_period_ms", *both),
        "`for_ms`": field("queue.pause", "for_ms"),
        "Deduplication": field("queue.configure", "dedup_ms"),
        "Message TTL": shared("queue.configure", "ttl_ms", "keep_ms"),
        "Message priority": field("queue.publish", "priority", *both),
        "Interval of a schedule": field("schedule.set", "every_ms", *both),
        "Entry TTL": field("cache.put", "ttl_ms"),
        "`rate`, `burst`": shared("limit.take", "rate", "burst", "cost"),
        "`per_ms`": field("limit.take", "per_ms"),
        "Rules per role": field("role.set", "rules", "maxItems"),
    }


def documented():
    """For each row: the numbers of its Value and Configurable cells, in bytes or milliseconds."""
    rows = re.findall(r"^\| (.*?) \| (.*?) \| (.*?) \|", source("docs/reference/limits.md"), re.M)
    return {name: [int(digits.replace(",", "")) * UNITS.get(unit, 1)
                   for digits, unit in NUMBER.findall(f"{value} | {configurable}")]
            for name, value, configurable in rows if name != "Limit"}


@pytest.fixture
def node(fresh):
    return fresh(size=1).wait_ready()["n1"]


def test_values_match_the_source(node):
    rows = documented()
    fields = from_fields(node.get("/openapi.json").data)
    for start, numbers in (from_constants() | from_job_constants() | from_sqs() | fields).items():
        (name,) = [name for name in rows if name.startswith(start)]
        assert rows.pop(name) == numbers, name
    assert not rows, "these rows are not compared with the source"


def test_integers(node):
    assert node.post("/cache/put", {"key": "a", "value": 2**64 - 1}).status == 200
    assert node.post("/cache/put", {"key": "a", "value": 2**64})["code"] == "invalid"
