"""The part "Three machines" of install.md, on three that systemd runs: from the package to
the cluster, and an upgrade under load."""

import os
import re
import shutil

import pods
import pytest
from roots import ROOT, Machine, Network

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.getuid() != 0, reason="needs root")]

ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}
READY = "curl -sfk https://127.0.0.1:7400/readyz"


class Office:
    """A machine that is none of the nodes: it has the authority, and somebody's programs."""

    def __init__(self, root, network):
        self.root, self.network = root, network
        for name, address in ADDRESSES.items():
            root.run(f"cd && rukun certs node {name} {address}")
        self.certs = root.path / "root/certs"
        (self.certs / "admin.token").write_text("root." + "s" * 40)

    def tool(self, *words, check=True):
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "RUKUN_CA": "/root/certs/ca.pem",
                       "RUKUN_TOKEN": (self.certs / "admin.token").read_text()}
        return pods.run(*pods.within(self.network.process, "chroot", self.root.path, "rukun",
                                     "--endpoints", ",".join(ADDRESSES.values()), *words),
                        check=check, env=environment)


def settle(root, office, name):
    """Adds what the page says to the file of the package, and the files that it names."""
    page = (ROOT / "docs/operations/install.md").read_text()
    settings = re.search(r"```\n(name = n1\n.*?)```", page, re.DOTALL).group(1)
    etc = root.path / "etc/rukun"
    with open(etc / "rukund.conf", "a") as file:
        file.write(re.sub(r"(?m)^(name = |tls-.*/)n1", rf"\g<1>{name}", settings))
    for file in (f"{name}.pem", f"{name}.key", "ca.pem", "admin.token"):
        shutil.copy(office.certs / file, etc)
    root.run("chown rukun /etc/rukun/*.* && chmod 600 /etc/rukun/*.key /etc/rukun/admin.token")


def newer(root):
    """The server's package once more, with a higher version; systemd empties /tmp."""
    root.run("""cd /root
        rm -rf newer
        dpkg-deb -R /tmp/rukun-server_*.deb newer
        sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
        dpkg-deb -b newer newer.deb""")


@pytest.fixture(scope="module")
def machines(installed):
    """Three of them, with a cluster, and the office."""
    folder = installed.path.parent
    newer(installed)
    network, running = Network("10.0.0.254"), {}
    office = Office(installed.copy(folder / "office"), network)
    try:
        for number, (name, address) in enumerate(ADDRESSES.items()):
            root = installed.copy(folder / name)
            settle(root, office, name)
            running[name] = Machine(network, root, number, address)
        yield running, office
    finally:
        for machine in running.values():
            machine.close()
        network.close()
        for name in (*running, "office"):
            shutil.rmtree(folder / name)


def state(machine):
    said = machine.run("systemctl show rukund -p MainPID -p NRestarts -p ActiveState")
    return dict(line.split("=") for line in said.split())


def test_from_the_package_to_an_upgrade(machines):
    nodes, office = machines
    for machine in nodes.values():
        assert state(machine)["ActiveState"] == "inactive"  # it knew no peers
        machine.run("systemctl enable --now rukund")
    for machine in nodes.values():
        machine.wait(READY)
    assert office.tool("cluster", "info").stdout.count(" voter") == 3
    office.tool("queue", "publish", "mail", "1")
    assert office.tool("lock", "run", "night", "--", "echo", "held").stdout == "held\n"

    with pods.Counting(office) as counting:
        for name, machine in nodes.items():
            before = state(machine)
            machine.run("dpkg -i /root/newer.deb")
            machine.wait(READY)
            after = state(machine)
            assert after["MainPID"] != before["MainPID"] and after["NRestarts"] == "0", name
            log = machine.run("journalctl -u rukund -o cat")
            assert "Failed with result" not in log and "SIGKILL" not in log, log[-2000:]
    assert not counting.failures and counting.count > 10
    assert office.tool("queue", "run", "mail", "--limit", "1", "--", "cat").stdout.strip() == "1"

    nodes["n3"].run("dpkg -r rukun-server")
    assert "rukund" not in nodes["n3"].run("cat /proc/[0-9]*/comm")
    assert office.tool("cache", "get", "counted").stdout.strip() == str(counting.count)


def test_the_unit_is_hardened(machines):
    """As systemd judges it: 0 is closed, 10 is open."""
    nodes, _ = machines
    said = nodes["n1"].run("systemd-analyze security rukund.service --no-pager", check=False)
    exposure = re.search(r"Overall exposure level for rukund.service: ([\d.]+)", said)
    assert exposure and float(exposure.group(1)) < 2.5, said
