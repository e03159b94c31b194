"""Opens what a cluster of e5ec8546 stored, and checks that all of it is there.

    recall.py RUKUND TOOL BINDINGS/PYTHON [WORLD ...]      all worlds, if none is named

The worlds are folders, later, backup and redis, as in ../2f6f8116/reopen.py.
data/expect.json.xz lists what must be found. data/make.py wrote all of data/."""

import re
import sys

import previous  # noqa: F401
import reopen
import rukun
from common import Access, ask
from kit import SLOW


def memoized(cluster, result):
    """A call that omits a default is stored with a copy and a link."""
    with rukun.Client(cluster.rpc, token=Access.token, deadline=30 * SLOW) as client:
        return client.cache("copies").memoize(360 * 86400, name="price")(
            lambda item, currency="EUR": result)(7)


class Opener(reopen.Opener):
    def look_with_libraries(self, cluster, has_locks):
        super().look_with_libraries(cluster, has_locks)
        self.check.same("a memoized result with a copy", memoized(cluster, "computed"), "stored")

    def let_lead(self, cluster, node):
        super().let_lead(cluster, node)
        saved = re.findall(rb"(?m)^rukun_last_backup_timestamp_seconds\S* (\S+)",
                           ask(node.http, "GET", "/metrics").body)
        self.check("the time of the last backup",
                   saved and abs(float(saved[0]) - self.expect["stored_ms"] / 1000) < 600, saved)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    Opener(*sys.argv[1:4]).run(sys.argv[4:] or ("folders", "later", "backup", "redis"))
