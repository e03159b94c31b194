"""What a near cache asks for, against a node that tells it of changes: a read that could bring back
what was dropped is answered by nobody who is behind. That it is so with real nodes under faults
is seen in tests/faults/test_faults.py."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
from fake_node import SILENCE
from harness.rukun_cluster import wait_until
from test_python_lost import wait_for


class Teller:
    """A node whose copy is at `index` of group 1."""

    def __init__(self, node):
        self.node, self.index = node, 5
        node.answers |= {"events": lambda fields: self.place(),
                         "events.complete": lambda fields: self.place(),
                         "cache.get": lambda fields: {
                             "found": True, "value": self.index, "version": self.index,
                             **self.place()}}

    def place(self):
        return {"position": f"1:1={self.index}"}

    def change(self, key):
        self.index += 1
        self.node.tell("cache.changed", stream=1, cache="default", key=key, ordinal=0,
                       **self.place())

    def read_at(self):
        """The index that the last read asked for."""
        fields = self.node.asked("cache.get")[-1]
        return int(fields.get("position", "=0").split("=")[1]), fields.get("consistency")


@pytest.fixture
def teller(node):
    return Teller(node)


def test_a_read_is_not_older_than_what_was_told(teller, client):
    near = client.cache(near=rukun.Near(stale=60))
    wait_for(lambda: near.near_stats()["live"])
    assert near.get("k") == near.get("k") == 5
    for index in range(6, 30):
        asked = len(teller.node.asked("cache.get"))
        teller.change("k")
        wait_for(lambda wanted=index: near.get("k") == wanted)
        assert teller.read_at() == (index, None)
        assert near.get("k") == index and len(teller.node.asked("cache.get")) == asked + 1


def test_a_majority_is_asked_while_nobody_confirms(teller, client):
    near = client.cache(near=rukun.Near(stale=0.5))
    wait_for(lambda: near.near_stats()["live"])
    teller.node.answers["events.complete"] = SILENCE
    near.get("k")
    wait_for(lambda: not near.near_stats()["live"])
    for _ in range(3):
        assert near.get("k") == 5 and teller.read_at()[1] == "linearizable"


def test_get_many_keeps_copies(teller, client):
    near, answer = client.cache(near=rukun.Near(stale=60)), teller.node.answers["cache.get"]
    wait_until(lambda: near.near_stats()["live"])
    assert near.get("kept") == 5
    teller.node.answers["cache.get"] = lambda fields: (
        answer(fields) if fields["key"] != "absent" else {"found": False, **teller.place()})
    assert near.get_many(["a", "absent", "kept", "a"]) == {"a": 5, "kept": 5}
    assert near.get_many(["a", "absent"]) == {"a": 5}
    assert [fields["key"] for fields in teller.node.asked("cache.get")] == ["kept", "a", "absent"]


def test_get_many_asks_for_its_misses_at_once(teller, client):
    teller.node.answers["cache.get"] = SILENCE
    with ThreadPoolExecutor() as pool:
        found = pool.submit(client.cache(near=True).get_many, ["a", "b", "c"])
        try:
            wait_until(lambda: len({each["key"] for each in teller.node.asked("cache.get")}) == 3)
        finally:
            client.close()
        assert isinstance(found.exception(), rukun.Closed)
