"""A counter that is corrected with a put stays a counter."""

import pytest

pytestmark = pytest.mark.embedded("Redis evicts nothing")


@pytest.mark.parametrize("value, more, stays", [
    (5000, {}, True), (5000.5, {}, False), ("5000", {}, False),
    (5000, {"tags": ["t"], "ttl_ms": 600_000}, False)])
def test_only_a_plain_integer_stays_a_counter(cluster, request, value, more, stays):
    cache = request.node.name
    with cluster["n1"].connect() as rpc:
        rpc.call("cache.configure", cache=cache, bytes_max=1 << 20)
        rpc.call("cache.add", cache=cache, key="{a}invoice", delta=1)
        rpc.call("cache.put", cache=cache, key="{a}invoice", value=value, **more)
        for first in range(0, 1000, 100):
            rpc.call("cache.put", cache=cache, entries=[
                {"key": f"{{a}}{first + i}", "value": "x" * 1000} for i in range(100)])
        assert rpc.call("cache.get", cache=cache, key="{a}invoice")["found"] == stays
