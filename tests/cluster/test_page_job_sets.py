"""Job sets in the web UI."""

import pytest
import test_page_jobs
from harness.browser import CHROMIUM
from harness.rukun_cluster import wait_until
from test_consumers import ok
from test_page_jobs import MARKUP, fact, shows

pytestmark = [pytest.mark.full, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

cluster, node = test_page_jobs.cluster, test_page_jobs.node
browser, open_page = test_page_jobs.browser, test_page_jobs.open_page


def start_import(node, topic, name):
    """Leaves one job done, one failed and two pending."""
    ok(node, "jobset.open", topic=topic, name=name)
    ok(node, "queue.publish", topic=topic, jobset=name, jobset_offset=0,
       messages=[{"data": part} for part in range(4)])
    ok(node, "jobset.seal", topic=topic, name=name)
    first, second = ok(node, "queue.consume", topic=topic, max=2)["messages"]
    ok(node, "queue.ack", id=first["id"])
    ok(node, "queue.nack", id=second["id"], dead=True, reason=f"bad row {MARKUP}")
    return second["message_id"]


@pytest.mark.parametrize("dead_topic", ["", "failed"])
def test_failed_jobs_are_shown_and_redriven(node, open_page, dead_topic):
    topic, name = f"import/{dead_topic}-parts", f"a/b?{MARKUP}"
    ok(node, "queue.configure", topic=topic, dead_topic=dead_topic)
    failed = start_import(node, topic, name)
    page = open_page(f"jobsets?search={topic}")
    shows(page, "table[aria-label='Job sets']", name, "running", "50%", "2 of 4 ended")
    assert page.run("document.querySelector('progress').value") == 0.5
    page.click(name)
    shows(page, "[aria-label='Failed jobs']", failed, f"bad row {MARKUP}")
    assert [fact(page, label) for label in ("Pending", "Done", "Failed")] == ["2", "1", "1"]
    page.size(390, 800)
    assert page.run("document.documentElement.scrollWidth <= 390")
    page.click("Redrive failed jobs")
    shows(page, "#notes", "Requeued 1 of 1 failed job.")
    shows(page, "main", "No job has failed.", "1 of 4 ended")


def test_a_set_is_cancelled_after_a_confirmation(node, open_page):
    start_import(node, "export", "march")
    page = open_page("jobsets/export/march")
    page.click("Cancel set")
    shows(page, "dialog", "2 pending jobs")
    assert ok(node, "jobset.info", topic="export", name="march")["state"] == "running"
    page.click("Remove the pending jobs")
    shows(page, "h1", "cancelled")
    wait_until(lambda: ok(node, "jobset.info", topic="export", name="march")["removed"] == 2)
    assert "Redrive" not in page.text()
