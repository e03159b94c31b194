"""A node whose log is shorter than it has been never votes, whatever shortened it."""

import contextlib
import os
import shutil
import subprocess

import pytest

from harness.rukun_cluster import RUKUND, wait_until

FLAGS = ["--groups", "1"]
RESTORED = "the log has lost writes that this node acknowledged"
MISSING = "the end of the log is missing"


def post(node, path, fields):
    """The body of a successful response, or None."""
    with contextlib.suppress(OSError):
        response = node.post(path, fields)
        if response.status == 200:
            return str(response.data)
    return None


def write(node, prefix):
    """Quotas are in the log with both engines."""
    fields = {"prefix": prefix, "bytes_max": 1 << 20}
    wait_until(lambda: post(node, "/quota/set", fields), 30, "a write")


def has(node, prefix):
    return prefix in (post(node, "/quota/list", {}) or "")


def copy_of(node):
    node.stop()
    ignore = shutil.ignore_patterns("reserve*")
    return shutil.copytree(node.data, f"{node.data}.copy", ignore=ignore)


def restore(node, copy):
    node.wipe()
    os.rename(copy, node.data)


def assert_exits(node, code, text):
    logged = len(node.log_text())
    node.start()
    node.wait_exit(code)
    assert text in node.log_text()[logged:]


@pytest.fixture
def diverged(fresh):
    """n3 is stopped. n1 and n2 have acknowledged writes that n3 and the copy of n1 lack."""
    cluster = fresh(flags=FLAGS).wait_ready()
    cluster["n3"].stop()
    copy = copy_of(cluster["n1"])
    cluster["n1"].start()
    for number in range(10):
        write(cluster["n2"], f"late{number}/")
    return cluster, copy


def test_a_single_node_notices_zeros_over_its_last_write(fresh):
    (node,) = fresh(size=1, flags=FLAGS).wait_ready()
    write(node, "acknowledged/")
    node.kill()
    log = node.data / "wal/00000001.wal"
    whole = log.read_bytes()
    os.truncate(log, whole.index(b"acknowledged/") // 512 * 512)
    os.truncate(log, len(whole))
    assert_exits(node, 1, MISSING)


@pytest.mark.full
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_running_peers_reject_an_older_copy(fresh, tmp_path, role):
    cluster = fresh(flags=FLAGS).wait_ready()
    node = cluster["n1"]
    copy = copy_of(node)
    node.start()
    cluster.wait_ready()
    leader = "n1" if role == "leader" else "n2"
    for group in 0, 1:
        fields = {"group": group, "to": leader}
        wait_until(lambda: post(node, "/cluster/transfer", fields), 30, "a transfer")
    for number in range(10):
        write(node, f"late{number}/")
    node.kill()
    write(cluster["n2"], "without/")
    restore(node, copy)
    assert_exits(node, 70, RESTORED)
    assert "rukun cluster replace n1" in node.log_text()
    write(cluster["n2"], "after/")

    # The node remembers the verdict, although its peers are gone.
    for peer in cluster.running():
        peer.kill()
    assert_exits(node, 1, MISSING)
    done = subprocess.run([RUKUND, "recover", node.data, "--drop-corrupt", "--to",
                           tmp_path / "backup"], capture_output=True, text=True)
    assert MISSING in done.stdout, done


@pytest.mark.full
def test_a_restarted_peer_rejects_an_older_copy(diverged):
    cluster, copy = diverged
    restored, intact, outdated = cluster
    intact.kill()
    restored.kill()
    restore(restored, copy)
    intact.start()
    assert_exits(restored, 70, RESTORED)
    outdated.start()
    wait_until(lambda: has(outdated, "late9/"), 30, "the acknowledged write")


@pytest.mark.full
def test_the_only_intact_node_keeps_its_data(diverged, tmp_path):
    """No running node can know of the loss until the intact one returns."""
    cluster, copy = diverged
    restored, intact, outdated = cluster
    intact.stop()
    restored.kill()
    restore(restored, copy)
    restored.start()
    outdated.start()
    write(outdated, "other/")
    # The intact node exits if it hears from the new leader, and may otherwise lead itself.
    restored.process.allow_exit(70)
    intact.start()
    intact.process.allow_exit(70)
    restored.wait_exit(70)
    assert RESTORED in restored.log_text()
    wait_until(lambda: not intact.is_running or has(intact, "late8/"), 30, "a verdict")
    intact.kill()
    done = subprocess.run([RUKUND, "recover", intact.data, "--to", tmp_path / "backup"],
                          capture_output=True, text=True)
    assert done.returncode == 0, done
    assert b"late8/" in (tmp_path / "backup").read_bytes()


@pytest.mark.full
@pytest.mark.parametrize("other_count", [1, 20], ids=["shorter", "longer"])
def test_recover_rejects_directories_that_have_diverged(diverged, tmp_path, other_count):
    cluster, copy = diverged
    restored, intact, outdated = cluster
    intact.stop()
    restored.kill()
    restore(restored, copy)
    restored.start()
    outdated.start()
    for number in range(other_count):
        write(outdated, f"other{number}/")
    for node in restored, outdated:
        node.stop()

    def recover(*nodes):
        return subprocess.run([RUKUND, "recover", *(node.data for node in nodes), "--to",
                               tmp_path / "backup"], capture_output=True, text=True)

    for pair in (intact, outdated), (outdated, intact):
        done = recover(*pair)
        assert done.returncode != 0 and "have diverged" in done.stderr, done
    done = recover(restored, outdated)
    assert done.returncode == 0 and "cannot verify" not in done.stderr, done


@pytest.mark.full
@pytest.mark.embedded("cache entries do not extend the log")
def test_recover_warns_of_logs_that_it_cannot_compare(fresh, tmp_path):
    cluster = fresh(flags=["--snapshot-threshold-bytes", "64KiB", "--groups", "1"]).wait_ready()
    behind, ahead, _ = cluster
    write(behind, "first/")
    behind.stop()
    with ahead.connect() as rpc:
        for _ in range(200):
            rpc.call("cache.put", key="k", value="x" * 100_000)
    ahead.stop()
    done = subprocess.run([RUKUND, "recover", behind.data, ahead.data, "--to", tmp_path / "backup"],
                          capture_output=True, text=True)
    assert done.returncode == 0 and f"cannot verify that {ahead.data} has" in done.stderr, done


@pytest.mark.full
def test_two_intact_nodes_form_a_majority_after_a_crash(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    for number, absent in enumerate(cluster):
        write(absent, f"round{number}/")
        for node in cluster:
            node.kill()
        others = [node for node in cluster if node is not absent]
        for node in others:
            node.start()
        wait_until(lambda: has(others[0], f"round{number}/"), 30, "the acknowledged write")
        absent.start()
        cluster.wait_ready()


@pytest.mark.full
def test_copies_of_all_stopped_nodes_start(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    write(cluster["n1"], "early/")
    copies = [copy_of(node) for node in cluster]
    cluster.start()
    write(cluster["n1"], "late/")
    for node, copy in zip(cluster, copies):
        node.kill()
        restore(node, copy)
    cluster.start()
    cluster.wait_ready()
    assert has(cluster["n1"], "early/") and not has(cluster["n1"], "late/")
