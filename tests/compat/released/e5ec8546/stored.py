"""The stored data that e5ec8546 added: copies of memoized results, and the last backup's time."""

import re

from checks.stored import Opener, Stored, connect
from kit import Cluster, Node, ask


def memoized(cluster: Cluster, result: str) -> str:
    """A call that omits a default is stored with a copy and a link."""
    with connect(cluster) as client:
        return client.cache("copies").memoize(360 * 86400, name="price")(
            lambda item, currency="EUR": result)(7)


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    opener.check.same("a memoized result with a copy", memoized(cluster, "computed"), "stored")


def check_last_backup(opener: Opener, leader: Node) -> None:
    saved = re.findall(rb"(?m)^rukun_last_backup_timestamp_seconds\S* (\S+)",
                       ask(leader.http, "GET", "/metrics").body)
    opener.check("the time of the last backup",
                 saved and abs(float(saved[0]) - opener.expect["stored_ms"] / 1000) < 600, saved)


STORED = Stored(attempts=1, read_with_sdks=read_with_sdks,
                check_leader=check_last_backup)
