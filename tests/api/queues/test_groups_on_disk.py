"""The listing of blocked groups beside a backlog on disk."""

import pytest

from harness.rukun_cluster import wait_until

READS = "rukun_backlog_page_reads_total"


@pytest.mark.embedded("Redis keeps messages in its memory")
def test_no_debounced_job_is_read(fresh):
    node = fresh(size=1, flags=["--memory-bytes", "64MiB", "--groups", "1"]).wait_ready()["n1"]
    with node.connect() as rpc:
        rpc.call("queue.publish", topic="t", messages=[{"data": 0, "group": "g"}] * 2)
        rpc.call("queue.consume", topic="t", visibility_ms=600_000)
        for number in range(240):
            rpc.call("queue.publish", topic="t", data="x" * 100_000, delay_ms=600_000,
                     unique={"key": f"doc{number}", "replace": True})
        wait_until(lambda: rpc.call("queue.find", prefix="t")["topics"][0]["disk_messages"] > 100,
                   what="jobs on disk")
        before = node.metric(READS)
        page = rpc.call("queue.groups", topic="t")
        assert [line["group"] for line in page["groups"]] == ["g"] and "after" not in page
        assert node.metric(READS) == before
        page = {}
        while "after" in (page := rpc.call("queue.peek", topic="t", search="absent",
                                           **{"after": page["after"]} if page else {})):
            pass
        assert node.metric(READS) > before, "the jobs were not only on disk"
