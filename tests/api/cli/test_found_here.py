"""A client that is told no address finds the cluster of this machine, however it was started."""

import os
import subprocess

import pytest
from harness.rukun_cluster import BUILD

# In a network of its own: whatever else listens on this machine is not there.
NODES = """
set -e
ip link set lo up
unset RUKUN_ENDPOINTS
node() {
    rukund --name "$1" --data "$PWD/$1" --http "127.0.0.1:74$2" --rpc "127.0.0.1:75$2" \\
        --peer "127.0.0.1:76$2" >"$1.log" 2>&1 &
    until curl -fso /dev/null "http://127.0.0.1:74$2/readyz"; do sleep 0.05; done
}
ask() { rukun cluster info -o json | grep -o '"name": *"[a-z]*"'; }
"""


def run(folder, script):
    path = f"{BUILD}/clients/cli:{BUILD}/server/rukund:{os.environ['PATH']}"
    done = subprocess.run(
        ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child",
         "bash", "-c", NODES + script],
        cwd=folder, env=dict(os.environ, PATH=path), text=True, capture_output=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout.replace(" ", "").split()


@pytest.mark.parametrize("ports", ["00", "01", "03"])
def test_a_node_where_the_ways_to_start_put_it(tmp_path, ports):
    assert run(tmp_path, f"node here {ports}; ask") == ['"name":"here"']


def test_never_two_clusters_at_once(tmp_path):
    """The package's node and one of `./dev up`: the same one answers each time."""
    said = run(tmp_path, "node tried 01; node installed 00; for i in 1 2 3 4 5; do ask; done")
    assert said == ['"name":"installed"'] * 5


def test_an_error_mentions_an_empty_variable(tmp_path):
    ask = "rukun cluster info 2>&1 | grep -c 'RUKUN_ENDPOINTS is empty' || true"
    assert run(tmp_path, f"{ask}; export RUKUN_ENDPOINTS=; {ask}") == ["0", "1"]
