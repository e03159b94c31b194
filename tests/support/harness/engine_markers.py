"""The markers that limit a test to some engines. A test without one runs on all of them."""

import pytest

REDIS = ("redis", "redis-everysec", "redis-tls", "redis-sentinel", "redis-cluster")
ENGINES = ("embedded", *REDIS)
#: With these, each cluster has a Redis server that its test can stop or empty.
OWN_REDIS = ("redis", "redis-everysec")
needs_events = pytest.mark.engines(*(engine for engine in ENGINES if engine != "redis-cluster"),
                                   reason="nodes send no events with a Redis Cluster")


def reason_to_skip(item: pytest.Item, engine: str) -> str | None:
    for mark in item.iter_markers():
        if mark.name == "embedded":
            assert mark.args, f"{item.nodeid}: the marker `embedded` needs a reason"
            if engine != "embedded":
                return mark.args[0]
        if mark.name == "engines":
            assert set(mark.args) <= set(ENGINES), f"{item.nodeid}: unknown engine in {mark.args}"
            if engine not in mark.args:
                return mark.kwargs["reason"]
    return None
