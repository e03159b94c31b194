"""docs/examples/gateway in both event loops, with AddressSanitizer."""

import os
import subprocess

import pytest
from harness.rukun_cluster import BUILD, ROOT, SLOW, wait_until

EXAMPLE = ROOT / "docs/examples/gateway"


@pytest.fixture(scope="module", params=["event", "uv"])
def gateway(request, tmp_path_factory):
    program, library = tmp_path_factory.mktemp("gateway") / "gateway", BUILD / "clients/c"
    subprocess.run(["gcc", "-Wall", "-Wextra", "-Werror", "-fsanitize=address", "-o", program,
                    EXAMPLE / "gateway.c", EXAMPLE / f"lib{request.param}.c",
                    f"-I{ROOT}/clients/c/include", f"-L{library}", f"-Wl,-rpath,{library}",
                    "-lrukun", f"-l{request.param}"], check=True)
    processes = []

    def start(cluster, count):
        endpoints = ",".join(node.rpc for node in cluster)
        processes.append(subprocess.Popen(
            [program, str(count)], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env=os.environ | {"RUKUN_ENDPOINTS": endpoints}))
        return processes[-1]
    yield start
    for process in processes:
        process.kill()
        process.communicate()


def call(cluster, operation, **fields):
    with cluster.leader(0).connect() as rpc:
        return rpc.call(operation, **fields)


def await_lock(cluster):
    wait_until(lambda: call(cluster, "lock.info", resource="device-7")["holders"])


def check_readings(cluster, process, count):
    assert process.communicate(timeout=120 * SLOW) == (f"stored {count} readings\n", "")
    assert process.returncode == 0
    page = call(cluster, "queue.peek", topic="readings", limit=1000)
    assert [item["message"] for item in page["messages"]] == list(range(count))


def test_it_stores_its_readings_in_order(fresh, gateway):
    cluster = fresh(size=1).wait_ready()
    check_readings(cluster, gateway(cluster, 200), 200)


def test_it_stops_when_it_loses_its_lock(fresh, gateway):
    cluster = fresh(size=1).wait_ready()
    process = gateway(cluster, 10**9)
    await_lock(cluster)
    call(cluster, "lock.break", resource="device-7")
    assert process.communicate(timeout=120 * SLOW)[1].startswith("lost: lock device-7 ")
    assert process.returncode == 1


@pytest.mark.nightly
def test_the_order_survives_a_leader_kill(fresh, gateway):
    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    victim = cluster.leader(1)
    process = gateway(cluster, 1000)
    await_lock(cluster)
    victim.kill()
    assert process.poll() is None
    check_readings(cluster, process, 1000)
