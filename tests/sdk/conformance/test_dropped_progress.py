"""A worker logs the progress reports that it drops."""

import pytest
from harness.conformance.proxy import Reject
from harness.conformance.sdk import Job, Sdk


@pytest.mark.needs("worker")
def test_it_warns_once(sdk: Sdk) -> None:
    proxy, topic, process = sdk.proxy(), sdk.topic(), sdk.spawn()
    proxy.script("queue.progress", Reject("full", times=float("inf")))
    sdk.admin("queue.publish", topic=topic, data=1)
    worker = sdk.connect(proxy, process).start("queue.run", topic=topic, concurrency=1)
    job = Job(process, worker.event())
    for percent in 10, 20:
        job.do("job.progress", value=percent)
    worker.control("resume", job=job.id)
    sdk.wait_for_stats(topic, acked=1)
    worker.control("stop")
    worker.result()
    assert process.read_log().count("dropping the progress reports") == 1
