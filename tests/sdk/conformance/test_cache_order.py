"""A lock orders the cache: its holder reads what earlier holders wrote."""

from __future__ import annotations

import os
import random
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS, Client, Sdk
from harness.rukun_cluster import Node, wait_until

needs = pytest.mark.needs
SEEDS = range(2 * int(os.environ.get("RUKUN_TEST_SCALE", "1")))


@needs("rpc")
@pytest.mark.parametrize("grant", ["lock.acquire", "election.campaign"])
def test_only_the_first_read_after_a_grant_is_linearizable(sdk: Sdk, grant: str) -> None:
    proxy, entry = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k"}
    client = sdk.connect(proxy)
    client.do("cache.put", **entry, value=0)
    for number in range(2):
        name = sdk.name(f"lock{number}")
        fields = {"name": name} if grant == "lock.acquire" else {"election": name, "value": "me"}
        client.do(grant, **fields)
        assert len(proxy.exchanges("cache.get")) == 2 * number  # a grant reads nothing
        for _ in range(2):
            client.do("cache.get", **entry)
        first, second = proxy.exchanges("cache.get")[-2:]
        assert "position" not in first.request and "position" in second.request


@needs("rpc")
@pytest.mark.parametrize("stale_reads", [False, True])
def test_a_read_allows_a_stale_copy_only_by_the_option(sdk: Sdk, stale_reads: bool) -> None:
    proxy, entry = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k"}
    client = sdk.connect(proxy, stale_reads=stale_reads)
    client.do("cache.put", **entry, value=7)
    assert client.do("cache.get", **entry)["value"] == 7
    (read,) = proxy.exchanges("cache.get")
    assert read.request.get("consistency") == ("position" if stale_reads else None)


class Shop:
    """The clients of one SDK, and the values that they must read."""

    def __init__(self, sdk: Sdk, seed: int):
        self.sdk, self.random, self.cache = sdk, random.Random(seed), sdk.name("shop")
        self.clients = [sdk.connect() for _ in range(5)]
        self.near = {"near": True} if sdk.has("near") else {}
        self.values = {"sold": 0, "user/1/visits": 0, "user/2/visits": 0}
        self.fill_count = 0

    def read(self, client: Client, key: str) -> int:
        return int(client.do("cache.get", cache=self.cache, key=key, **self.near).get("value", 0))

    def browse(self) -> None:
        """Fills the near caches. Without the lock, the values may be out of date."""
        for client in self.clients:
            for key in self.values:
                self.read(client, key)

    def increment(self, client: Client) -> None:
        key = self.random.choice(list(self.values))
        lock = client.lock(self.cache)
        assert {name: self.read(client, name) for name in self.values} == self.values
        self.values[key] += 1
        client.do("cache.put", cache=self.cache, key=key, value=self.values[key])
        lock.release()

    def invalidate(self, client: Client) -> None:
        prefix = self.random.choice(["user/1/", "user/2/", "user/"])
        lock = client.lock(self.cache)
        client.call("cache.invalidate", cache=self.cache, prefix=prefix)
        self.values.update({key: 0 for key in self.values if key.startswith(prefix)})
        lock.release()

    def report(self, client: Client) -> None:
        """A fill that may fail first, and that runs while another prefix is invalidated."""
        self.fill_count += 1
        fill = {"cache": self.cache, "key": f"report/{self.fill_count}", "ttl_ms": LONG_MS}
        for _ in range(self.random.randrange(3)):
            command = self.random.choice(self.clients).start("cache.fill", **fill)
            command.event()
            command.control("resume", fail="no database")
            assert command.error().code == "callback"
        command = client.start("cache.fill", **fill)
        command.event()
        self.invalidate(self.random.choice(self.clients))
        command.control("resume", value=encode(self.fill_count))
        self.sdk.wait(lambda: command.finished.is_set() or command.take_events(), "the fill ends")
        assert command.finished.is_set(), "the invalidation of another prefix discarded the result"
        assert command.result()["value"] == self.fill_count

    def run(self, step_count: int) -> None:
        steps = [self.increment, self.increment, self.invalidate]
        for _ in range(step_count):
            step = self.random.choice(steps + [self.report] * self.sdk.has("fill"))
            step(self.random.choice(self.clients))


def follower_of(deployment: Deployment) -> Node:
    def find() -> Node | None:
        leaders = {group["leader"] for group in deployment.call("cluster.info")["groups"]}
        is_settled = len(leaders) == 1 and all(leaders)
        return next((node for node in deployment.nodes if is_settled and node.name not in leaders),
                    None)
    node: Node = wait_until(find, 40, "one node leads all groups")
    return node


@pytest.mark.full
@needs("frozen_detection")
class TestPausedFollower:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        with Deployment(certificates, flags=["--leader-placement", "together"]) as nodes:
            yield nodes

    @pytest.mark.parametrize("seed", SEEDS)
    def test_generated_use_of_locks_fills_and_invalidations(self, sdk: Sdk, seed: int) -> None:
        """The near caches that listen to the paused node miss all changes, and cannot know."""
        shop, deployment = Shop(sdk, seed), sdk.deployment
        follower = sdk.together(lambda: follower_of(deployment))
        for client in shop.clients:
            shop.increment(client)
        shop.run(4)
        for _ in range(3):
            shop.browse()
        sdk.together(lambda: deployment.freeze(follower))
        for client in shop.clients * 2:
            shop.increment(client)
        shop.run(8)
        sdk.together(deployment.heal)
        shop.run(4)
