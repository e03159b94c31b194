"""The stored data that 39b9cda1 added: job sets with keys, and an entry of stale_if_error."""

from collections.abc import Callable, Iterable
from typing import Any

from checks.stored import Opener, Stored, connect
from kit import Cluster, Fields

ROWS = [{"id": 7, "price": 1.5, "name": "ü"}, {"id": "ü", "price": 2.0}, {"id": 9}]
KEYS = {"key": {"key": lambda row: row["id"]}, "data": {"key_by_data": True}}


def submit(client: Any, state: str, kind: str, rows: Iterable[Fields]) -> Any:
    import rukun
    return client.queue("resumed").jobset(f"{state} by {kind}").submit(
        rows, on_abort=rukun.Message("aborts", {"file": "ü.csv"}), **KEYS[kind])


def rate(client: Any, function: Callable[[], object]) -> object:
    return client.cache("rates").memoize(0.1, stale_if_error=360 * 86400, name="rate",
                                         on_error=lambda error: None)(function)()


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    with connect(cluster) as client:
        for state in "open", "sealed":
            for kind in KEYS:
                info = submit(client, state, kind, ROWS[::-1])
                opener.check.same(f"a submit of the set {info.name}, in another order",
                                  (info.created, info.total), (False, len(ROWS)))
        opener.check.same("an old value covers for a failure", rate(client, lambda: 1 / 0), "stored")


STORED = Stored(read_with_sdks=read_with_sdks)
