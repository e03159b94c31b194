"""The batch script: its fast paths agree with the general scripts, and each of its requests has its
own outcome."""
import itertools
import random
import re
import time

import pytest
from harness.waiting import soak_seconds
from api.redis.script_bench import (LUA, Connection, RedisError, Refused, Topics, records_of,
                                    script, unpacked_contents)

BODY = b"\x01\x011"  # JSON, one byte
GENERAL = ("publish", "consume", "settle")
# Mostly what a fast path has to leave to the general script.
OPTIONS = ("priority group delay_ms ttl_ms fence deliver_at tenant scope twice by op topic_ttl_ms "
           "topic_keep_ms topic_in_flight_max").split()


def batch_script(lua=LUA):
    return script("queue_batch.lua", lua=lua)


def packed(keys, args):
    texts = [item if isinstance(item, bytes) else str(item).encode() for item in (*args, *keys)]
    head = b"\xdd" + (len(texts) + 1).to_bytes(4, "big") if len(args) > 1000 else b""
    return head + b"".join(b"\xdb" + len(text).to_bytes(4, "big") + text
                           for text in texts) + bytes([len(keys)])


class Batched(Topics):
    TEXT = batch_script()

    def execute(self, keys, args):
        if self.SCRIPTS[args[0]][6:-4] not in GENERAL:
            return super().execute(keys, args)
        return self.evaluate(self.TEXT, keys, [packed(keys, args)])[0]


class Recorder(Topics):
    """Collects requests for one batch."""

    def __init__(self, connection):
        super().__init__(connection)
        self.requests = []

    def execute(self, keys, args):
        self.requests.append((keys, args))
        return [0, 0, 0, 0, 0]

    def send(self):
        """The responses, with the text of an error in place of a failed one."""
        keys = self.requests[0][0]
        self.redis.send("EVAL", Batched.TEXT, len(keys), *keys,
                        *(packed(*request) for request in self.requests))
        assert self.redis.file.readline() == b"*%d\r\n" % len(self.requests)
        return [self.response() for _ in self.requests]

    def response(self):
        try:
            return self.redis.read()[3:]
        except RedisError as error:
            return str(error)


class Workload:
    """Mostly plain requests. Each of the first seeds mixes in one of OPTIONS, later ones three."""

    def __init__(self, topics, seed):
        self.topics, self.random = topics, random.Random(seed)
        self.options = OPTIONS[seed:seed + 1] or self.random.sample(OPTIONS, 3)
        self.seq, self.deliveries, self.last = 0, [], None

    def some(self, **choices):
        return {name: self.random.choice(values) for name, values in choices.items()
                if name in self.options and self.random.random() < 0.4}

    def request_id(self):
        pick = self.random.choice
        self.seq += pick([1, 1, 1, 1, 20, 100])
        seq = max(self.seq - pick([0] * 12 + [1, 3]), 1)
        return {"client": pick(["", "a", "a", "b"]), "seq": seq,
                "first": max(seq - pick([0] * 8 + [-1, 1, 2, 5, 30, 200]), 0)}

    def publish(self):
        pick = self.random.choice
        fields = self.some(priority=[3, 9], group=["g"], delay_ms=[15], ttl_ms=[25], fence=[1, 2],
                           deliver_at=[self.topics.now + 9], tenant=["x"], scope=[1, 2, 3])
        fields.update(unique="u" if "scope" in fields else "", size=pick([1, 9]),
                      cost=pick([336, 400, 400, 2576]),
                      publish_id=pick(["", "", f"p{self.seq % 20}"]))
        bodies, call = [BODY] * pick([1, 1, 1, 3]), self.request_id()
        return lambda: self.topics.publish("t", *bodies, **fields, **call)

    def consume(self):
        pick = self.random.choice
        options = dict(max=pick([1, 1, 4, 4, 0]), visibility=pick(["", "", "", 5000, 90000, 40, 0]),
                       node=pick(["", " aaaa", " bbbb"]),
                       wait=pick(["", "", 30000]), bytes_max=pick([1 << 20, 10, 200, 800]),
                       flags=pick(["", "", "d", "gd"]), **self.request_id())

        def run():
            out = self.topics.consume("t", **options)
            self.deliveries += [tuple(line[:2]) for line in out if isinstance(line, list)]
            return out, self.topics.left, self.topics.due
        return run

    def settle(self):
        pick = self.random.choice
        taken = [self.deliveries.pop() for _ in range(min(len(self.deliveries), pick([1, 1, 3])))]
        taken += self.some(twice=taken or [("m", 1)]).values()
        taken = [(id, attempt + self.some(by=[1]).get("by", 0)) for id, attempt in taken]
        op, call = self.some(op=["nack", "extend", "return"]).get("op", "ack"), self.request_id()
        scope = pick([(), (), (), (b"u\0t\0",), (b"u\0",)])
        return lambda: self.topics.settle(op, "t", *(taken or [("m", 1)]), scope, delay=0,
                                          visibility=30 * (op == "extend"), **call)

    def administer(self):
        settings = {name[6:]: self.random.choice([0, 60000, 60000]) for name in self.options
                    if name.startswith("topic_")}
        settings.update(messages_max=self.random.choice([0, 0, 3]),
                        bytes_max=self.random.choice([0, 0, 1100]),
                        dedup_ms=self.random.choice([0, 60000]))
        op = self.random.choice(["pause", "resume", "resume", "resume"])
        return lambda: (self.topics.configure("t", **settings), self.topics.admin(op, "t"))

    def read(self):
        state, limit = self.random.choice(["", "", "R", "F"]), self.random.choice([1, 3, 100])

        def run():
            pages = [self.topics.peek("t", limit=limit, state=state)]
            while self.topics.more:
                after = pages[-1][-1][0]
                pages.append(self.topics.peek("t", after=after, limit=limit, state=state))
            return pages, self.topics.info("t")
        return run

    def step(self):
        self.topics.at(self.topics.now + self.random.choice([0, 0, 1, 10]))
        if self.last is None or self.random.random() > 0.08:  # otherwise a retry
            self.last = self.random.choices(
                [self.publish, self.consume, self.settle, self.administer, self.read],
                [7, 7, 7, 1.5, 1.5])[0]()
        try:
            return self.last()
        except Refused as refusal:
            return str(refusal)


def live_contents(redis):
    found = unpacked_contents(redis)
    assert all(redis("PTTL", key) > 0 for key in found if b":client:" in key)
    return found


def wake_count(listener):
    listener.send("PING")
    return sum(1 for _ in iter(lambda: listener.read()[0], b"pong"))


def trace(kind, redis, seed):
    connection, listener = Connection(redis.port), Connection(redis.port)
    connection("FLUSHALL")
    listener("SUBSCRIBE", "q:wake")
    workload = Workload(kind(connection), seed)
    steps = [(workload.step(), wake_count(listener),
              i % 8 == 7 and live_contents(connection)) for i in range(96)]
    connection.close()
    listener.close()
    return steps


@pytest.mark.parametrize("seconds", [0, pytest.param(soak_seconds(45), marks=pytest.mark.slow)])
@pytest.mark.full
def test_the_fast_paths_agree_with_the_general_scripts(redis, seconds):
    """It runs each set of options once, and then more seeds until the time is up."""
    end, first = time.monotonic() + seconds, 20 if seconds else 0
    for seed in itertools.count(first):
        if seed >= first + len(OPTIONS) and time.monotonic() > end:
            break
        expected = trace(Topics, redis, seed)
        for i, step in enumerate(trace(Batched, redis, seed)):
            assert step == expected[i], f"seed {seed}, step {i}"


@pytest.fixture
def topics(redis):
    connection = Connection(redis.port)
    batched = Batched(connection)
    batched.publish("t", BODY)
    yield batched
    connection.close()


@pytest.mark.parametrize("window", [0, 2])
@pytest.mark.parametrize("ttl_ms, flags", [(0, ""), (60000, "d")])
def test_a_plain_cycle_costs_few_commands_and_drops_old_records(topics, window, ttl_ms, flags):
    topics.configure("t", ttl_ms=ttl_ms)
    topics.redis("CONFIG", "RESETSTAT")
    calls = ({"client": "a", "seq": seq, "first": seq - window} for seq in range(10, 200, 30))
    assert len(topics.publish("t", *[BODY] * 999, **next(calls))) == 999
    taken = [line[:2] for line in topics.consume("t", max=1000, flags=flags, **next(calls))]
    assert topics.settle("ack", "t", *taken, **next(calls)) == [0] * 1000
    counts = re.findall(rb":calls=(\d+)", topics.redis("INFO", "commandstats"))
    assert sum(map(int, counts)) < 60
    assert sorted(records_of(topics.redis, "a")) == [b"70", b"first"]


def test_empty_consumes_drop_old_records(topics):
    """The client always has another request in flight, so `first` stays below `seq`."""
    topics.consume("t")
    for seq in range(3, 40, 3):
        topics.publish("t", BODY, client="a", seq=seq, first=seq - 1)
        assert topics.consume("t", client="a", seq=seq + 1, first=seq)
        assert not topics.consume("t", client="a", seq=seq + 2, first=seq + 1)
    assert sorted(records_of(topics.redis, "a")) == [b"40", b"first"]


def test_a_failing_request_does_not_affect_the_others(topics):
    topics.redis("SET", "q:{broken}:info", "not a hash")
    batch = Recorder(topics.redis)
    batch.publish("t", BODY)
    batch.publish("broken", BODY)
    batch.publish("t", BODY, group="g")
    batch.consume("t", max=5)
    first, broken, second, (_, _, *taken) = batch.send()
    assert "WRONGTYPE" in broken
    assert [line[0] for line in taken[1:]] == first + second


def test_a_full_redis_rejects_only_the_publishes_of_a_batch(topics):
    known = topics.publish("t", BODY, client="a", seq=1, first=1)
    batch = Recorder(topics.redis)
    batch.consume("t")
    batch.publish("t", BODY)
    batch.publish("t", BODY, client="a", seq=1, first=1)
    batch.consume("t", max=5)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    one, rejected, repeated, rest = batch.send()
    assert "OOM" in rejected
    assert repeated == known
    assert len(one) == len(rest) == 3
