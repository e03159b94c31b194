"""Requests over RPC that their client takes back."""

import msgpack


def test_cancelled_calls_do_not_fill_the_connection(cluster):
    """Few calls may be under way where answers are large; those taken back are not among them."""
    with cluster["n1"].connect(timeout=5) as rpc:
        for number in range(1000, 3000):
            rpc.sock.sendall(msgpack.packb([0, number, "cache.get", [{"key": "cancelled"}]])
                             + msgpack.packb([2, "cancel", [number]]))
        rpc.call("cache.put", key="cancelled", value="v" * 500000)
        for _ in range(3):
            assert rpc.call("cache.get", key="cancelled")["found"]
