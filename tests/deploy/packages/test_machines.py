"""The documented procedures on machines with systemd: install, add, replace and remove a node,
back up and restore, and upgrade under load."""

import json
import os
import re
import shutil
import subprocess

from harness import pods
import pytest
from procedures import ADDRESSES, ADMIN, FIRST_NODES, Operator
from roots import Machine, Network

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.getuid() != 0, reason="needs root")]

# The machines have no package mirror, so the dependencies stay installed. systemd empties /tmp.
PREPARE = """
cp /tmp/rukun-server_*.deb /tmp/rukun-tools_*.deb /root
dpkg --purge rukun-server rukun-tools
userdel rukun
echo '127.0.0.1 localhost' >/etc/hosts
mkdir -p -m 700 /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config
"""

# The same packages with a higher version and a changed configuration file.
NEWER = """
for package in rukun-server rukun-tools; do
    dpkg-deb -R ${package}_*.deb unpacked
    sed -i 's/^Version: .*/&+1/' unpacked/DEBIAN/control
    if [ $package = rukun-server ]; then echo '; newer' >>unpacked/etc/rukun/rukund.conf; fi
    rm ${package}_*.deb
    dpkg-deb -b unpacked .
    rm -r unpacked
done
"""


class Cluster(Operator):
    def tool(self, *words, check=True):
        """The CLI on the admin machine."""
        command = self.machines[ADMIN].enter("bash", "-c", '. /root/exported; exec rukun "$@"',
                                             "rukun", *words)
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        assert not check or done.returncode == 0, done.stdout + done.stderr
        return done

    def info(self):
        return json.loads(self.tool("cluster", "info", "-o", "json").stdout)

    def voters(self):
        return sorted(node["name"] for node in self.info()["nodes"] if node["role"] == "voter")

    def service(self, name):
        output = self.run(name, "systemctl show rukund -p MainPID -p NRestarts -p ActiveState")
        return dict(line.split("=") for line in output.split())


@pytest.fixture(scope="module")
def machines(installed):
    """Running machines that have the package files in /root, but no Rukun."""
    folder = installed.path.parent / "machines"
    folder.mkdir()
    network, running = Network("10.0.0.254"), {}
    try:
        model = installed.copy(folder / "model")
        model.install("openssh-server", "openssl")
        model.run(PREPARE)
        for number, (name, address) in enumerate(ADDRESSES.items()):
            running[name] = Machine(network, model.copy(folder / name), number, address)
        yield running
    finally:
        for machine in running.values():
            machine.close()
        network.close()
        shutil.rmtree(folder)


@pytest.fixture(scope="module")
def cluster(machines):
    cluster = Cluster(machines)
    cluster.output = cluster.follow("install.md", "Set up a three-node cluster")
    cluster.tool("token", "create", "root2", "--role", "admin")
    return cluster


def test_install(cluster):
    assert cluster.output.endswith("lock acquired\n")
    assert cluster.voters() == FIRST_NODES
    assert cluster.service(ADMIN)["ActiveState"] == "inactive"
    for name in FIRST_NODES:
        assert cluster.service(name)["NRestarts"] == "0"
        cluster.run(name, "test -d /var/lib/rukun/wal")


def test_the_unit_is_hardened(cluster):
    """As systemd judges it: 0 is closed, 10 is open."""
    said = cluster.run("n1", "systemd-analyze security rukund.service --no-pager || true")
    exposure = re.search(r"Overall exposure level for rukund.service: ([\d.]+)", said)
    assert exposure and float(exposure.group(1)) < 2.5, said


def test_add_and_remove_a_node(cluster):
    cluster.tool("cache", "put", "earlier", "1")
    cluster.follow("membership.md", "Add a node")
    assert cluster.voters() == [*FIRST_NODES, "n4"]
    assert cluster.tool("--endpoints", "tls://10.0.0.4", "cache", "get", "earlier").stdout == "1\n"
    peers = {cluster.run(name, "grep ^peers /etc/rukun/rukund.conf") for name in cluster.voters()}
    assert len(peers) == 1

    cluster.follow("membership.md", "Remove a node")
    assert [node["name"] for node in cluster.info()["nodes"]] == FIRST_NODES
    assert "n4" not in cluster.run("n1", "cat /etc/rukun/rukund.conf")


def test_replace_a_node(cluster):
    def number():
        return [node["number"] for node in cluster.info()["nodes"] if node["name"] == "n2"]

    before = number()
    cluster.follow("membership.md", "Replace a node")
    cluster.run(ADMIN, "until rukun cluster info -o json | grep -Eq '\"reconciled\": ?true'; "
                       "do sleep 1; done")
    assert cluster.voters() == FIRST_NODES and number() != before


def test_schedule_backups(cluster):
    cluster.follow("backup-and-restore.md", "Schedule backups")
    assert cluster.run(ADMIN, "systemctl is-active rukun-backup.timer").strip() == "active"
    cluster.run(ADMIN, "rukun snapshot verify /var/lib/rukun-backup/rukun-*Z")
    assert "Last backup: " in cluster.tool("doctor").stdout


def test_back_up_and_restore(cluster):
    cluster.tool("queue", "publish", "saved", "1")
    token = cluster.tool("token", "create", "leaked", "--role", "app").stdout.strip()
    cluster.follow("backup-and-restore.md", "Save a backup")
    cluster.tool("queue", "publish", "saved", "2")
    cluster.tool("token", "revoke", "leaked")
    history = cluster.info()["history"]

    cluster.follow("backup-and-restore.md", "Restore a backup")
    assert cluster.info()["history"] != history and cluster.voters() == FIRST_NODES
    assert cluster.tool("queue", "run", "saved", "--limit", "1", "--", "cat").stdout.strip() == "1"
    assert cluster.tool("queue", "consume", "saved", check=False).returncode == 75
    # The page warns that a revoked token is valid again.
    cluster.run(ADMIN, f"RUKUN_TOKEN={token} rukun cache put restored 1")


def test_upgrade_under_load(cluster):
    cluster.tool("queue", "publish", "mail", "1")
    for name in FIRST_NODES:
        cluster.run(name, NEWER)
    before = {name: cluster.service(name) for name in FIRST_NODES}
    with pods.Counting(cluster) as counting:
        cluster.follow("upgrades.md", "Rolling upgrade")
    assert not counting.failures and counting.count > 10
    for name in FIRST_NODES:
        after = cluster.service(name)
        assert after["MainPID"] != before[name]["MainPID"] and after["NRestarts"] == "0", name
        log = cluster.run(name, "journalctl -u rukund -o cat")
        assert "Failed with result" not in log and "SIGKILL" not in log, log[-2000:]
    assert cluster.tool("queue", "run", "mail", "--limit", "1", "--", "cat").stdout.strip() == "1"

    cluster.run("n3", "dpkg -r rukun-server")
    assert "rukund" not in cluster.run("n3", "cat /proc/[0-9]*/comm || true")
    assert cluster.tool("cache", "get", "counted").stdout.strip() == str(counting.count)
