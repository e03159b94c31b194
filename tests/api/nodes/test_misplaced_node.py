"""A cluster of one at the address of another cluster's member serves nobody while it is dialed."""

import contextlib
import socket
import struct
import subprocess
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.authority import Authority
from harness.ports import free_ports
from harness.rukun_cluster import RUKUND, RpcError, wait_until

FLAGS = ["--groups", "1"]
REASON = "of another cluster dials its address as member n3"
LOCK = {"resource": "billing", "owner": "second"}
# The node decides after 2 s of dialing.
VERDICT_SECONDS = 3


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def dial(node, cluster=struct.pack("<QQ", 1, 2)):
    """Greets the node as n1 of that cluster would greet n3, and waits for the rejection."""
    blobs = b"".join(bytes([len(text)]) + text for text in (b"", b"n1", b"n3", b"embedded"))
    hello = struct.pack("<IBB", 0x4c504b52, 1, 0) + blobs + cluster
    with socket.create_connection(node.peer.split(":"), timeout=20) as sock:
        sock.sendall(struct.pack("<II", len(hello), crc32c(hello)) + hello)
        assert b"wrong address" in sock.makefile("rb").read()


def keep_dialing(node, **options):
    end = time.monotonic() + VERDICT_SECONDS
    while time.monotonic() < end:
        dial(node, **options)
        time.sleep(0.1)


@pytest.fixture
def dialed():
    """Dials a node in the background until the test ends."""
    is_over = threading.Event()

    def run(node, options):
        for _ in range(10000):
            with contextlib.suppress(OSError, AssertionError):
                dial(node, **options)
            if is_over.wait(0.05):
                return

    with ThreadPoolExecutor() as pool:
        yield lambda node, **options: pool.submit(run, node, options)
        is_over.set()


def is_misplaced(node):
    with contextlib.suppress(OSError):
        return node.raft()["state"].startswith("misplaced")
    return False


def standalone(fresh, name="alone", peer=None, flags=()):
    cluster = fresh(size=1, flags=[*FLAGS, *flags], start=False)
    (node,) = cluster
    node.name, node.peer = name, peer or node.peer
    node.extra = ["--peers", ""]
    return cluster, node


def assert_serves(node):
    assert node.is_ready() and node.post("/lock/acquire", LOCK).status == 200
    assert "rejects all requests" not in node.log_text()


def assert_rejects(node):
    assert not node.is_ready()
    response = node.post("/lock/acquire", LOCK)
    assert (response.status, response["outcome"]) == (503, "not_done")
    assert REASON in response["detail"]
    with node.connect() as rpc, pytest.raises(RpcError, match=REASON):
        rpc.call("cache.get", key="k")
    assert node.get("/events?cache=default").status == 503
    assert any(REASON in finding["what"] for finding in node.get("/diagnosis")["findings"])
    assert REASON in node.log_text() and "rukun cluster replace n3" in node.log_text()


@pytest.mark.full
@pytest.mark.parametrize("name", ["alone", "n3"])
def test_a_node_that_has_served_stops_until_the_member_is_removed(fresh, name):
    cluster = fresh(flags=FLAGS).wait_ready()
    for member in cluster:
        member.stop()
    own, node = standalone(fresh, name, cluster["n3"].peer)
    node.start()
    own.wait_ready()
    held = {"resource": "r", "owner": "a", "lease_ms": 600000}
    assert node.post("/lock/acquire", held)["granted"]
    with node.connect() as rpc:
        waiting = rpc.send("lock.acquire", resource="r", owner="b", wait_ms=120000)
        wait_until(lambda: node.post("/lock/info", {"resource": "r"})["waiters"])
        cluster["n1"].start()
        cluster["n2"].start()
        with pytest.raises(RpcError, match=REASON):
            rpc.wait(waiting)
    assert_rejects(node)

    cluster.wait_ready()
    wait_until(lambda: cluster["n1"].post("/cluster/remove", {"name": "n3"}).status == 200)
    wait_until(node.is_ready, 30, "the node serves again")
    assert node.post("/lock/acquire", LOCK).status == 200
    assert "serves requests again" in node.log_text()


def test_a_node_that_is_dialed_from_its_start_never_serves(fresh, dialed):
    sqs = f"127.0.0.1:{free_ports(1)[0]}"
    _, node = standalone(fresh, flags=["--sqs", sqs, "--bootstrap-wait-ms", "2000"])
    dialed(node)
    node.start()

    def check():
        assert not node.is_ready()
        return is_misplaced(node)

    wait_until(check)
    assert_rejects(node)
    assert node.get("/snapshot").status in (503, 501)  # the Redis engine has no backups
    request = urllib.request.Request(f"http://{sqs}/", b'{"QueueName": "q"}', {
        "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "AmazonSQS.CreateQueue"})
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(request, timeout=20)
    assert caught.value.code >= 500 and REASON in caught.value.read().decode()


@pytest.mark.parametrize("how", ["--peers", "--cluster", pytest.param(
    "restore", marks=pytest.mark.embedded("a restored cluster needs another Redis prefix"))])
def test_a_node_that_was_set_up_on_purpose_only_reports_the_dialer(fresh, dialed, tmp_path, how):
    own, node = standalone(fresh)
    if how == "restore":
        node.start()
        own.wait_ready()
        node.stop()
        subprocess.run([RUKUND, "recover", node.data, "--to", tmp_path / "backup"], check=True)
        node.wipe()
        subprocess.run([RUKUND, "restore", tmp_path / "backup", "--data", node.data], check=True)
    else:
        node.extra += [how, f"alone={node.peer}" if how == "--peers" else "staging"]
    dialed(node)
    node.start()
    own.wait_ready()
    wait_until(lambda: any(REASON in finding["what"]
                           for finding in node.get("/diagnosis")["findings"]), what="a finding")
    assert_serves(node)
    assert REASON in node.log_text()


def test_one_stray_attempt_changes_nothing(fresh):
    own, node = standalone(fresh)
    node.start()
    own.wait_ready()
    dial(node)
    dial(node)
    assert_serves(node)


@pytest.mark.full
def test_a_node_that_has_not_bootstrapped_does_not_count(fresh):
    own, node = standalone(fresh)
    node.start()
    own.wait_ready()
    keep_dialing(node, cluster=bytes(16))
    assert_serves(node)


@pytest.mark.full
def test_a_member_of_an_older_release_counts(fresh, dialed):
    own, node = standalone(fresh)
    node.start()
    own.wait_ready()
    dialed(node, cluster=b"")
    wait_until(lambda: is_misplaced(node))


@pytest.mark.full
def test_a_standalone_node_grows_into_a_cluster(fresh):
    cluster = fresh(size=1, flags=FLAGS).wait_ready()
    first, second = cluster["n1"], cluster.grow("n2")
    second.start()
    received = "rukun_peer_frames_received_total"
    wait_until(lambda: first.metric(received) > 10 * VERDICT_SECONDS, what="probes")
    assert_serves(first)
    assert first.post("/cluster/add", {"name": "n2", "peer": second.peer}).status == 200
    cluster.wait_ready()
    keep_dialing(first)
    assert_serves(first)


@pytest.mark.full
def test_with_tls_only_a_verified_peer_counts(fresh, tmp_path):
    authority = Authority(tmp_path / "ca")
    own, node = standalone(fresh, flags=[*authority.node("alone").flags, "--tls", "prefer"])
    node.start()
    own.wait_ready()
    keep_dialing(node)
    assert_serves(node)

    # The rebuilt machine has kept the member's certificate.
    node.stop()
    cluster = fresh(flags=[*FLAGS, "--tls", "prefer"], start=False)
    for member in cluster:
        member.extra = authority.node(member.name).flags
    cluster.start()
    cluster.wait_ready()
    for member in cluster:
        member.stop()
    lost = cluster["n3"]
    own, node = standalone(fresh, "n3", lost.peer, ["--tls", "prefer", *lost.extra])
    node.start()
    own.wait_ready()
    cluster["n1"].start()
    wait_until(lambda: is_misplaced(node))
    assert_rejects(node)
