"""Rejects a wait for a job set that cannot end before the waiting job. See `Job.wait_for`."""

from __future__ import annotations

from typing import Any

from ... import errors
from ..._base import notices
from ..._connection.paging import Steps


def _first_pending_group(key: dict[str, str]) -> Steps[str | None]:
    """Later jobs are checked after later snoozes, when those before them have ended."""
    fields: dict[str, Any] = {**key, "state": "pending", "limit": 1}
    while not (page := (yield "jobset.results", fields))["results"]:
        if "after" not in page:
            return None
        fields["after"] = page["after"]
    found = yield "queue.peek", {"topic": key["topic"], "id": page["results"][0]["id"]}
    return next((message.get("group") for message in found["messages"]), None)


def check(topic: str, jobset: str | None, group: str | None, key: dict[str, str]) -> Steps[None]:
    """topic, jobset, group: those of the waiting job."""
    if topic != key["topic"]:
        return
    if jobset == key["name"]:
        raise errors.Deadlock(f'the job cannot wait for its own job set "{jobset}"')
    pending_group = None
    if group:
        try:
            pending_group = yield from _first_pending_group(key)
        except errors.Forbidden:
            notices.warn_once("rukun: %s: without the permissions jobset.results and queue.peek, a "
                              "job can wait forever for its own group", topic, subject=topic)
        except errors.Error:
            pass  # The pending job may be gone by now. The next snooze checks again.
    if group and pending_group == group:
        raise errors.Deadlock(f'job set "{key["name"]}" has a job behind this one in group '
                              f'"{group}"; give the set\'s jobs another group or topic')
