"""Backup, restore, recover and inspect with messages on disk."""

import json
import re
import shutil
import subprocess
import types

import pytest
from harness.cold_data import COUNT, FLAGS, ColdData, segment_files
from api.backup.test_backup import rukun

from harness.rukun_cluster import RUKUND, SLOW, Cluster, wait_until

pytestmark = pytest.mark.embedded("the backlog is on the nodes' disks")


def rukund(*words, code=0):
    done = subprocess.run([RUKUND, *map(str, words)], text=True, capture_output=True,
                          timeout=120 * SLOW)
    assert done.returncode == code, f"{words}: {done.stdout}\n{done.stderr}"
    return done


def flip(path, offset):
    with path.open("r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


def tree(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """A node's backup, and its directory before it, after it, and after consuming a topic."""
    folder = tmp_path_factory.mktemp("backlog")
    with Cluster(1, flags=FLAGS, folder=folder / "old") as cluster:
        node = cluster.wait_ready()["n1"]
        data = ColdData(node)
        wait_until(lambda: sum(f.stat().st_size for f in segment_files(node)) > 8e6,
                   what="segments")
        node.kill()
        shutil.copytree(node.data, folder / "early")
        node.start()
        cluster.wait_ready()
        rukun("snapshot", "save", folder / "backup", cluster=cluster)
        node.kill()
        shutil.copytree(node.data, folder / "late")
        node.start()
        cluster.wait_ready()
        data.drain(node, "plain", range(COUNT))
        node.kill()
    yield types.SimpleNamespace(data=data, backup=folder / "backup", early=folder / "early",
                                late=folder / "late", consumed=node.data)
    shutil.rmtree(folder)


def check_restored(fresh, old, backup, lost=frozenset()):
    new = fresh(size=1, start=False, flags=FLAGS)
    rukund("restore", backup, "--data", new["n1"].data)
    new.start()
    node = new.wait_ready()["n1"]
    old.data.check(node, lost)


def largest_segment(data):
    return max((data / "backlog").glob("*.seg"), key=lambda path: path.stat().st_size)


@pytest.mark.full
@pytest.mark.sanitize
def test_a_backup_has_the_messages_on_disk(fresh, old):
    done = rukund("verify", old.backup, "--json")
    assert done.stderr == ""
    assert sum(group.get("segment_bytes", 0) for group in json.loads(done.stdout)["groups"]) > 8e6
    check_restored(fresh, old, old.backup)


def test_inspect_verifies_the_segments_of_a_backup(old, tmp_path):
    listed = re.findall(r"^backlog (\S+) bytes \d+ offset (\d+)$",
                        rukund("inspect", old.backup).stdout, re.M)
    assert listed and all((old.late / "backlog" / name).exists() for name, _ in listed)
    broken = shutil.copy(old.backup, tmp_path / "broken")
    flip(broken, int(listed[-1][1]) + 100)
    for words in (["verify"], ["restore", "--data", tmp_path / "data"]):
        said = rukund(*words, broken, code=1).stderr
        assert re.search(r"segment \d+ of group \d is corrupt", said)


def test_inspect_verifies_the_segments_of_a_directory(old, tmp_path):
    data = shutil.copytree(old.late, tmp_path / "data")
    said = rukund("inspect", data).stdout
    first, second = re.findall(r"^backlog (\S+) bytes \d+$", said, re.M)[:2]
    flip(data / "backlog" / first, 100)
    (data / "backlog" / second).unlink()
    faults = re.findall("^FAULT .*", rukund("inspect", data, code=1).stdout, re.M)
    assert len(faults) == 2 and first in faults[0] and second in faults[1]


@pytest.mark.full
def test_recover_recreates_segments_from_the_log(fresh, old, tmp_path):
    before = tree(old.early)
    rukund("recover", old.early, "--to", tmp_path / "backup")
    assert tree(old.early) == before
    assert [path.name for path in tmp_path.iterdir()] == ["backup"]
    check_restored(fresh, old, tmp_path / "backup")


@pytest.mark.slow
def test_recover_takes_each_page_from_a_valid_copy(fresh, old, tmp_path):
    copies = [shutil.copytree(old.late, tmp_path / name) for name in "ab"]
    segment = largest_segment(copies[0])
    flip(segment, 100)
    flip(copies[1] / "backlog" / segment.name, segment.stat().st_size - 100)
    rukund("recover", *copies, "--to", tmp_path / "backup")
    check_restored(fresh, old, tmp_path / "backup")


@pytest.mark.full
@pytest.mark.parametrize("harm", ["flip", pytest.param("remove", marks=pytest.mark.slow)])
def test_recover_drops_unreadable_messages_only_on_request(fresh, old, tmp_path, harm):
    data = shutil.copytree(old.late, tmp_path / "data")
    backup = tmp_path / "backup"
    segment = largest_segment(data)
    if harm == "flip":
        flip(segment, segment.stat().st_size // 2)
    else:
        segment.unlink()
    done = rukund("recover", data, "--to", backup, code=1)
    assert segment.name in done.stderr and "--drop-corrupt" in done.stderr
    assert "dropped" not in done.stdout and not backup.exists()
    said = rukund("recover", data, "--to", backup, "--drop-corrupt").stdout
    dropped = re.findall(r'^dropped: topic "(\w+)" id (\w+)$', said, re.M)
    assert dropped and all(id_ in old.data.ids[topic] for topic, id_ in dropped)
    assert f"Dropped {len(dropped)} messages" in said
    assert harm == "remove" or len(dropped) < 10
    check_restored(fresh, old, backup, {id_ for _, id_ in dropped})


@pytest.mark.slow
def test_recover_replays_entries_that_need_pages(fresh, old, tmp_path):
    consumed = set(old.data.ids["plain"])
    rukund("recover", old.consumed, "--to", tmp_path / "whole")
    check_restored(fresh, old, tmp_path / "whole", consumed)
    data = shutil.copytree(old.consumed, tmp_path / "data")
    shutil.rmtree(data / "backlog")
    done = rukund("recover", data, "--to", tmp_path / "rest", code=1)
    assert "--drop-corrupt" in done.stderr and "trying again" not in done.stderr
    said = rukund("recover", data, "--to", tmp_path / "rest", "--drop-corrupt").stdout
    assert "INCOMPLETE" not in said
    dropped = set(re.findall(r"^dropped: .* id (\w+)$", said, re.M))
    assert dropped & consumed
    check_restored(fresh, old, tmp_path / "rest", consumed | dropped)
