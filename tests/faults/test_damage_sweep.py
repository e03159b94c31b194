"""Damages each kind of file in a data directory, and follows the remedy that the log prints.

With other nodes, nothing may be lost. A single node may lose only what the remedy reports."""

import re
import shutil
import subprocess

import pytest
from faults.test_damage import HEAD, batches

from harness import damage
from harness.cold_data import ok, segment_files
from harness.damage import BACKLOG, COUNT, SMALL, run
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.embedded("the messages are on the nodes' disks")
LATE = 5  # messages of each small topic that are only in the log


@pytest.fixture(scope="module")
def prepared():
    """prepared(size) is a stopped cluster with the same data each time."""
    clusters = {}

    def prepare(size):
        if size not in clusters:
            flags = [*damage.FLAGS, "--snapshot-verify-seconds", "1"]
            clusters[size] = Cluster(size, flags=flags)
            populate(clusters[size])
        cluster = clusters[size]
        for node in cluster:
            node.kill()
        for node in cluster:
            shutil.rmtree(node.data, ignore_errors=True)
            shutil.copytree(f"{node.data}.saved", node.data)
            node.log.write_text("")
        (cluster.folder / "rukun-recovered.backup").unlink(missing_ok=True)
        return cluster

    yield prepare
    for cluster in clusters.values():
        cluster.close()


def populate(cluster):
    node = cluster.wait_ready()["n1"]
    for topic in SMALL:
        ok(node, "/queue/publish", topic=topic, data=damage.body(0))
    damage.fill(node)
    (cluster.folder / "own.backup").write_bytes(damage.snapshot(node))
    for other in cluster.nodes[1:]:
        damage.snapshot(other)
    for number in range(1, LATE + 1):
        for topic in SMALL:
            ok(node, "/queue/publish", topic=topic, data=damage.body(number))
    for one in cluster:
        assert one.stop() == 0
        shutil.copytree(one.data, f"{one.data}.saved")


def late_batch(node):
    batch = [batch for batch in batches(node) if batch.size > damage.SIZE][-10]
    return node.data / "wal" / batch.path.rsplit("/", 1)[1], batch.offset + HEAD + batch.size // 2


def snapshot_of(group):
    return lambda node: (max(node.data.glob(f"snap/{group:05}-*.snap")), None)


# Each returns a file, and the offset at which to flip a bit.
FILES = {
    "wal-id": lambda node: (node.data / "wal" / "id", 17),
    "wal-header": lambda node: (late_batch(node)[0], 25),
    "wal-opening": lambda node: (late_batch(node)[0], 512 + HEAD + 1),
    "wal-batch": late_batch,
    "wal-newest": lambda node: (node.data / "wal" / "newest", 25),
    "wal-oldest": lambda node: (node.data / "wal" / "00000001.wal", 5000),
    "snapshot-0": snapshot_of(0),
    "snapshot-1": snapshot_of(1),
    "snapshot-2": snapshot_of(2),
    "segment": lambda node: (segment_files(node)[0], None),
    "crash": lambda node: (node.data / "crash", 3),
    "reserve": lambda node: (node.data / "reserve", None),
    "engine": lambda node: (node.data / "engine.embedded", None),
    "lock": lambda node: (node.data / "lock", None),
}
HARMS = {"flip": damage.flip,
         "truncate": lambda path, _: path.write_bytes(path.read_bytes()[:20]),
         "delete": lambda path, _: path.unlink()}
QUICK = {(1, "stopped", "wal-batch", "flip"), (1, "stopped", "snapshot-1", "flip"),
         (1, "stopped", "snapshot-2", "flip"), (1, "running", "snapshot-1", "flip"),
         (1, "stopped", "segment", "flip")}
FULL = {(1, "stopped", "wal-id", "delete"), (1, "stopped", "wal-header", "flip"),
        (3, "stopped", "snapshot-1", "flip"), (3, "running", "segment", "delete")}


def cases():
    for size in (1, 3):
        for kind in FILES:
            harms = (["flip"] if kind in ("wal-header", "wal-opening")
                     else ["delete"] if kind in ("engine", "lock") else HARMS)
            whens = ["stopped", "running"] if kind[:3] in ("sna", "seg") else ["stopped"]
            for case in ((size, when, kind, harm) for when in whens for harm in harms):
                marks = () if case in QUICK else getattr(pytest.mark,
                                                         "full" if case in FULL else "slow")
                yield pytest.param(*case, marks=marks)


def start(node):
    """Starts the node. False: it has exited."""
    node.start()
    node.process.allow_exit(1, 70)
    wait_until(lambda: not node.is_running or node.is_ready(), 60, "the node is ready or exits")
    if not node.is_running:
        node.kill()
    return node.is_running


def follow_startup_remedy(cluster, node):
    """Returns what the commands printed."""
    command = re.findall(r'command="([^"]+)"', node.log_text())[-1]
    if command.startswith("rukun cluster replace"):
        node.wipe()
        node.start()
        return run(f"{command} --wait 60s", cluster, node=cluster["n2"])
    said = ""
    if command.startswith("rukund recover"):
        said = run(command, cluster, code=None)
        backup = "BACKUP" if "or restore a backup" in said else command.split()[-1]
        command = f"rukund restore {backup} --data {node.data}"
    node.wipe()
    said += run(command.replace("BACKUP", "own.backup"), cluster)
    node.start()
    return said


def drain_with_remedy(cluster, node, topic):
    """Returns the numbers of the messages, and how many were discarded."""
    numbers, error = damage.drain(node, topic)
    if error is None:
        return numbers, 0
    assert error["code"] == "corrupt", error
    said = run(damage.discard_command(node), cluster)
    rest, error = damage.drain(node, topic)
    assert error is None, error
    return numbers + rest, int(re.search(r"Deleted (\d+) lost", said)[1])


def check_messages(cluster, node, said):
    lost_entries = sum(map(int, re.findall(r"lost: (\d+) of its entries", said)))
    intact = 0
    for topic in [BACKLOG, *SMALL]:
        numbers, discarded = drain_with_remedy(cluster, node, topic)
        expected = COUNT if topic == BACKLOG else 1 if "own.backup" in said else 1 + LATE
        missing = expected - len(set(numbers))
        assert missing == 0 or len(cluster.nodes) == 1, topic
        if f'lost: topic "{topic}"' in said or (": LOST" in said and not numbers):
            assert not numbers
        elif "own.backup" in said and topic != BACKLOG:
            assert numbers == [0]
        elif "the end of the log is missing" in said:
            assert 0 in numbers and numbers == list(range(len(numbers)))
        elif missing != discarded:
            lost_entries -= missing
            assert lost_entries >= 0, f"{topic} lacks {missing} messages:\n{said}"
        intact += missing == 0
    assert intact > 0, said


@pytest.mark.full
@pytest.mark.parametrize("size, when, kind, harm", cases())
def test_the_logged_remedy_works(prepared, size, when, kind, harm):
    cluster = prepared(size)
    node, said = cluster["n1"], ""
    if when == "running":
        cluster.start()
        cluster.wait_ready()
    HARMS[harm](*FILES[kind](node))
    if when == "running":
        done = "rewrote the corrupt snapshot" if "snap" in kind else "segment is missing or corrupt"
        wait_until(lambda: done in node.log_text(), 20, f"the log says: {done}")
        assert node.stop() == 0
        assert start(node), node.log_text()
    else:
        for other in cluster.nodes[1:]:
            other.start()
        if not start(node):
            said = follow_startup_remedy(cluster, node)
    cluster.wait_ready()
    check_messages(cluster, node, said)

    # Nothing of the damage is left.
    run("rukun snapshot save checked.backup --node n1", cluster)
    wait_until(lambda: node.metric("rukun_backlog_corrupt_segments") == 0, what="a clean store")
    assert node.stop() == 0
    assert start(node), node.log_text()
    ok(node, "/queue/publish", topic=BACKLOG, data="after")


def test_the_sweep_knows_every_kind_of_file(prepared):
    node = prepared(1)["n1"]

    def kind_of(path):
        return path.suffix if path.suffix in (".wal", ".snap", ".seg") else path.name

    files = {kind_of(path) for path in node.data.rglob("*")
             if path.is_file() and path.parent.name != "reserve-inodes"}  # empty, and never read
    assert files - {"fill.tmp"} == {kind_of(find(node)[0]) for find in FILES.values()}


@pytest.mark.slow
@pytest.mark.parametrize("harm", ["flip", "truncate"])
def test_a_corrupt_backup_that_awaits_its_bootstrap(prepared, harm):
    cluster = prepared(1)
    node = cluster["n1"]
    node.wipe()
    run(f"rukund restore own.backup --data {node.data}", cluster)
    HARMS[harm](node.data / "backup", None)
    assert not start(node)
    said = follow_startup_remedy(cluster, node)
    check_messages(cluster, cluster.wait_ready()["n1"], said)


@pytest.mark.full
def test_recover_takes_each_group_from_a_valid_copy(prepared):
    """No directory is complete by itself."""
    cluster = prepared(3)
    for node, kinds in zip(cluster, (["snapshot-0", "snapshot-1"], ["snapshot-2", "wal-batch"],
                                     ["snapshot-1", "snapshot-2", "segment"])):
        for path, offset in [FILES[kind](node) for kind in kinds]:
            damage.flip(path, offset)
    said = run("rukund recover n1 n2 n3 --to rukun-recovered.backup", cluster)
    assert len(re.findall(r"^group \d: complete", said, re.M)) == 3, said
    for node in cluster:
        node.wipe()
        run(f"rukund restore rukun-recovered.backup --data {node.data}", cluster)
    cluster.start()
    check_messages(cluster, cluster.wait_ready()["n1"], "")


def test_recover_gives_up_entries_only_on_request(prepared):
    cluster = prepared(1)
    damage.flip(*late_batch(cluster["n1"]))
    said = run("rukund recover n1 --to rukun-recovered.backup", cluster, code=1)
    assert "has no complete copy" in said and "--drop-corrupt" in said
    assert not list(cluster.folder.glob("rukun-recovered*"))


@pytest.mark.skipif(shutil.which("cc") is None, reason="needs a C compiler")
def test_recover_needs_neither_hard_links_nor_renameat2(prepared, monkeypatch, tmp_path):
    cluster = prepared(1)
    source = """#define _GNU_SOURCE
        #include <dlfcn.h>
        #include <errno.h>
        #include <sys/syscall.h>
        int link() { errno = EPERM; return -1; }
        int linkat() { errno = EPERM; return -1; }
        long syscall(long n, long a, long b, long c, long d, long e, long f) {
            if (n == SYS_renameat2) { errno = EINVAL; return -1; }
            long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
            return real(n, a, b, c, d, e, f);
        }"""
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", tmp_path / "fs.so"],
                   input=source, text=True, check=True)
    monkeypatch.setenv("LD_PRELOAD", str(tmp_path / "fs.so"))
    monkeypatch.setenv("ASAN_OPTIONS", "verify_asan_link_order=0")
    run("rukund recover n1 --to rukun-recovered.backup", cluster)
    run("rukund verify rukun-recovered.backup", cluster)
