"""Keeps the job sets that a snoozed job needs from being evicted. See `Job.wait_for`."""

from __future__ import annotations

import contextlib
from collections.abc import Collection

from .. import errors, notices
from ..paging import Steps

#: The topic and the name.
SetName = tuple[str, str]

#: An acked job holds its slot until its sets are released.
RELEASE_SECONDS = 2
_SETS_MAX = 256
_TTL_MS_MIN = 100
_ANY_OWNER = "*"


class RecentSets:
    """The sets that a client has submitted or waited for since a job last snoozed for one.

    A handler runs again from the start, so it needs all its sets, also those that it has not waited
    for yet. Retaining some sets of other handlers too is cheaper than following each handler.

    Threads share it without a lock, because each call of the dictionary is atomic."""

    def __init__(self) -> None:
        self._names: dict[SetName, None] = {}  # oldest first

    def add(self, key: dict[str, str]) -> SetName:
        name = key["topic"], key["name"]
        self._names.pop(name, None)
        self._names[name] = None
        for oldest in list(self._names)[:-_SETS_MAX]:
            self._names.pop(oldest, None)
        return name

    def retain(self, owner: str, awaited: Collection[SetName]) -> Steps[None]:
        """The other sets may belong to other jobs, so any job can release them."""
        for name in awaited:
            self._names.pop(name, None)
            yield from self._retain(name, owner)
        for _ in range(len(self._names)):
            try:
                name = self._names.popitem()[0]
            except KeyError:  # another thread has taken it
                return
            yield from self._retain(name, _ANY_OWNER)

    def _retain(self, name: SetName, owner: str) -> Steps[None]:
        key = {"topic": name[0], "name": name[1]}
        try:
            # Nodes before 0.5.0 lack the operation, and evict no sets.
            with contextlib.suppress(errors.NotFound, errors.Unsupported):
                yield "jobset.retain", {**key, "owner": owner}
        except errors.Forbidden:
            notices.warn_once("rukun: %s: without the permission jobset.retain, a set can be "
                              "evicted while a job waits", name[0], subject=name[0])
        except BaseException:
            self.add(key)
            raise

    def release(self, owner: str, names: Collection[SetName]) -> Steps[None]:
        """Ends the protection of an acked job's sets. After an error, it expires by itself."""
        for topic, name in names:
            self._names.pop((topic, name), None)
        with contextlib.suppress(errors.Error):
            for topic, name in names:
                with contextlib.suppress(errors.NotFound):
                    yield "jobset.retain", {"topic": topic, "name": name, "owner": owner,
                                            "ttl_ms": _TTL_MS_MIN}
