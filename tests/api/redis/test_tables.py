"""Format 3 of the Redis layout: tables, reserves and publish times, also beside format 2."""
import contextlib
from collections.abc import Iterator

import pytest
from harness.redis_server import Redis
from api.redis import earlier_formats
from api.redis.script_bench import HISTORY, Connection, Refused, Topics
from api.redis.test_batch_script import BODY, Batched

BUCKETS = 32


@pytest.fixture
def topics(redis: Redis) -> Iterator[Topics]:
    with contextlib.closing(Connection(redis.port)) as connection:
        tabled = Batched(connection)
        tabled.configure("t")
        yield tabled


def item_count(topics: Topics, kind: str = "*") -> int:
    return sum(topics.redis("HLEN", key) - topics.redis("HEXISTS", key, "")
               for key in topics.redis("KEYS", f"*:table:{kind}:*"))


def leave_items(topics: Topics, name: str) -> bytes:
    """Runs one job that leaves an item of each kind but `home`."""
    [id] = topics.publish("t", BODY, publish_id=name, scope=3, unique=name, fence=5, tenant=name,
                          fence_name=name, client=name, seq=1)
    topics.settle("ack", "t", topics.take("t"), value=BODY)
    topics.run("watermark", "t", name, 5, HISTORY)
    return id


def test_a_drained_topic_has_few_keys_and_all_of_them_expire(topics: Topics) -> None:
    topics.configure("t", keep_ms=60000, tenant_rate_max=5)
    for number in range(200):
        leave_items(topics, str(number))
    keys = set(topics.redis("KEYS", "q:*")) - {b"q:{t}:info"}
    assert len(keys) <= 7 * BUCKETS + 1
    assert all(topics.redis("PTTL", key) != -1 for key in keys)
    topics.admin("drop", "t")
    assert [item_count(topics, kind) for kind in ("id", "window", "job", "mark")] == [0, 0, 0, 400]
    assert all(topics.redis("PTTL", key) <= 600000 for key in topics.redis("KEYS", "*:mark:*"))


def test_nodes_of_both_formats_find_and_update_each_other_s_items(topics: Topics) -> None:
    old = earlier_formats.writer(topics.redis, 2)
    topics.features += "p"  # RK_FEATURE_OLD_NODES
    topics.configure("t", keep_ms=60000)
    for name, writer, reader in ("a", old, topics), ("b", topics, old):
        id = leave_items(writer, name)
        assert (item_count(topics) == 0) == (writer is old)
        for repeat in ({"publish_id": name}, {"scope": 3, "unique": name},
                       {"client": name, "seq": 1}):
            assert reader.publish("t", BODY, **repeat)[0] == id
        assert reader.run("job", "t", id, "")[10] == BODY
        reader.publish("t", BODY, origins=[(name, HISTORY, 5, 0)])
        assert reader.info("t")["count"] == 0
        [id] = reader.publish("t", BODY, fence=7, fence_name=name)
        with pytest.raises(Refused):
            writer.publish("t", BODY, fence=6, fence_name=name)
        reader.settle("nack", "t", writer.take("t"), delay=0, reason="why")
        reader.settle("ack", "t", reader.take("t"))
        assert writer.run("job", "t", id, "")[1:4] == [b"done", 2, 1]


@pytest.mark.full
def test_writes_and_checks_delete_expired_items(topics: Topics) -> None:
    topics.redis("CONFIG", "SET", "hash-max-ziplist-entries", 0)  # so that sweeps need their cursor
    topics.configure("t", dedup_ms=600000, keep_ms=600000)
    for burst in range(2):
        for number in range(1500):
            topics.publish("t", BODY, publish_id=f"{burst}.{number}")
        assert 1500 <= item_count(topics, "id") < 1800
        topics.settle("ack", "t", topics.take("t"))
        topics.at(topics.now + 600000)
    [id] = topics.publish("t", BODY, publish_id="live")
    for _ in range(20):
        topics.at(topics.now + 1000)
        topics.run("numbers", "t")
    assert item_count(topics, "id") < 100 and item_count(topics, "job") == 0
    assert topics.publish("t", BODY, publish_id="live") == [id, 0]


def test_a_check_sweeps_buckets_whose_cursor_is_at_the_end(topics: Topics) -> None:
    topics.redis("CONFIG", "SET", "hash-max-ziplist-entries", 0)
    expired = [part for name in range(12) for part in (name, bytes(9))]
    for number in range(BUCKETS):
        topics.redis("HSET", f"q:{{t}}:table:id:{number}", "", 255, *expired)
    for _ in range(10):
        topics.at(topics.now + 1000)
        topics.run("numbers", "t")
    assert item_count(topics, "id") == 0


def test_records_outgrow_their_item_and_return_to_it(topics: Topics) -> None:
    ids = {}
    for seq in range(1, 20):
        ids[seq] = topics.publish("t", BODY, client="a", seq=seq, first=1)
        assert {old: topics.publish("t", BODY, client="a", seq=old, first=1) for old in ids} == ids
    assert (item_count(topics), topics.redis("EXISTS", "q:{t}:client:a")) == (0, 1)
    topics.publish("t", BODY, client="a", seq=20, first=20)
    assert (item_count(topics), topics.redis("EXISTS", "q:{t}:client:a")) == (1, 0)


def test_only_64_busy_clients_have_their_own_keys(topics: Topics) -> None:
    def owners(clients: range) -> list[bytes]:
        for client in clients:
            topics.publish("t", BODY, client=client, seq=1, first=1)
            ids = topics.publish("t", BODY, client=client, seq=2, first=2)
            assert topics.publish("t", BODY, client=client, seq=2, first=2) == ids
            topics.at(topics.now + 4)
        return topics.redis("KEYS", "q:{t}:client:*")

    topics.at(topics.now + 1)  # clients get a key in one of four milliseconds
    keys = owners(range(80))
    assert (len(keys), item_count(topics)) == (64, 16)
    topics.redis("DEL", *keys)  # as if they had expired
    assert len(owners(range(100, 110))) == 10


@pytest.mark.parametrize("options", [{}, {"ttl_ms": 9999}, {"cost": 4000}, {"group": "g"}])
def test_a_burst_does_not_shift_publish_times(topics: Topics, options: dict[str, object]) -> None:
    topics.publish("t", *[BODY] * 1000)
    topics.admin("purge", "t")
    [id], published_at = topics.publish("t", BODY, **options), topics.now
    topics.at(published_at + 5000)
    assert topics.info("t")["since"] == topics.peek("t")[0][7] == published_at
    assert topics.consume("t", flags="d")[0][7] == published_at
    topics.settle("nack", "t", (id, 1), dead=1)
    assert topics.run("job", "t", id, "", "0")[4] == published_at


@pytest.mark.parametrize("count, cost, calls_max", [(512, 4000, 2), (10000, 336, 3)])
def test_a_consume_continues_behind_expired_messages(topics: Topics, count: int, cost: int,
                                                     calls_max: int) -> None:
    for _ in range(16):
        topics.publish("t", *[BODY] * (count // 16), ttl_ms=10, cost=cost)
    [id] = topics.publish("t", BODY)
    topics.at(topics.now + 10)
    calls = 1
    while not (taken := topics.take("t")):
        assert topics.due == 0, "the node would respond that the topic is empty"
        calls += 1
    assert taken == (id, 1) and calls <= calls_max
    info = topics.info("t")
    assert (info["expired"], info["count"], info["bytes"], topics.left) == (count, 1, 336, 0)
    topics.settle("ack", "t", taken)
    assert set(topics.redis("KEYS", "q:*")) <= {b"q:{t}:info", b"q:{t}:summary"}


def test_only_new_messages_under_a_maxmemory_get_a_reserve(topics: Topics) -> None:
    def reserved() -> int:
        return 2000 * topics.redis("LLEN", "q:{t}:reserve")

    topics.features = "r"
    for _ in range(4):
        topics.publish("t", *[BODY] * 512)
    topics.redis("CONFIG", "SET", "maxmemory", "1gb")
    topics.run("numbers", "t")
    assert reserved() == 0
    topics.publish("t", *[BODY] * 256)  # the node does not know of the limit yet
    assert 256 * 560 <= reserved() < 600 * 560
    topics.redis("CONFIG", "SET", "maxmemory", 0)
    topics.run("numbers", "t")
    assert reserved() == 0


def test_an_overdrawn_redis_keeps_every_record(topics: Topics) -> None:
    topics.features = "m"
    topics.publish("t", *[BODY] * 99)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    taken = [topics.take("t", client=number, seq=1, first=1) for number in range(90)]
    assert [topics.take("t", client=number, seq=1, first=1) for number in range(90)] == taken
    assert topics.info("t")["in_flight"] == 90


def test_the_records_of_a_client_that_never_confirms_expire(topics: Topics) -> None:
    topics.features = ""
    ids = [topics.publish("t", BODY, client="c", seq=seq) for seq in range(1, 1101)]
    topics.at(topics.now + 659_000)
    for seq in range(1101, 1151):
        topics.publish("t", BODY, client="c", seq=seq)
    assert topics.publish("t", BODY, client="c", seq=1) == ids[0]
    topics.at(topics.now + 2000)
    for seq in range(1151, 1201):
        topics.publish("t", BODY, client="c", seq=seq)
    assert topics.redis("HLEN", "q:{t}:client:c") < 200
    assert topics.publish("t", BODY, client="c", seq=1100) == ids[-1]
    with pytest.raises(Refused, match="may have been applied"):
        topics.publish("t", BODY, client="c", seq=1)
    topics.publish("t", BODY, client="c", seq=1201, first=1201)
    assert topics.redis("TYPE", "q:{t}:client:c") != b"hash"


def test_an_overdrawn_redis_remembers_a_purge_of_nothing(topics: Topics) -> None:
    topics.features = "m"
    for maxmemory in 1, 0:
        topics.redis("CONFIG", "SET", "maxmemory", maxmemory)
        assert topics.run("purge", "t", "t", "", HISTORY, 0, 0, client="admin", seq=1) == [0]
        topics.redis("CONFIG", "SET", "maxmemory", 0)
        topics.publish("t", BODY)
