"""A peer returns with a new IP address, while its host name still resolves to the old one."""

import contextlib
import os
import subprocess

import pytest
from harness.authority import Authority
from harness.pods import holder, within
from harness.rukun_cluster import Cluster, wait_until

pytestmark = [pytest.mark.skipif(os.getuid() != 0, reason="namespaces need root"),
              pytest.mark.embedded("the namespaces cannot reach Redis")]

LINKS = 3


def ip(machine, command):
    subprocess.run(within(machine, "ip", *command.split()), check=True)


@pytest.fixture
def machines():
    with contextlib.ExitStack() as stack:
        first, second = pair = [holder(), holder()]
        for machine in pair:
            stack.callback(machine.wait)
            stack.callback(machine.kill)
        ip(first, f"link add eth0 type veth peer name eth0 netns {second.pid}")
        for number, machine in enumerate(pair, 1):
            ip(machine, f"address add 10.9.0.{number}/24 dev eth0")
            ip(machine, "link set eth0 up")
            ip(machine, "link set lo up")
        yield pair


def connections(node):
    return node.log_text().count("peer connection established")


@pytest.mark.parametrize("is_secure, restarts_both", [
    (False, False), pytest.param(True, True, marks=pytest.mark.full)])
def test_a_peer_is_reached_at_the_source_of_its_connection(machines, tmp_path, is_secure,
                                                           restarts_both):
    hosts = tmp_path / "hosts"
    hosts.write_text("10.9.0.1 n1\n10.9.0.2 n2\n")
    authority = Authority(tmp_path / "ca") if is_secure else None
    with Cluster(size=2, start=False) as cluster:
        for node, machine in zip(cluster, machines):
            node.peer, node.peers = "0.0.0.0:7600", "n1=n1:7600,n2=n2:7600"
            node.extra = authority.node(node.name).flags if is_secure else []
            node.extra = [*node.extra, "--insecure"]
            node.prefix = within(machine, "unshare", "--mount", "sh", "-c",
                                 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts))
        staying, moving = cluster
        cluster.start()
        wait_until(lambda: connections(staying) == connections(moving) == LINKS)

        moving.kill()
        wait_until(lambda: staying.log_text().count("peer connection lost") == LINKS)
        ip(machines[1], "address del 10.9.0.2/24 dev eth0")
        ip(machines[1], "address add 10.9.0.3/24 dev eth0")
        if restarts_both:
            staying.restart()
        moving.start()
        wait_until(lambda: connections(staying) == 2 * LINKS, what="links to the new address")
