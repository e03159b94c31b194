"""Nodes of the release and of today on one Redis: their scripts take turns on the same topics."""
import random
import subprocess

import pytest
from harness.redis_server import Redis
from api.redis.script_bench import HISTORY, ROOT, Connection, Refused, Topics

RELEASE = "3c74fb4"
BODY = b"\x01\x011"  # JSON, a byte


def released(name):
    done = subprocess.run(["git", "show", f"{RELEASE}:server/redis/lua/{name}"], cwd=ROOT,
                          capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


class OldTopics(Topics):
    """As a node of the release runs them; its settle knows no reason and no value."""

    SCRIPTS = {**Topics.SCRIPTS, "redrive": "queue_admin.lua"}
    LATER_FIELDS = {}

    def __init__(self, connection):
        super().__init__(connection)
        clock = released("clock.lua").replace("redis.call('TIME')",
                                              "{redis.call('GET', 'test:now') / 1000, 0}")
        self.texts = {name: clock + released("queue.lua") + "\n" + released(name)
                      for name in self.texts if released(name) is not None}

    def context(self):
        return ()

    def later_args(self, objects_max):
        return ()

    def configure(self, topic, **settings):
        flat = [part for item in settings.items() for part in item]
        return self.run("configure", topic, topic, self.number(topic), HISTORY, 0, 0, *flat)

    def settle(self, op, topic, *deliveries, delay="", dead=0, visibility=0, **call):
        flat = [part for delivery in deliveries for part in delivery]
        return self.run(op, topic, delay, dead, visibility, *flat, **call)[0]


@pytest.fixture
def both():
    if released("queue.lua") is None:
        pytest.skip(f"the history does not reach back to {RELEASE}")
    with Redis() as server:
        connection = Connection(server.port)
        yield Topics(connection), OldTopics(connection)
        connection.close()


def test_what_an_old_node_ends_is_found_out(both):
    new, old = both
    new.configure("t", keep_ms=60000)
    [id] = new.publish("t", BODY)
    assert old.settle("ack", "t", new.take("t")) == 0
    assert new.run("job", "t", id)[1] == b"removed"
    new.info("t")
    assert new.redis("EXISTS", "q:{t}:jobs") == 0
    assert 0 < new.redis("PTTL", b"q:{t}:job:" + id) <= 60000
    # Handed out by an old node: there is no word of who has it, and none that is wrong.
    [id] = new.publish("t", BODY)
    new.settle("nack", "t", new.take("t"), delay=0)
    delivery = old.take("t")
    found = new.run("job", "t", id)
    assert (found[1], found[2], found[6]) == (b"in_flight", 2, b"")
    assert new.settle("ack", "t", delivery, value=b"\x011") == 0
    assert new.run("job", "t", id)[1] == b"done"


@pytest.mark.parametrize("seed", range(4))
def test_topics_by_turns(both, seed):
    """Whoever does what, each message is handed out until it is acknowledged, and the counts are
    those of what is there."""
    dice, taken, published, acked = random.Random(seed), [], set(), set()
    both[0].configure("t", keep_ms=500, deliveries_max=3, retry_ms=10)
    for _ in range(600):
        node, what = dice.choice(both), dice.random()
        if what < 0.3:
            published.update(node.publish("t", *[BODY] * dice.randint(1, 2),
                                          priority=dice.randint(0, 2)))
        elif what < 0.55:
            taken += [line[:2] for line in node.consume("t", max=2, visibility=200)]
        elif what < 0.8 and taken:
            delivery = taken.pop(dice.randrange(len(taken)))
            op = dice.choice(("ack", "ack", "nack", "extend"))
            visibility = 100 if op == "extend" else 0
            if node.settle(op, "t", delivery, visibility=visibility) == 0 and op == "ack":
                acked.add(delivery[0])
        elif what < 0.85:
            node.admin("redrive", "t", keys=["q:{t}"])
        else:
            for one in both:
                one.at(both[0].now + dice.randint(1, 80))
        info = dice.choice(both).info("t")
        there = info["ready"] + info["delayed"] + info["in_flight"] + info["dead"]
        assert there == len(published) - len(acked), info
    for one in both:
        one.at(both[0].now + 3600000)
    new = both[0]
    new.admin("redrive", "t", keys=["q:{t}"])
    left = {line[0] for line in new.consume("t", max=1000, bytes_max=1 << 30)}
    assert left == published - acked
    for id in left:
        assert new.settle("ack", "t", (id, new.run("job", "t", id)[2])) == 0
    new.info("t")
    assert new.redis("EXISTS", "q:{t}:jobs") == 0


def test_settings_of_before_hold(both):
    new, old = both
    old.configure("t", visibility_ms=1234)
    old.publish("t", BODY)
    info = new.info("t")
    assert (info["visibility_ms"], info["keep_ms"], info["ready"]) == (1234, 0, 1)
    with pytest.raises(Refused):
        new.run("job", "t", b"no such")
