"""Opens what a cluster of b43979c4 stored, and checks that all of it is there.

    revisit.py RUKUND TOOL BINDINGS/PYTHON [WORLD ...]      all worlds, if none is named

The worlds are those of ../e5ec8546/recall.py. data/expect.json.xz lists what must be found, and
data/make.py wrote all of data/. Two of its calls are no operations:

work    acks `count` jobs of a topic, each with the result "later"
await   repeats `operation` until it gives the expected response"""

import sys
import time

import predecessor  # noqa: F401
import recall
import rukun
import stored
from common import Access, done
from kit import SLOW, call, lack, wait_until


def submitted(cluster):
    """A repeat needs the same checksum of the jobs, and the same fingerprint of the next step."""
    with rukun.Client(cluster.rpc, token=Access.token, deadline=30 * SLOW) as client:
        return client.queue("submitted").jobset("import").submit(
            [{"b": 1.5, "a": "ü"}, None, b"\0\xff"], headers={"a": "b"},
            on_complete=rukun.Message("summaries", {"file": "ü.csv"}, priority=2))


def call_or_step(at, name, headers=None, /, **fields):
    if name == "await":
        end, operation = time.monotonic() + 20 * SLOW, fields.pop("operation")
        wanted = fields.pop("wanted")
        wait_until(lambda: time.monotonic() > end or not lack(call(at, operation, **fields)[1], wanted), 30)
        return call(at, operation, **fields)
    if name != "work":
        return call(at, name, headers, **fields)
    acked = 0
    while acked < fields["count"] and (jobs := done(
            at, "queue.consume", topic=fields["topic"], max=min(fields["count"] - acked, 8),
            wait_ms=20000)["messages"]):
        acked += len([done(at, "queue.ack", id=job["id"], value="later") for job in jobs])
    return 200, {"acked": acked}


class Opener(recall.Opener):
    def look_with_libraries(self, cluster, has_locks):
        super().look_with_libraries(cluster, has_locks)
        info = submitted(cluster)
        self.check.same("a repeated submit", (info.created, info.total), (False, 3))


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    stored.call = call_or_step
    Opener(*sys.argv[1:4]).run(sys.argv[4:] or ("folders", "later", "backup", "redis"))
