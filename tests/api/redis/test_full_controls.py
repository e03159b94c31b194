"""In a full Redis, an operator can still limit the tenant or ordering group that has filled it."""
import pytest

from api.redis.script_bench import Connection
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster


@pytest.fixture(scope="module")
def node():
    with (Redis() as redis,
          Cluster(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes):
        node = nodes.wait_ready()["n1"]
        messages = [{"data": 1, "tenant": "busy"}, {"data": 2, "group": "busy"}]
        assert node.post("/queue/publish", {"topic": "t", "messages": messages}).status == 200
        assert node.post("/queue/plan", {"topic": "t", "tenant": "planned",
                                         "in_flight_max": 5}).status == 200
        connection = Connection(redis.port)
        connection("CONFIG", "SET", "maxmemory", 1)
        connection.close()
        yield node


@pytest.mark.parametrize("name, status", [("busy", 200), ("unknown", 507)])
@pytest.mark.parametrize("verb, kind, fields", [
    ("plan", "tenant", {"in_flight_max": 1}), ("pause", "tenant", {}), ("pause", "group", {})])
def test_a_new_control_needs_messages(node, verb, kind, fields, name, status):
    assert node.post(f"/queue/{verb}", {"topic": "t", kind: name, **fields}).status == status


def test_an_existing_plan_can_change(node):
    assert node.post("/queue/plan", {"topic": "t", "tenant": "planned",
                                     "in_flight_max": 1}).status == 200
