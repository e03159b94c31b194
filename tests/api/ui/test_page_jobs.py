"""An operator's first questions and the job system's features, in a browser."""

import json
import re
import time

import pytest
from harness.browser import CHROMIUM, Browser
from harness.rukun_cluster import SPREAD, Cluster, wait_until
from api.queues.test_consumers import ADMIN, ok, post
from api.ui.test_page import view
from api.ui.test_page_login import WATCH, log_in

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

MARKUP = "<img src=x onerror=\"document.title='hacked'\">"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    file = tmp_path_factory.mktemp("page") / "token"
    file.write_text(ADMIN)
    with Cluster(flags=[*SPREAD, "--admin-token-file", file]) as nodes:
        ok(nodes.wait_ready()["n1"], "token.create", name="first", role="admin")
        yield nodes


@pytest.fixture
def node(cluster):
    return cluster["n1"]


@pytest.fixture(scope="module")
def browser():
    with Browser() as made:
        yield made


@pytest.fixture
def open_page(browser, cluster):
    """Logs in on another node than the one that the test talks to."""
    pages = []

    def opened(address, token=ADMIN, script="0"):
        browser.send("Storage.clearCookies")
        page = browser.open(f"http://{cluster['n2'].http}/ui#/{address}", "dialog")
        pages.append(page)
        page.run(WATCH)
        page.run(script)
        log_in(page, token)
        page.wait("document.querySelector('main').dataset.view !== undefined")
        return page

    yield opened
    for page in pages:
        assert page.run("document.querySelectorAll('img').length") == 0
        assert not any(word in page.text() for word in ("NaN", "undefined", "[object"))
        assert page.troubles() == []
        page.send("Page.close")


def shows(page, selector, *texts):
    page.wait(f"{json.dumps(texts)}.every(text => document.querySelector({json.dumps(selector)})"
              "?.innerText.includes(text))")


def fact(page, label):
    return page.wait("[...document.querySelectorAll('dt')]"
                     f".find(term => term.textContent === {json.dumps(label)})"
                     "?.nextSibling.textContent")


def fill(page, button, fields):
    for label, text in fields.items():
        page.type(text, into=label)
    page.click(button)


def wait_closed(page):
    page.wait("!document.querySelector('dialog')")


def count(node, topic):
    return post(node, "queue.stats", topic=topic).data.get("ready")


def test_a_topic_shows_its_consumers_tenants_and_oldest_message(node, open_page):
    ok(node, "queue.publish", topic="full", data="later", delay_ms=600000, tenant="small")
    ok(node, "queue.publish", topic="full", messages=[{"data": 1, "tenant": MARKUP}] * 9)
    page = open_page("topics/full")
    shows(page, "[aria-label=Consumers]", "No consumer has polled")
    shows(page, "[aria-label=Tenants] tbody tr", MARKUP, "90%")
    assert fact(page, "Oldest ready").endswith("s")
    ok(node, "queue.consume", topic="full", consumer=MARKUP, visibility_ms=600000)
    shows(page, "[aria-label=Consumers]", MARKUP, "127.0.0.1")
    page.click("delayed (1)")
    page.wait("document.querySelectorAll('button.row').length === 1")
    shows(page, "table[aria-label=Messages]", '"later"', "due in", "small", time.strftime("%Y-"))
    assert page.run("location.hash") == "#/topics/full?state=delayed"
    page.size(390, 800)
    assert page.run("document.documentElement.scrollWidth <= 390")


def test_a_topic_that_does_not_exist_shows_who_waits_for_it(node, open_page):
    with node.connect(token=ADMIN) as rpc:
        rpc.send("queue.consume", topic="absent", consumer="early", wait_ms=60000)
        shows(open_page("topics/absent"), "[aria-label=Consumers]", "early", "waiting now")


def test_charts_start_with_the_history(node, cluster, open_page):
    ok(node, "queue.publish", topic="spike", messages=[{"data": 1}] * 130)
    wait_until(lambda: any(sample["ready"] == 130 for sample in
                           ok(cluster["n2"], "queue.history", topic="spike")["samples"]), 40)
    ok(node, "queue.purge", topic="spike")
    page = open_page("topics/spike")
    assert page.run("document.querySelector('.chart svg').ariaLabel").endswith("peak 130")
    assert page.run("document.querySelector('.value-axis').textContent") == "050100150"
    assert page.run("/^(\\d\\d:\\d\\d){3,}$/.test(document.querySelector('.time-axis')"
                    ".textContent)")


def test_a_lock_shows_its_process_and_age(node, open_page):
    session = ok(node, "session.open", name=f"job.7@{MARKUP}", ttl_ms=600000)["session"]
    ok(node, "lock.acquire", resource="held", owner="o", session=session)
    shows(open_page("locks/held"), "[aria-label=Holders]", f"job.7@{MARKUP}", " ago")


def test_subscriptions_and_a_stalled_relay(node, open_page):
    ok(node, "queue.configure", topic=MARKUP, messages_max=1)
    page = open_page("topics/orders")
    page.click("Subscribe")
    label = "Header filter (JSON, empty for all messages)"
    fill(page, "Subscribe", {"Destination topic": "orders", label: '{"region": "eu"}'})
    shows(page, "dialog .problem", "orders")  # a cycle, and the form keeps its input
    fill(page, "Subscribe", {"Destination topic": MARKUP})
    shows(page, "[aria-label=Subscriptions]", MARKUP, '{"region":"eu"}')
    for region in "eu", "us", "eu", "eu":
        ok(node, "queue.publish", topic="orders", data=1, headers={"region": region})
    shows(page, "[aria-label=Relay]", MARKUP)
    assert fact(page, "Matched no subscription") == "1"
    view(page, "subscriptions")
    shows(page, "[aria-label=Relay]", "orders", MARKUP)
    page.click("Filter")
    fill(page, "Save", {label: '{"region": {"prefix": "e"}}'})
    shows(page, "[aria-label=Subscriptions]", "prefix")
    page.click("Remove")
    page.click("Unsubscribe")
    shows(page, "[aria-label=Subscriptions]", "No subscriptions")


def test_the_life_of_a_schedule(node, open_page):
    page = open_page("schedules")
    page.click("New schedule")
    fill(page, "Create", {"Name": MARKUP, "Topic": "nightly", "Cron expression": "61 2 1 1 *",
                          "Time zone": "Asia/Jakarta", "Payload (JSON)": "[1.10]"})
    shows(page, "dialog .problem", "61")
    fill(page, "Create", {"Cron expression": "30 2 29 2 *"})
    shows(page, "[aria-label=Schedules]", MARKUP, "30 2 29 2 *", "Asia/Jakarta", "in ", "-02-2")
    page.click("Edit")
    fill(page, "Save", {"Tenant": "ops"})
    wait_closed(page)
    page.click("Run now")
    wait_until(lambda: count(node, "nightly") == 1, what="the run")
    assert ok(node, "queue.peek", topic="nightly")["messages"][0]["tenant"] == "ops"
    page.click("Pause")
    page.find("Resume")
    assert ok(node, "schedule.list")["schedules"][0]["paused"]
    page.click("Resume")
    page.find("Pause")
    view(page, "topics/nightly")
    page.find("[1.10]", "button.row")
    view(page, "schedules")
    page.click("Delete")
    page.click("Delete the schedule")
    shows(page, "[aria-label=Schedules]", "No schedules")


def test_flow_control_and_a_shared_dead_letter_topic(node, open_page):
    ok(node, "queue.publish", topic="work", messages=[{"data": n} for n in range(3)])
    page = open_page("topics/work")
    page.click("Settings")
    fill(page, "Save", {"Maximum in flight (0 = unlimited)": "5", "Dead-letter topic": "failures"})
    shows(page, "main", "Delivery is limited to 5 in flight", "Dead letters go to failures")
    for one in ok(node, "queue.consume", topic="work", max=3)["messages"]:
        ok(node, "queue.nack", id=one["id"], dead=True, reason="broken")
    wait_until(lambda: count(node, "failures") == 3, what="the dead letters")
    page.click("failures")
    page.find("Redrive all to their sources")
    page.click("1", "button.row")
    assert fact(page, "Failed in") == "work"
    page.click("Redrive")
    wait_until(lambda: count(node, "work") == 1, what="one is back")
    page.click("Move all")
    fill(page, "Move", {"Destination topic": "repair"})
    wait_until(lambda: count(node, "repair") == 2, what="the others moved")


def test_quotas_and_rate_limiters(node, open_page):
    ok(node, "queue.publish", topic="team/a", messages=[{"data": "x" * 1000}] * 10)
    page = open_page("limits")
    page.click("New quota")
    fill(page, "Save", {"Name prefix": "team/", "Maximum size (bytes, 0 = unlimited)": "2048"})
    shows(page, "[aria-label=Quotas] .bad", "%")
    shows(page, "[aria-label=Quotas]", "team/", "KiB of 2.0 KiB")
    shows(page, "[aria-label='Memory by holder']", "Prefix team/", "Other")
    for number in list(range(40)) * 2:
        ok(node, "limit.take", name=f"api/{number}", rate=1, per_ms=600000)
    wait_until(lambda: fact(page, "Denied") == fact(page, "Allowed") != "0", what="the decisions")
    view(page, "")
    shows(page, ".problems", "The quota of prefix team/ is full")
    view(page, "limits")
    page.click("Delete")
    page.click("Delete the quota")
    shows(page, "[aria-label=Quotas]", "No quotas")


def visit_all(page, topic):
    for address in "topics", f"topics/{topic}", "subscriptions", "schedules", "", "limits":
        view(page, address)
    assert page.run("document.getElementById('state').textContent") == ""


@pytest.mark.parametrize("rule", ["queue.* shop/", "queue.info shop/"])
def test_a_narrow_token_gets_working_pages(node, open_page, rule):
    name = "all" if "*" in rule else "info"
    ok(node, "queue.publish", topic="shop/mail", data=1, delay_ms=600000)
    ok(node, "role.set", name=name, rules=[rule])
    page = open_page("topics/shop%2Fmail", ok(node, "token.create", name=name, role=name)["token"])
    assert int(fact(page, "Delayed")) > 0
    visit_all(page, "shop%2Fmail")
    shows(page, "main", "does not have permission", "needs the cluster.metrics permission")
    assert page.run("alarms") == []


def test_a_team_sees_the_age_of_messages_in_the_list_of_topics(node, open_page):
    ok(node, "queue.publish", topic="aged/mail", data=1)
    ok(node, "role.set", name="aged", rules=["queue.* aged/"])
    page = open_page("topics", ok(node, "token.create", name="aged", role="aged")["token"])
    page.wait("/\\d m?s$/.test(document.querySelector('tbody tr').cells[5]?.textContent)")


def test_a_team_sees_its_own_dead_letters_in_the_overview(node, open_page):
    for topic in "failing/mail", "failing/mail", "failing-too/mail":
        ok(node, "queue.publish", topic=topic, data=1)
        ok(node, "queue.nack", id=ok(node, "queue.consume", topic=topic)["id"], dead=True)
    ok(node, "role.set", name="failing", rules=["queue.* failing/"])
    page = open_page("", ok(node, "token.create", name="failing", role="failing")["token"])
    shows(page, "[aria-label=Warnings]", "Topic failing/mail has 2 dead letters")
    shows(page, "[aria-label='Not checked']", "Quotas: the token lacks the permission quota.list")
    assert not re.search("failing-too|No problems", page.text())


@pytest.mark.embedded("the data is in Redis")
def test_the_overview_shows_the_last_backup(node, open_page):
    page = open_page("")
    wait_until(lambda: "No backup is recorded." in page.text())
    headers = {"Authorization": f"Bearer {ADMIN}"}
    assert node.request("GET", "/snapshot", headers=headers).status == 200
    wait_until(lambda: re.search(r"Last backup: .* ago\.", page.text()))
