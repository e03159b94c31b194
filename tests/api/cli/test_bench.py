"""rukun bench: figures of the user's own cluster, and nothing left behind."""

import json


def test_bench(shell):
    done = shell.run("rukun", "bench", "--duration", "30ms", "--concurrency", "3", "-o", "json")
    assert (done.returncode, done.stderr) == (0, "")
    found = json.loads(done.stdout)
    assert found["durability"].startswith("fsync")
    results = [(line["what"], line["callers"]) for line in found["results"]]
    assert len(results) == len(set(results)) == 10 and {number for _, number in results} == {1, 3}
    for line in found["results"]:
        assert line["per_s"] > 0 and 0 < line["p50_ms"] <= line["p99_ms"]
    left = shell.run("rukun", "queue", "list", "--prefix", "rukun-bench", "-o", "json")
    assert json.loads(left.stdout)["topics"] == []


def test_the_shortest_run_has_figures(shell):
    done = shell.run("rukun", "bench", "--duration", "1ms", "--concurrency", "3", "-o", "json")
    assert all(line["per_s"] > 0 for line in json.loads(done.stdout)["results"])


def test_refusals(shell):
    assert shell.run("rukun", "bench", "--concurrency", "0").returncode == 64
    assert shell.run("rukun", "bench", "--concurrency", "1000").returncode == 64
