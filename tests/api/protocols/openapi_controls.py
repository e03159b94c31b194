"""Requests whose responses have every field of plans, pauses, selections, debounce and tags."""

from harness.openapi_samples import LONG_MS

KEY = {"key": "doc", "replace": True}


def use_controls(api):
    topic = next(api.names)

    def do(verb, **fields):
        return api.do(f"queue.{verb}", topic=topic, **fields)

    do("configure", deliveries_max=1, rate_period_ms=2000, tenant_rate_period_ms=2000)
    for fields in {}, {"max": 1}:
        do("publish", data=1, tenant="t")
        taken = do("consume", **fields)
        do("nack", id=(taken["messages"][0] if fields else taken)["id"])
    do("redrive", tenant="t", limit=1)
    do("remove", tenant="t")
    do("configure", deliveries_max=5)
    do("publish", messages=[{"data": 1, "tenant": "t", "group": group} for group in "aab"])
    do("nack", id=do("consume")["id"], delay_ms=LONG_MS, reason="HTTP 503")
    do("plan", tenant="t", in_flight_max=9, rate_max=9)
    for selector in {}, {"group": "b"}:
        do("pause", for_ms=LONG_MS, **selector)
    for verb in "controls", "groups":
        do(verb, limit=1)
    for verb in "controls", "info", "stats":
        do(verb)
    do("remove", tenant="t", limit=1)
    for _ in range(2):
        do("publish", data=1, unique=KEY)
    do("publish", messages=[{"data": 1, "unique": KEY}])


def use_tags(api):
    cache = next(api.names)
    api.do("cache.put", cache=cache, key="k", value=1, ttl_ms=LONG_MS, tags=["t"])
    api.do("cache.get", cache=cache, key="k")
    api.do("cache.get", cache=cache, keys=["k"])
