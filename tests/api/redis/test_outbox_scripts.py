"""The scripts of outboxes: their keys, the watch list and a full Redis. test_queue_twin.c compares
their responses with those of the embedded engine."""
import re

import pytest
from harness.redis_server import Redis
from api.redis.script_bench import (HISTORY, START_MS, Connection, RedisError, Topics,
                                    embedded, unpacked_contents)

BODY = b"\x01\x011"  # JSON, one byte
UNWATCHED = 3
IDLE_MS = 31000
GRACE_MS = 3000
EXPIRED = 1 << 50


class Outboxes(Topics):
    def routes(self, topic, *subscribers, dead_topic="", version=1):
        def blob(name):
            return bytes([len(name)]) + name.encode()

        value = blob(dead_topic) + bytes([len(subscribers)])
        value += b"".join(blob(to) + b"\0" for to in subscribers)
        self.run("routes", topic, topic, self.number(topic), HISTORY, version, value, dead_topic,
                 len(subscribers))

    def listed(self, *args):
        return self.redis("EVAL", embedded("index/watch.lua"), 2, "watched", "names", *args)

    def watch(self, topic, floor=0):
        token = self.listed("add", topic, floor)
        self.run("watch", topic, token)
        return token

    def seqs(self, topic, to):
        return self.run("outbox_read", topic, to, 0, 1000, 1 << 20)[::2]

    def deliver(self, topic, *seqs, is_dead=0, stream=HISTORY, objects_max="", **fields):
        origins = [("source", stream, seq, is_dead) for seq in seqs]
        return self.publish(topic, *[BODY] * len(seqs), origins=origins, cost=1 << 20,
                            objects_max=objects_max, **fields)[0]


@pytest.fixture(scope="module")
def server():
    with Redis() as server:
        yield server


@pytest.fixture
def topics(server):
    connection = Connection(server.port)
    connection("CONFIG", "SET", "maxmemory", 0)
    connection("FLUSHALL")
    yield Outboxes(connection)
    connection.close()


def test_copies_share_one_entry_until_the_last_is_trimmed(topics):
    topics.routes("t", "a", "b")
    topics.watch("t")
    topics.publish("t", BODY, BODY)
    assert topics.redis("HLEN", "q:{t}:outbox:entries") == 2
    assert topics.info("t")["outbox"] == 4
    first, last = topics.seqs("t", "a")
    assert topics.run("outbox_trim", "t", "a", last) == [0, 0]
    assert topics.seqs("t", "b") == [first, last]
    assert topics.run("outbox_trim", "t", "b", first) == [1, 0]
    assert topics.redis("HLEN", "q:{t}:outbox:entries") == 1
    topics.run("outbox_trim", "t", "b", last)
    assert sorted(topics.redis("KEYS", "q:*")) == [b"q:{t}:info", b"q:{t}:routes"]
    assert topics.info("t")["outbox_bytes"] == 0


def test_a_long_trim_takes_several_calls(topics):
    topics.routes("t", "a")
    topics.watch("t")
    for _ in range(11):
        topics.publish("t", *[BODY] * 1000)
    assert topics.run("outbox_trim", "t", "a", 2 ** 52) == [1000, 1]
    assert topics.run("outbox_trim", "t", "a", 2 ** 52) == [0, 0]


def test_expiry_and_trims_leave_no_timers(topics):
    topics.routes("t", "a", "b")
    topics.watch("t")
    for ttl_ms in (0, 100, 10, 10 ** 9):
        topics.publish("t", BODY, ttl_ms=ttl_ms)
    seqs = topics.seqs("t", "a")
    topics.run("outbox_trim", "t", "b", seqs[1])
    # An older node leaves the timer of an entry that it trims.
    topics.redis("ZADD", "q:{t}:outbox:due", topics.now, f"{seqs[1]} b")
    topics.at(topics.now + 10 + GRACE_MS)
    assert topics.seqs("t", "a") == [seqs[0], seqs[1], seqs[3]]
    topics.at(topics.now + 90)
    info = topics.info("t")
    assert (info["outbox"], info["outbox_bytes"], info["expired"]) == (3, 3 * 336, 3)
    for to in "ab":
        topics.run("outbox_trim", "t", to, seqs[3])
    assert topics.redis("KEYS", "q:{t}:outbox*") == []


@pytest.mark.parametrize("stream", [HISTORY, HISTORY + 1])
def test_a_raised_watermark_stops_every_stream(topics, stream):
    for seq in (5, 3):
        topics.run("watermark", "t", "source", seq, HISTORY)
    assert topics.redis("EXISTS", "q:{t}:info") == 0
    assert topics.deliver("t", 4, 5, 6, stream=stream) == 3
    assert topics.info("t")["ready"] == 1


def test_objects_max_limits_only_what_is_stored(topics):
    assert topics.deliver("t", 1, 2, 3, objects_max=2) == 2
    assert topics.deliver("t", 1, 2, 3, objects_max=0) == 2
    assert topics.deliver("t", 3, 4, objects_max=0, ttl_ms=EXPIRED) == 2
    assert topics.deliver("t", 5, 6, 7, objects_max=1, scope=1, unique="u") == 3
    assert topics.info("t")["ready"] == 3


def test_an_import_shares_entries_with_the_same_seq(topics):
    topics.routes("t", "a", "b")
    message = (BODY, 336, 1, 0, "", 0, 0, 0, "", 0, "", "", "")
    for to in ("a", "b", "b"):
        topics.run("entry", "t", to, HISTORY, 5, 0, topics.now, *message)
    assert topics.info("t")["outbox"] == 2
    topics.run("outbox_trim", "t", "a", 5)
    assert topics.seqs("t", "b") == [5]
    topics.run("outbox_trim", "t", "b", 5)
    assert topics.redis("KEYS", "q:{t}:outbox*") == []


def test_only_the_first_entry_is_announced(topics, server):
    listener = Connection(server.port)
    listener("SUBSCRIBE", "q:wake")
    topics.routes("t", "a")
    topics.watch("t")
    topics.publish("t", BODY)
    topics.publish("t", BODY)
    topics.redis("PUBLISH", "q:wake", "end")
    assert [listener.read()[2] for _ in range(2)] == [b"\0t\0a", b"end"]
    listener.close()


def test_no_script_appends_to_a_topic_that_is_not_watched(topics):
    topics.publish("t", BODY, BODY, BODY)
    topics.settle("nack", "t", topics.take("t"), dead=1)
    delivery = topics.take("t", visibility=100)
    topics.routes("t", dead_topic="d")
    assert topics.status == UNWATCHED
    topics.at(topics.now + 100)
    topics.routes("t", "a", dead_topic="d")
    follow_up = (BODY, 336, 1, 0, "", 0, 0, 0, "", 0, "", "", "", "next", "")
    for op, *args in (("consume", 1, "", 1 << 20, "c", ""),
                      ("nack", "b", "", "", 0, "", "", "", "", *delivery),
                      ("extend", "", "", 100, 0, "", "", "", "", *delivery),
                      ("ack", "", "", "", 1, "", "", "", "", *follow_up, *delivery),
                      ("redrive", "far", "", HISTORY, "nf", 10, "", "", "", "")):
        topics.run(op, "t", *args, keys=["q:{t}"] if op == "redrive" else [])
        assert topics.status == UNWATCHED, op
    assert topics.publish("t", BODY) is None and topics.status == UNWATCHED
    info = topics.info("t")
    assert (info["ready"], info["dead"], info["outbox"]) == (2, 1, 0)


def test_a_poll_runs_timers_and_retires_only_an_idle_topic(topics):
    topics.configure("t", deliveries_max=1)
    topics.routes("t", dead_topic="d")
    token = topics.watch("t")
    topics.publish("t", BODY)
    topics.take("t", visibility=2 * IDLE_MS)
    topics.at(topics.now + IDLE_MS)
    assert topics.run("poll", "t", token, 10) == [0, 0]
    topics.at(topics.now + IDLE_MS)
    assert topics.run("poll", "t", token, 10) == [0, 1, b"d"]
    topics.at(topics.now + IDLE_MS)
    assert topics.run("poll", "t", token, 10) == [0, 0, b"d"]
    topics.run("outbox_trim", "t", "d", topics.seqs("t", "d")[0])
    assert topics.run("poll", "t", token, 10) == [1, 0]


def test_a_topic_is_never_marked_without_being_on_the_list(topics):
    topics.routes("t", "a")
    topics.at(topics.now + IDLE_MS)
    # A poll overtakes the node that has added the topic.
    late = topics.listed("add", "t", 0)
    assert topics.run("poll", "t", late, 10)[0] == 1
    assert topics.listed("remove", "t", late) == 1
    topics.run("watch", "t", late)
    assert topics.publish("t", BODY) is None
    # A node overtakes the poll that removes the topic.
    token = topics.watch("t", floor=late)
    assert topics.listed("remove", "t", late) == 0
    assert topics.listed("page", "-", 10) == [b"t", token]
    assert topics.publish("t", BODY) is not None


def test_a_read_writes_nothing_and_a_repeat_renews_its_watermark(topics):
    def changes():
        info = topics.redis("INFO", "persistence").decode()
        return int(info.split("rdb_changes_since_last_save:")[1].split()[0])

    topics.routes("t", "a")
    topics.watch("t")
    assert topics.deliver("t", 5) == 1
    before = changes()
    assert len(topics.seqs("t", "a")) == 1 and changes() == before
    assert topics.deliver("t", 5) == 1 and changes() > before
    assert topics.info("t")["published"] == 1


def test_a_full_redis_lets_the_relay_feed_consumers(topics):
    topics.routes("t", "a")
    topics.watch("t")
    topics.publish("t", BODY)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    assert topics.watch("t") == 2
    assert topics.deliver("a", 1) == 1
    with pytest.raises(RedisError, match="OOM"):
        topics.deliver("a", 2)
    assert topics.deliver("a", 1) == 1
    assert topics.deliver("a", 9, stream=1, ttl_ms=EXPIRED) == 1
    assert topics.settle("ack", "a", topics.take("a")) == 0
    assert topics.deliver("a", 2) == 1
    assert topics.deliver("a", 3, is_dead=1) == 1
    assert topics.run("outbox_trim", "t", "a", topics.seqs("t", "a")[0]) == [0, 0]
    assert topics.info("a")["published"] == 4


def test_a_full_redis_takes_follow_ups_until_the_outboxes_hold_much(topics):
    topics.publish("t", BODY, BODY)
    topics.watch("t")
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    ack = ("ack", "t", "", "", "", 1, "", "", "", "", BODY, 1 << 20, 1, 0, "", 0, 0, 0, "", 0,
           "", "", "", "next", "")
    first, second = topics.take("t"), topics.take("t")
    assert topics.run(*ack, *first) == [0]
    with pytest.raises(RedisError, match="OOM"):
        topics.run(*ack, *second)
    topics.run("outbox_trim", "t", "next", 2 ** 52)
    assert topics.run(*ack, *second) == [0]


@pytest.mark.parametrize("settings, fields", [
    ({}, {}), ({}, {"priority": 1}), ({}, {"group": "g"}), ({}, {"delay_ms": 5}),
    ({}, {"deliver_at": 2 ** 42}), ({}, {"ttl_ms": 5}), ({}, {"publish_id": "p"}),
    ({}, {"scope": 1, "unique": "u"}), ({}, {"tenant": "a"}), ({"ttl_ms": 5}, {}),
    ({"messages_max": 2}, {}), ({"bytes_max": 700}, {}), ({"rate_max": 2}, {})])
def test_the_fast_path_of_deliver_stores_what_the_general_path_does(topics, settings, fields):
    def deliver_all():
        topics.redis("FLUSHALL")
        topics.at(START_MS)
        if settings:
            topics.configure("t", **settings)
        steps = []
        for seqs in ([1, 2, 2], [2, 3], [4], [4]):
            origins = [(source, HISTORY, 2 ** 52 + seq, 0) for seq in seqs for source in "ab"]
            steps.append(topics.publish("t", *[BODY] * len(origins), origins=origins, **fields))
            steps.append(unpacked_contents(topics.redis))
            topics.take("t", visibility=15)
            topics.at(topics.now + 10)
        return steps

    with_fast_path = deliver_all()
    head, tail = topics.texts["queue_deliver.lua"].rsplit("\ndo\n", 1)
    topics.texts["queue_deliver.lua"] = head + "\nif false then\n" + tail
    assert with_fast_path == deliver_all()


def test_a_plain_batch_costs_seven_commands_per_source_and_few_others(topics):
    origins = [(f"source{i % 100}", HISTORY, i + 1, 0) for i in range(1000)]
    topics.redis("CONFIG", "RESETSTAT")
    assert topics.publish("t", *[BODY] * 1000, origins=origins) == [1000]
    calls = re.findall(rb":calls=(\d+)", topics.redis("INFO", "commandstats"))
    assert sum(map(int, calls)) < 740
    assert topics.info("t")["ready"] == 1000
