"""Stores the objects that state machine version 22 and Redis format 9 added.

Each function takes the Store of machine_data.py, and the prefix of its names."""

import time
from typing import Any

DAY = 86400 * 1000


def owned_sets(store: Any, at: str) -> None:
    """After its keep_ms, a retained set keeps its name only for an unfinished job.

    A restore gives jobs new IDs, so the name then stays for any job."""
    topic, parents = at + "owned", at + "owners"
    waiting, ended = store("queue.publish", topic=parents,
                           messages=[{"data": 1}] * 2)["ids"]
    owners = {"waiting": [waiting, ended], "ended": [ended], "script": ["script"]}
    for name, ids in owners.items():
        store("jobset.open", topic=topic, name=name, keep_ms=100)
        for owner in ids:
            store("jobset.retain", topic=topic, name=name, owner=owner, ttl_ms=365 * DAY)
        store("jobset.seal", topic=topic, name=name)
    store("queue.delete", id=ended)
    time.sleep(0.3)
    for name in owners:
        key = {"topic": topic, "name": name}
        store.later(f"{topic}: {name} is readable", "jobset.info", {"state": "complete"}, ...,
                    360 * DAY, **key)
        store.later(f"{topic}: the name {name}", "jobset.open", {"created": name != "waiting"},
                    {"created": name == "script"}, 360 * DAY, **key)


def store_all(store: Any, at: str) -> None:
    owned_sets(store, at)
