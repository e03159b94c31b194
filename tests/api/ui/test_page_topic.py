"""A topic's page starts with its jobs, and lists the finished ones."""

from collections.abc import Callable

import pytest
from api.ui import test_page_jobs
from harness.browser import CHROMIUM, Page
from harness.rukun_cluster import Node
from api.queues.test_consumers import ok
from api.ui.test_page_jobs import MARKUP, fact, shows

pytestmark = [pytest.mark.full, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

cluster, node = test_page_jobs.cluster, test_page_jobs.node
browser, open_page = test_page_jobs.browser, test_page_jobs.open_page

HOUR_MS = 3_600_000
FINISHED = "[aria-label='Finished jobs']"
ROWS_ON_SCREEN = """[...document.querySelectorAll(':is(#messages, #finished) tbody tr')]
  .filter(row => row.getBoundingClientRect().bottom + scrollY <= innerHeight).length"""


def test_jobs_begin_on_the_first_screen(node: Node, open_page: Callable[..., Page]) -> None:
    topic = "crowded"
    ok(node, "queue.configure", topic=topic, keep_ms=HOUR_MS, visibility_ms=HOUR_MS)
    ok(node, "queue.publish", topic=topic,
       messages=[{"data": number, "tenant": f"tenant-{number}"} for number in range(30)])
    ids = [ok(node, "queue.consume", topic=topic, consumer=f"worker-{number}")["id"]
           for number in range(12)]
    ok(node, "queue.ack", ids=ids[:5])
    ok(node, "queue.nack", ids=ids[5:10], dead=True, reason="broken")
    ok(node, "queue.configure", topic=topic, dead_topic="failed", in_flight_max=5, rate_max=100)
    ok(node, "queue.pause", topic=topic)
    for to in "first", "second":
        ok(node, "queue.configure", topic=to, messages_max=1)
        ok(node, "queue.subscribe", topic=topic, to=to, filter={"region": "eu"}, force=True)
    for region in "eu", "eu", "us":
        ok(node, "queue.publish", topic=topic, data=1, headers={"region": region})
    page = open_page(f"topics/{topic}")
    shows(page, "main", "paused", "Delivery is limited", "worker-11", "Tenants", "Subscriptions",
          "Waiting in the relay", "Matched no subscription")
    for address in (f"topics/{topic}{tab}" for tab in ("", "/dead", "/finished")):
        page.run(f"location.hash = '#/{address}'")
        page.wait(f"document.querySelector('main').dataset.view === '{address}'")
        for width, height, rows in (1280, 720, 4), (1280, 600, 2), (390, 844, 1):
            page.size(width, height)
            assert page.run(ROWS_ON_SCREEN) >= rows, (address, width, height)
            assert page.run("document.documentElement.scrollWidth") <= width


def test_the_header_has_one_row_on_a_laptop(node: Node, open_page: Callable[..., Page]) -> None:
    token = ok(node, "token.create", name="platform-team-on-call-dashboard", role="admin")["token"]
    page = open_page("topics", token)
    shows(page, "header", "Audit", "Log out")
    page.size(1200, 720)
    assert page.run("document.querySelector('header').offsetHeight") < 60


def test_finished_jobs_have_their_run_times(node: Node, open_page: Callable[..., Page]) -> None:
    ok(node, "queue.configure", topic="kept", keep_ms=HOUR_MS)
    ids = ok(node, "queue.publish", topic="kept", messages=[{"data": 1}] * 26)["ids"]
    ok(node, "queue.ack", id=ok(node, "queue.consume", topic="kept", consumer=MARKUP)["id"],
       value=[MARKUP])
    ok(node, "queue.consume", topic="kept")
    ok(node, "queue.delete", ids=ids[1:])
    job = ok(node, "queue.job", id=ids[0])
    page = open_page("topics/kept")
    page.click("Finished")
    shows(page, FINISHED, "removed", ids[1])
    cells = f'[...document.querySelectorAll("{FINISHED} td:nth-child(3)")].map(td => td.innerText)'
    assert page.run(cells) == ["–"] * 25
    page.click("Next ›")
    shows(page, FINISHED, ids[0], "done", MARKUP, '["<img')
    [run_time] = page.run(cells)
    number, unit = run_time.split()
    scale = {"ms": 1, "s": 1000}[unit]
    assert abs(float(number) * scale - (job["ended_at"] - job["taken_at"])) <= scale / 2
    page.click(ids[0])
    assert fact(page, "Run time") == run_time


def test_finished_jobs_need_a_permission(node: Node, open_page: Callable[..., Page]) -> None:
    ok(node, "queue.configure", topic="team/mail", keep_ms=HOUR_MS)
    ok(node, "role.set", name="team", rules=["queue.info team/", "queue.peek team/"])
    token = ok(node, "token.create", name="team", role="team")["token"]
    shows(open_page("topics/team%2Fmail/finished", token), "main", "permission to list finished")
