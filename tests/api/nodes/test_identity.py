"""What a node does about a second process, a position or a directory that it cannot trust."""

import shutil

import pytest
from harness.rukun_cluster import Cluster, wait_until

FLAGS = ["--groups", "1"]


def state_of(node):
    try:
        return node.raft()["state"]
    except OSError:
        return ""


def test_an_empty_namesake_does_not_displace_a_member(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    for node in cluster:
        wait_until(lambda node=node: node.metric("rukun_peer_links_up") == 6)
    losses = [node.log_text().count("peer connection lost") for node in cluster]
    with Cluster(size=1, flags=cluster.flags, start=False) as other:
        (namesake,) = other
        namesake.peers = cluster.peers.replace(cluster["n1"].peer, namesake.peer)
        namesake.start()
        wait_until(lambda: state_of(namesake).startswith("duplicate: "))
        assert not namesake.is_ready()
        assert "also runs elsewhere" in namesake.post("/cache/get", {"key": "k"})["detail"]
        assert "a-copy-beside-its-original" in str(namesake.get("/diagnosis").data)
    assert "node n1 is already running" in cluster["n2"].log_text() + cluster["n3"].log_text()
    assert [node.log_text().count("peer connection lost") for node in cluster] == losses


def kinds_until_complete(rpc):
    number, kinds = rpc.send("events.complete"), []
    while (message := rpc.receive())[:2] != [1, number]:
        kinds.append(message[2][0]["kind"])
    assert message[2] is None
    return kinds


@pytest.mark.embedded("on Redis, positions are times")
@pytest.mark.parametrize("lead, kinds", [(0, []), (10**9, ["gap"])])
def test_a_stream_from_beyond_the_leader_gets_a_gap(cluster, lead, kinds):
    with cluster["n1"].connect() as rpc:
        rpc.call("events", caches=["restored"])
        history, items = rpc.call("events.complete")["position"].split(":")
    *others, last = items.split(",")
    group, index = last.split("=")
    position = f"{history}:{','.join([*others, f'{group}={int(index) + lead}'])}"
    for node in cluster:
        with node.connect() as rpc:
            assert rpc.call("events", caches=["restored"], position=position)["gap"] is False
            assert kinds_until_complete(rpc) == kinds


def set_quota(node):
    """Quotas are in the log with both engines."""
    try:
        return node.post("/quota/set", {"prefix": "team/", "bytes_max": 1 << 20}).status
    except OSError:
        return None


def test_a_node_acknowledges_nothing_after_its_directory_is_deleted(fresh):
    (node,) = fresh(size=1, flags=FLAGS).wait_ready()
    node.process.allow_exit(70)
    assert set_quota(node) == 200
    for segment in (node.data / "wal").glob("*.wal"):
        segment.unlink()
    shutil.rmtree(node.data, ignore_errors=True)
    assert set_quota(node) != 200
    node.wait_exit(70)


def test_a_renamed_directory_keeps_working(fresh):
    (node,) = fresh(size=1, flags=FLAGS).wait_ready()
    wait_until(lambda: len(list((node.data / "wal").glob("*.wal"))) > 1, what="a spare segment")
    node.data.rename(node.data.with_name("moved"))
    assert set_quota(node) == 200


def test_a_node_without_descriptors_for_clients_says_so(fresh):
    (node,) = fresh(size=1, flags=FLAGS, start=False)
    node.descriptors = 48
    node.start()
    wait_until(lambda: "lack of file descriptors" in node.log_text())
    assert "limit=48" in node.log_text()
