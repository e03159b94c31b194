"""Commands of an attempt that reach Redis after a retry has succeeded do not undo later writes."""

import contextlib
import itertools
import threading
import time

import pytest
from harness.clocks import Clock
from harness.redis_server import Cluster, Tap, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError

pytestmark = [pytest.mark.sanitize, pytest.mark.nightly]
HOUR_MS = 3_600_000
ENTRY = {"cache": "c", "key": "user/1"}
REQUEST = {"cache": "c", "client": "retries", "seq": 1, "deadline_ms": 60_000}
DELETE, RULE = b"cache:c:{user/1}:fill", b"$3\r\nadd\r\n"
LEASE_S = 3


class Delay:
    """Holds back the first commands that contain a text, and all that follow on that connection."""

    def __init__(self, text, scan_delay_s):
        self.text, self.scan_delay_s = text, scan_delay_s
        self.is_holding, self.is_released = threading.Event(), threading.Event()

    def __call__(self, data):
        if b"SCAN" in data and b"cache:c:{" in data and self.scan_delay_s:
            time.sleep(self.scan_delay_s)
            self.scan_delay_s = 0
        if self.text in data:
            self.is_holding.set()
            self.is_released.wait(60)


@pytest.fixture
def world(redis):
    """Node n1 reaches Redis through the tap."""
    with Tap(redis) as tap, Nodes(2, ["--engine", "redis"], start=False) as nodes:
        nodes["n1"].extra = ["--redis-url", tap.url()]
        nodes["n2"].extra = ["--redis-url", redis.url(query="check-ms=100")]
        nodes.start()
        with nodes.wait_ready()["n1"].connect(timeout=90) as slow, \
                nodes["n2"].connect(timeout=90) as rpc:
            rpc.call("cache.configure", cache="c", ttl_ms=HOUR_MS, policy="none")
            rpc.call("cache.put", **ENTRY, value="old")
            yield tap, slow, rpc


@contextlib.contextmanager
def delayed(redis, world, text, method, **fields):
    """Runs the block while n1's commands are delayed, and then waits for n1's response."""
    tap, slow, _ = world
    if text == RULE:  # a request stores a rule after a second and 20 pages of its scan
        redis("DEBUG", "POPULATE", 60_000)
    tap.before = delay = Delay(text, scan_delay_s=1.1 if text == RULE else 0)
    number = slow.send(method, **REQUEST | fields)
    try:
        assert delay.is_holding.wait(30)
        yield
    finally:
        delay.is_released.set()
    slow.wait(number)


@pytest.mark.parametrize("text", [DELETE, RULE], ids=["delete", "rule"])
def test_an_entry_stays(redis, world, text):
    rpc = world[2]
    with delayed(redis, world, text, "cache.invalidate"):
        rpc.call("cache.invalidate", **REQUEST)
        assert not rpc.call("cache.get", **ENTRY)["found"]
        rpc.call("cache.put", **ENTRY, value="new")
    assert rpc.call("cache.get", **ENTRY).get("value") == "new"


@pytest.mark.parametrize("method, fields, text", [
    ("cache.configure", {"ttl_ms": 1234567}, b"1234567"),
    ("cache.drop", {}, b"policy c"),
])
def test_the_settings_stay(redis, world, method, fields, text):
    rpc = world[2]
    with delayed(redis, world, text, method, **fields):
        rpc.call(method, **REQUEST, **fields)
        rpc.call("cache.configure", cache="c", ttl_ms=2 * HOUR_MS, policy="none")
    assert redis("HGET", "cache:settings", "c") == str(2 * HOUR_MS)
    assert redis("HGET", "cache:carried", "policy c") == "none"


@pytest.mark.parametrize("method, text", [
    ("cache.invalidate", DELETE), ("cache.invalidate", RULE), ("cache.drop", b"policy c")])
def test_a_lone_attempt_outlasts_its_lease(redis, world, method, text):
    rpc = world[2]
    with delayed(redis, world, text, method):
        time.sleep(LEASE_S + 0.2)
        rpc.call("cache.put", cache="c" if text == RULE else "other", key="meanwhile", value=1)
    assert not rpc.call("cache.get", **ENTRY)["found"]
    assert not rpc.call("cache.get", cache="c", key="meanwhile")["found"]
    assert (redis("HGET", "cache:carried", "policy c") is None) == (method == "cache.drop")


def test_a_retry_does_not_succeed_while_the_first_attempt_can_write(redis, world):
    rpc = world[2]
    with delayed(redis, world, DELETE, "cache.invalidate"):
        lease, = redis("KEYS", "*:leases:*")
        redis("HSET", lease, "another attempt", (int(time.time()) + 3600) * 1_000_000)
        redis("PERSIST", lease)
        for _ in range(2):
            with pytest.raises(RpcError, match="unknown_outcome.*another attempt"):
                rpc.call("cache.invalidate", **REQUEST | {"deadline_ms": 5000})
        redis("DEL", lease)


@pytest.mark.parametrize("other_key_count", [0, 130_000], ids=["deletes", "rules"])
def test_a_master_whose_clock_is_ahead_accepts_the_commands(tmp_path, other_key_count):
    clock = Clock(tmp_path, ahead=20)

    class Skewed(Cluster):
        def spare(self):
            with pytest.MonkeyPatch.context() as patch:
                if self.servers:
                    patch.setenv("LD_PRELOAD", str(clock.library))
                    patch.setenv("RUKUN_CLOCK_FILE", str(clock.file))
                return super().spare()

    keys = [f"user/{number}" for number in range(100)]
    with Skewed(layout=Cluster.layout_apart(["%", "other"]), node_timeout_ms=600_000) as store:
        exact, ahead = store.servers
        assert int(ahead("TIME")[0]) - int(exact("TIME")[0]) > 15
        exact("DEBUG", "POPULATE", other_key_count, "{other}")
        ahead("DEBUG", "POPULATE", other_key_count, "{ahead}")
        with Nodes(1, ["--engine", "redis", "--redis-url", store.url()]) as nodes, \
                nodes.wait_ready()["n1"].connect(timeout=90) as rpc:
            rpc.call("cache.put", cache="c", entries=[{"key": key, "value": 1} for key in keys])
            exact("CLIENT", "PAUSE", 1100 if other_key_count else 0)
            count = rpc.call("cache.invalidate", **REQUEST)["count"]
            assert count < len(keys) if other_key_count else count == len(keys)
            assert not [key for key in keys if rpc.call("cache.get", cache="c", key=key)["found"]]


@pytest.mark.parametrize("fields, is_accepted", [
    ({}, True), ({"tags": ["t"]}, True), ({"prefix": "user/2", "first_unanswered": 1}, True),
    ({"prefix": "user/2"}, False)])
def test_a_full_redis_keeps_the_record_or_rejects_the_request(redis, world, fields, is_accepted):
    rpc = world[2]

    def outcome(method, **request):
        try:
            rpc.call(method, **request)
        except RpcError as error:
            return error.code
        return "ok"

    def put():
        return outcome("cache.put", cache="c", key="user/2", value="new", tags=["t"])

    rpc.call("cache.put", **ENTRY, value="old", tags=["t"])
    redis("CONFIG", "SET", "maxmemory", 1)
    # The node has noticed once it rejects a record for a key that does not exist.
    numbers = itertools.count(1)
    wait_until(lambda: outcome("cache.delete", key="missing", client="probe",
                               seq=next(numbers)) == "full")
    assert outcome("cache.configure", **REQUEST | {"seq": 2}, ttl_ms=1234567) == "full"
    assert redis("HGET", "cache:settings", "c") == str(HOUR_MS)
    assert outcome("cache.invalidate", **REQUEST, **fields) == ("ok" if is_accepted else "full")
    redis("CONFIG", "SET", "maxmemory", 0)
    wait_until(lambda: put() == "ok")
    rpc.call("cache.invalidate", **REQUEST, **fields)
    assert rpc.call("cache.get", cache="c", key="user/2")["found"] == is_accepted


@pytest.mark.parametrize("method, fields, text", [
    ("cache.invalidate", {}, DELETE), ("cache.configure", {"ttl_ms": 1234567}, b"1234567")])
def test_the_lost_copy_of_a_repeated_command_has_no_effect(redis, world, method, fields, text):
    tap, slow, rpc = world
    slow.call(method, cache="c", **{name: HOUR_MS for name in fields})  # loads the script
    lost = []

    def lose(data):
        if text in data and not lost:
            lost.append(data)
            raise ConnectionResetError

    rpc.call("cache.put", **ENTRY, value="old")
    tap.before = lose
    slow.call(method, **REQUEST, **fields)
    rpc.call("cache.configure", cache="c", ttl_ms=2 * HOUR_MS)
    rpc.call("cache.put", **ENTRY, value="new")
    with redis.connect() as connection:
        connection.socket.sendall(lost[0] + b"ECHO end\r\n")
        while connection.read() != "end":
            pass
    assert rpc.call("cache.get", **ENTRY).get("value") == "new"
    assert redis("HGET", "cache:settings", "c") == str(2 * HOUR_MS)
