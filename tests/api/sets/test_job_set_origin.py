"""A set keeps the `origin` that it was created with."""

import itertools

ORIGINS = None, 1, 2**32 - 1


def test_it_outlasts_a_repeat_a_retention_and_a_restart(fresh):
    cluster = fresh(size=1).wait_ready()
    node = cluster["n1"]
    sets = {f"{origin}-{is_retained}": (origin, is_retained)
            for origin, is_retained in itertools.product(ORIGINS, (False, True))}
    with node.connect() as rpc:
        for name, (origin, is_retained) in sets.items():
            key = {"topic": "parts", "name": name}
            created = rpc.call("jobset.open", **key, **{"origin": origin} if origin else {})
            assert created.get("origin") == origin
            assert rpc.call("jobset.open", **key, origin=7).get("origin") == origin
            if is_retained:
                rpc.call("jobset.retain", **key, owner="script")
            rpc.call("jobset.seal", **key)
    node.stop()
    node.start()
    cluster.wait_ready()
    with node.connect() as rpc:
        for name, (origin, _) in sets.items():
            assert rpc.call("jobset.info", topic="parts", name=name).get("origin") == origin
