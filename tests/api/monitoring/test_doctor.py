"""rukun doctor: what is wrong with a cluster, in plain words."""

import json
import os
import subprocess

import pytest
from harness import mounts
from harness.clocks import Clock
from harness.rukun_cluster import BUILD, SLOW, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"


def doctor(*words, nodes):
    done = subprocess.run(
        [TOOL, "doctor", *words],
        env=os.environ | {"RUKUN_ENDPOINTS": ",".join(node.rpc for node in nodes)},
        capture_output=True,
        text=True,
        timeout=60 * SLOW,
        check=False,
    )
    assert done.stderr == ""
    return done.returncode, done.stdout


def says(nodes, *parts):
    code, text = doctor(nodes=nodes)
    return code == 1 and all(part in " ".join(text.split()) for part in parts)


@pytest.mark.full
def test_each_thing_has_words(fresh, tmp_path):
    nodes = fresh().wait_ready()
    well = (0, "Checked 3 nodes: no errors found.\n")
    wait_until(lambda: doctor(nodes=nodes) == well, what="health")
    assert doctor("--quiet", nodes=nodes) == (0, "")
    code, text = doctor("--endpoints", f"{nodes['n1'].rpc},127.0.0.1:1", nodes=nodes)
    assert code == 0 and text.startswith("warning: the endpoint 127.0.0.1:1 is unreachable")
    listed = "\r\n".join(node.rpc for node in nodes)
    for form in f"{listed}\r\n", f'"{listed}"', f"http://{nodes['n2'].http}/":
        assert doctor("--endpoints", form, nodes=nodes) == well, form

    nodes["n3"].stop()
    Clock(tmp_path, 3600).attach(nodes["n3"])
    nodes["n3"].start()
    wait_until(lambda: says(nodes, "the clock of node n3 is 3600", "time service"), what="clock")

    nodes["n3"].kill()
    wait_until(lambda: says(nodes, "node n3 is down", "is unreachable at"), what="a lost node")
    nodes["n2"].kill()
    wait_until(lambda: says(nodes, "only 1 of 3 voters are up"), what="no majority")
    code, text = doctor("-o", "json", nodes=nodes)
    found = json.loads(text)
    assert code == 1 and found["ok"] is False
    assert {line["node"] for line in found["findings"]} == {"n2", "n3", None}
    assert all(line["what"] and line["advice"] for line in found["findings"])


def test_a_full_disk():
    """Its node, what is free and how much is needed: in words, in the table, and in numbers."""
    mounts.need_mounts()
    with mounts.DiskCluster() as nodes:
        nodes.wait_ready()
        disk = nodes.disk(nodes["n2"])

        def about():
            """As another node was told."""
            return next(node for node in nodes["n1"].map()["nodes"] if node["name"] == "n2")

        wait_until(lambda: about().get("disk_size") == 96 << 20, what="it is told")
        assert about()["disk_bound"] == 16 << 20 < about()["disk_free"] < 96 << 20
        disk.fill()
        wait_until(
            lambda: says(nodes, "the disk of node n2 is full (", "MiB free", "until 32 MiB"),
            what="a full disk",
        )
        top = subprocess.run(
            [TOOL, "top", "--once", "--every", "0"],
            env=os.environ | {"RUKUN_ENDPOINTS": nodes["n1"].rpc},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        line = next(line for line in top.splitlines() if line.startswith("n2 "))
        assert "disk full" in line and line.split()[-2:] == ["16", "MiB"], line
        assert nodes["n2"].metric("rukun_disk_bound_bytes") == 16 << 20
        health = nodes["n2"].get("/health")["disk"]
        assert health["level"] == "full" and health["free"] < health["bound"] < health["size"]
        disk.make_space()
        wait_until(lambda: doctor(nodes=nodes)[0] == 0, 60, "room")
