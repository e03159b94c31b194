"""What install.md says, each in a bare root that has nothing else of Rukun: from the package
to a lock, a message and a cache entry on three nodes."""

import shutil

import pytest
from roots import JOBS

pytestmark = pytest.mark.slow

# In a network of its own, so ports are free and nobody else hears of it.
NODES = """
ip link set lo up
peers=n1=127.0.0.1:7601,n2=127.0.0.1:7602,n3=127.0.0.1:7603
for i in 1 2 3; do
    install -d -o rukun /tmp/n$i
    setpriv --reuid=rukun --clear-groups rukund --config /etc/rukun/rukund.conf \\
        --name n$i --data /tmp/n$i --peers $peers \\
        --http 127.0.0.1:740$i --rpc 127.0.0.1:750$i --peer 127.0.0.1:760$i &
done
"""


def test_the_first_command_of_the_readme(checkout):
    """On a machine that has nothing, it ends with a real lock, queue and cache call."""
    assert "fence" in checkout.said and checkout.said.count(" ready ") == 3, checkout.said


def test_lintian_is_content(bare, packages):
    root = bare.copy(bare.path.parent / "lintian")
    root.install("lintian")
    for path in packages.glob("*.deb"):
        shutil.copy(path, root.path / "tmp")
    said = root.run("lintian --allow-root --fail-on error,warning /tmp/*.deb")
    assert not [line for line in said.splitlines() if line[:2] in ("E:", "W:")]


def test_debian_packages(installed):
    shutil.copytree(JOBS, installed.path / "tmp/jobs")
    installed.install("gcc", "libc6-dev", "pkg-config")
    said = installed.run(NODES + """cd /tmp/jobs
        python3 job.py
        lua5.4 job.lua
        cc job.c $(pkg-config --cflags --libs rukun) && ./a.out
        ./job.sh""")
    assert [line for line in said.splitlines() if line.endswith(" done")] == \
        ["python done", "lua done", "c done", "tool done"]
