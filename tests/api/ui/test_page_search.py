"""The web UI leads to a failed job and to stuck work, in a browser."""

import json
import re
import subprocess

import pytest
from harness.browser import CHROMIUM
from harness.dead_letters import FIRST_ORDER, fail, fail_orders, order
from harness.rukun_cluster import SLOW, wait_until
from harness.stores import ENGINE
from api.queues.test_consumers import ADMIN
from api.monitoring.test_doctor import TOOL
from api.ui.test_page import view
from api.ui.test_page_jobs import MARKUP, browser, cluster, fact, open_page, shows  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

# Holds back every request of a search after its first, until the test calls release().
HOLD_SEARCH = """(send => {
  const held = new Promise(resolve => { window.release = resolve; });
  window.fetch = async (path, options) => {
    if (/"search".*"after"/.test(options?.body)) await held;
    return send(path, options);
  };
})(fetch)"""


@pytest.fixture
def rpc(cluster):  # noqa: F811
    with cluster["n1"].connect(token=ADMIN) as connection:
        yield connection


@pytest.fixture
def visit(open_page):  # noqa: F811
    return open_page


def bodies(rpc, topic, **fields):
    return [line["message"] for line in rpc.call("queue.peek", topic=topic, **fields)["messages"]]


def enter(page, label, text):
    page.click(label, "input")
    page.run("document.activeElement.select()")
    page.type(text)
    page.key("Enter")


def in_window(page, selector):
    page.wait(f"(box => box?.top >= -1 && box.top < innerHeight - 40)"
              f"(document.querySelector({json.dumps(selector)})?.getBoundingClientRect())")


def test_a_suspect_is_marked(rpc, visit):
    rpc.call("queue.publish", topic="suspects", messages=[{"data": "killer"}])
    for visibility_ms in (100, 100, 600_000):
        rpc.call("queue.consume", topic="suspects", visibility_ms=visibility_ms, wait_ms=15000)
    rpc.call("queue.publish", topic="suspects", data="harmless")
    page = visit("topics/suspects")
    shows(page, "#messages", "harmless")
    tags = page.run("[...document.querySelectorAll('#messages .tag')].map(tag => tag.textContent)")
    assert tags == ["in flight", "suspect", "ready"]


def test_one_order_among_100000_dead_letters(fresh, browser):  # noqa: F811
    node = fresh(size=1, flags=["--memory-bytes", "128MiB"]).wait_ready()["n1"]
    with node.connect() as rpc:
        fail_orders(rpc, "orders", 100_000)
        if ENGINE == "embedded":
            wait_until(lambda: rpc.call("queue.find")["topics"][0]["disk_messages"] > 50_000)
        page = browser.open(f"http://{node.http}/ui#/topics/orders")
        page.run(HOLD_SEARCH)
        page.click("Dead letters (100,000)")
        page.find("Redrive all")
        enter(page, "Search messages", str(FIRST_ORDER + 61_803))
        shows(page, "#progress", "Searched 10,000 of 100,000 messages: 0 matches so far")
        page.click("Stop")
        shows(page, "#progress", "Stopped after 10,000")
        page.run("release()")
        page.click("Continue")
        page.wait("document.querySelector('#progress').innerText"
                  ".includes('Searched 100,000 messages: 1 match.')", timeout=180)
        shows(page, "table[aria-label=Messages]", str(FIRST_ORDER + 61_803), " ago")
        page.click("Redrive all matches")
        page.click("Redrive 1 dead letter")
        shows(page, "#notes", "Requeued 1 message.")
        assert bodies(rpc, "orders") == [order(61_803)]
        assert rpc.call("queue.info", topic="orders")["dead"] == 99_999
        assert page.troubles() == []
        page.send("Page.close")


def test_the_topic_list_counts_the_letters_in_a_dead_topic(cluster, rpc, visit):  # noqa: F811
    rpc.call("queue.configure", topic="list/failed")
    rpc.call("queue.configure", topic="list/orders", dead_topic="list/failed")
    fail(rpc, "list/orders", [1, 2, 3])
    wait_until(lambda: rpc.call("queue.stats", topic="list/failed")["ready"] == 3)
    rpc.call("queue.drop", topic="list/orders")
    rpc.call("queue.publish", topic="list/mail", data=1)
    with cluster["n2"].connect(token=ADMIN) as other:  # the page's node can lag behind
        wait_until(lambda: {line["topic"]: line["ready"] for line in other.call(
            "queue.find", contains="list/")["topics"]} == {"list/failed": 3, "list/mail": 1})
    page = visit("topics?search=list/")
    shows(page, "table[aria-label=Topics]", "list/mail")
    rows = page.run("[...document.querySelectorAll('table[aria-label=Topics] tbody tr')]"
                    ".map(row => [0, 1, 4].map(column => row.cells[column].textContent))")
    assert rows == [["list/failed", "0", "3"], ["list/mail", "1", "0"]]


@pytest.mark.parametrize("topic, holder", [("own", "own"), ("source", "shared")])
def test_groups_and_matches_are_redriven_or_deleted(rpc, visit, topic, holder):
    is_own = topic == holder
    if not is_own:
        rpc.call("queue.configure", topic=holder)
        rpc.call("queue.configure", topic=topic, dead_topic=holder)
    fail(rpc, topic, ["slow"] * 1000, "no order 1234\n  in load()")
    fail(rpc, topic, ["slow"] * 100, "no order A-98765")
    fail(rpc, topic, [f"{MARKUP}&x=?#", "kept", "bad"], MARKUP)
    wait_until(lambda: rpc.call("queue.stats", topic=holder)["dead" if is_own else "ready"] == 1103)
    page = visit(f"topics/{topic}/dead")
    if not is_own:
        page.run(f"location.hash = '#/topics/{holder}/dead'")
        shows(page, "main", "No dead letters of its own.")
        page.run("history.back()")
        page.click(f"Look for them in {holder}")
        shows(page, "main", "Dead letters from other topics are listed under Messages.")
        assert "Dead letters (0)" not in page.run("document.querySelector('main').innerText")
    page.find("Move all")
    page.click("Group by reason")
    shows(page, "#progress", "Searched 1,103 messages")
    shows(page, "[aria-label='Failure reasons'] tbody tr", "no order *", "1,100", " ago")
    page.click("Delete")
    page.click("Delete 1,100 messages")
    shows(page, "#notes", "Deleted 1,100 messages.")
    shows(page, "[aria-label='Failure reasons'] tbody tr", MARKUP)
    page.click(MARKUP)
    shows(page, "table[aria-label=Messages]", "kept")
    enter(page, "Search messages", "&x=?#")
    page.wait("document.querySelectorAll('button.row').length === 1")
    page.click("Redrive all matches")
    shows(page, "dialog", MARKUP, "&x=?#")
    page.click("Redrive 1 dead letter")
    wait_until(lambda: bodies(rpc, topic) == [f"{MARKUP}&x=?#"])
    assert bodies(rpc, holder, dead=is_own) == ["kept", "bad"]


def test_old_results_do_not_delete_a_job_that_was_redriven(rpc, visit):
    ids = fail(rpc, "aging", ["x1", "x2"])
    page = visit("topics/aging/dead?search=x")
    shows(page, "#progress", "2 matches.")
    rpc.call("queue.redrive", topic="aging", ids=ids[:1])
    page.run("(now => { Date.now = () => now() + 3600000; })(Date.now)")
    page.click("Delete all matches")
    page.click("Delete 1 message")
    shows(page, "#notes", "Deleted 1 message.")
    assert (bodies(rpc, "aging"), bodies(rpc, "aging", dead=True)) == (["x1"], [])


def test_a_job_is_found_by_its_id(rpc, visit):
    rpc.call("queue.configure", topic="lookup", keep_ms=600000)
    [dead] = fail(rpc, "lookup", ["payload"], MARKUP)
    rpc.call("queue.publish", topic="lookup", data=1)
    [done] = rpc.call("queue.consume", topic="lookup", max=1)["messages"]
    rpc.call("queue.ack", id=done["id"], value={"sent": MARKUP})
    page = visit("locks")
    enter(page, "Find a job by ID", MARKUP)
    shows(page, "main", "No job has this ID")
    enter(page, "Find a job by ID", f" {done['id']} ")
    shows(page, ".message", "done", '"sent": "<img')
    enter(page, "Find a job by ID", dead)
    shows(page, ".message", f"Failed: {MARKUP}", '"payload"')
    assert fact(page, "Failed").endswith(("ago", "now"))
    page.click("Redrive")
    shows(page, ".message .tag", "ready")


def test_a_job_leads_to_its_dead_letter_in_another_topic(rpc, visit):
    rpc.call("queue.configure", topic="moved")
    rpc.call("queue.configure", topic="moving", keep_ms=600000, dead_topic="moved")
    ids = fail(rpc, "moving", ["first", "second"], "broken")
    wait_until(lambda: len(bodies(rpc, "moved")) == 2)
    page = visit(f"jobs/{ids[1]}")
    page.click("Find its dead letter in moved")
    shows(page, "#progress", "1 match.")
    shows(page, "table[aria-label=Messages]", "second")


@pytest.mark.parametrize("width", [1280, 390])
def test_details_open_where_the_user_clicked(rpc, visit, width):
    topic = f"long{width}"
    fail(rpc, topic, [f"letter-{number}" for number in range(25)], "x" * 300)
    page = visit(f"topics/{topic}")
    page.size(width, 600)
    page.click("Dead letters (25)")
    page.find('"letter-0"', "button.row")
    in_window(page, "#search")
    page.click("Select message")
    in_window(page, ".selection")
    page.click('"letter-24"', "button.row")
    in_window(page, ".message")
    in_window(page, "[aria-expanded=true]")
    assert page.run("[document.documentElement, ...document.querySelectorAll('#messages .scroll')]"
                    ".every(node => node.scrollWidth <= node.clientWidth)")


def test_subscribing_asks_before_it_cuts_off_consumers(rpc, visit):
    rpc.send("queue.consume", topic="served", consumer=MARKUP, wait_ms=60000)
    page = visit("topics/served")
    shows(page, "[aria-label=Consumers]", MARKUP)
    page.click("Subscribe")
    page.type("copy", into="Destination topic")
    for answer, subscriptions in ("Cancel", 0), ("Subscribe anyway", 1):
        page.click("Subscribe")
        shows(page, "dialog", "will get no new messages", MARKUP)
        page.click(answer)
        shows(page, "body", "Subscription saved" if subscriptions else "was not saved")
        listed = rpc.call("queue.subscriptions", topic="served")["subscriptions"]
        assert len(listed) == subscriptions


def test_the_overview_and_doctor_list_stuck_work(fresh, browser):  # noqa: F811
    node = fresh(size=1).wait_ready()["n1"]
    with node.connect() as rpc:
        for topic in "busy", "busy", "paused", "shop:kombu.bindings.celery", MARKUP:
            rpc.call("queue.publish", topic=topic, data=1)
        rpc.call("queue.consume", topic="busy", visibility_ms=600000)
        rpc.call("queue.pause", topic="paused")
        rpc.call("queue.configure", topic="billing", messages_max=1)
        rpc.call("queue.subscribe", topic="orders", to="billing")
        rpc.call("queue.publish", topic="orders", messages=[{"data": 1}] * 3)
        rpc.call("schedule.set", name="sweep", topic="cleanup", every_ms=1000, overlap="skip")
        rpc.call("lock.acquire", resource="import", owner=MARKUP, lease_ms=600000)
        rpc.send("lock.acquire", resource="import", owner="next", wait_ms=600000)
        page = browser.open(f"http://{node.http}/ui#/schedules")
        shows(page, "[aria-label=Schedules]", "blocked", " skipped")
        view(page, "locks")
        shows(page, "[aria-label=Locks]", MARKUP, "Held for")
        view(page, "")
        shows(page, ".stuck", "Schedule sweep is blocked")
        page.wait("document.querySelector('.stuck').innerText.includes('lock import')", 120)
        shows(page, ".stuck", f"Topic {MARKUP} has a backlog of 1 and no consumers",
              f"holder is {MARKUP}")
        shows(page, ".problems", "from topic orders to billing is stuck: it holds 2 messages")
        assert not re.search("busy|paused|kombu", page.text()) and page.troubles() == []
        page.send("Page.close")
        report = subprocess.run([TOOL, "doctor", "--endpoints", node.rpc, "-o", "json"], text=True,
                                capture_output=True, timeout=60 * SLOW, check=False).stdout
        found = " ".join(finding["what"] for finding in json.loads(report)["findings"])
        assert f"topic {MARKUP} has a backlog of 1" in found and "lock import" in found
        named = {pair for one in node.get("/diagnosis")["findings"] for pair in one.items()}
        assert {("lock", "import"), ("schedule", "sweep"), ("topic", MARKUP)} <= named
        assert not re.search("topic (busy|paused|shop)", found)
