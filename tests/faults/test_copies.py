"""Copies of the nodes' volumes start beside the running cluster, or in its place."""

import contextlib
import os
import re
import shutil
import signal
import ssl
import subprocess

import pytest
from harness.authority import Authority
from harness.paths import ROOT
from harness.ports import free_ports
from harness.rukun_cluster import RUKUND, wait_until
from harness.secure_cluster import with_token
from harness.signing import secure_flags

pytestmark = pytest.mark.nightly
FLAGS = ["--groups", "1"]


def post(node, path, **fields):
    """The body of a successful response, or None."""
    with contextlib.suppress(OSError):
        response = node.post(path, {"deadline_ms": 2000, **fields})
        if response.status == 200:
            return response.data
    return None


def write(node, count=5):
    """Quotas are in the log with both engines."""
    for _ in range(count):
        prefix = os.urandom(4).hex() + "/"
        wait_until(lambda prefix=prefix: post(node, "/quota/set", prefix=prefix, bytes_max=1 << 20),
                   30, "a write")
    return prefix


def has(node, prefix):
    return prefix in str(post(node, "/quota/list"))


def state_of(node):
    with contextlib.suppress(OSError):
        return node.raft()["state"]
    return ""


def snapshot(node, to):
    node.pause()
    shutil.copytree(node.data, to, ignore=shutil.ignore_patterns("reserve*"))
    node.resume()


def secure(cluster, authority):
    for node in cluster:
        node.extra += authority.node(node.name).flags
        node.context = ssl.create_default_context(cafile=authority.ca)
        node.request = with_token(node.request)


@pytest.fixture(params=["open", "secure"])
def sites(request, fresh, tmp_path):
    """A running cluster, and stopped machines with older snapshots of its volumes."""
    flags = FLAGS + (secure_flags(tmp_path) if request.param == "secure" else [])
    production = fresh(flags=flags, start=False)
    copies = fresh(flags=production.flags, start=False)
    if request.param == "secure":
        authority = Authority(tmp_path / "ca")
        secure(production, authority)
        secure(copies, authority)
    production.start()
    write(production.wait_ready()["n1"])
    if request.param == "secure":
        assert post(production["n1"], "/token/create", name="first", role="admin")
    for node in production:
        snapshot(node, copies[node.name].data)
    write(production.wait_ready()["n1"], 20)
    return production, copies


def test_outdated_copies_exit_and_stay_out(sites):
    production, copies = sites
    for copy in copies:
        copy.start()
        copy.process.allow_exit(70)
    for copy in copies:
        copy.wait_exit(70)
        assert re.search("outdated copy of node .* rukund recover.* cluster replace",
                         copy.log_text())
    assert "peer connection lost" not in production.logs(1 << 20)

    production["n1"].kill()
    copies["n1"].start()
    copies["n1"].wait_exit(1)
    assert "outdated copy of a member that runs elsewhere" in copies["n1"].log_text()

    (copies["n1"].data / "wal/duplicate").unlink()
    copies["n1"].start()
    prefix = write(production["n2"])
    wait_until(lambda: has(copies["n1"], prefix), 30, "the copy as the member")


def test_a_paused_original_returns_when_its_copy_stops(sites):
    production, copies = sites
    original, copy = production["n3"], copies["n3"]
    original.pause()
    copy.start()
    wait_until(lambda: "the node has caught up" in copy.log_text(), 30, "the copy as the member")
    prefix = write(copy)
    original.resume()
    wait_until(lambda: state_of(original).startswith("duplicate"), 30, "the rejection")
    assert not original.is_ready() and post(original, "/quota/list") is None
    copy.kill()
    wait_until(lambda: original.is_ready() and has(original, prefix), 30, "the original's return")


def test_restored_volumes_start_at_new_addresses_when_the_originals_are_gone(sites):
    production, copies = sites
    for node in production:
        node.kill()
    copies.start()
    write(copies.wait_ready()["n2"])


def test_a_later_member_does_not_change_a_restored_cluster(fresh, tmp_path):
    cluster = fresh(flags=FLAGS).wait_ready()
    restored = list(cluster)
    for node in restored:
        snapshot(node, tmp_path / node.name)
    later = cluster.grow("n4")
    later.start()
    wait_until(lambda: post(restored[0], "/cluster/add", name="n4", peer=later.peer))
    cluster.wait_ready()
    wait_until(lambda: post(restored[0], "/cluster/remove", name="n3"), 30)
    wait_until(lambda: state_of(cluster["n3"]) == "removed", 30)
    for node in cluster:
        node.kill()
    for node in restored:
        node.wipe()
        shutil.move(tmp_path / node.name, node.data)
        node.start()
    write(cluster.wait_ready()["n1"])
    later.start()
    wait_until(lambda: "ignoring a member table" in restored[0].log_text(), 30)
    for node in restored:
        assert [member["name"] for member in node.map()["nodes"]] == ["n1", "n2", "n3"]
        write(node, 1)


def test_doctor_promises_no_election_that_needs_a_lost_node(fresh, tmp_path):
    intact, outdated, lost = fresh(flags=FLAGS).wait_ready()
    snapshot(outdated, tmp_path / "copy")
    prefix = write(intact, 20)
    wait_until(lambda: has(outdated, prefix))
    for node in outdated, lost:
        node.kill()
    outdated.wipe()
    shutil.move(tmp_path / "copy", outdated.data)
    outdated.start()

    def advice():
        findings = intact.get("/diagnosis")["findings"]
        return [one["advice"] for one in findings if "with all their data" in one["what"]]

    assert "no-majority" in wait_until(advice, 30)[0]
    assert "second or two" not in str(intact.get("/diagnosis").data)


@pytest.mark.embedded("a drill of the Redis engine needs a migration")
def test_the_drill_of_the_manual_leaves_production_alone(fresh, tmp_path):
    production = fresh(flags=FLAGS).wait_ready()
    assert post(production["n1"], "/queue/publish", topic="orders", data=1)
    for node in production:
        snapshot(node, tmp_path / "snapshots" / node.name)
    manual = (ROOT / "docs/operations/volume-snapshots.md").read_text()
    script = re.search(r"## Rehearse a restore.*?```sh\n(.*?)```", manual, re.DOTALL)[1]
    ports = dict(zip(("7410", "7510", "7610"), map(str, free_ports(3))))
    script = re.sub("7[456]10", lambda match: ports[match[0]], script)
    script += f"rukun --endpoints 127.0.0.1:{ports['7510']} queue purge orders --yes\n"
    script += f"rukun --endpoints 127.0.0.1:{ports['7510']} -o json queue stats orders\n"
    path = f"{RUKUND.parent}:{RUKUND.parents[2] / 'clients/cli'}:{os.environ['PATH']}"
    environment = {"PATH": path, "RUKUN_ENDPOINTS": ",".join(node.rpc for node in production)}
    with open(tmp_path / "output", "w") as output:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=tmp_path, env=environment,
                                 stdout=output, stderr=output, start_new_session=True)
    try:
        status = shell.wait(60)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
    text = (tmp_path / "output").read_text()
    assert status == 0, text
    assert re.search(r"^orders\s+1\b", text, re.MULTILINE) and re.search(r'"ready": ?0', text), text
    for node in production:
        assert post(node, "/queue/stats", topic="orders")["ready"] == 1
        assert "drill" not in node.log_text()
