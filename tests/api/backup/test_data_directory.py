"""A node never starts empty beside existing data, and can read what root has restored."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from harness import mounts
import pytest

from harness.rukun_cluster import ROOT, RUKUND, wait_until
from api.backup.test_backup import RUKUN, ok, prepare, rukun, saved, state  # noqa: F401

pytestmark = pytest.mark.embedded("Redis is backed up by its own tools")

SERVICE = 7400
AS_SERVICE = ["setpriv", f"--reuid={SERVICE}", f"--regid={SERVICE}", "--clear-groups"]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture
def node(fresh):
    return fresh(size=1, flags=["--groups", "1"], start=False)["n1"]


@pytest.fixture
def backup(saved):  # noqa: F811
    return saved


def serve(node):
    node.start()
    node.cluster.wait_ready()
    return node


def check_refused(node, path):
    before = sorted(node.data.glob("*"))
    node.start()
    node.wait_exit(1)
    assert re.search(f"cannot start as an empty node.*reason=\"{re.escape(str(path))}",
                     node.log_text())
    assert sorted(node.data.glob("*")) == before


def check_restored(node):
    assert ok(serve(node), "/cache/get", k="k1")["value"] == "x" * 500


@pytest.mark.parametrize("below", ["n1", "var/lib/rukun"])
def test_restored_below_the_data_directory(node, backup, below):
    (node.data / below).mkdir(parents=True)
    rukun("snapshot", "restore", backup, "--data", node.data / below)
    check_refused(node, node.data / below / "backup")
    node.data /= below
    check_restored(node)


def test_restored_above_the_data_directory(node, backup):
    outer = node.data
    rukun("snapshot", "restore", backup, "--data", outer)
    node.data = outer / "n1"
    check_refused(node, outer)


def test_a_backup_that_was_only_copied(node, backup):
    node.data.mkdir()
    check_refused(node, shutil.copy(backup, node.data / "monday"))


def test_a_node_that_already_waited_for_its_peers(fresh, backup):
    node = fresh(size=2, start=False)["n1"]
    node.start()
    wait_until(lambda: state(node) == "joining")
    node.stop()
    check_refused(node, shutil.copy(backup, node.data / "monday"))


def test_another_node_above_or_below_and_partial_data(node, backup):
    data = node.data
    data.mkdir()
    node.data = data / "n1"
    assert serve(node).get("/snapshot").status == 200
    node.stop()
    said = rukun("snapshot", "restore", backup, "--data", data / "n1" / "new", code=1)
    assert "inside the data directory" in said
    node.data = data / "n1" / "deeper"
    check_refused(node, data / "n1")
    node.data = data
    check_refused(node, data / "n1")
    node.data = data / "n1"
    shutil.rmtree(node.data / "wal")
    check_refused(node, node.data / "snap")


def test_a_missing_parent_directory_is_named(node):
    node.data = node.data / "missing" / "data"
    node.start()
    node.wait_exit(1)
    assert "the parent directory does not exist" in node.log_text()


def test_what_does_not_block_a_start(node, backup):
    for name in "lost+found", ".old":
        (node.data / name).mkdir(parents=True)
        shutil.copy(backup, node.data / name)
    (node.data / "notes.txt").write_text("not a backup")
    shutil.copy(backup, node.data.parent / "backup")
    rukun("snapshot", "restore", backup, "--data", node.data.parent / "n2")
    ok(serve(node), "/cache/put", k="own", v=1)
    # A member keeps starting, and leaves the operator's files alone.
    node.stop()
    copies = [shutil.copy(backup, node.data / name) for name in ("backup", "monday")]
    assert ok(serve(node), "/cache/get", k="own")["value"] == 1
    assert all(map(os.path.exists, copies)) and "backup is ignored" in node.log_text()


@pytest.fixture
def service(node):
    """A node that runs as another user, from a copy of the binary that this user can reach."""
    with tempfile.TemporaryDirectory() as directory:
        for path in directory, node.cluster.folder:
            os.chmod(path, 0o755)
        node.prefix = [*AS_SERVICE, "sh", "-c", 'shift; exec "$0" "$@"',
                       shutil.copy(RUKUND, directory)]
        former = os.umask(0o077)
        yield node
        os.umask(former)


@needs_root
@pytest.mark.parametrize("owner, group, mode", [
    (SERVICE, SERVICE, 0o750), (0, SERVICE, 0o770), (0, 0, 0o777), (None, None, None)])
def test_restored_by_root(service, backup, owner, group, mode):
    if owner is None:  # the restore creates the directory
        os.chown(service.data.parent, SERVICE, SERVICE)
    else:
        service.data.mkdir()
        os.chown(service.data, owner, group)
        service.data.chmod(mode)
    assert "chown" not in rukun("snapshot", "restore", backup, "--data", service.data)
    check_restored(service)


@needs_root
@pytest.mark.parametrize("part, group", [(".", 7401), (".", SERVICE), ("wal", SERVICE)])
def test_data_of_another_user_gets_a_command_that_works(service, part, group):
    os.umask(0o022)
    os.chown(service.data.parent, SERVICE, SERVICE)
    ok(serve(service), "/cache/put", k="own", v=1)
    service.stop()
    subprocess.run(["chown", "-R", f"7401:{group}", service.data / part], check=True)
    service.start()
    service.wait_exit(1)
    found = re.search(f'runAsUser.* path=(.*) owner=7401 user={SERVICE} command="(.*)"',
                      service.log_text())
    assert found[1] == str(service.data / part)
    subprocess.run(found[2], shell=True, check=True)
    assert ok(serve(service), "/cache/get", k="own")["value"] == 1


@needs_root
def test_a_parent_of_another_user_is_named(service):
    service.start()
    service.wait_exit(1)
    assert f"path={service.data.parent} owner=0 user={SERVICE}\n" in service.log_text()


@needs_root
def test_what_the_service_cannot_read_may_be_data(service, backup):
    for name in "lost+found", "n1":
        (service.data / name).mkdir(parents=True)
    os.chown(service.data, SERVICE, SERVICE)
    assert "chown -R" in rukun("snapshot", "restore", backup, "--data", service.data / "n1")
    check_refused(service, service.data / "n1")
    shutil.rmtree(service.data / "n1")
    serve(service)


@needs_root
@pytest.mark.parametrize("has_run", [False, True])
def test_the_documented_commands_on_a_packaged_install(service, backup, tmp_path, has_run):
    """In a mount namespace with the package's user and its own /var/lib."""
    mounts.need_mounts()
    text = (ROOT / "docs/operations/backup-and-restore.md").read_text()
    commands = re.search(r"```sh\n([^`]*rukund restore [^`]*)```", text)[1]
    user, home = re.search(r'u (\w+) - ".*" (\S+)',
                           (ROOT / "debian/rukun-server.sysusers").read_text()).groups()
    data = pathlib.Path(re.search(r"data = (/[\w/]+)", (ROOT / "debian/rules").read_text())[1])
    (tmp_path / "passwd").write_text(f"{user}:x:{SERVICE}:{SERVICE}::{home}:/bin/false\n")
    lib = service.cluster.folder
    service.data = lib / data.name
    if has_run:
        service.data.mkdir()
        os.chown(service.data, SERVICE, SERVICE)
        serve(service).stop()
    script = (f"mount --bind {tmp_path}/passwd /etc/passwd; mount --bind {lib} {data.parent}\n"
              f'systemctl() {{ :; }}; rukund() {{ {RUKUND} "$@"; }}\n'
              + commands.replace("/var/backups/rukun.backup", str(backup)))
    subprocess.run(["unshare", "--mount", "sh", "-ec", script], check=True)
    check_restored(service)


def test_json_output(node, tmp_path):
    def run(*words, code=0):
        done = subprocess.run([RUKUN, "--endpoints", node.rpc, "-o", "json", "snapshot", *words],
                              env=os.environ | {"RUKUN_RUKUND": str(RUKUND)}, capture_output=True)
        assert done.returncode == code, done.stderr
        return json.loads(done.stdout)

    ok(serve(node), "/queue/publish", topic="t", data=1)
    file, data = str(tmp_path / 'a "backup"'), str(tmp_path / "data")
    assert run("save", file) == {"file": file, "bytes": os.path.getsize(file),
                                 "address": node.http, "verified": True}
    shown = run("verify", file)
    assert shown["valid"] and shown["history"] == node.map()["history"]
    assert shown["groups"][1]["records"]["message"] == 1
    assert run("restore", file, "--data", data) == {"file": file, "data": data, "restored": True}
    assert run("restore", file, "--data", data, code=1)["restored"] is False
    os.truncate(file, 100)
    assert run("verify", file, code=1)["code"] == "corrupt"


@pytest.mark.parametrize("is_padded, message", [(False, "the file is truncated"),
                                                (True, "the end of the log is missing")])
def test_a_truncated_log_is_corrupt(fresh, tmp_path, is_padded, message):
    (node,) = fresh(size=1, flags=["--groups", "1"]).wait_ready()
    for prefix in "acknowledged/", "last/":
        ok(node, "/quota/set", prefix=prefix, bytes_max=1 << 20)
    node.stop()
    log = node.data / "wal/00000001.wal"
    whole = log.read_bytes()
    os.truncate(log, whole.index(b"acknowledged/") // 512 * 512)
    if is_padded:
        os.truncate(log, len(whole))
    node.start()
    node.wait_exit(1)
    assert message in node.log_text()
    done = subprocess.run([RUKUND, "recover", node.data, "--drop-corrupt", "--to",
                           tmp_path / "backup"], capture_output=True, text=True)
    assert "the end of the log is missing" in done.stdout, done


def test_a_cluster_that_has_lost_its_tokens_stays_closed(fresh, tmp_path):
    def restored(backup, *flags):
        cluster = fresh(size=1, flags=["--groups", "1", *flags], start=False)
        prepare(cluster, backup)
        cluster.start()
        return cluster.wait_ready()

    rukun("snapshot", "save", tmp_path / "first",
          cluster=fresh(size=1, flags=["--groups", "1"]).wait_ready())
    (node,) = restored(tmp_path / "first")  # its log begins after its snapshots
    node.stop()
    (snapshot,) = (node.data / "snap").glob("00000-*")
    snapshot.unlink()
    done = subprocess.run([RUKUND, "recover", node.data, "--drop-corrupt", "--to",
                           tmp_path / "second"], capture_output=True, text=True)
    assert "--admin-token-file" in done.stdout, done

    (tmp_path / "token").write_text(secret := "0123456789abcdef" * 3)
    (tmp_path / "token").chmod(0o600)
    (node,) = restored(tmp_path / "second")
    assert node.post("/queue/list", {}).status == 401
    (node,) = restored(tmp_path / "second", "--admin-token-file", str(tmp_path / "token"))
    admin = {"Authorization": f"Bearer {secret}"}
    assert node.post("/token/create", {"name": "new", "role": "admin"}, headers=admin).status == 200
    assert node.post("/token/revoke", {"name": "lost-tokens"}, headers=admin).status == 200
