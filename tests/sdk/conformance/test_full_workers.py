"""Each SDK's worker starts in a full cluster, and drains it."""

from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.proxy import Reject
from harness.conformance.sdk import LONG_MS, Job, Sdk
from shortages import PARAMETERS, Shortage, Site, site_for
from test_worker_contract import stop

pytestmark = pytest.mark.needs("worker")
JOB_COUNT = 20


@pytest.mark.slow
@pytest.mark.parametrize("shortage", PARAMETERS, scope="class")
class TestDraining:
    @pytest.fixture(scope="class")
    def site(self, shortage: Shortage, certificates: Certificates) -> Iterator[Site]:
        with site_for(shortage, certificates) as made:
            yield made

    @pytest.fixture(scope="class")
    def deployment(self, site: Site) -> Deployment:
        return site.deployment

    def test_a_new_worker_drains(self, sdk: Sdk, site: Site, shortage: Shortage) -> None:
        topic = site.prefix + sdk.name("jobs")
        sdk.admin("queue.configure", topic=topic, keep_ms=LONG_MS, deliveries_max=1)
        sdk.admin("queue.publish", topic=topic, messages=[{"data": "x" * 2000}] * JOB_COUNT)
        sdk.together(lambda: shortage.fill(site, [site.prefix + "results"]))
        worker = sdk.connect().start("queue.run", topic=topic, concurrency=1)
        for _ in range(JOB_COUNT):
            job = Job(worker.process, worker.event())
            job.do("job.progress", value="x" * 4000)
            worker.control("resume", job=job.id)
        sdk.wait_for_stats(topic, acked=JOB_COUNT, failed=0)
        stop(worker)


def test_a_progress_report_that_does_not_fit_fails_no_job(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS, deliveries_max=1)
    proxy.script("queue.progress", Reject("full"))
    message = sdk.admin("queue.publish", topic=topic, data=1)["id"]
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1)
    job = Job(worker.process, worker.event())
    job.do("job.progress", value=10)
    assert "progress" not in sdk.admin("queue.job", id=message)
    job.do("job.progress", value=20)
    worker.control("resume", job=job.id)
    sdk.wait_for_stats(topic, acked=1, failed=0)
    assert sdk.admin("queue.job", id=message)["progress"] == 20
    stop(worker)
