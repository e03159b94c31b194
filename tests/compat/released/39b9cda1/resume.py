"""Opens what a cluster of 39b9cda1 stored, and checks that all of it is there.

    resume.py RUKUND TOOL BINDINGS/PYTHON [WORLD ...]      all worlds, if none is named

The worlds are those of ../b43979c4/revisit.py. data/expect.json.xz lists what must be found, and
data/make.py wrote all of data/. One more of its calls is no operation:

crowd   runs sets with large results on a topic, until they exceed its quota or are rejected"""

import sys
import time

import forerunner  # noqa: F401
import revisit
import rukun
import stored
from common import Access
from kit import SLOW, call

ROWS = [{"id": 7, "price": 1.5, "name": "ü"}, {"id": "ü", "price": 2.0}, {"id": 9}]
KEYS = {"key": {"key": lambda row: row["id"]}, "data": {"key_by_data": True}}
QUOTA, RESULT = 300000, {"$text": 20000}


def connect(cluster):
    return rukun.Client(cluster.rpc, token=Access.token, deadline=30 * SLOW)


def submit(client, state, kind, rows):
    return client.queue("resumed").jobset(f"{state} by {kind}").submit(
        rows, on_abort=rukun.Message("aborts", {"file": "ü.csv"}), **KEYS[kind])


def rate(client, function):
    return client.cache("rates").memoize(0.1, stale_if_error=360 * 86400, name="rate",
                                         on_error=lambda error: None)(function)()


def run_set(at, topic, name):
    """Returns whether its one job has stored its result."""
    key = {"topic": topic, "name": name}
    call(at, "jobset.open", **key, keep_ms=365 * stored.DAY)
    call(at, "queue.publish", topic=topic, jobset=name, data=1)
    call(at, "jobset.seal", **key)
    job = call(at, "queue.consume", topic=topic)[1]
    return "id" in job and call(at, "queue.ack", id=job["id"], value=stored.expanded(RESULT))[0] == 200


def call_or_step(at, name, headers=None, /, **fields):
    if name != "crowd":
        for _ in range(3):  # A busy machine can delay Redis. After a 503, nothing has changed.
            if (response := revisit.call_or_step(at, name, headers, **fields))[0] != 503:
                break
        return response
    for number in range(2 * QUOTA // RESULT["$text"]):
        if not run_set(at, fields["topic"], f"crowd {number}"):
            break
        time.sleep(0.05)
    return 200, {}


class Opener(revisit.Opener):
    def look_with_libraries(self, cluster, has_locks):
        super().look_with_libraries(cluster, has_locks)
        with connect(cluster) as client:
            for state in "open", "sealed":
                for kind in KEYS:
                    info = submit(client, state, kind, ROWS[::-1])
                    self.check.same(f"a submit of the set {info.name}, in another order",
                                    (info.created, info.total), (False, len(ROWS)))
            self.check.same("an old value covers for a failure", rate(client, lambda: 1 / 0), "stored")


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    stored.call = call_or_step
    Opener(*sys.argv[1:4]).run(sys.argv[4:] or ("folders", "later", "backup", "redis"))
