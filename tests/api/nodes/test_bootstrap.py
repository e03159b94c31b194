"""A ready node accepts every operation, and an empty node does not start a second cluster."""

import os
import subprocess
import time

import pytest
from harness.ports import free_ports
from harness.rukun_cluster import BUILD, Cluster, wait_until


def check_accepts_when_ready(node):
    wait_until(node.is_ready, what=f"{node.name} ready", pause=0.001)
    for path, fields in (("/queue/drop", {"topic": "t"}), ("/cache/drop", {"cache": "c"}),
                         ("/lock/acquire", {"resource": "r", "owner": "o", "fence": 1})):
        answer = node.post(path, fields)
        assert answer.status != 503, answer


@pytest.mark.parametrize("size", [1, 3])
def test_a_ready_node_accepts_every_operation(size):
    with Cluster(size=size) as cluster:
        node = cluster.nodes[-1]
        check_accepts_when_ready(node)
        node.restart()
        check_accepts_when_ready(node)
        joining = cluster.grow("n9")
        joining.start()
        assert node.post("/cluster/add", {"name": "n9", "peer": joining.peer}).status == 200
        check_accepts_when_ready(joining)


@pytest.mark.skipif(os.getuid() != 0, reason="namespaces need root")
def test_a_client_skips_the_address_of_a_node_that_has_not_joined(tmp_path):
    """One name has both nodes' addresses, as in round-robin DNS."""
    (tmp_path / "hosts").write_text("127.0.0.1 nodes\n127.0.0.2 nodes\n")
    with Cluster(size=1, start=False) as cluster:
        member, waiting = cluster["n1"], cluster.grow("n2")
        waiting.rpc, member.rpc = member.rpc, member.rpc.replace("127.0.0.1", "127.0.0.2")
        cluster.start()
        cluster.wait_ready([member])
        wait_until(lambda: "for=rpc" in waiting.log_text())
        subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && "$@"',
                        tmp_path / "hosts", BUILD / "clients/cli/rukun", "cache", "put", "k", "1"],
                       env=os.environ | {"RUKUN_ENDPOINTS": "nodes:" + member.rpc.split(":")[1]},
                       check=True)


@pytest.mark.full
def test_the_first_node_of_a_grown_cluster_loses_its_data():
    with Cluster(size=1) as cluster:
        first = cluster.wait_ready()["n1"]
        assert first.post("/cache/put", {"k": "kept", "v": 1}).status == 200
        for name in ("n2", "n3"):
            node = cluster.grow(name)
            node.start()
            assert first.post("/cluster/add", {"name": name, "peer": node.peer}).status == 200
            assert first.post("/cluster/promote", {"name": name}).status == 200
        wait_until(lambda: all(group["voters"] == 3 for node in cluster.wait_ready()
                               for group in node.raft()["groups"]), what="three voters")
        first.kill()
        first.wipe()
        cluster.wait_ready()
        first.extra = ["--bootstrap-wait-ms", "3s"]
        first.start()
        started = time.monotonic()

        def is_rejected_after_the_wait():
            assert not first.is_ready(), first.log_text()
            return time.monotonic() > started + 3.5 and \
                "rukun cluster replace n1" in first.log_text()
        wait_until(is_rejected_after_the_wait)
        assert cluster["n2"].post("/cluster/replace", {"name": "n1"}).status == 200
        cluster.wait_ready()
        assert first.post("/cache/get", {"k": "kept"})["value"] == 1


@pytest.mark.full
@pytest.mark.embedded("Redis still belongs to the first cluster")
def test_the_running_cluster_reaches_only_one_of_the_empty_nodes():
    with Cluster(size=2) as cluster:
        first, second = cluster.wait_ready().nodes
        survivor = cluster.grow("n3")
        survivor.start()
        assert first.post("/cluster/add", {"name": "n3", "peer": survivor.peer}).status == 200
        cluster.wait_ready()
        for node in (first, second):
            node.kill()
            node.wipe()
        first.peer = f"127.0.0.1:{free_ports(1)[0]}"
        cluster.peers = f"n1={first.peer},n2={second.peer}"
        second.start()
        wait_until(lambda: "not bootstrapping" in second.log_text())
        first.start()
        wait_until(lambda: first.log_text().count("for=rpc") == 2)
        time.sleep(2)  # Bootstrapping takes 0.1 s.
        assert first.log_text().count("joined cluster") == 1

        survivor.kill()
        cluster.wait_ready([first, second])
