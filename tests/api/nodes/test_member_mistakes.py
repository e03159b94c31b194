"""A mistake in a membership command or in --engine does not stop or empty the cluster."""

import pytest
from harness.rukun_cluster import free_ports, wait_until
from api.monitoring.test_doctor_outages import doctor

EMBEDDED = ["--engine", "embedded"]


def redis_flags():
    """Redis need not run: a cluster bootstraps without it."""
    return ["--engine", "redis", "--redis-url", f"redis://127.0.0.1:{free_ports(1)[0]}"]


def test_a_node_with_the_longest_name_joins(fresh):
    cluster = fresh(size=1, flags=["--groups", "1"]).wait_ready()
    first, joining = cluster["n1"], cluster.grow("n" * 64)
    assert first.post("/cluster/add", {"name": joining.name, "peer": joining.peer}).status == 200
    joining.start()
    cluster.wait_ready()
    assert first.is_ready() and joining.is_ready()


@pytest.mark.parametrize("size", [1, 2, 3])
def test_a_replacement_that_leaves_no_majority_is_rejected(fresh, size):
    cluster = fresh(size=size, flags=["--groups", "1"]).wait_ready()
    first = cluster["n1"]
    if size == 3:
        assert first.post("/cluster/replace", {"name": "n3"}).status == 200
    answer = first.post("/cluster/replace", {"name": "n1"})
    assert answer.status == 400 and "not form a majority" in answer["detail"], answer
    assert first.post("/cache/put", {"key": "k", "value": 1}).status == 200


@pytest.mark.parametrize("is_redis", [False, True])
def test_a_member_does_not_start_with_the_other_engine(fresh, is_redis):
    own, other = (redis_flags(), EMBEDDED) if is_redis else (EMBEDDED, redis_flags())
    cluster = fresh(size=1, flags=[*EMBEDDED, "--groups", "1"], start=False)
    node = cluster["n1"]

    def serve(flags):
        node.extra, known = flags, len(node.log_text())
        node.start()
        wait_until(lambda: "leader in term" in node.log_text()[known:], what="the node is a member")
        node.kill()

    serve(own)
    node.extra = other
    node.start()
    node.wait_exit(1)
    assert f"belongs to the {own[1]} engine" in node.log_text()
    serve(own)


def test_nodes_with_different_engines_form_no_cluster(fresh):
    cluster = fresh(size=2, flags=[*EMBEDDED, "--groups", "1"], start=False)
    n1, n2 = cluster
    n2.extra = redis_flags()
    cluster.start()
    doctor(n1.rpc, 1, "have not bootstrapped", "node n2 uses the redis engine")
    n2.kill()
    n2.extra = []
    n2.start()
    cluster.wait_ready()
