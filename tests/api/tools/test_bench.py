"""The benchmarks run and count something; how fast anything is, is asked by hand alone."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest
from harness.paths import script_environment
from harness.rukun_cluster import BUILD, ROOT

pytestmark = [pytest.mark.full, pytest.mark.embedded("the benchmarks choose their engines")]


def bench(name: str, *options: str) -> str:
    done = subprocess.run([ROOT / "tests" / "bench" / name, *options], capture_output=True,
                          text=True, timeout=120, check=False, env=script_environment())
    assert done.returncode == 0, done.stderr[-3000:]
    return done.stdout


def test_profile_names_the_threads() -> None:
    text = bench("profile", "--works", "lock", "--seconds", "0.3", "--workers", "4", "--top", "0")
    assert re.search(r"^lock, this build +[1-9][0-9.]* us", text, re.MULTILINE), text
    assert re.search(r"leader +loop +[0-9.]+ us", text), text


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed")
def test_instructions_are_counted_by_directory() -> None:
    text = bench("instructions", "--works", "lock", "--seconds", "0.3")
    assert re.search(r"^  core/api +[1-9][0-9]+ ", text, re.MULTILINE), text
    assert re.search(r"^  core/state +[1-9][0-9]+ +[1-9]\.[0-9]+$", text, re.MULTILINE), text


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed")
def test_instructions_are_compared_with_redis() -> None:
    text = bench("cost", "--rounds", "1")
    assert len(re.findall(r"^\| \w+( \| [1-9][0-9,]+){2} \|", text, re.MULTILINE)) == 5, text


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed")
def test_a_typed_job_is_compared_with_an_untyped_one() -> None:
    text = bench("applications", "--jobs", "10", "--cases", "untyped,dataclass")
    assert re.search(r"\| dataclass \| [1-9][0-9,]+ \| [0-9.]+ of untyped", text), text


@pytest.mark.slow
def test_interfaces_are_compared_with_their_alternatives() -> None:
    text = bench("interfaces", "--rounds", "1")
    assert len(re.findall(r"^\| `\w+` .* ms \| \*\*[0-9.]+\*\*", text, re.MULTILINE)) == 8, text


def test_rivals_compare_what_is_installed(tmp_path: pathlib.Path) -> None:
    assert (BUILD / "tests" / "bench" / "rival" / "bench_rival").exists()
    text = bench("rivals", "--works", "queue", "--systems", "three,secure,redis,wait",
                 "--rounds", "1", "--seconds", "1", "--warm", "0",
                 "--results", str(tmp_path / "results.json"))
    assert "| **Queues** | Rukun, 3 nodes | " in text, text
    for system in ("Rukun, 3 nodes, TLS and tokens", "Redis, 1 server", "Redis, 2 replicas, WAIT"):
        assert re.search(rf"\| {system} \| [1-9].* \([0-9.]+ to [0-9.]+\) \|", text), text


def test_rivals_skip_a_system_that_fails(tmp_path: pathlib.Path) -> None:
    """Without a working openssl, the cluster with TLS gets no certificates."""
    (tmp_path / "openssl").write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / "openssl").chmod(0o755)
    environment = script_environment()
    done = subprocess.run(
        [ROOT / "tests" / "bench" / "rivals", "--works", "lock", "--systems", "secure,redis",
         "--rounds", "2", "--seconds", "0.3", "--warm", "0", "--results", tmp_path / "saved.json"],
        capture_output=True, text=True, timeout=120, check=False,
        env=environment | {"PATH": f"{tmp_path}:{environment['PATH']}"})
    saved = json.loads((tmp_path / "saved.json").read_text())
    assert done.returncode == 1 and "TLS and tokens" in saved["failures"][0], done.stderr
    assert [(row["system"], len(row["rounds"])) for row in saved["rows"]] == [
        ("Redis, 1 server", 2)]


def test_fanout_compares_with_publishing() -> None:
    text = bench("fanout", "--rounds", "1", "--copies", "2000", "--pause", "0")
    assert re.search(r"^messages per second( +[0-9.]+){3}$", text, re.MULTILINE), text


@pytest.mark.full
def test_near_counts_hits_and_changes() -> None:
    text = bench("near", "--clients", "2", "--changes", "3")
    assert re.search(r"^\| Rukun, near cache, C \| [1-9]", text, re.MULTILINE), text
    assert re.search(r"dropped its copy: median [0-9.]+ ms", text), text


def test_growth_has_each_kind_at_each_size() -> None:
    text = bench("growth", "--sizes", "100,1000", "--calls", "500")
    assert len(re.findall(r"^\| \w+ \|( [0-9.]+ us \|){2}$", text, re.MULTILINE)) == 4, text


def test_isolation_compares_two_clusters() -> None:
    text = bench("isolation", "--rounds", "1", "--seconds", "1", "--depth", "40", "--workers", "1")
    for title in r"Mean lock time \(ms\)", "Bulk publishes per second":
        assert re.search(rf"^\| {title} \|( [0-9.,]+ \(.*?\) \|){{3}}$", text, re.MULTILINE), text


def test_tenants_has_a_row_for_each_count() -> None:
    text = bench("tenants", "--tenants", "0,500", "--backlog", "1000", "--messages", "500",
                 "--rounds", "1")
    assert len(re.findall(r"^\| \d+ \|( [0-9.]+ us \|){2}$", text, re.MULTILINE)) == 2, text


@pytest.mark.slow
def test_backlog_compares_disk_with_memory() -> None:
    text = bench("backlog", "--messages", "60000", "--memory-messages", "20000", "--memory-bytes",
                 "64MiB", "--rabbitmq-messages", "0", "--small-messages", "0", "--rounds", "1")
    assert len(re.findall(r"\| [0-9.]+ \([0-9.]+ to [0-9.]+\) \|$", text, re.MULTILINE)) == 8, text
