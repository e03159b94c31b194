"""A backlog with every kind of waiting message, and the check that all of it is intact."""

import time

FLAGS = ["--memory-bytes", "64MiB", "--groups", "2"]
HOUR = 3600000
TOPICS = ("plain", "grouped", "tenants", "keyed", "later")
COUNT = 400  # of each topic: 20 MB in all
BATCH = 50


def ok(node, path, **fields):
    response = node.post(path, fields)
    assert response.status == 200, f"{path}: {response}"
    return response.data


def body(topic, i):
    return f"{topic}-{i:06}-" * (10000 // (len(topic) + 8))


def segment_files(node):
    return sorted((node.data / "backlog").glob("*.seg"))


class ColdData:
    """Publishes the messages. `ids` has the ID of each, by topic."""

    def __init__(self, node):
        self.due = int(time.time() * 1000) + HOUR
        self.ids = {topic: [] for topic in TOPICS}
        ok(node, "/queue/configure", topic="plain", dedup_ms=HOUR)
        for first in range(0, COUNT, BATCH):
            for topic in TOPICS:
                messages = [{"data": body(topic, i), **self.options(topic, i)}
                            for i in range(first, first + BATCH)]
                self.ids[topic] += ok(node, "/queue/publish", topic=topic, messages=messages)["ids"]

    def options(self, topic, i):
        return {"plain": {"publish_id": f"p{i}"} if i % 100 == 99 else {},
                "grouped": {"group": f"g{i % 7}"},
                "tenants": {"tenant": f"t{i % 3}"},
                "keyed": {"unique": {"key": f"k{i}", "scope": "queued"}},
                "later": {"deliver_at": self.due + i}}[topic]

    def check(self, node, lost=frozenset()):
        """Consumes everything that is ready. `lost` has the old IDs that must be missing."""
        for topic in TOPICS:
            kept = [i for i in range(COUNT) if self.ids[topic][i] not in lost]
            seen = self.peek(node, topic)
            assert [line["message"] for line in seen] == [body(topic, i) for i in kept], topic
            for i, line in zip(kept, seen):
                options = self.options(topic, i)
                assert line.get("group") == options.get("group")
                assert line.get("tenant") == options.get("tenant")
                assert line.get("due_at") == options.get("deliver_at")
                if "publish_id" in options or ("unique" in options and i % 20 == 0):
                    again = ok(node, "/queue/publish", topic=topic, data="again", **options)
                    assert again["id"] == line["message_id"]
            self.drain(node, topic, [] if topic == "later" else kept)

    @staticmethod
    def peek(node, topic):
        lines, cursor = [], {}
        while True:
            page = ok(node, "/queue/peek", topic=topic, limit=100, **cursor)
            lines += page["messages"]
            if not page.get("after") or not page["messages"]:
                return lines
            cursor = {"after": page["after"]}

    def drain(self, node, topic, expected):
        """Each ordering group and each tenant gets its messages in publish order."""
        got = []
        while lines := ok(node, "/queue/consume", topic=topic, max=100).get("messages"):
            got += [line["message"] for line in lines]
            assert ok(node, "/queue/ack", ids=[line["id"] for line in lines])["ack"]
        lanes = {"grouped": 7, "tenants": 3}.get(topic, 1)
        numbers = [int(text.split("-")[1]) for text in got]
        assert got == [body(topic, i) for i in numbers]
        assert sorted(numbers, key=lambda i: i % lanes) == sorted(expected, key=lambda i: i % lanes)
