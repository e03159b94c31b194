"""A set stores a hash with each job that has one, and lists them after the seal."""

from typing import Any

import pytest
from api.sets import test_job_sets
from api.sets.test_job_sets import JobSet
from harness.rukun_cluster import Rpc

rpc = test_job_sets.rpc


def hashes_of(*numbers: int) -> list[str]:
    return [f"{number * 0x9e3779b97f4a7c15 % 2 ** 64:016x}" for number in numbers]


def test_hashes_span_pages_and_omit_jobs_without_one(rpc: Rpc) -> None:
    jobs, expected = JobSet(rpc), []
    jobs.call("open")
    for first in range(1, 5000, 700):
        numbers = range(first, first + 700)
        jobs.add("no hash", "none either")
        jobs.add(*numbers, jobset_hashes=hashes_of(*numbers))
        expected += hashes_of(*numbers)
    jobs.call("seal")
    page = jobs.call("hashes")
    rest = jobs.call("hashes", after=page["after"])
    assert page["hashes"] + rest["hashes"] == expected
    assert "after" not in rest


def test_a_duplicate_adds_no_hash(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    jobs.call("open")
    jobs.add(1, 2, 3, jobset_keys=list("aab"), jobset_hashes=hashes_of(1, 2, 3))
    jobs.add(4, 5, jobset_keys=list("bc"), jobset_hashes=hashes_of(4, 5))
    assert jobs.call("hashes")["hashes"] == hashes_of(1, 3, 5)


@pytest.mark.parametrize("hashes", [["0" * 16], ["a" * 15], ["A" * 16], hashes_of(1, 2)], ids=str)
def test_invalid_hashes_add_no_job(rpc: Rpc, hashes: Any) -> None:
    jobs = JobSet(rpc)
    jobs.call("open")
    assert test_job_sets.error(jobs.add, 1, jobset_hashes=hashes) == ("invalid", "jobset_hashes")
    assert jobs.call("info")["total"] == 0
