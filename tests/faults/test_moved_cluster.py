"""All nodes restart with new IP addresses, as pods do. None of them is taken for a copy."""

import contextlib
import os
import subprocess

import pytest
from harness.pods import holder, post, within
from harness.rukun_cluster import Cluster, wait_until

pytestmark = [pytest.mark.nightly,
              pytest.mark.skipif(os.getuid() != 0, reason="namespaces need root"),
              pytest.mark.embedded("the namespaces cannot reach Redis")]


def ip(machine, command):
    subprocess.run(within(machine, "ip", *command.split()), check=True)


@pytest.fixture
def machines():
    with contextlib.ExitStack() as stack:
        switch, *others = everything = [holder() for _ in range(4)]
        for machine in everything:
            stack.callback(machine.wait)
            stack.callback(machine.kill)
        ip(switch, "link add br0 up type bridge")
        for number, machine in enumerate(others):
            ip(switch, f"link add port{number} type veth peer name eth0 netns {machine.pid}")
            ip(switch, f"link set port{number} master br0 up")
            ip(machine, "link set eth0 up")
            ip(machine, "link set lo up")
        yield others


@pytest.mark.parametrize("has_names", [True, False], ids=["names", "addresses"])
@pytest.mark.parametrize("moved", [(11, 12, 13), (2, 3, 1)], ids=["new", "rotated"])
def test_the_cluster_recovers_by_itself(machines, tmp_path, has_names, moved):
    hosts = tmp_path / "hosts"

    def start(numbers):
        addresses = {node.name: f"10.9.0.{number}" for node, number in zip(cluster, numbers)}
        hosts.write_text("".join(f"{address} {name}\n" for name, address in addresses.items()))
        peers = {name: f"{name if has_names else address}:7600"
                 for name, address in addresses.items()}
        for node, machine in zip(cluster, machines):
            ip(machine, "address flush dev eth0")
            ip(machine, f"address add {addresses[node.name]}/24 dev eth0")
            node.peer, node.peers = "0.0.0.0:7600", ",".join(map("=".join, peers.items()))
            node.extra = ["--insecure", "--advertise-peer", peers[node.name]]
            node.prefix = within(machine, "unshare", "--mount", "sh", "-c",
                                 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts))
        cluster.start()

    def call(index, route, **fields):
        return wait_until(lambda: post(machines[index], cluster.nodes[index], route, cache="c",
                                       **fields), 60, f"{route} on node {index}")

    with Cluster(size=3, start=False) as cluster:
        start((1, 2, 3))
        for index in range(3):
            call(index, "cache/put", key="before", value="kept")
        for node in cluster:
            node.kill()
        start(moved)
        for index in range(3):
            call(index, "cache/put", key="after", value=index)
            assert call(index, "cache/get", key="before")["value"] == "kept"
