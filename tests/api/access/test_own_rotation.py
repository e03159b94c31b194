"""The response that ends a connection's own secret still arrives. On Redis, it waits for Redis."""

from api.access.tenants import Tenant
from api.access.test_rights import guard


def test_a_token_rotates_itself_over_rpc(fresh):
    cluster = guard(fresh(size=1).wait_ready())
    tenant = Tenant(cluster, "*", door="rpc")
    rotated = tenant.rpc.call("token.rotate", name=tenant.name, ttl_ms=0)["token"]
    with cluster["n1"].connect(token=rotated) as rpc:
        assert rpc.call("token.revoke", name=tenant.name)["ok"]
