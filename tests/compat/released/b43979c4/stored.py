"""The stored data that b43979c4 added: a job set that the Python SDK submitted."""

from typing import Any

from checks.stored import Opener, Stored, connect
from kit import Cluster


def submitted(cluster: Cluster) -> Any:
    """A repeat needs the same checksum of the jobs, and the same fingerprint of the next step."""
    import rukun
    with connect(cluster) as client:
        return client.queue("submitted").jobset("import").submit(
            [{"b": 1.5, "a": "ü"}, None, b"\0\xff"], headers={"a": "b"},
            on_complete=rukun.Message("summaries", {"file": "ü.csv"}, priority=2))


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    info = submitted(cluster)
    opener.check.same("a repeated submit", (info.created, info.total), (False, 3))


STORED = Stored(attempts=1, read_with_sdks=read_with_sdks)
