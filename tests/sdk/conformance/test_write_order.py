"""Writes that one client starts for an ordering group or a cache key take effect in that order."""

from __future__ import annotations

import os
import random
from typing import Any

import pytest
from harness.conformance.drivers import Command, Fields, SdkError, encode
from harness.conformance.proxy import DropResponse, HoldRequest, Proxy, Reject, Step
from harness.conformance.sdk import Client, Sdk

pytestmark = pytest.mark.needs("write_order")
SEEDS = range(3 * int(os.environ.get("RUKUN_TEST_SCALE", "1")))
#: A request of this size leaves on a connection of its own.
LARGE = "x" * 70_000


def start(sdk: Sdk, client: Client, op: str, **fields: Any) -> Command:
    started = {"is_started": True} if sdk.has("start_functions") else {}
    return client.start(op, **fields, **started)


def stored(sdk: Sdk, topic: str) -> list[Fields]:
    messages: list[Fields] = []
    page: Fields = {}
    while not messages or "after" in page:
        page = sdk.admin("queue.peek", topic=topic, limit=1000,
                         **({"after": page["after"]} if page else {}))
        messages += page["messages"]
        assert messages
    return messages


def disturb(sdk: Sdk, proxy: Proxy, chance: random.Random, *methods: str) -> None:
    """Lets about every third request meet a redirect, `busy` or a reset."""
    def fault() -> Step:
        own = random.Random(chance.random())
        kind = chance.choice(["not_leader", "busy", "reset"])
        if kind == "reset":
            return DropResponse(when=lambda fields: own.random() < 0.3)
        step = Reject(kind, when=lambda fields: own.random() < 0.3)
        if kind == "not_leader":
            step.problem["leader"] = chance.choice(sdk.deployment.nodes).name
        return step

    for method in methods:
        proxy.script(method, *(fault() for _ in range(6)))


@pytest.mark.parametrize("seed", SEEDS)
def test_each_group_gets_its_publishes_in_order(sdk: Sdk, seed: int) -> None:
    chance, proxy, topic = random.Random(seed), sdk.proxy(), sdk.topic()
    client = sdk.connect(proxy)
    disturb(sdk, proxy, chance, "queue.publish")
    started = []
    for number in range(90):
        group = chance.choice("abc")
        data = [group, number, LARGE if chance.random() < 0.1 else ""]
        started.append((data, start(sdk, client, "queue.publish", topic=topic, data=data,
                                    group=group, detailed=chance.random() < 0.2)))
    expected = [(command.result()["message_id"], *data[:2]) for data, command in started]
    found = [(item["id"], *item["message"][:2]) for item in stored(sdk, topic)]
    for group in "abc":
        assert [it for it in found if it[1] == group] == [it for it in expected if it[1] == group]


class Model:
    """Starts writes to a cache, and predicts their results."""

    def __init__(self, sdk: Sdk, client: Client, chance: random.Random):
        self.sdk, self.client, self.chance, self.cache = sdk, client, chance, sdk.name("cache")
        self.values: dict[str, Any] = {}
        self.started: list[tuple[str, str, Command, Any]] = []

    def start(self, op: str, name: str, expected: Any, **fields: Any) -> None:
        command = start(self.sdk, self.client, op, cache=self.cache, **fields)
        self.started.append((op, name, command, expected))

    def write(self, number: int) -> None:
        key = self.chance.choice(["a", "b", "count"])
        kind = self.chance.choice(["put"] * 5 + ["delete", "if_absent", "batch"])
        value = number if key == "count" else [number, LARGE * (self.chance.random() < 0.15)]
        if key == "count" and self.chance.random() < 0.6:
            self.values[key] = self.values.get(key, 0) + 1
            self.start("cache.add", key, self.values[key], key=key, delta=1)
        elif kind == "delete":
            self.start("cache.delete", key, self.values.pop(key, None) is not None, key=key)
        elif kind == "batch":
            self.values |= {"a": number, "b": number}
            self.start("cache.put_many", key, None, keys=["a", "b"], items=[encode(number)] * 2)
        elif kind == "if_absent":
            self.start("cache.put", key, "exists" if key in self.values else None,
                       key=key, value=value, if_absent=True)
            self.values.setdefault(key, value)
        else:
            self.start("cache.put", key, None, key=key, value=value)
            self.values[key] = value

    def check_results(self) -> None:
        versions: dict[str, list[int]] = {}
        sums = []
        for op, key, command, expected in self.started:
            try:
                result = command.result()
            except SdkError as error:
                assert error.code == expected, error
                continue
            assert expected != "exists"
            if op == "cache.add":
                sums.append(result["value"])
            elif op == "cache.delete":
                assert result["deleted"] == expected
            elif op == "cache.put":
                versions.setdefault(key, []).append(result["version"])
        # Adjacent adds commute.
        assert sorted(sums) == sorted(it[3] for it in self.started if it[0] == "cache.add")
        assert all(own == sorted(own) for own in versions.values())


@pytest.mark.parametrize("seed", SEEDS)
def test_each_key_gets_its_writes_in_order(sdk: Sdk, seed: int) -> None:
    chance, proxy = random.Random(seed), sdk.proxy()
    model = Model(sdk, sdk.connect(proxy), chance)
    disturb(sdk, proxy, chance, "cache.put", "cache.delete", "cache.add")
    for number in range(70):
        model.write(number)
    model.check_results()
    for key in "a", "b", "count":
        assert model.client.do("cache.get", cache=model.cache, key=key).get("value") == \
            model.values.get(key)


class Backlog:
    """A client whose first write to the group or key is held in the proxy."""

    def __init__(self, sdk: Sdk, op: str, *later: Step):
        self.sdk, self.op, self.proxy, self.hold = sdk, op, sdk.proxy(), HoldRequest()
        self.name, self.client = sdk.name("name"), sdk.connect(self.proxy)
        self.proxy.script(op, self.hold, *later)
        self.first = self.write(0)
        self.hold.wait()

    def write(self, value: int, **options: Any) -> Command:
        if self.op == "cache.put":
            return start(self.sdk, self.client, self.op, cache=self.name, key="k", value=value)
        return start(self.sdk, self.client, self.op, topic=self.name, data=value, group="g",
                     detailed=True, **options)

    def release(self) -> None:
        self.client.do("cache.get", cache=self.name, key="other")  # all writes have been started
        assert len(self.proxy.exchanges(self.op)) == 1
        self.hold.release()

    def published(self) -> list[int]:
        return [item["message"] for item in stored(self.sdk, self.name)]


def test_waiting_publishes_share_a_request_and_keep_their_results(sdk: Sdk) -> None:
    backlog = Backlog(sdk, "queue.publish")
    commands = [backlog.write(1, publish_id="once"), backlog.write(2, publish_id="once"),
                backlog.write(3, unique="key"), backlog.write(4, unique="key"), backlog.write(5)]
    backlog.release()
    results = [command.result() for command in commands]
    assert [it["duplicate"] for it in results] == [False, True, False, True, False]
    assert results[0]["message_id"] == results[1]["message_id"] != results[4]["message_id"]
    assert backlog.published() == [0, 1, 3, 5]
    assert len(backlog.proxy.exchanges("queue.publish")) == 2


def test_a_batch_keeps_the_fence_of_its_members(sdk: Sdk) -> None:
    backlog = Backlog(sdk, "queue.publish")
    current = [backlog.write(value, fence=9) for value in (1, 2)]
    stale = [backlog.write(value, fence=8) for value in (3, 4)]
    backlog.release()
    assert all(command.result() for command in current)
    assert [command.error().code for command in stale] == ["stale_fence"] * 2
    assert backlog.published() == [0, 1, 2]
    assert [it.request["fence"] for it in backlog.proxy.exchanges("queue.publish")
            if len(it.request.get("messages", ())) == 2] == [9, 8]


def test_the_last_waiting_put_absorbs_the_others(sdk: Sdk) -> None:
    backlog = Backlog(sdk, "cache.put")
    commands = [backlog.write(value) for value in (1, 2, 3)]
    backlog.release()
    versions = [command.result()["version"] for command in commands]
    entry = backlog.client.do("cache.get", cache=backlog.name, key="k")
    assert entry["value"] == 3
    assert versions == [entry["version"] - 1, entry["version"] - 1, entry["version"]]
    assert len(backlog.proxy.exchanges("cache.put")) == 2


@pytest.mark.parametrize("code", ["too_large", "busy"])
def test_the_members_of_a_rejected_batch_go_singly(sdk: Sdk, code: str) -> None:
    backlog = Backlog(sdk, "queue.publish", Reject(code),
                      Reject("invalid", when=lambda fields: fields.get("data") == 2))
    commands = [backlog.write(value) for value in (1, 2, 3)]
    backlog.release()
    error = commands[1].error()
    assert (error.code, error.outcome) == ("invalid", "not_done")
    assert commands[0].result() and commands[2].result()
    assert backlog.published() == [0, 1, 3]


def test_a_cancelled_write_holds_up_nothing(sdk: Sdk) -> None:
    backlog = Backlog(sdk, "queue.publish")
    waiting, last = backlog.write(1), backlog.write(2)
    backlog.client.do("cache.get", cache=backlog.name, key="other")
    waiting.cancel()
    backlog.hold.times = 0  # the first request never arrives
    backlog.first.cancel()
    assert waiting.error().code == backlog.first.error().code == "cancelled"
    last.result()
    assert backlog.published() == [2]
