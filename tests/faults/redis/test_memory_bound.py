"""Consumers can drain a full Redis, and retries stay safe. Redis exceeds 1.2 times maxmemory only
by the documented growth of failing messages without a reserve."""
import itertools
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import Cluster, RpcError

MAXMEMORY = 12 << 20
HOUR = 3600000
SLOW = pytest.mark.slow
with_reserves = pytest.mark.parametrize("call", ["reserve=1"], indirect=True)


class Bounded:
    """Sends requests to one node, and checks the memory of Redis after each."""

    def __init__(self, redis: Any, rpc: Any) -> None:
        self.redis, self.rpc, self.peak = redis, rpc, 0.0
        self.has_reserves = False
        self.growth = 0  # bytes beyond 1.2 times maxmemory that are allowed
        # Redis 8 counts the heap of Lua, whose garbage comes and goes.
        self.lua_bytes = 0 if "redis_version:7." in redis("INFO", "server") else 2 << 20
        self.clients = (f"client-{number:032}" for number in itertools.count())

    def share(self) -> float:
        info = self.redis("INFO", "memory")
        used, limit = (int(info.split(f"\n{name}:")[1].split()[0])
                       for name in ("used_memory", "maxmemory"))
        self.peak = max(self.peak, used / limit)
        assert used <= 1.2 * limit + self.growth + self.lua_bytes, info
        return used / limit

    def many(self, method: str, requests: list[dict[str, Any]]) -> list[Any]:
        """The responses, with None for a request that was rejected as full."""
        responses = []
        for number in [self.rpc.send(method, **fields) for fields in requests]:
            try:
                responses.append(self.rpc.wait(number))
            except RpcError as error:
                assert (error.code, error.problem["outcome"]) == ("full", "not_done")
                responses.append(None)
        self.share()
        return responses

    def __call__(self, method: str, **fields: Any) -> Any:
        return self.many(method, [fields])[0]

    def keyed(self, method: str, **fields: Any) -> list[Any]:
        """Sends 100 requests that no later one confirms, as with an Idempotency-Key."""
        return self.many(method, [{"client": next(self.clients), "seq": 1, **fields}
                                  for _ in range(100)])

    def fill(self, data: str = "x", **options: Any) -> int:
        count = 0
        while self("queue.publish", topic="t", messages=[{"data": data, **options}] * 100):
            count += 100
        return count

    def batches(self, topic: str = "t", **options: Any) -> Iterator[list[str]]:
        options = {"visibility_ms": HOUR, "max": 100, **options}
        while messages := self("queue.consume", topic=topic, **options)["messages"]:
            yield [message["id"] for message in messages]

    def drain(self, count: int, *topics: str) -> None:
        acked = []

        def step() -> bool:
            for topic in topics:
                for ids in self.batches(topic):
                    assert self("queue.ack", ids=ids)
                    acked.extend(ids)
            return len(acked) == count

        wait_until(step, 180, "the topics drain")
        wait_until(lambda: self("queue.publish", topic="t", data=1), 30, "a publish succeeds")


@pytest.fixture
def call(request: pytest.FixtureRequest) -> Iterator[Bounded]:
    url_query = getattr(request, "param", "")
    with (Redis(maxmemory=MAXMEMORY) as redis, redis.connect() as connection,
          Cluster(1, ["--engine", "redis", "--redis-url", redis.url(query=url_query)]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        wait_until(lambda: redis("HGET", "rukun:meta", "format") not in (None, "1"))
        bounded = Bounded(connection, rpc)
        bounded.has_reserves = "reserve=1" in url_query
        yield bounded
        print(f"peak: {bounded.peak:.2f} times maxmemory")


def delay(call: Bounded) -> None:
    batches = []
    for ids in call.batches():
        call("queue.nack", ids=ids, delay_ms=HOUR, reason="r" * 200)
        batches.append(ids)
    for ids in batches:
        call("queue.redrive", topic="t", ids=ids)


def bury(call: Bounded) -> None:
    for ids in call.batches(details=True):
        call("queue.nack", ids=ids, dead=True)


def hold(call: Bounded) -> None:
    for _ in range(3):
        for ids in list(call.batches(consumer="c" * 200, details=True)):
            call("queue.progress", id=ids[0], value="p" * 300)
            call("queue.nack", ids=ids, delay_ms=0)


def time_out(call: Bounded) -> None:
    call("queue.configure", topic="t", deliveries_max=1)
    wait_until(lambda: not list(call.batches(visibility_ms=100)) and
               call("queue.info", topic="t")["in_flight"] == 0, 120)


def keep_jobs_later(call: Bounded) -> None:
    call("queue.configure", topic="t", keep_ms=HOUR)
    hold(call)


@pytest.mark.parametrize("call", ["", "reserve=1"], indirect=True)
@pytest.mark.parametrize("fail, settings, options", [
    pytest.param(delay, {}, {}, marks=pytest.mark.full),
    *(pytest.param(*row, marks=SLOW) for row in [
        (bury, {}, {}), (hold, {}, {}), (time_out, {}, {}), (keep_jobs_later, {}, {}),
        (hold, {}, {"ttl_ms": HOUR}), (hold, {}, {"tenant": "a"}), (hold, {"keep_ms": HOUR}, {}),
        (bury, {"dead_topic": "letters"}, {}), (time_out, {"dead_topic": "letters"}, {})])])
def test_every_job_of_a_full_redis_fails(call: Bounded, fail: Callable[[Bounded], None],
                                         settings: dict[str, Any], options: dict[str, Any]) -> None:
    call("queue.configure", topic="t", deliveries_max=9, **settings)
    if not call.has_reserves:  # fewer messages then fill Redis
        call.redis("SETRANGE", "other data", (7 << 20) - call.lua_bytes, "x")
    count = call.fill(**options)
    if not call.has_reserves:
        has_jobs = "keep_ms" in settings or fail is keep_jobs_later
        each = 700 + 560 * has_jobs + 420 * ("dead_topic" in settings)
        call.growth = count * each - MAXMEMORY // 5
    fail(call)
    call.drain(count, "t", "t/dead", "letters")
    call("queue.ack", ids=next(call.batches()))  # the message that drain has published
    assert not call.redis("KEYS", "*:reserve")


def test_as_many_messages_fit_as_in_release_030(call: Bounded) -> None:
    """The buffers of Redis count too, so the first rejection can be temporary."""
    def fill() -> int:
        # The scripts take about 620 KB. Redis keeps each in the buffer that received it, so
        # loading a small one after a large one can take 320 KB more.
        scripts = int(call.redis("INFO", "memory").split("scripts_eval:")[1].split()[0])
        call.redis("CONFIG", "SET", "maxmemory", MAXMEMORY + max(0, scripts - 620_000))
        return call.fill("x" * 50)

    totals = itertools.accumulate(fill() for _ in itertools.count())
    wait_until(lambda: next(totals) >= 47500, 60, "47,500 messages fit")


def test_a_large_publish_counts_its_own_size(call: Bounded) -> None:
    assert call("queue.publish", topic="t", data=1)
    call.redis("SETRANGE", "other data", 6 << 20, "x")
    assert call.share() < 0.9
    with pytest.raises(RpcError, match="full"):
        call.rpc.call("queue.publish", topic="t", messages=[{"data": "x" * 1_000_000}] * 5)


@SLOW
@with_reserves
@pytest.mark.parametrize("size", [1, 15])
def test_many_small_topics_fail(call: Bounded, size: int) -> None:
    topics = list(itertools.takewhile(
        lambda topic: call("queue.publish", topic=topic, messages=[{"data": 1}] * size),
        map(str, itertools.count())))
    for topic in topics:
        for ids in call.batches(topic):
            call("queue.nack", ids=ids, dead=True)
    call.drain(size * len(topics), *(f"{topic}/dead" for topic in topics))


@SLOW
def test_subscribers_do_not_multiply_a_full_redis(call: Bounded) -> None:
    """Batches of the relay have 1 MiB, so their buffers need a larger Redis."""
    call.redis("CONFIG", "SET", "maxmemory", "32mb")
    call.redis("SETRANGE", "other data", 22 << 20, "x")
    topics = [f"subscriber-{number}" for number in range(20)]
    for topic in topics:
        call("queue.configure", topic=topic, messages_max=1)
        call("queue.subscribe", topic="t", to=topic)
    count = 0
    while call("queue.publish", topic="t", data="x" * 20000):
        count += 1
    for topic in topics:
        call("queue.configure", topic=topic, messages_max=0)
    call.drain(count * len(topics), *topics)


@pytest.mark.parametrize("method, fields", [
    pytest.param("queue.resume", {"topic": "t"}, marks=SLOW),
    pytest.param("queue.purge", {"topic": "absent"}, marks=SLOW),
    pytest.param("cache.delete", {"key": "absent"}, marks=SLOW),
    pytest.param("cache.touch", {"key": "k", "ttl_ms": HOUR}, marks=SLOW)])
def test_keyed_requests_cannot_fill_redis(call: Bounded, method: str,
                                          fields: dict[str, Any]) -> None:
    call("cache.put", key="k", value=1)
    count = call.fill("x" * 2000)
    for _ in range(200):
        call.keyed(method, **fields)
    # Redis shrinks its buffers from time to time, and a few more records then fit.
    wait_until(lambda: not any(call.keyed(method, **fields)), 20, "all requests are rejected")
    assert call.peak < 1.1
    call.drain(count, "t")


def test_a_retried_delete_spares_a_newer_value(call: Bounded) -> None:
    def is_full() -> bool:
        try:
            return not call.rpc.call("cache.put", key="probe", value=1)
        except RpcError as error:
            return bool(error.code == "full")

    responses = {}
    for client in "first", "second":
        wait_until(lambda: call("cache.put", key="k", value="old"))
        call.redis("SETRANGE", "other data", 2 * MAXMEMORY, "x")
        wait_until(is_full)
        responses[client] = call.rpc.call("cache.delete", key="k", client=client, seq=1)
        call.redis("DEL", "other data")
    wait_until(lambda: call("cache.put", key="k", value="new"))
    for client, response in responses.items():
        assert call("cache.delete", key="k", client=client, seq=1)["deleted"] == response["deleted"]
    assert call("cache.get", key="k")["value"] == "new"


def test_a_healthy_topic_keeps_its_results_in_an_overdrawn_redis(call: Bounded) -> None:
    call.redis("CONFIG", "SET", "maxmemory", "64mb")
    call("queue.configure", topic="t", keep_ms=HOUR)
    ids = call("queue.publish", topic="t", messages=[{"data": 1}] * 90)["ids"]
    call.redis("SETRANGE", "other data", 30 << 20, "x")
    call.redis("CONFIG", "SET", "maxmemory", int(call.share() * (64 << 20) / 1.08))
    assert call("queue.ack", ids=next(call.batches()), value=7)
    assert [call("queue.job", id=id)["result"] for id in ids] == [7] * 90


def overdraw(call: Bounded, share: float) -> None:
    call.redis("CONFIG", "SET", "maxmemory", "256mb")
    call.redis("SETRANGE", "other data", 100 << 20, "x")
    call.redis("CONFIG", "SET", "maxmemory", int(call.share() * (256 << 20) / share))


def test_consumers_drain_at_full_speed_far_above_maxmemory(call: Bounded) -> None:
    call("queue.configure", topic="t", keep_ms=HOUR)
    ids = call("queue.publish", topic="t", messages=[{"data": 1}] * 600)["ids"]
    overdraw(call, 1.18)
    taken = call("queue.consume", topic="t", max=600, client="sdk", seq=1, first_unanswered=1)
    assert len(taken["messages"]) == 600
    assert call("queue.ack", ids=[job["id"] for job in taken["messages"]], value=7, client="sdk",
                seq=2, first_unanswered=2)
    assert call("queue.job", id=ids[-1])["result"] == 7


@pytest.mark.parametrize("share", [0.95, 1.03, 1.18])
@pytest.mark.parametrize("first", [0, 1])
def test_a_request_is_rejected_or_safe_to_retry(call: Bounded, share: float, first: int) -> None:
    """Each finds nothing at first, and would remove newer data if it ran again."""
    requests: list[tuple[str, dict[str, Any]]] = [
        ("queue.purge", {"topic": "t"}), ("queue.drop", {"topic": "t"}),
        ("cache.delete", {"key": "k"}), ("cache.touch", {"key": "k", "ttl_ms": 1})]
    for _, fields in requests:
        fields.update(client=next(call.clients), seq=1, first_unanswered=first)
    overdraw(call, share)
    wait_until(lambda: not call("cache.put", key="probe", value="x" * 500_000))
    accepted = [(method, fields) for method, fields in requests if call(method, **fields)]
    assert len(accepted) == (4 if first else 2 if share < 1.05 else 0)
    call.redis("DEL", "other data")
    assert call("queue.publish", topic="t", data=1) and call("cache.put", key="k", value=1)
    assert all(call(method, **fields) for method, fields in accepted)
    assert call("queue.info", topic="t")["ready"] == 1 and call("cache.get", key="k")["value"] == 1


def test_an_sdk_deletes_missing_keys_without_filling_redis(call: Bounded) -> None:
    def delete(seq: int) -> Any:
        return call("cache.delete", keys=[f"k{seq}-{i}" for i in range(1 + seq % 30)], client="sdk",
                    seq=seq, first_unanswered=seq)

    assert call("cache.put", key="k200-3", value="old")
    overdraw(call, 1.03)
    wait_until(lambda: not call("cache.put", key="probe", value="x" * 500_000))
    before = call.redis("DBSIZE")
    assert all(map(delete, range(1, 201)))
    assert not call("cache.get", key="k200-3")["found"]
    (records,) = call.redis("KEYS", "*:cache:client:sdk")
    assert call.redis("HLEN", records) <= 30 and call.redis("DBSIZE") <= before + 5
    call.redis("DEL", "other data")
    wait_until(lambda: call("cache.put", key="k200-4", value="new"))
    assert delete(200) and call("cache.get", key="k200-4")["value"] == "new"


def test_a_retried_redrive_never_runs_twice(call: Bounded) -> None:
    call("queue.publish", topic="t", data=1)
    bury(call)
    overdraw(call, 1.03)
    assert call("queue.redrive", topic="t", client="operator", seq=1)["count"] == 1
    bury(call)
    overdraw(call, 1.17)
    assert call("queue.redrive", topic="t", client="operator", seq=1)["count"] == 1
    assert call("queue.redrive", topic="t", client="newcomer", seq=1) is None
    assert call("queue.info", topic="t")["dead"] == 1


@pytest.mark.parametrize("query, is_reported", [("", True), ("&reserve=1", False)])
def test_the_diagnosis_computes_the_worst_case(query: str, is_reported: bool) -> None:
    with (Redis(maxmemory=MAXMEMORY) as redis,
          Cluster(1, ["--engine", "redis", "--redis-url",
                      redis.url(query="check-ms=100" + query)]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        def growth() -> list[str]:
            findings = nodes["n1"].get("/diagnosis?scope=data")["findings"]
            return [one["what"] for one in findings if one["check"] == "redis_growth"]

        rpc.call("queue.configure", topic="t", keep_ms=HOUR)
        rpc.call("queue.publish", topic="t", data=1)
        assert not growth()
        for _ in range(12 if is_reported else 5):
            rpc.call("queue.publish", topic="t", messages=[{"data": 1}] * 1000)
        if is_reported:
            wait_until(lambda: "if all 12001 waiting messages fail" in "".join(growth()))
        assert bool(growth()) == is_reported


@SLOW
def test_deletes_of_the_smallest_entries(call: Bounded) -> None:
    count = 0
    while all(call.many("cache.put", [{"key": str(count + i), "value": 1} for i in range(100)])):
        count += 100
    for start in range(0, count, 100):
        assert all(call.many("cache.delete", [
            {"key": str(start + i), "client": next(call.clients), "seq": 1} for i in range(100)]))


@SLOW
def test_keyed_consumers_drain_and_can_retry(call: Bounded) -> None:
    def twice(method: str, requests: list[dict[str, Any]]) -> list[Any]:
        keyed = [{**fields, "client": next(call.clients), "seq": 1} for fields in requests]
        responses = call.many(method, keyed)
        assert all(responses) and call.many(method, keyed[:1]) == responses[:1]
        return responses

    for _ in range(call.fill("x" * 2000) // 100):
        taken = twice("queue.consume", [{"topic": "t"}] * 100)
        twice("queue.ack", [{"id": message["id"]} for message in taken])


@pytest.mark.full
@pytest.mark.parametrize("what", ["records", "fill tokens", "fences"])
def test_caches_leave_memory_to_queues(call: Bounded, what: str) -> None:
    call("cache.put", key="k", value=1)
    call("queue.publish", topic="t", data=1)  # Its scripts take several percent of this Redis.
    call.redis("SETRANGE", "other data", 6 << 20, "x")
    while call.share() < 0.88:
        call.redis("SETRANGE", next(call.clients), 60000, "x")
    for _ in range(40):
        names = [name * 5 for name in itertools.islice(call.clients, 100)]
        if what == "records":
            call.keyed("cache.add", key="k", delta=1)
            call.keyed("cache.add", key="k", delta=1)
        elif what == "fences":
            call.many("cache.put", [{"key": "{k}", "value": 1, "fence": 1, "fence_name": name}
                                    for name in names])
        else:
            call.many("cache.get", [{"key": name, "fill_ms": 1000} for name in names])
    assert call.share() < 0.95
    assert call("queue.publish", topic="t", data="x" * 5000)


@pytest.mark.parametrize("window", [0, 5, 40])
def test_confirmations_trim_cache_records(call: Bounded, window: int) -> None:
    def add(seq: int) -> dict[str, Any]:
        return {"key": "k", "delta": 1, "client": "a:{c}/1", "seq": seq,
                "first_unanswered": max(seq - window, 1)}

    for seq in range(1, 501):
        call.rpc.call("cache.add", **add(seq))
    keys = call.redis("KEYS", "cache:{k}*")
    assert sum(call.redis("MEMORY", "USAGE", key) for key in keys) < 5000
    for seq in 500 - window, 500:
        assert call("cache.add", **add(seq))["value"] == seq
    with pytest.raises(RpcError) as late:
        call.rpc.call("cache.add", **add(499 - window))
    assert late.value.code == "gone"
    assert call("cache.get", key="k")["value"] == 500


@pytest.mark.full
@pytest.mark.parametrize("method, fields, result, key", [
    ("queue.publish", {"topic": "t", "data": 1, "ttl_ms": 1}, "id", "q:{t}:client:c"),
    ("cache.add", {"key": "k", "delta": 1}, "value", "cache:{k}:client:c")])
def test_a_waiting_write_does_not_stop_its_client(call: Bounded, method: str, result: str, key: str,
                                                  fields: dict[str, Any]) -> None:
    """Request 1 has no response yet, so the client confirms nothing."""
    def request(seq: int, first: int = 1) -> dict[str, Any]:
        return {**fields, "client": "c", "seq": seq, "first_unanswered": first}

    call.redis("CONFIG", "SET", "maxmemory", "32mb")
    call.redis("SETRANGE", "other data", 16 << 20, "x")
    results = []
    for start in range(2, 5202, 100):
        batch = [request(seq) for seq in range(start, start + 100)]
        results += [response[result] for response in call.many(method, batch)]
    assert call(method, **request(2))[result] == results[0]
    call("queue.publish", topic="t", data=7, priority=9)
    assert call("queue.consume", topic="t", client="c", seq=1, first_unanswered=1)["message"] == 7
    assert call(method, **request(5202, first=5202))
    assert call.redis("TYPE", key) != "hash"
