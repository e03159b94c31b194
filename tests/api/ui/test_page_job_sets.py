"""Job sets in the web UI."""

import pytest
from api.ui import test_page_jobs
from harness.browser import CHROMIUM
from harness.rukun_cluster import wait_until
from api.queues.test_consumers import ok
from api.ui.test_page_jobs import MARKUP, fact, shows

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
    assert "%" not in fact(page, "Progress")


def test_unfinished_sets_come_first_and_a_search_finds_a_name(node, open_page):
    for number in range(40):
        for verb in "open", "seal":
            ok(node, f"jobset.{verb}", topic="videos", name=f"clip-{number:02}")
    start_import(node, "videos", "clip-99")
    ok(node, "jobset.open", topic="videos", name="clip-98")
    page = open_page("jobsets?search=clip-")
    shows(page, "table[aria-label='Job sets']", "clip-00", "Not sealed")
    names = "[...document.querySelectorAll('tbody td:first-child a')].map(a => a.textContent)"
    first = page.run(names)
    assert first[:3] == ["clip-99", "clip-98", "clip-00"]
    page.click("Next ›")
    shows(page, "table[aria-label='Job sets']", "clip-39")
    assert first[2:] + page.run(names) == [f"clip-{number:02}" for number in range(40)]


@pytest.mark.parametrize("dead_topic", ["", "rejected"])
def test_an_edited_job_stays_in_its_set(node, open_page, dead_topic):
    key = {"topic": f"rows-{dead_topic}", "name": "orders"}
    ok(node, "queue.configure", topic=key["topic"], dead_topic=dead_topic)
    ok(node, "jobset.open", **key, on_success={"topic": "imported", "data": 1})
    bad, pending = ok(node, "queue.publish", topic=key["topic"], jobset="orders",
                      messages=[{"data": "month 13"}, {"data": "month 1"}])["ids"]
    ok(node, "queue.nack", id=ok(node, "queue.consume", topic=key["topic"])["id"], dead=True,
       reason="Traceback:\n  line 2")
    page = open_page(f"jobsets/{key['topic']}/orders")
    shows(page, "[aria-label='Pending jobs']", pending)
    shows(page, "[aria-label='Next steps']", "on_success", "Not published yet", "imported")
    assert page.run("document.querySelector('td pre').textContent") == "Traceback:\n  line 2"
    page.click(bad)
    if dead_topic:
        page.click("Find its dead letter in rejected")
        page.click('"month 13"')
    shows(page, ".message", "month 13")
    assert fact(page, "Job set") == "orders"
    page.click("Edit payload")
    shows(page, "dialog", "keeps its ID")
    page.run("""document.querySelector('dialog textarea').value = '"month 12"'""")
    page.click("Save")
    wait_until(lambda: ok(node, "jobset.info", **key)["pending"] == 2)
    [job] = ok(node, "queue.peek", topic=key["topic"], id=bad)["messages"]
    assert (job["message"], job["jobset"]) == ("month 12", "orders")


def test_an_edited_retry_stays_in_its_set(node, open_page):
    key = {"topic": "retried-rows", "name": "orders"}
    ok(node, "jobset.open", **key)
    bad = ok(node, "queue.publish", topic=key["topic"], jobset="orders", data="month 13")["id"]
    ok(node, "jobset.seal", **key)
    ok(node, "queue.nack", id=ok(node, "queue.consume", topic=key["topic"])["id"], delay_ms=600_000)
    page = open_page(f"jobsets/{key['topic']}/orders")
    page.click(bad)
    page.click("Edit payload")
    shows(page, "dialog", "keeps its ID")
    page.run("""document.querySelector('dialog textarea').value = '"month 12"'""")
    page.click("Save")
    job = ok(node, "queue.consume", topic=key["topic"], wait_ms=30_000)
    assert (job["message_id"], job["message"], job["jobset"]) == (bad, "month 12", "orders")
    assert ok(node, "jobset.info", **key)["state"] == "running"


def test_a_waiting_parent_leads_to_its_set(node, open_page):
    name = f"march {MARKUP}"
    failed = start_import(node, "report-rows", name)
    parent = ok(node, "queue.publish", topic="reports", data="March")["id"]
    ok(node, "queue.wait_for", id=ok(node, "queue.consume", topic="reports")["id"],
       to="report-rows", jobset=name, delay_ms=600_000)
    page = open_page("topics/reports")
    shows(page, "table[aria-label='Messages']", "waiting", name, "2 of 4 ended", "1 failed job")
    page.size(390, 800)
    assert page.run("document.documentElement.scrollWidth <= 390")
    page.size(1280, 800)

    page = open_page(f"jobs/{parent}")
    shows(page, ".message", "waiting", "2 of 4 ended")
    assert fact(page, "Waiting for") == f"{name} in report-rows"
    page.click(name)
    page.click(failed)
    page.click("Edit payload")
    page.type("12", into="Payload (JSON)")
    page.click("Save")
    shows(page, "#notes", "Message edited.")
    page.click(name)
    page.click("Cancel set")
    page.click("Remove the pending jobs")
    wait_until(lambda: ok(node, "queue.job", id=parent)["state"] == "ready")
    assert fact(open_page(f"jobs/{parent}"), "Waited for") == f"{name} in report-rows"


def test_a_replaced_job_leads_to_its_successor(node, open_page):
    def publish(text):
        return ok(node, "queue.publish", topic="documents", data=text,
                  unique={"key": "doc", "replace": True})["id"]

    ok(node, "queue.configure", topic="documents", keep_ms=600_000)
    first = publish("first text")
    ok(node, "queue.nack", id=ok(node, "queue.consume", topic="documents")["id"], delay_ms=600_000)
    second = publish("last text")
    page = open_page(f"jobs/{first}")
    assert fact(page, "Replaced by") == second
    page.click(second)
    shows(page, ".message", "last text")
