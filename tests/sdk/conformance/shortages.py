"""The ways in which a cluster can be full. Every worker and adapter must start and drain in each.

Half of the rows use TLS and tokens. RUKUN_TEST_SECURE=1 selects the other half."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness.conformance.deployment import IS_SECURE, Certificates, Deployment
from harness.redis_server import Redis
from harness.rukun_cluster import RpcError, wait_until

MEMORY_BYTES = 64 << 20
MAXMEMORY = 32 << 20
#: Redis checks its memory only at a script's first write, so this can exceed maxmemory.
FILL_REDIS = """
local number = 0
while redis.call('INFO', 'memory'):match('used_memory:(%d+)') + 0 < ARGV[1] + 0 do
    for _ = 1, 50 do
        number = number + 1
        redis.call('HSET', 'ballast', number, string.rep('x', 1000))
    end
end"""


class Site:
    """A running cluster. All names of the application start with `prefix`."""

    def __init__(self, deployment: Deployment, redis: Redis | None):
        self.deployment, self.redis, self.call = deployment, redis, deployment.call
        self.prefix = "shop:"
        self._undo = contextlib.ExitStack()
        self._numbers = itertools.count()

    def accepts(self, method: str, **fields: Any) -> bool:
        try:
            self.call(method, **fields)
        except RpcError as error:
            assert error.code == "full", error
            return False
        return True

    def relieve(self) -> None:
        self._undo.close()

    def fill_quota(self, unit: str) -> None:
        """The limit is exactly what the backlog holds."""
        self.call("quota.set", prefix=self.prefix)
        used = wait_until(lambda: sum(line[unit] for line in self.call("quota.list")["quotas"]))
        self.call("quota.set", prefix=self.prefix, **{f"{unit}_max": used})
        self._undo.callback(self.call, "quota.delete", prefix=self.prefix)
        assert not self.accepts("queue.publish", topic=self.prefix + "probe", data=1)

    def fill_caches(self, names: list[str]) -> None:
        """Lowering the limit keeps all entries, so that every data group is above its share."""
        for cache in names:
            self.call("cache.configure", cache=cache, policy="none")
            for number in range(120):
                self.call("cache.put", cache=cache, key=f"old/{number}", value="x" * 8000)
            self.call("cache.configure", cache=cache, bytes_max=3 << 16)
            self._undo.callback(self.call, "cache.configure", cache=cache, bytes_max=64 << 20)
            assert not self.accepts("cache.put", cache=cache, key="probe", value=1)

    def _add_ballast(self) -> bool:
        """A put is also rejected if it would only cross the threshold. The node then frees its
        buffers and accepts writes again, unless it has entered the level "high"."""
        for size in 200_000, 20_000, 1000:
            while self.accepts("cache.put", cache="ballast", key=str(next(self._numbers)),
                               value="x" * size):
                pass
        pages = (node.request("GET", "/metrics", headers=self.deployment.headers).body
                 for node in self.deployment.nodes)
        return any(re.search(rb"^rukun_memory_level [12]$", page, re.MULTILINE) for page in pages)

    def fill_memory(self, with_locks: bool) -> None:
        """Waiting messages would move to disk, so a cache that cannot evict holds the memory."""
        self.call("cache.configure", cache="ballast", policy="none", bytes_max=4 * MEMORY_BYTES)
        self._undo.callback(self.call, "cache.drop", cache="ballast")
        wait_until(self._add_ballast, what="memory pressure")
        if with_locks:
            session = self.call("session.open", ttl_ms=600_000)["session"]
            self._undo.callback(self.call, "session.close", session=session)
            for count in 16, 1:
                while self.accepts("lock.acquire", session=session, owner="o" * 500, resources=[
                        {"resource": f"{next(self._numbers):0500}"} for _ in range(count)]):
                    pass

    def fill_redis(self, percent: int) -> None:
        assert self.redis is not None
        self.redis("EVAL", FILL_REDIS, 0, MAXMEMORY * percent // 100)
        self._undo.callback(self.redis, "DEL", "ballast")
        wait_until(lambda: not self.accepts("cache.put", key=str(next(self._numbers)), value=1))
        assert self.accepts("queue.publish", topic="probe", data=1) == (percent < 100)


@dataclasses.dataclass(frozen=True)
class Shortage:
    name: str
    is_on_redis: bool
    #: Gets the names of the application's caches.
    fill: Callable[[Site, list[str]], None]
    #: Whether new messages are accepted from producers, and from running jobs.
    admits_producers: bool = False
    admits_follow_ups: bool = True
    admits_results: bool = False


SHORTAGES = [
    *(Shortage(f"quota_{unit}{suffix}", bool(suffix), lambda site, _, u=unit: site.fill_quota(u),
               admits_results=True)
      for unit, suffix in [("objects", ""), ("bytes", ""), ("objects", "_redis"),
                           ("bytes", "_redis")]),
    Shortage("cache", False, Site.fill_caches, admits_producers=True),
    Shortage("memory", False, lambda site, _: site.fill_memory(with_locks=False)),
    Shortage("memory_for_locks", False, lambda site, _: site.fill_memory(with_locks=True),
             admits_follow_ups=False),
    Shortage("redis_for_caches", True, lambda site, _: site.fill_redis(95), admits_producers=True),
    Shortage("redis", True, lambda site, _: site.fill_redis(102)),
    Shortage("redis_overdrawn", True, lambda site, _: site.fill_redis(110),
             admits_follow_ups=False),
]
PARAMETERS = [
    pytest.param(one, id=one.name,
                 marks=[] if one.is_on_redis else pytest.mark.embedded("other rows cover Redis"))
    for one in SHORTAGES]


@contextlib.contextmanager
def site_for(shortage: Shortage, certificates: Certificates, size: int = 1) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        redis, flags = None, ["--memory-bytes", str(MEMORY_BYTES)]
        if shortage.is_on_redis:
            redis = stack.enter_context(Redis(maxmemory=MAXMEMORY))
            flags = ["--engine", "redis", "--redis-url", redis.url()]
        is_secure = bool(SHORTAGES.index(shortage) % 2) != IS_SECURE
        yield Site(stack.enter_context(
            Deployment(certificates, size=size, is_secure=is_secure, flags=flags)), redis)
