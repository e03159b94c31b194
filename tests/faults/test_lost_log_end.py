"""A node whose log is shorter than it has been catches up before it counts again."""

import contextlib
import os
import shutil
import subprocess
import tarfile

import pytest

from harness.rukun_cluster import RUKUND, wait_until

FLAGS = ["--groups", "1"]
RESTORED = "the log has lost writes that this node acknowledged"
CAUGHT_UP = "the node has caught up, and counts as a member again"
DIVERGED = "may hold the only copy of some writes"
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


def await_log(node, text):
    wait_until(lambda: text in node.log_text(), 30, f"the log says: {text}")


def findings(node):
    with contextlib.suppress(OSError):
        return " ".join(finding["what"] for finding in node.get("/diagnosis")["findings"])
    return ""


def next_token(node, resource):
    fields = {"resource": resource, "owner": "job"}
    return wait_until(lambda: node.post("/lock/acquire", fields).data.get("fence"), 30, "a lock")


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


def test_a_single_node_starts_from_an_archive_of_its_live_files(fresh, tmp_path):
    (node,) = cluster = fresh(size=1, flags=FLAGS).wait_ready()
    write(node, "early/")
    tokens = []

    def write_more(member):
        write(node, f"{len(tokens)}/")
        tokens.append(next_token(node, f"r{len(tokens)}"))
        return None if "reserve" in member.name else member

    with tarfile.open(tmp_path / "nightly.tar", "w") as archive:
        for path in sorted(node.data.rglob("*")):
            # Like tar, go on if the node has renamed a file since it was listed.
            with contextlib.suppress(FileNotFoundError):
                archive.add(path, path.relative_to(node.data.parent), False, filter=write_more)
    node.kill()
    node.wipe()
    shutil.unpack_archive(tmp_path / "nightly.tar", node.data.parent)
    node.start()
    cluster.wait_ready()
    assert has(node, "early/") and MISSING in node.log_text()
    assert next_token(node, "later") > max(tokens)
    assert "node n1 started from a copy" in findings(node)
    node.restart()
    cluster.wait_ready()
    assert "single node" in findings(node) and "copy" not in findings(node)


@pytest.mark.full
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_an_older_copy_catches_up_with_running_peers(fresh, role):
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
    node.start()
    await_log(node, CAUGHT_UP)
    assert RESTORED in node.log_text()

    # It is a full member again, also after a restart.
    cluster["n3"].kill()
    node.restart()
    write(node, "after/")
    assert has(node, "late9/") and node.log_text().count(RESTORED) == 1


@pytest.mark.full
def test_an_outdated_node_waits_for_all_voters(diverged, tmp_path):
    cluster, copy = diverged
    restored, intact, lagging = cluster
    intact.kill()
    restored.kill()
    restore(restored, copy)
    intact.start()
    restored.start()
    await_log(restored, RESTORED)
    wait_until(lambda: "node n1 has lost writes" in findings(intact), 30, "a finding")

    # The node remembers the verdict, although its witness is gone.
    intact.kill()
    restored.restart()
    lagging.start()
    wait_until(lambda: "node n1 has lost writes" in findings(restored), 30, "a finding")
    fields = {"prefix": "lost/", "bytes_max": 1 << 20, "deadline_ms": 5000}
    wait_until(lambda: lagging.get("/livez").status == 200, what="the lagging node")
    assert post(lagging, "/quota/set", fields) is None

    # If the third node were lost, "No majority" would apply.
    restored.stop()
    subprocess.run([RUKUND, "recover", restored.data, intact.data, "--to", tmp_path / "backup"],
                   check=True)
    assert b"late9/" in (tmp_path / "backup").read_bytes()

    restored.start()
    intact.start()
    await_log(restored, CAUGHT_UP)
    wait_until(lambda: has(lagging, "late9/"), 30, "the acknowledged write")


@pytest.mark.full
def test_copies_from_different_times_start_with_the_newest(fresh):
    cluster = fresh(flags=FLAGS).wait_ready()
    copies = []
    for node in cluster:
        write(node, f"before-{node.name}/")
        wait_until(lambda: has(node, f"before-{node.name}/"), what="the write")
        copies.append(copy_of(node))
        node.start()
        cluster.wait_ready()
    highest = next_token(cluster["n1"], "lost")
    for node in cluster:
        node.kill()
    for node, copy in zip(cluster, copies):
        restore(node, copy)
    cluster.start()
    cluster.wait_ready()
    assert has(cluster["n1"], "before-n3/")
    assert next_token(cluster["n1"], "later") > highest


@pytest.mark.full
@pytest.mark.parametrize("restarts", [False, True])
def test_the_only_intact_node_keeps_its_data(diverged, tmp_path, restarts):
    """No running node can know of the loss until the intact one returns."""
    cluster, copy = diverged
    restored, intact, lagging = cluster
    intact.stop()
    restored.kill()
    restore(restored, copy)
    restored.start()
    lagging.start()
    write(lagging, "other/")
    if restarts:
        restored.restart()
        write(lagging, "other/")
    assert_exits(intact, 70, DIVERGED)
    write(restored, "after/")
    subprocess.run([RUKUND, "recover", intact.data, "--to", tmp_path / "backup"], check=True)
    assert b"late8/" in (tmp_path / "backup").read_bytes()

    # The documented way to keep the running cluster.
    intact.wipe()
    intact.start()
    wait_until(lambda: post(restored, "/cluster/replace", {"name": "n2"}), 30, "a replacement")
    cluster.wait_ready()
    assert has(intact, "after/")


@pytest.mark.full
@pytest.mark.parametrize("other_count", [1, 20], ids=["shorter", "longer"])
def test_recover_rejects_directories_that_have_diverged(diverged, tmp_path, other_count):
    cluster, copy = diverged
    restored, intact, lagging = cluster
    intact.stop()
    restored.kill()
    restore(restored, copy)
    restored.start()
    lagging.start()
    for number in range(other_count):
        write(lagging, f"other{number}/")
    for node in restored, lagging:
        node.stop()

    def recover(*nodes):
        return subprocess.run([RUKUND, "recover", *(node.data for node in nodes), "--to",
                               tmp_path / "backup"], capture_output=True, text=True)

    for pair in (intact, lagging), (lagging, intact):
        done = recover(*pair)
        assert done.returncode != 0 and "have diverged" in done.stderr, done
    done = recover(restored, lagging)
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
