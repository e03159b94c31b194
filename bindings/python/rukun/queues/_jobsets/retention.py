"""Tracks the job sets that a handler needs when it runs again. See `Job.wait_for`."""

from __future__ import annotations

import contextlib
import contextvars
import weakref

from ... import errors
from ..._base import notices
from ..._connection.paging import Steps

#: An acked job holds its slot until its sets are released.
RELEASE_SECONDS = 2
_TTL_MS_MIN = 100
_UNOWNED_MAX = 256
_OTHERS_MAX = 1000  # in one queue.wait_for
_ANY_OWNER = "*"

#: Those of the job whose handler or `with` block is running.
current: contextvars.ContextVar[HandlerSets | None] = contextvars.ContextVar(
    "rukun.jobsets", default=None)
#: Those of all jobs with a tenant that the program still refers to.
_with_tenant: weakref.WeakValueDictionary[int, HandlerSets] = weakref.WeakValueDictionary()


class HandlerSets:
    """The sets that one run of a job has submitted or waited for."""

    __slots__ = ("has_waited", "lacks_space", "tenant", "_owner", "_names", "__weakref__")

    def __init__(self, message_id: str, tenant: str | None):
        self.tenant = tenant  # the job's
        self.has_waited = False
        self.lacks_space = False  # one of its own sets has met backpressure
        self._owner = message_id
        self._names: dict[tuple[str, str], None] = {}
        if tenant is not None:
            _with_tenant[id(self)] = self

    def add(self, key: dict[str, str]) -> None:
        self._names[key["topic"], key["name"]] = None

    def owns(self, name: str) -> bool:
        """Whether a set of this name can only come from a run of this job."""
        return self._owner in name

    def others(self, awaited: dict[str, str]) -> Steps[dict[str, list[str]]]:
        """The fields of `queue.wait_for` for the other sets. Retains any beyond its limit."""
        others = [key for key in list(self._names) if key != (awaited["topic"], awaited["name"])]
        for topic, name in others[_OTHERS_MAX:]:
            yield from _retain(topic, name, self._owner)
        return {"other_topics": [topic for topic, _ in others[:_OTHERS_MAX]],
                "other_jobsets": [name for _, name in others[:_OTHERS_MAX]]} if others else {}

    def release(self) -> Steps[None]:
        """Ends the protection of an acked job's sets. After an error, it expires by itself."""
        with contextlib.suppress(errors.Error):
            for topic, name in list(self._names):
                with contextlib.suppress(errors.NotFound):
                    yield "jobset.retain", {"topic": topic, "name": name, "owner": self._owner,
                                            "ttl_ms": _TTL_MS_MIN}


def inherited_tenant(name: str) -> str | None:
    """The tenant of the job whose message ID is in the name of a set."""
    for reference in _with_tenant.valuerefs():  # a copy, so other threads may add jobs
        sets = reference()
        if sets is not None and sets.owns(name):
            return sets.tenant
    return None


class UnownedSets:
    """The sets that a client has submitted outside any handler since a job last waited.

    A handler may have submitted them from another thread. Threads share this without a lock,
    because each call of the dictionary is atomic."""

    def __init__(self) -> None:
        self._names: dict[tuple[str, str], None] = {}  # oldest first

    def note_submit(self, key: dict[str, str]) -> None:
        if current.get() is not None:
            return
        self.discard(key)
        self._names[key["topic"], key["name"]] = None
        for oldest in list(self._names)[:-_UNOWNED_MAX]:
            self._names.pop(oldest, None)

    def discard(self, key: dict[str, str]) -> None:
        self._names.pop((key["topic"], key["name"]), None)

    def retain(self) -> Steps[None]:
        """The sets may belong to other jobs, so any job can release them."""
        for _ in range(len(self._names)):
            try:
                topic, name = self._names.popitem()[0]
            except KeyError:  # another thread has taken it
                return
            try:
                yield from _retain(topic, name, _ANY_OWNER)
            except BaseException:
                self._names[topic, name] = None
                raise


_unowned: weakref.WeakKeyDictionary[object, UnownedSets] = weakref.WeakKeyDictionary()


def unowned(client: object) -> UnownedSets:
    return _unowned.setdefault(client, UnownedSets())


def _retain(topic: str, name: str, owner: str) -> Steps[None]:
    try:
        with contextlib.suppress(errors.NotFound):
            yield "jobset.retain", {"topic": topic, "name": name, "owner": owner}
    except errors.Forbidden:
        notices.warn_once("rukun: %s: without the permission jobset.retain, a set can be "
                          "evicted while a job waits", topic, subject=topic)
