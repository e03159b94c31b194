"""A new topic for a test, with short forms of its requests."""

from api.protocols.test_api_calls import unique

LONG_MS = 600_000


class Topic:
    def __init__(self, rpc, name=None):
        self.rpc, self.name = rpc, name or unique("topic")

    def call(self, verb, **fields):
        return self.rpc.call(f"queue.{verb}", topic=self.name, **fields)

    def publish(self, *bodies, **fields):
        """Returns the IDs."""
        ids = []
        for at in range(0, len(bodies), 1000):
            messages = [{"data": body, **fields} for body in bodies[at:at + 1000]]
            ids += self.call("publish", messages=messages)["ids"]
        return ids

    def consume(self, count=1000, **fields):
        fields.setdefault("visibility_ms", LONG_MS)
        return self.call("consume", max=count, **fields)["messages"]

    def drain(self, **fields):
        """Acknowledges all that can be delivered, and returns the bodies."""
        bodies = []
        while jobs := self.consume(**fields):
            bodies += bodies_of(jobs)
            self.call("ack", ids=[job["id"] for job in jobs])
        return bodies

    def pages(self, verb, **fields):
        """The responses of a request that continues with `after`."""
        pages = [self.call(verb, **fields)]
        while "after" in pages[-1]:
            assert len(pages) < 1000
            pages.append(self.call(verb, after=pages[-1]["after"], **fields))
        return pages

    def lines(self, verb, member, **fields):
        return [line for page in self.pages(verb, **fields) for line in page[member]]

    def total(self, verb, **fields):
        return sum(page["count"] for page in self.pages(verb, **fields))


def bodies_of(jobs):
    return [job["message"] for job in jobs]
