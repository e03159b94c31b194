"""A wrong name in `cluster replace`, and nodes that are reachable in one direction only.

Each test follows the procedure of its section in docs/operations/troubleshooting.md."""

import json

import pytest
from harness.rukun_cluster import free_ports, wait_until
from api.monitoring.test_doctor_outages import doctor, expect

FLAGS = ["--groups", "1"]


def cluster_command(node, line, *expected, **options):
    return expect(["cluster", *line.split()], node.rpc, *expected, **options)


def can_write(node):
    return node.post("/cache/put", {"key": "k", "value": 1}).status == 200


def members(node):
    return {member["name"]: member for member in node.map()["nodes"]}


@pytest.mark.full
def test_the_wrong_name_while_a_disk_is_lost(fresh):
    n1, n2, n3 = fresh(flags=FLAGS).wait_ready()
    n2.kill()
    n2.wipe()
    response = n3.post("/cluster/replace", {"name": "n1"})
    assert (response.status, response["outcome"]) == (400, "not_done"), response
    assert "(1 of 3): node n2 is down" in response["detail"]
    n2.start()
    cluster_command(n3, "replace n1", 64, "has lost its data; run: rukun cluster replace n2")
    cluster_command(n3, "info", 0, "n2 2 voter no data")
    assert can_write(n1) and members(n3)["n1"]["number"] == 1

    cluster_command(n3, "replace n2 --wait 60s", 0)
    doctor(n1.rpc, 0, "no errors found")
    assert can_write(n2)


@pytest.mark.full
def test_a_healthy_node_is_replaced_by_mistake(fresh):
    n1, n2, n3 = fresh(flags=FLAGS).wait_ready()
    assert n1.post("/cache/put", {"key": "kept", "value": 7}).status == 200
    assert n3.post("/cluster/replace", {"name": "n1"}).status == 200
    doctor(n3.rpc, 1, "node n1 is running, but its state is: removed")
    cluster_command(n3, "can-stop n2", 75, "node n1 is being replaced")

    cluster_command(n3, "can-stop n1", 0)
    assert n1.stop() == 0
    n1.wipe()
    n1.start()
    doctor(n3.rpc, 0, "no errors found")
    cluster_command(n3, "can-stop n2", 0)
    n2.kill()
    wait_until(lambda: n1.post("/cache/get", {"key": "kept"}).data.get("value") == 7)


@pytest.mark.full
def test_a_node_that_its_peers_cannot_reach(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    n1, n2, n3 = cluster
    assert n3.stop() == 0
    advertised, n3.peer = n3.peer, f"127.0.0.1:{free_ports(1)[0]}"
    n3.extra = ["--advertise-peer", advertised]
    n3.start()

    doctor(n1.rpc, 1, "error: node n3 is reachable in one direction only",
           f"node n1 cannot connect to node n3 at {advertised}")
    cluster_command(n2, "info", 0, "2 of 3 up", "n3 3 voter one-way")
    metrics = n1.get("/metrics").body.decode()
    for line in ('up{member="n2"} 1', 'up{member="n3"} 0', 'healthy{member="n3"} 0'):
        assert f"\nrukun_member_{line}\n" in metrics
    # The answer does not depend on the node that is asked.
    for asked in cluster:
        done = cluster_command(asked, "can-stop n2 -o json", 75, "do not stop node n2")
        assert "n3 is reachable in one direction" in json.loads(done.stdout)["reason"]

    cluster_command(n1, "can-stop n3", 0, "can be stopped safely")
    assert n3.stop() == 0
    n3.peer = advertised
    n3.start()
    doctor(n1.rpc, 0, "no errors found")
    cluster_command(n1, "can-stop n2", 0)
    n2.kill()
    wait_until(lambda: can_write(n1), what="a write without n2")


def test_can_stop_guards_a_rolling_restart(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    n1, n2, n3 = cluster
    cluster_command(n1, "can-stop n9", 1, "not a member")
    cluster_command(n1, "can-stop n3 --wait 30s", 0)
    assert n3.stop() == 0
    assert not members(n1)["n2"]["can_stop"]
    cluster_command(n1, "can-stop n2", 75, "(1 of 3): node n3 is")
    cluster_command(n3, "can-stop n2", 69, "no member is reachable", absent=["waiting"])
    done = cluster_command(n3, "can-stop n2 --wait 2s", 69)
    assert done.stderr.count("waiting to stop node n2: no member is reachable") == 1
    n3.start()
    cluster_command(n1, "can-stop n2 --wait 30s", 0)
    assert n2.stop() == 0
    assert can_write(n3)


@pytest.mark.parametrize("size", [1, 2])
def test_can_stop_does_not_wait_in_a_cluster_that_is_too_small(fresh, size):
    n1 = fresh(size=size, flags=FLAGS).wait_ready()["n1"]
    cluster_command(n1, "can-stop n1 --wait 24h", 75, "do not stop node n1",
                    "waiting cannot help with fewer than three voters")
