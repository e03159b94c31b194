"""`rukun.testing`: in a project of somebody's own, with nothing of this one's tests."""

import os
import subprocess
import sys
import time

import rukun
from harness.paths import BUILD
from rukun.testing import Node

TESTS = """
def test_first(rukun_client):
    rukun_client.cache("c").put("a", 1)
    rukun_client.queue("t").publish(1)
    rukun_client.lock("kept", lease=60).acquire()

def test_second(rukun_client, rukun_node):
    assert rukun_client.cache("c").get("a") is None
    assert rukun_client.queue("t").take() == []
    rukun_client.lock("kept", wait=0).acquire()
    print("pid", rukun_node._process.pid)
"""


def is_there(pid):
    try:
        with open(f"/proc/{pid}/stat") as stat:
            return stat.read().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False


def test_each_test_finds_an_empty_node(tmp_path):
    (tmp_path / "conftest.py").write_text('pytest_plugins = ["rukun.testing"]\n')
    (tmp_path / "test_mine.py").write_text(TESTS)
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python")}
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-q", "-s", "-p",
                           "no:cacheprovider", tmp_path], capture_output=True, text=True,
                          env=environment, cwd=tmp_path, timeout=60)
    assert "2 passed" in done.stdout, done.stdout + done.stderr
    assert not is_there(int(done.stdout.split("pid ")[1].split()[0]))


def test_the_node_ends_with_a_process_that_is_killed():
    script = ("import rukun.testing, time\nnode = rukun.testing.Node()\n"
              "print(node._process.pid, flush=True)\ntime.sleep(60)")
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python")}
    process = subprocess.Popen([sys.executable, "-c", script], env=environment, text=True,
                               stdout=subprocess.PIPE)
    pid = int(process.stdout.readline())
    assert is_there(pid)
    process.kill()
    process.wait()
    until = time.monotonic() + 10
    while is_there(pid) and time.monotonic() < until:
        time.sleep(0.01)
    assert not is_there(pid)


def test_a_client_made_before_the_node_and_before_a_fork():
    """As a module makes it, whose server starts early and forks its workers."""
    with Node() as node:
        node._end()
        with rukun.Client(node.rpc, connect=False, deadline=10) as client:
            node.clean()
            lock = client.lock("parent").acquire()
            child = os.fork()
            if child == 0:
                status = 1
                try:
                    client.cache().put("child", os.getpid())
                    with client.lock("worker", wait=0):
                        status = 0
                finally:
                    client.close()
                    os._exit(status)
            assert os.waitpid(child, 0)[1] == 0
            assert client.cache().get("child") == child
            lock.check()
            lock.release()
        try:
            client.cache().get("child")
        except rukun.Closed:
            return
        raise AssertionError("a closed client opened again")


def test_the_settings_of_the_shell_are_ignored(tmp_path):
    """They are those of another cluster, with TLS and tokens."""
    (tmp_path / "conftest.py").write_text('pytest_plugins = ["rukun.testing"]\n')
    (tmp_path / "test_mine.py").write_text(TESTS + """
def test_own_client(rukun_node):
    import rukun
    with rukun.Client(rukun_node.rpc) as client:
        client.cache().put("a", 1)
""")
    missing = str(tmp_path / "missing")
    environment = os.environ | {
        "PYTHONPATH": str(BUILD / "bindings/python"), "RUKUN_TOKEN": "root." + "5" * 40,
        "RUKUND_ENGINE": "redis", "RUKUND_CONFIG": missing, "RUKUND_TLS_CERT": missing,
        "RUKUN_CA": missing, "RUKUN_CERT": missing, "RUKUN_KEY": missing}
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"],
                          capture_output=True, text=True, env=environment, cwd=tmp_path, timeout=90)
    assert "3 passed" in done.stdout, done.stdout + done.stderr


def test_a_node_needs_no_pytest_and_outlives_the_thread_that_started_it():
    script = """if True:
        import concurrent.futures, rukun.testing, sys
        with concurrent.futures.ThreadPoolExecutor() as pool:
            node = pool.submit(rukun.testing.Node).result()
        with node, node.client() as client:
            client.cache().put("a", 1)
        assert "pytest" not in sys.modules
    """
    subprocess.run([sys.executable, "-B", "-S", "-c", script], check=True, timeout=60,
                   env={"PYTHONPATH": str(BUILD / "bindings/python")})


def test_clean_resets_the_clients_of_its_node_and_no_others():
    with Node() as node, Node() as other, node.client() as eager, other.client() as stranger, \
            rukun.Client(node.rpc, connect=False) as lazy:
        held = stranger.lock("kept").acquire()
        for switches in range(3):
            for name, client in ("eager", eager), ("lazy", lazy):
                client.lock(name, wait=0).acquire().release()
                near = client.cache(name, near=True)
                assert (near.get("key"), client.connection.switches) == (None, switches)
                near.put("key", 1)
                assert near.get("key") == near.get("key") == 1
            node.clean()
        held.release()
        assert stranger.connection.switches == 0
