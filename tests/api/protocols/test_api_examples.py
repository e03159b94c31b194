"""The examples and defaults in docs/reference/api.md and errors.md agree with a real node."""

import json
import pathlib
import re
import threading

import pytest

from harness.openapi import Api, admin_flags
from harness.rukun_cluster import JSON, Cluster, free_ports, wait_until

REFERENCE = pathlib.Path(__file__).resolve().parents[3] / "docs" / "reference"
EXAMPLE = re.compile(r"```http\nPOST /(\w+)/(\w+)\n(.*?)```\s+```json\n(.*?)```", re.DOTALL)
# The node chooses these values. Later requests use the real value in place of the documented one.
IDS = {"id", "ids", "message_id", "session", "fence"}
# Times, secrets and properties of the machine: only the type must agree.
VARYING = re.compile(r".*_at|at|(lease_left|waited|held|oldest|clock)_ms|.*version|token|hash|"
                     r"from|.*access_key.*|history|cluster|http|rpc|peer|(memory|disk)_.*|term|"
                     r"behind|incarnation|revision")
COUNTDOWNS = {"cache.get", "cache.find"}  # their ttl_ms is the remaining time

# Each step runs the operation's example, in the state that the earlier steps left.
QUEUES = """configure publish peek info tenants list stats top table find pause resume delete
    publish consume extend progress ack job finished watch  publish consume nack redrive purge
    discard_lost  publish consume return plan controls remove drop"""
CACHES = "configure put get stats top list find touch delete put invalidate put drop add"


def examples(page):
    return {f"{area}.{verb}": (json.loads(request), json.loads(response))
            for area, verb, request, response in EXAMPLE.findall((REFERENCE / page).read_text())}


class Runner:
    def __init__(self, api):
        self.api = api
        self.examples = examples("api.md")
        self.real = {"10.0.0.4:7600": f"127.0.0.1:{free_ports(1)[0]}"}
        self.done = set()

    def with_real_ids(self, value):
        if isinstance(value, dict):
            return {key: self.with_real_ids(one) for key, one in value.items()}
        if isinstance(value, list):
            return [self.with_real_ids(one) for one in value]
        return self.real.get(value, value)

    def masked(self, operation, key, documented, real):
        """The real value, with the documented one wherever the two may differ."""
        if type(documented) is not type(real):
            return real
        if isinstance(real, dict):
            return {name: self.masked(operation, name, documented.get(name), one)
                    for name, one in real.items()}
        if isinstance(real, list):
            return [self.masked(operation, key, *pair)
                    for pair in zip(documented, real)] + real[len(documented):]
        is_id = key in IDS and operation != "cluster.info"
        if is_id:
            self.real[documented] = real
        varies = VARYING.fullmatch(key) or key == "ttl_ms" and operation in COUNTDOWNS
        varies = varies or key == "bytes" and operation.startswith("jobset.")  # an estimate
        return documented if is_id or varies else real

    def run(self, area, verbs):
        for operation in (f"{area}.{verb}" for verb in verbs.split()):
            request, documented = self.examples[operation]
            real = self.api.do(operation, **self.with_real_ids(request))
            assert self.masked(operation, "", documented, real) == documented, (operation, real)
            self.done.add(operation)


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    flags = [*admin_flags(tmp_path_factory.mktemp("examples")), "--groups", "1"]
    with Cluster(size=1, flags=flags) as nodes:
        made = Api(nodes.wait_ready()["n1"])
        first = {"name": "first", "role": "admin"}
        wait_until(lambda: made.call("token.create", first).status == 200, what="the first token")
        yield made


def run_locks(runner):
    runner.run("lock", "acquire renew check cancel")
    waiter = threading.Thread(target=runner.api.call, args=("lock.acquire", {
        "resource": "orders/42", "owner": "worker-2", "wait_ms": 20000}))
    waiter.start()
    wait_until(lambda: runner.api.do("lock.graph")["edges"], what="the waiter")
    runner.run("lock", "info list graph top release")
    waiter.join()
    runner.run("lock", "break")
    wait_until(lambda: runner.api.do("audit.list", prefix="lock.")["notes"], what="the audit entry")
    runner.run("audit", "list")


def run_job_sets(runner):
    do = runner.api.do
    runner.run("jobset", "open")
    do("queue.publish", topic="parts", jobset="import-42", messages=[{"data": 1}, {"data": 2}])
    do("queue.ack", id=do("queue.consume", topic="parts")["id"], value=50)
    do("queue.publish", topic="imports", data=1)
    parent = do("queue.consume", topic="imports")["id"]
    runner.real[runner.examples["queue.wait_for"][0]["id"]] = parent
    runner.run("queue", "wait_for")
    do("queue.drop", topic="imports")
    runner.run("jobset", "seal retain info results hashes list cancel")


def run_blocked_group(runner):
    do = runner.api.do
    do("queue.publish", topic="hooks", messages=[{"data": 1, "group": "endpoint-7"}] * 399)
    first = do("queue.consume", topic="hooks")
    do("queue.nack", id=first["id"], delay_ms=600000, reason="HTTP 503")
    runner.run("queue", "groups")
    do("queue.drop", topic="hooks")


def run_observations(runner):
    """Consumers are listed, and statistics sampled, a little after the fact."""
    runner.api.do("queue.consume", topic="mail", consumer="mailer")
    for operation, key in (("queue.consumers", "consumers"), ("queue.history", "samples"),
                           ("cache.history", "samples")):
        request, documented = runner.examples[operation]
        real = wait_until(lambda: (found := runner.api.do(operation, **request))[key] and found)
        assert real.keys() == documented.keys()
        assert real[key][0].keys() == documented[key][0].keys()
        runner.done.add(operation)


@pytest.mark.full
@pytest.mark.embedded("the examples show responses of the embedded engine")
def test_every_example_returns_the_documented_response(api):
    runner = Runner(api)
    runner.run("session", "open keepalive list close")
    run_locks(runner)
    runner.run("queue", QUEUES)
    run_blocked_group(runner)
    runner.run("queue", "subscribe subscriptions outbox unsubscribe")
    runner.run("schedule", "set list pause resume run delete")
    runner.run("cache", CACHES)
    run_observations(runner)
    runner.run("limit", "take")
    runner.run("quota", "set list delete")
    runner.run("token", "create list access_key rotate revoke")
    run_job_sets(runner)
    runner.run("role", "set list delete")
    runner.run("cluster", "info transfer add promote replace remove")
    assert runner.done == set(api.bodies)


def test_openapi_has_the_examples_of_the_reference(api):
    for operation, (request, response) in examples("api.md").items():
        route = api.routes[operation][2]
        assert route["requestBody"]["content"][JSON]["example"] == request
        assert route["responses"]["200"]["content"][JSON]["example"] == response


def test_the_documented_defaults_of_a_topic_are_the_real_ones(api):
    api.do("queue.configure", topic="new")
    real = {"keep_ms": 0} | api.do("queue.info", topic="new")
    api.do("queue.drop", topic="new")
    settings = api.bodies["queue.configure"]["properties"].keys() & real.keys() - {"topic"}
    assert len(settings) == 9
    for name in settings:
        description = api.bodies["queue.configure"]["properties"][name]["description"]
        assert description.endswith(f"Default: {real[name]} for a new topic."), name


def test_the_example_of_an_error(api):
    [(operation, (request, documented))] = examples("errors.md").items()
    assert api.call(operation, request).data == documented
