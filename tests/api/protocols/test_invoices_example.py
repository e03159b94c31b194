"""docs/examples/invoices, also under sanitizers."""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness.rukun_cluster import BUILD, ROOT, Cluster, wait_until

EXAMPLE = ROOT / "docs/examples/invoices"
COMMANDS: dict[str, list[str | pathlib.Path]] = {
    "c": [BUILD / "tests/sdk/client/example_invoices"], "lua": ["lua5.4", EXAMPLE / "invoices.lua"]}
LANGUAGES = [pytest.param("c", marks=pytest.mark.sanitize), "lua"]
TOTAL = "march: total 300000\n"


@contextlib.contextmanager
def service(language: str, cluster: Cluster, log: pathlib.Path) -> Iterator[None]:
    """Ends with SIGTERM, after which the process must exit cleanly."""
    lua = BUILD / "bindings/lua"
    environment = os.environ | {
        "RUKUN_ENDPOINTS": ",".join(node.rpc for node in cluster),
        "LUA_PATH": f"{lua}/?.lua;{lua}/?/init.lua", "LUA_CPATH": f"{lua}/?.so"}
    with log.open("a") as output, subprocess.Popen(
            [*COMMANDS[language], "march"], env=environment, stderr=output) as process:
        try:
            yield
            process.terminate()
            assert process.wait(60) == 0, log.read_text()
        finally:
            process.kill()


def done_count(cluster: Cluster) -> int:
    with cluster.leader(0).connect() as rpc:
        return sum(line["done"] for line in rpc.call("jobset.list", topic="rows")["jobsets"])


@pytest.mark.parametrize("name, lines_max", [("invoices.c", 90), ("invoices.lua", 35)])
def test_it_stays_short(name: str, lines_max: int) -> None:
    assert len((EXAMPLE / name).read_text().splitlines()) <= lines_max


@pytest.mark.parametrize("language", LANGUAGES)
def test_it_prints_the_total(fresh: Callable[..., Cluster], tmp_path: pathlib.Path,
                             language: str) -> None:
    log = tmp_path / "log"
    with service(language, fresh(size=1).wait_ready(), log):
        wait_until(log.read_text, 300)
    assert log.read_text() == TOTAL


@pytest.mark.nightly
@pytest.mark.parametrize("language", LANGUAGES)
def test_a_deploy_and_a_leader_kill(fresh: Callable[..., Cluster], tmp_path: pathlib.Path,
                                    language: str) -> None:
    cluster, log = fresh(flags=["--groups", "1"]).wait_ready(), tmp_path / "log"

    def call(operation: str, **fields: object) -> Any:
        with cluster.leader(1).connect() as rpc:
            return rpc.call(operation, **fields)

    with service(language, cluster, log):
        # The set cannot complete while the test holds one of its rows.
        held = call("queue.consume", topic="rows", wait_ms=30_000, visibility_ms=600_000)
        wait_until(lambda: done_count(cluster) > 0)
    before = done_count(cluster)
    with service(language, cluster, log):
        wait_until(lambda: done_count(cluster) > min(before, 998))
        cluster.leader(1).kill()
        call("queue.return", id=held["id"])
        wait_until(lambda: TOTAL in log.read_text(), 90)
    assert log.read_text() == TOTAL
    assert call("queue.stats", topic="rows")["failed"] == 0
