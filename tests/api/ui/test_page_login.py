"""The web UI reports no outage that does not exist, whatever happens to the user's token."""

import json
import os
import pathlib

import pytest
from harness.browser import CHROMIUM, Browser
from harness.stores import redis_server

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

ADMIN = "root." + "5" * 40
HEALTHY = "document.querySelector('#diagnosis') && !document.querySelector('.problems')"
# Records every alarm that the page shows, also for a moment, and counts its refreshes.
WATCH = """(() => {
  window.alarms = [];
  new MutationObserver(() => alarms.push(...[...document.querySelectorAll('main .bad, #state')]
    .map(node => node.textContent).filter(Boolean)))
    .observe(document.body, {subtree: true, childList: true, characterData: true});
  const real = fetch;
  window.refreshes = 0;
  window.respond = (path, send) => send();
  window.fetch = (path, options) => {
    refreshes += path === '/cluster';
    return respond(path, () => real(path, options));
  };
})()"""
# The page's clock jumps, so the tests need not wait.
PASS_AN_HOUR = "(now => { Date.now = () => now() + 3600000; })(Date.now)"


@pytest.fixture(scope="module")
def browser():
    with Browser() as made:
        yield made


@pytest.fixture
def node(fresh, tmp_path):
    (tmp_path / "token").write_text(ADMIN)
    made = fresh(size=1, flags=["--admin-token-file", tmp_path / "token"]).wait_ready()["n1"]
    administer(made, "/token/create", name="first", role="admin")
    return made


@pytest.fixture
def open_page(browser, request):
    pages = []

    def opened(node, until="dialog"):
        pages.append(browser.open(f"http://{node.http}/ui", until))
        pages[-1].run(WATCH)
        return pages[-1]
    yield opened
    for page in pages:
        if folder := os.environ.get("RUKUN_SCREENSHOTS"):
            page.shoot(pathlib.Path(folder, f"{request.node.name}.png"))
        assert page.troubles() == []
        page.send("Page.close")


def administer(node, path, **fields):
    answer = node.post(path, fields, headers={"Authorization": f"Bearer {ADMIN}"})
    assert answer.status == 200, answer
    return answer


def log_in(page, token):
    page.type(token, into="Token")
    page.click("Log in")


def wait_for_refreshes(page, count):
    page.wait(f"refreshes >= {page.run('refreshes') + count}", timeout=40)


def test_a_slow_login_and_a_logout(node, open_page):
    page = open_page(node)
    page.run(PASS_AN_HOUR)
    log_in(page, ADMIN)
    page.wait(HEALTHY)
    wait_for_refreshes(page, 2)
    assert page.run("alarms") == []
    page.click("Log out")
    page.wait("!window.alarms && document.querySelector('dialog')")
    page.run(WATCH)
    page.click("Cancel")
    page.wait("document.body.innerText.includes('You are not logged in')")
    wait_for_refreshes(page, 2)
    assert page.run("!document.querySelector('dialog')") and page.run("alarms") == []


def test_a_token_that_is_revoked_while_the_page_is_open(node, open_page):
    page = open_page(node)
    log_in(page, administer(node, "/token/create", name="ops", role="observer")["token"])
    page.wait(f"{HEALTHY} && document.body.innerText.includes('ops (observer)')")
    administer(node, "/token/revoke", name="ops")
    page.wait("document.querySelector('dialog') && !document.body.innerText.includes('ops (')")
    page.click("Cancel")
    page.click("Log in", "main button")
    log_in(page, ADMIN)
    page.wait(HEALTHY)
    assert page.run("alarms") == []


def test_a_restricted_and_rate_limited_token(node, open_page):
    administer(node, "/role/set", name="shop", rules=["queue.*", "cache.*", "lock.graph"])
    token = administer(node, "/token/create", name="shop", role="shop", limits="calls=1")["token"]
    page = open_page(node)
    page.run("respond = async (path, send) => { const reply = await send();"
             " window.wasLimited ||= reply.status === 429; return reply; }")
    log_in(page, token)
    page.wait(HEALTHY, timeout=40)
    page.click("Locks")
    page.wait("document.body.innerText.includes('limited to certain name prefixes')", timeout=40)
    page.click("Audit")
    page.wait("document.body.innerText.includes('does not have permission')", timeout=40)
    assert page.run("wasLimited") and page.run("alarms") == []


def test_a_rejection_that_arrives_after_the_login(node, open_page):
    page = open_page(node)
    page.run("""respond = async (path, send) => {
      const reply = await send();
      if (path === '/raft/state' && reply.status === 401)
        await new Promise(resolve => { window.release = resolve; });
      return reply;
    }; location.hash = '#/nodes'""")
    page.wait("!!window.release")
    log_in(page, ADMIN)
    page.wait("document.body.innerText.includes('Log out')")
    page.run("release()")
    page.wait("document.querySelector('main').dataset.view === 'nodes'")
    assert page.run("!document.querySelector('dialog')")


def test_a_slow_response_does_not_stop_the_updates(node, open_page):
    page = open_page(node)
    page.run(f"respond = (path, send) => {{ if (path === '/lock/graph') {PASS_AN_HOUR};"
             " return send(); }")
    log_in(page, ADMIN)
    page.wait(HEALTHY)
    wait_for_refreshes(page, 1)
    assert page.run("alarms") == []


def test_a_real_outage_is_shown(fresh, open_page):
    cluster = fresh().wait_ready()
    page = open_page(cluster["n1"], "main .good")
    cluster["n2"].kill()
    cluster["n3"].kill()
    page.wait("document.body.innerText.includes('No quorum, only 1 of 3')", timeout=60)


def test_a_hung_node_is_shown(fresh, open_page):
    node = fresh(size=1).wait_ready()["n1"]
    page = open_page(node, "#diagnosis")
    node.pause()
    page.wait("document.body.innerText.includes('may be out of date')", timeout=90)
    node.resume()
    page.wait("!document.body.innerText.includes('may be out of date')", timeout=60)


def test_an_outage_of_redis_is_not_a_lost_majority(fresh, open_page):
    with redis_server.Redis() as redis:
        flags = ["--engine", "redis", "--redis-url", f"redis://{redis.address}"]
        page = open_page(fresh(size=1, flags=flags).wait_ready()["n1"], "#diagnosis")
    page.wait("document.body.innerText.includes('Node n1 is not ready: Redis: ')", timeout=60)
    assert "No quorum" not in json.dumps(page.run("alarms"))
