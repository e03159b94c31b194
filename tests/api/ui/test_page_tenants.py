"""Tenants, plans, pauses and blocked groups on a topic's page."""

import json
import urllib.parse

import pytest
from api.queues.test_consumers import ok
from api.ui import test_page_jobs
from api.ui.test_page_jobs import MARKUP, fill, shows, wait_closed
from harness.browser import CHROMIUM

pytestmark = [pytest.mark.full, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

cluster, node = test_page_jobs.cluster, test_page_jobs.node
browser, open_page = test_page_jobs.browser, test_page_jobs.open_page

HOUR_MS = 3_600_000
GROUPS, TENANTS = "[aria-label='Blocked groups']", "[aria-label=Tenants]"
CONTROLS, MESSAGES = "[aria-label='Plans and pauses']", "table[aria-label=Messages]"


def publish(node, topic, count, **fields):
    ok(node, "queue.publish", topic=topic, messages=[{"data": n, **fields} for n in range(count)])


def has_rows(page, table, count):
    page.wait(f"document.querySelectorAll({json.dumps(table + ' tbody tr')}).length === {count}")


def confirm(page, verb):
    page.click(verb, "dialog button")
    wait_closed(page)


def test_a_blocked_group_is_named_and_can_be_retried(node, open_page, tmp_path):
    ok(node, "queue.configure", topic="hooks", tenant_in_flight_max=4)
    publish(node, "hooks", 400, tenant="acme", group="endpoint-7")
    ok(node, "queue.nack", id=ok(node, "queue.consume", topic="hooks")["id"], delay_ms=HOUR_MS,
       reason="HTTP 503")
    page = open_page("topics/hooks")
    shows(page, "main", "The ordering group endpoint-7 is blocked.")
    shows(page, GROUPS, "endpoint-7", "acme", "Its first job is delayed", "HTTP 503", "400")
    for width in 390, 1280:
        page.size(width, 2400)
        assert page.run("document.documentElement.scrollWidth") <= width
        page.shoot(tmp_path / f"blocked-{width}.png")
    page.click("Retry now")
    page.wait(f"!document.querySelector({json.dumps(GROUPS)})")
    assert ok(node, "queue.consume", topic="hooks")["attempt"] == 2


def test_a_small_tenant_is_found_limited_paused_and_emptied(node, open_page, tmp_path):
    for number in range(12):
        publish(node, "shared", 3, tenant=f"large-{number}")
    publish(node, "shared", 2, tenant=MARKUP)
    page = open_page("topics/shared")
    shows(page, "#tenants", "Showing the largest 10 of 13")
    page.run("document.querySelector('#tenants input').focus()")
    page.type(MARKUP)
    page.click("Find")
    has_rows(page, TENANTS, 1)

    page.click("Plan …", f"{TENANTS} button")
    page.wait("document.querySelector('dialog select') !== null")
    page.run("document.querySelector('dialog select').value = 60000")
    fill(page, "Save", {"Deliveries": "30"})
    wait_closed(page)
    page.click("Pause …", f"{TENANTS} button")
    confirm(page, "Pause")
    shows(page, CONTROLS, MARKUP, "30 per minute", "paused")
    shows(page, "main", "1 tenant or group is paused.")
    assert ok(node, "queue.controls", topic="shared")["controls"] == [
        {"tenant": MARKUP, "rate_max": 30, "rate_period_ms": 60000, "paused": True}]
    page.size(1280, 2400)
    page.shoot(tmp_path / "tenant.png")

    page.click("Delete jobs …", f"{TENANTS} button")
    confirm(page, "Delete")
    shows(page, "#notes", "Deleted 2 messages.")
    assert ok(node, "queue.info", topic="shared")["ready"] == 36
    page.click("Resume", f"{CONTROLS} button")
    page.wait(f"!document.querySelector({json.dumps(CONTROLS)}).innerText.includes('paused')")
    assert not ok(node, "queue.controls", topic="shared")["controls"][0]["paused"]


@pytest.mark.parametrize("selector, parameter", [("tenant", "tenant"), ("group", "ordering_group")])
def test_actions_on_a_selection_spare_the_rest(node, open_page, tmp_path, selector, parameter):
    topic = f"dead-by-{selector}"
    for name in "other", MARKUP:
        publish(node, topic, 2, **{selector: name})
    while jobs := ok(node, "queue.consume", topic=topic, max=9)["messages"]:
        ok(node, "queue.nack", ids=[job["id"] for job in jobs], dead=True)
    page = open_page(f"topics/{topic}/dead?{parameter}={urllib.parse.quote(MARKUP)}")
    has_rows(page, MESSAGES, 2)
    assert not any(text in page.text() for text in ("Redrive all", "Purge"))
    page.shoot(tmp_path / "selection.png")
    page.click("Redrive its dead letters")
    shows(page, "#notes", "Requeued 2 messages.")
    page.click("Messages (2)")
    page.click("Delete its messages …")
    confirm(page, "Delete")
    shows(page, "#notes", "Deleted 2 messages.")
    info = ok(node, "queue.info", topic=topic)
    assert (info["ready"], info["dead"]) == (0, 2)


def test_keys_and_the_tenants_of_sets_are_shown_and_searched(node, open_page):
    for tenant, key in ("acme", MARKUP), ("globex", "other"):
        publish(node, "keyed", 1, tenant=tenant, unique={"key": key})
        ok(node, "jobset.open", topic="keyed", name=f"set-{len(tenant)}", tenant=tenant)
    page = open_page("topics/keyed?search=" + urllib.parse.quote(MARKUP))
    shows(page, MESSAGES, MARKUP, "acme")
    has_rows(page, MESSAGES, 1)
    page = open_page("jobsets?search=globex")
    shows(page, "[aria-label='Job sets']", "set-6", "Tenant globex")
    has_rows(page, "[aria-label='Job sets']", 1)
