"""Merged requests have the responses and the effects of the same requests in turn."""
import itertools
import random
import re

import pytest
from api.redis.script_bench import Connection, RedisError
from api.redis.test_batch_script import BODY, Batched, live_contents, packed, wake_count

ID = slice(4, 8)  # from RK_ARG_CLIENT to RK_ARG_KEEP_MS
FINGERPRINT, MAX, CONSUMER = 12, 13, 16
HEAD_SIZES = {"publish": 29, "consume": None, "ack": 21, "nack": 21}
SETTINGS = [{}, {}, {"messages_max": 6}, {"keep_ms": 60000}, {"in_flight_max": 4},
            {"tenant_in_flight_max": 2}, {"deliveries_max": 1}, {"ttl_ms": 30}]
OPTIONS = [{"priority": 3}, {"group": "g"}, {"delay_ms": 15}, {"tenant": "x"}, {"tenant": "y"},
           {"publish_id": "p"}]


def texts(items):
    return b"".join(packed([], [item])[:-1] for item in items)


def merged(requests):
    """The argument that queues_batch.c and client/batch.c make of these requests."""
    keys, first = requests[0]
    size = HEAD_SIZES[first[0]] or len(first)
    head, members = [*first[:size]], b""
    for at in *range(len(head))[ID], *((MAX, CONSUMER) if first[0] == "consume" else ()):
        head[at] = ""
    head[FINGERPRINT] = head[FINGERPRINT] and 1
    for _, args in requests:
        client, seq, unanswered, keep_ms = args[ID]
        count, consumer = (args[MAX], args[CONSUMER]) if first[0] == "consume" else (0, "")
        members += b"".join([
            bytes([size, len(args) - size]), texts([client, seq]), b"\xce",
            unanswered.to_bytes(4, "big"), texts([keep_ms, args[FINGERPRINT]]), bytes([count]),
            texts([consumer]), b"\xc3"])
    items = [one for _, args in requests for one in args[size:]]
    return texts(head + items + keys) + bytes([len(keys)]) + members


class Bursts(Batched):
    """Collects requests, and sends them as one or in turn."""

    def __init__(self, connection, merges):
        super().__init__(connection)
        self.merges, self.requests = merges, None

    def execute(self, keys, args):
        if self.requests is None:
            return super().execute(keys, args)
        if args[0] == "consume":
            args[CONSUMER] = f"worker of {args[ID][0]}"
        self.requests.append((keys, args))
        return [0] * 5

    def send(self):
        requests, self.requests = self.requests, None
        keys = requests[0][0]
        arguments = [merged(requests)] if self.merges else [packed(*one) for one in requests]
        self.redis.send("EVAL", self.TEXT, len(keys), *keys, *arguments)
        count = int(self.redis.file.readline()[1:])
        responses = [self.response() for _ in range(count)]
        if count == len(requests):
            return responses
        *responses, size, shared = responses
        items = iter(shared[size:])
        return [shared[:size] + [next(items) for _ in range(one)] if isinstance(one, int) else one
                for one in responses]

    def response(self):
        try:
            return self.redis.read()
        except RedisError as error:
            return str(error)


def request_ids(dice, seqs):
    """Mostly new requests of different clients. Some repeat one, also of the same burst."""
    for _ in range(dice.randint(2, 6)):
        client = dice.choice("abcdefgh")
        seqs[client] = seq = seqs.get(client, 9) + dice.choice([1] * 20 + [0])
        yield {"client": client, "seq": seq, "first": seq - dice.choice([0, 0, 1, 5])}


def collect_burst(topics, dice, seqs, deliveries, has_options):
    op = dice.choice(["publish", "consume", "ack"] * 3 + ["nack"])
    shared = {"visibility": dice.choice(["", "", 5000, 20]), "wait": dice.choice(["", 30000]),
              "bytes_max": dice.choice([1 << 20, 1 << 20, 10]), "flags": dice.choice(["", "d"])}
    topics.requests = []
    for call in request_ids(dice, seqs):
        if op == "publish":
            options = dice.choice([{}] * len(OPTIONS) + OPTIONS)
            topics.publish("t", *[BODY] * dice.choice([1, 1, 3]), size=dice.choice([1, 9]),
                           **(options if has_options else {}), **call)
        elif op == "consume":
            topics.consume("t", max=dice.choice([1, 1, 3]), **shared, **call)
        else:
            count = min(len(deliveries), dice.choice([1, 1, 2]))
            taken = [deliveries.pop() for _ in range(count)]
            topics.settle(op, "t", *(taken or [("m", 1)]), **call)


def trace(redis, seed, merges):
    connection, listener = Connection(redis.port), Connection(redis.port)
    connection("FLUSHALL")
    listener("SUBSCRIBE", "q:wake")
    topics, dice = Bursts(connection, merges), random.Random(seed)
    seqs, deliveries, steps = {}, [], []
    topics.configure("t", **SETTINGS[seed % len(SETTINGS)])
    for step in range(40):
        topics.at(topics.now + dice.choice([0, 1, 10]))
        collect_burst(topics, dice, seqs, deliveries, has_options=seed // len(SETTINGS) % 2)
        is_consume, responses = topics.requests[0][1][0] == "consume", topics.send()
        for response in responses[:-1] if is_consume else ():
            response[3] = None  # a shared response says how many messages the last member has left
        deliveries += [tuple(line[:2]) for response in responses for line in response
                       if isinstance(line, list)]
        steps.append((responses, wake_count(listener) > 0,
                      step % 4 == 3 and live_contents(connection)))
    connection.close()
    listener.close()
    return steps


def test_merged_requests_agree_with_single_ones(redis):
    for seed in range(2 * len(SETTINGS)):
        expected = trace(redis, seed, merges=False)
        for number, step in enumerate(trace(redis, seed, merges=True)):
            assert step == expected[number], f"seed {seed}, step {number}"


@pytest.fixture
def topics(redis):
    connection = Connection(redis.port)
    bursts = Bursts(connection, merges=True)
    bursts.publish("t", BODY)
    yield bursts
    connection.close()


def calls_of(redis, command):
    found = re.search(rb"cmdstat_%s:calls=(\d+)" % command, redis("INFO", "commandstats"))
    return int(found[1]) if found else 0


@pytest.mark.parametrize("tenant, command", [("", b"rpush"), ("x", b"hgetall")])
def test_merged_publishes_share_their_commands(topics, tenant, command):
    topics.publish("t", BODY, tenant=tenant)
    topics.redis("CONFIG", "RESETSTAT")
    topics.requests = []
    for client in "abcde":
        topics.publish("t", BODY, tenant=tenant, client=client, seq=1, first=1)
    ids = [response[3] for response in topics.send()]
    assert calls_of(topics.redis, command) == 1
    assert ids == [topics.publish("t", BODY, client=one, seq=1, first=1)[0] for one in "abcde"]
    assert topics.info("t")["count"] == 7


@pytest.mark.parametrize("tenant", ["", "x"])
def test_a_failing_member_does_not_affect_the_others(topics, tenant):
    topics.publish("t", BODY, tenant=tenant)
    topics.redis("RPUSH", "q:{t}:client:b", "not a record")
    topics.requests = []
    for client in "abc":
        topics.publish("t", BODY, tenant=tenant, client=client, seq=1, first=1)
    first, broken, last = topics.send()
    assert "WRONGTYPE" in broken
    assert [line[0] for line in topics.peek("t")[2:]] == [first[3], last[3]]
    assert topics.info("t")["count"] == 4


def test_a_full_redis_serves_the_retry_among_merged_publishes(topics):
    known = topics.publish("t", BODY, client="b", seq=1, first=1)
    topics.requests = []
    for client in "ab":
        topics.publish("t", BODY, client=client, seq=1, first=1)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    rejected, repeated = topics.send()
    assert "OOM" in rejected
    assert repeated[3:] == known


def test_each_member_keeps_its_fingerprint(topics):
    def publish(fingerprints):
        topics.requests = []
        for client, fingerprint in zip("ab", fingerprints):
            topics.fingerprint = (fingerprint,)
            topics.publish("t", BODY, client=client, seq=1)
        return topics.send()

    first = publish([7, 8])
    same, reused = publish([7, 9])
    assert same == first[0]
    assert b"already used for another request" in reused[4]


@pytest.mark.parametrize("tenant", ["", pytest.param("x", marks=pytest.mark.nightly)])
def test_the_largest_merged_requests_fit_into_the_stack_of_lua(topics, tenant):
    def burst(request):
        topics.requests, seq = [], next(seqs)
        for number in range(64):
            request(number, client=f"c{number}", seq=seq, first=seq)
        return topics.send()

    seqs, taken = itertools.count(1), []
    for _ in range(7):
        burst(lambda _, **call: topics.publish("t", *[BODY] * 8, tenant=tenant, **call))
    for _ in range(2):
        responses = burst(lambda _, **call: topics.consume("t", max=32, **call))
        taken += [line[:2] for response in responses for line in response[5:]]
    acked = burst(lambda number, **call: topics.settle(
        "ack", "t", *taken[52 * number:52 * number + 52], **call))
    assert [response[3:] for response in acked] == [[0] * 52] * 64
