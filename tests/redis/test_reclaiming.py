"""What the queue scripts retain after a message is gone, and how a full Redis gets it back."""
import subprocess

import pytest
from harness.redis_server import Redis
from script_bench import HISTORY, PARTS, ROOT, Connection, RedisError, Refused, Topics, script
from test_batch_script import BODY, Batched, Recorder

STALE, GONE, UNKNOWN_OUTCOME = -11, -12, -20
CALL = {"client": "c", "seq": 1, "first": 1}
RESULT = b"\x03" + bytes(100_000)
MIB = 1 << 20


@pytest.fixture(scope="module")
def server():
    with Redis() as server:
        yield server


@pytest.fixture(params=[Topics, Batched])
def topics(server, request):
    connection = Connection(server.port)
    connection("FLUSHALL")
    yield request.param(connection)
    connection("CONFIG", "SET", "maxmemory", 0)
    connection.close()


def set_maxmemory(topics, size=1):
    topics.redis("CONFIG", "SET", "maxmemory", int(size))


def deliveries(topics, count, topic="t"):
    topics.configure(topic, keep_ms=3600000)
    topics.publish(topic, *[BODY] * count)
    return [line[:2] for line in topics.consume(topic, max=count)]


def finished(topics, topic="t"):
    return [line.split()[1] for line in topics.redis("ZRANGE", f"q:{{{topic}}}:ended", 0, -1)]


@pytest.mark.parametrize("flags", ["n", "dn"])
def test_a_stored_consume_response_names_its_deliveries(topics, flags):
    topics.publish("t", *[b"\x03\x64" + bytes(100)] * 4)
    first = topics.consume("t", max=4, visibility=100, flags=flags, **CALL)
    assert topics.redis("HSTRLEN", "q:{t}:client:c", 1) < 150
    assert topics.consume("t", max=4, flags=flags, **CALL) == first
    topics.settle("ack", "t", first[0][:2])
    topics.settle("nack", "t", first[1][:2], delay=0)
    assert topics.take("t") == (first[1][0], 2)
    topics.settle("extend", "t", first[2][:2], visibility=1000)
    topics.at(topics.now + 100)
    assert topics.consume("t", max=4, flags=flags, **CALL) == [GONE, STALE, first[2], STALE]


def released_consume(release):
    def show(name):
        return subprocess.run(["git", "show", f"{release}:server/redis/lua/{name}"], cwd=ROOT,
                              capture_output=True, text=True, check=False).stdout
    if not show("queue.lua"):
        pytest.skip(f"the history does not reach back to {release}")
    return script("clock.lua", parts=()) + "\n".join(map(show, (*PARTS, "queue_consume.lua")))


@pytest.mark.parametrize("release", ["3c74fb4", "bb09a4f", "2f6f8116"])
def test_releases_share_stored_consume_responses(topics, release):
    old = Topics(topics.redis)
    old.texts["queue_consume.lua"] = released_consume(release)
    topics.publish("t", BODY, BODY, BODY)
    for seq, (writer, reader, flags) in enumerate([(old, topics, "n"), (topics, old, "")], 1):
        first = writer.consume("t", client="c", seq=seq, first=1)
        assert first and reader.consume("t", client="c", seq=seq, first=1, flags=flags) == first
    # Nodes pass the flag only after the last upgrade. An old node would still not guess.
    topics.consume("t", client="c", seq=3, first=1, flags="n")
    with pytest.raises(Refused) as refused:
        old.consume("t", client="c", seq=3, first=1)
    assert refused.value.status == UNKNOWN_OUTCOME


def test_a_full_redis_configures_only_existing_topics(topics):
    topics.configure("t", messages_max=1)
    set_maxmemory(topics)
    topics.configure("t", messages_max=2)
    assert topics.info("t")["messages_max"] == 2
    with pytest.raises(RedisError, match="OOM"):
        topics.configure("new", messages_max=2)
