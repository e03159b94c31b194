"""A handler that ignores its timeout is written off after 30 s."""

import pytest
from harness.conformance.sdk import LONG_MS

pytestmark = [pytest.mark.needs("handler_timeout"), pytest.mark.nightly]
WRITE_OFF_SECONDS = 30


def test_a_write_off_frees_the_job_and_can_end_the_run(sdk):
    """The two workers wait at the same time, in a process that keeps their hung handlers."""
    process = sdk.spawn()
    process.patience += WRITE_OFF_SECONDS

    def hang(name, retry_ms, **options):
        topic = sdk.topic(name, deliveries_max=2, retry_ms=retry_ms, retry_max_ms=retry_ms)
        sdk.admin("queue.publish", topic=topic, data=1)
        worker = sdk.connect(process=process).start(
            "queue.run", topic=topic, concurrency=1, timeout_ms=20, deaf=True, **options)
        worker.event()
        return worker

    patient, limited = hang("patient", 1), hang("limited", LONG_MS, hung_handlers_max=1)
    assert "too many handlers are hung" in limited.error().message
    assert patient.event()["failures"] == 1
    assert f"{sdk.name('patient')}: writing off the handler" in process.read_log()
    patient.control("stop")
    patient.result()
