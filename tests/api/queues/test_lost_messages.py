"""A page of a segment file that no node can read blocks only its topic."""

import json
import os
import subprocess

import pytest

from harness import damage
from harness.cold_data import ok, segment_files
from harness.damage import BACKLOG, COUNT, SMALL, run
from harness.rukun_cluster import wait_until

embedded = pytest.mark.embedded("the backlog is on the nodes' disks")


def lose_page(cluster):
    """Flips the same bit on every node. Returns the name of the file."""
    for node in cluster:
        damage.snapshot(node)
    name = segment_files(cluster["n1"])[0].name
    for node in cluster:
        damage.flip(node.data / "backlog" / name)
    return name


def blocked(fresh, size=1):
    """A cluster whose consumer has reached the lost page, the file, and what was consumed."""
    cluster = fresh(size=size, flags=damage.FLAGS).wait_ready()
    damage.fill(cluster["n1"])
    name = lose_page(cluster)
    numbers, error = damage.drain(cluster["n1"])
    assert (error["code"], error["outcome"]) == ("corrupt", "not_done"), error
    assert BACKLOG in error["detail"] and "rukun queue discard-lost" in error["detail"]
    return cluster, name, numbers


def test_without_a_loss_nothing_is_discarded(cluster):
    node = cluster["n1"]
    ok(node, "/queue/publish", topic="not lost", data=1)
    assert ok(node, "/queue/discard_lost", topic="not lost") == {"ok": True, "count": 0}
    assert ok(node, "/queue/discard_lost", topic="never used")["count"] == 0
    assert ok(node, "/queue/consume", topic="not lost")["message"] == 1


@embedded
@pytest.mark.parametrize("size", [pytest.param(1, marks=pytest.mark.sanitize),
                                  pytest.param(3, marks=pytest.mark.full)])
def test_the_procedure_for_lost_messages(fresh, size):
    cluster, name, numbers = blocked(fresh, size)
    node = cluster.nodes[-1]
    for topic in SMALL:
        ok(node, "/queue/publish", topic=topic, data=damage.body(0))
    assert len(ok(node, "/queue/list")["topics"]) == 1 + len(SMALL)
    assert ok(node, "/queue/consume", topics=[BACKLOG, SMALL[0]])["topic"] == SMALL[0]
    assert not ok(node, "/queue/consume", topics=[BACKLOG, SMALL[0]], max=9, wait_ms=50)["messages"]
    assert node.post("/queue/peek", {"topic": BACKLOG})["code"] == "corrupt"
    assert ok(node, "/queue/discard_lost", topic=SMALL[1])["count"] == 0
    assert name in wait_until(lambda: node.get("/health")["backlog"].get("lost_segment"))
    assert node.get("/readyz").status == 200
    wait_until(lambda: all(one.metric("rukun_backlog_blocked_groups") == 0 for one in cluster))
    said = " ".join(run("rukun doctor", cluster, code=1).split())
    assert f"rukun queue discard-lost {BACKLOG}" in said

    count = json.loads(run(damage.discard_command(node) + " -o json", cluster))["count"]
    rest, error = damage.drain(node)
    assert error is None and 1 <= count <= 3
    assert numbers + rest == [*range(len(numbers)), *range(len(numbers) + count, COUNT)]
    wait_until(lambda: all(one.metric("rukun_backlog_corrupt_segments") == 0 for one in cluster))
    run("rukun doctor", cluster)


@embedded
@pytest.mark.full
@pytest.mark.parametrize("topic", ["-mail  eu; x", "it's $HOME\n" + "\u00e9" * 240],
                         ids=["dash", "escapes"])
def test_the_printed_command_works_in_a_shell(fresh, topic):
    cluster = fresh(size=1, flags=damage.FLAGS).wait_ready()
    node = cluster["n1"]
    damage.fill(node, topic)
    lose_page(cluster)
    assert damage.drain(node, topic)[1]["code"] == "corrupt"
    wait_until(lambda: "rukun queue discard-lost" in node.log_text())
    command, = [line.strip() for line in run("rukun doctor", cluster, code=1).splitlines()
                if "discard-lost" in line]
    assert command.replace("\\", "\\\\") in node.log_text()
    subprocess.run(["bash", "-c", command], check=True, timeout=60, env={
        **os.environ, "RUKUN_ENDPOINTS": node.rpc,
        "PATH": f"{damage.RUKUN.parent}:{os.environ['PATH']}"})
    assert damage.drain(node, topic)[1] is None


@embedded
@pytest.mark.parametrize("verb", ["purge", pytest.param("drop", marks=pytest.mark.full)])
def test_the_topic_can_be_given_up(fresh, verb):
    cluster, _, numbers = blocked(fresh)
    node = cluster["n1"]
    assert ok(node, f"/queue/{verb}", topic=BACKLOG)["count"] == COUNT - len(numbers)
    ok(node, "/queue/publish", topic=BACKLOG, data=damage.body(7))
    assert damage.drain(node) == ([7], None)
    wait_until(lambda: "lost_segment" not in node.get("/health")["backlog"])


@embedded
@pytest.mark.full
def test_a_backup_keeps_the_loss_and_a_valid_file_ends_it(fresh):
    cluster, name, numbers = blocked(fresh)
    node = cluster["n1"]
    copy = cluster.folder / name
    copy.write_bytes((node.data / "backlog" / name).read_bytes())
    damage.flip(copy)
    run("rukun snapshot save saved.backup", cluster)
    node.stop()
    run("rukund recover n1 --to recovered.backup", cluster, code=1)
    said = run("rukund recover n1 --drop-corrupt --to recovered.backup", cluster)
    assert f'dropped: topic "{BACKLOG}"' in said
    node.wipe()
    run(f"rukund restore saved.backup --data {node.data}", cluster)
    node.start()
    cluster.wait_ready()
    assert damage.drain(node)[1]["code"] == "corrupt"
    wait_until(lambda: "lost_segment" in node.get("/health")["backlog"])

    (node.data / "backlog" / name).write_bytes(copy.read_bytes())
    wait_until(lambda: "lost_segment" not in node.get("/health")["backlog"])
    assert damage.drain(node) == (list(range(len(numbers), COUNT)), None)


@embedded
@pytest.mark.full
def test_a_backup_that_finds_the_loss_can_be_repeated(fresh):
    # The scrub reads its first segment at once, and could find the loss before the backup.
    cluster = fresh(size=1, flags=[*damage.FLAGS, "--snapshot-verify-seconds", "0"]).wait_ready()
    damage.fill(cluster["n1"])
    lose_page(cluster)
    run("rukun snapshot save saved.backup", cluster, code=69)
    assert "save the backup again" in cluster["n1"].log_text()
    run("rukun snapshot save saved.backup", cluster)


@pytest.mark.full
@embedded
def test_a_replay_continues_without_the_page(fresh):
    """The log has deliveries from the page, and later writes to other topics."""
    cluster = fresh(size=1, flags=damage.FLAGS).wait_ready()
    node = cluster["n1"]
    damage.fill(node)
    damage.snapshot(node)
    path = segment_files(node)[0]
    data = path.read_bytes()
    offset, number = min((data.find(damage.body(n).encode()), n) for n in range(COUNT)
                         if damage.body(n).encode() in data)
    # A long drain shrinks the state enough to cause a snapshot, which leaves nothing to replay.
    consumed, _ = damage.drain(node, limit=number - 32)
    damage.snapshot(node)
    consumed += damage.drain(node, limit=number + 10 - len(consumed))[0]
    for topic in SMALL:
        ok(node, "/queue/publish", topic=topic, data=damage.body(0))
    node.kill()
    damage.flip(path, offset + 100)
    node.start()
    cluster.wait_ready()
    assert "may deliver recent messages again" in node.log_text()
    for topic in SMALL:
        assert damage.drain(node, topic) == ([0], None)
    node.restart()
    cluster.wait_ready()
    assert all(damage.drain(node, topic) == ([], None) for topic in SMALL)
    run(damage.discard_command(node), cluster)
    rest, error = damage.drain(node)
    assert error is None and set(consumed + rest) == set(range(COUNT))


@embedded
@pytest.mark.full
def test_lost_dead_letters(fresh):
    cluster = fresh(size=1, flags=damage.FLAGS).wait_ready()
    node = cluster["n1"]
    for first in range(0, COUNT, 32):
        messages = [{"data": damage.body(number)} for number in range(first, first + 32)]
        ok(node, "/queue/publish", topic=BACKLOG, messages=messages)
        lines = ok(node, "/queue/consume", topic=BACKLOG, max=32)["messages"]
        ok(node, "/queue/nack", ids=[line["id"] for line in lines], dead=True)
    wait_until(lambda: segment_files(node))
    lose_page(cluster)
    assert "discard-lost" in run(f"rukun queue redrive {BACKLOG}", cluster, code=None)
    count = ok(node, "/queue/discard_lost", topic=BACKLOG)["count"]
    run(f"rukun queue redrive {BACKLOG}", cluster)
    numbers, error = damage.drain(node)
    assert error is None and count > 0 and len(numbers) == COUNT - count


@embedded
@pytest.mark.full
def test_lost_copies_in_an_outbox(fresh):
    cluster = fresh(size=1, flags=damage.FLAGS).wait_ready()
    node = cluster["n1"]
    ok(node, "/queue/configure", topic="slow", messages_max=1)
    ok(node, "/queue/subscribe", topic=BACKLOG, to="slow")
    damage.fill(node)
    lose_page(cluster)
    ok(node, "/queue/configure", topic="slow", messages_max=0)
    command = damage.discard_command(node)
    assert command.endswith(BACKLOG)
    count = json.loads(run(f"{command} -o json", cluster))["count"]
    wait_until(lambda: not ok(node, "/queue/outbox", topic=BACKLOG)["outboxes"], 60)
    numbers, error = damage.drain(node, "slow")
    assert error is None and count > 0 and len(numbers) == COUNT - count
    assert numbers == sorted(numbers)


@embedded
@pytest.mark.full
def test_a_large_loss_is_discarded_in_steps(fresh):
    cluster = fresh(size=1, flags=damage.FLAGS).wait_ready()
    node = cluster["n1"]
    for _ in range(80):
        ok(node, "/queue/publish", topic=BACKLOG, messages=[{"data": 1}] * 1000)
    damage.snapshot(node)
    node.stop()
    for path in segment_files(node):
        path.unlink()
    node.start()
    cluster.wait_ready()
    files = node.metric("rukun_backlog_corrupt_segments")
    wait_until(lambda: node.log_text().count("no node has a valid copy") >= max(files, 1), 60)
    lost = node.get("/health")["backlog"]["disk_messages"]
    assert ok(node, "/queue/discard_lost", topic=BACKLOG) == {"ok": True, "count": 16384,
                                                              "more": True}
    said = run(f"rukun queue discard-lost {BACKLOG}", cluster)
    assert f"Deleted {lost - 16384} lost" in said.replace(",", "")
