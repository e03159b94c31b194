"""The page for operators: what it is made of, and an incident worked through in a browser."""

import base64
import contextlib
import csv
import hashlib
import io
import json
import re
import threading
import urllib.parse

from harness import mounts
import pytest
from harness.browser import CHROMIUM, Browser
from harness.resident import pipeline
from harness.rukun_cluster import Rpc, wait_until

# What a name or a message may be, and what must not come of it.
HOSTILE = [
    "<img src=x onerror=\"document.title='hacked'\">",
    "</script><script>document.title='hacked'</script>",
    "\"quoted\" & 'single' \\ back",
    "\u202etfel-ot-thgir \u05e9\u05dc\u05d5\u05dd",
    '=HYPERLINK("http://127.0.0.1:1/")',
    "é" * 250,
]


def test_one_file_that_only_its_own_scripts_run_in(cluster):
    answer = cluster["n1"].get("/ui")
    text = answer.body.decode()
    policy = dict(
        part.split(" ", 1) for part in answer.headers["Content-Security-Policy"].split("; ")
    )
    assert policy["default-src"] == "'none'" and "unsafe" not in str(policy)
    for tag in "script", "style":
        parts = re.findall(f"<{tag}>(.*?)</{tag}>", text, re.DOTALL)
        digest = base64.b64encode(hashlib.sha256(parts[0].encode()).digest()).decode()
        assert len(parts) == text.count(f"<{tag}") == 1
        assert policy[f"{tag}-src"] == f"'sha256-{digest}'"
    assert not re.findall(r"""(?:https?:)?//(?!www\.w3\.org/2000/svg)\w+\.\w""", text)


def search(node, path, **fields):
    """All steps of a search."""
    answers = [node.post(path, fields).data]
    while "after" in answers[-1]:
        answers.append(node.post(path, fields | {"after": answers[-1]["after"]}).data)
    return answers


@pytest.mark.nightly
def test_searches_go_through_all(cluster):
    node = cluster["n1"]
    with Rpc(node.rpc) as rpc:
        pipeline(rpc, (("queue.publish", {"topic": f"find/{n}", "data": n}) for n in range(2500)))
        pipeline(rpc, (("cache.put", {"cache": "find", "key": f"k{n}", "value": n})
                       for n in range(2500)))
    node.post("/queue/publish", {"topic": "find/2222", "data": 1})
    last = node.post("/cache/get", {"cache": "find", "key": "k2499"})
    assert last["found"]
    wait_until(
        lambda: search(node, "/queue/find", sort="ready")[0]["topics"][0]["ready"] == 2,
        what="it is applied",
    )
    found = search(node, "/queue/find", contains="ND/222", sort="ready")
    assert len(found) > 1 and sum(part["matched"] for part in found) == 11
    assert max((line["ready"], line["topic"]) for part in found for line in part["topics"]) == (
        2,
        "find/2222",
    )
    keys = [
        line["key"]
        for part in search(node, "/cache/find", cache="find", limit=200)
        for line in part["keys"]
    ]
    assert sorted(keys) == sorted(f"k{n}" for n in range(2500))
    # The Redis engine counts in the background, and is exact only after the writes stop.
    wait_until(lambda: [(line["cache"], line["entries"]) for line in
                        node.post("/cache/list", {"prefix": "fi"})["caches"]] == [("find", 2500)])
    for after in "x", "1", ":", "0:", "99999999999999999999999:a", "7:-1":
        answer = node.post("/cache/find", {"after": after})
        assert answer.status == 400, after
    assert node.post("/queue/find", {"sort": "size"}).status == 422


@pytest.fixture(scope="module")
def browser():
    with Browser() as made:
        yield made


class Busy:
    """Locks that are waited for, each in a thread."""

    def __init__(self, node):
        self.node = node
        self.answers = {}

    def hold(self, resource, owner):
        answer = self.node.post(
            "/lock/acquire", {"resource": resource, "owner": owner, "lease_ms": 600000}
        )
        assert answer.status == 200

    def wait(self, resource, owner):
        def run():
            request = {"resource": resource, "owner": owner, "wait_ms": 60000, "lease_ms": 600000}
            with contextlib.suppress(OSError):  # it may outlive the nodes
                self.answers[owner] = self.node.post("/lock/acquire", request, timeout=70).status

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        wait_until(
            lambda: any(
                waiter["owner"] == owner
                for waiter in self.node.post("/lock/info", {"resource": resource})["waiters"]
            ),
            what="it waits",
        )


def dead_letters(node, topic, messages):
    """Messages that a worker gave up."""
    for data, reason in messages:
        assert node.post("/queue/publish", {"topic": topic, "data": data}).status == 200
        delivery = node.post("/queue/consume", {"topic": topic}).data
        assert (
            node.post("/queue/nack", {"id": delivery["id"], "dead": True, "reason": reason}).status
            == 200
        )


def view(page, address):
    page.run(f"location.hash = '#/{address}'")
    page.wait(f"document.querySelector('main').dataset.view === {json.dumps(address)}")


@pytest.mark.full
@pytest.mark.skipif(CHROMIUM is None, reason="no chromium")
class TestIncident:
    def test_poison_messages(self, cluster, browser):
        """Found from the overview, read, one changed and sent again, the others put back."""
        node, topic = cluster["n1"], "thumbnails"
        dead_letters(
            node, topic, [({"file": f"{n}.png", "size": 1.5}, "disk full") for n in range(30)]
        )
        dead_letters(node, topic, [({"file": "notes.txt"}, "not an <b>image</b>\n  in resize")])
        page = browser.open(f"http://{node.http}/ui")
        page.wait("document.body.innerText.includes('Topic thumbnails has 31 dead letters')")
        page.click("View", "a[href$=thumbnails]")
        page.click("Dead letters (31)")
        page.wait("document.querySelector('main').dataset.view.endsWith('/dead')")
        page.click("Next ›")
        page.click('{"file":"notes.txt"}', "button.row")
        page.wait("document.body.innerText.includes('Failed: not an <b>image</b>')")
        page.wait("document.querySelector('pre').textContent.endsWith('\\n  in resize')")
        page.click("Edit payload")
        page.type('{"file": "notes.png", "size": 18446744073709551615.10}', into="Payload (JSON)")
        page.click("Save")
        page.click("Dead letters (30)")
        page.click('{"file":"29.png","size":1.5}', "button.row")
        page.click("Redrive")
        page.click("Dead letters (29)")
        page.click("Redrive all")
        page.wait("document.body.innerText.includes('Requeued 29 messages')")
        info = node.post("/queue/info", {"topic": topic}).data
        assert (info["ready"], info["dead"]) == (31, 0)
        attempts = [
            line["attempt"] for line in node.post("/queue/peek", {"topic": topic})["messages"]
        ]
        assert sorted(attempts) == [1] * 31
        body = node.post("/queue/peek", {"topic": topic}).body
        assert b'{"file": "notes.png", "size": 18446744073709551615.10}' in body
        assert page.troubles() == []


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="no chromium")
class TestBrowser:
    def test_who_had_a_message(self, cluster, browser):
        node, topic = cluster["n1"], "converted"
        assert node.post("/queue/configure", {"topic": topic, "keep_ms": 60000}).status == 200
        dead_letters(node, topic, [("a.png", "no <i>image</i>")])
        node.post("/queue/publish", {"topic": topic, "data": "b.png"})
        taken = node.post("/queue/consume", {"topic": topic, "consumer": "worker <7>"}).data
        node.post("/queue/progress", {"id": taken["id"], "value": {"page": 3}})
        page = browser.open(f"http://{node.http}/ui#/topics/{topic}")
        page.click('"b.png"', "button.row")
        page.wait("document.querySelector('.message')?.innerText.includes('worker <7>')")
        assert '{"page":3}' in page.run("document.querySelector('.message').innerText")
        page.click("Dead letters (1)")
        page.click('"a.png"', "button.row")
        page.wait("document.querySelector('.message table')?.innerText.includes('no <i>image</i>')")
        assert "NaN" not in page.text() and page.troubles() == []

    def test_a_failed_action_is_reported_as_failed(self, cluster, browser):
        assert cluster["n1"].post("/queue/publish", {"topic": "limited", "data": 1}).status == 200
        page = browser.open(f"http://{cluster['n1'].http}/ui#/topics/limited")
        page.click("Settings")
        page.type("1", into="Visibility timeout (ms)")
        page.click("Save")
        page.wait("document.body.innerText.includes('Could not save the settings: ')")

    def test_enter_alone_does_not_empty_a_cache(self, cluster, browser):
        entry = {"cache": "kept", "key": "k"}
        assert cluster["n1"].post("/cache/put", entry | {"value": 1}).status == 200
        page = browser.open(f"http://{cluster['n1'].http}/ui#/caches/kept")
        page.click("Invalidate entries")
        page.wait("document.querySelector('dialog')")
        assert page.run("document.activeElement.textContent") == "Cancel"
        page.key("Enter")
        page.wait("!document.querySelector('dialog')")
        assert cluster["n1"].post("/cache/get", entry)["found"]

    def test_a_tag_is_shown_and_invalidated(self, cluster, browser):
        node = cluster["n1"]
        for key, tags in ("a", ["<i>one</i>", "two"]), ("b", ["three"]):
            fields = {"cache": "tagged", "key": key, "value": 1, "ttl_ms": 600_000, "tags": tags}
            assert node.post("/cache/put", fields).status == 200
        page = browser.open(f"http://{node.http}/ui#/caches/tagged/a")
        page.wait("document.body.innerText.includes('<i>one</i>, two')")
        page = browser.open(f"http://{node.http}/ui#/caches/tagged")
        page.click("Invalidate a tag")
        page.type("two", into="Tag")
        page.run("document.querySelector('dialog [type=submit]').click()")
        page.wait("document.body.innerText.includes('Tag invalidated.')")
        entries = node.post("/cache/get", {"cache": "tagged", "keys": ["a", "b"]})["entries"]
        assert [entry["found"] for entry in entries] == [False, True]

    def test_a_stuck_lock(self, cluster, browser):
        """Who holds up the others is seen, and loses the lock after a question."""
        busy = Busy(cluster["n1"])
        busy.hold("db/migrate", "stuck")
        busy.hold("stock", "shop")
        busy.wait("db/migrate", "shop")
        busy.wait("stock", "report")
        page = browser.open(f"http://{cluster['n2'].http}/ui")
        page.key("l")
        page.wait("document.querySelectorAll('svg.graph rect').length === 3")
        page.click("db/migrate")
        page.click("Break lock")
        page.wait("document.querySelector('dialog').innerText.includes('stuck')")
        page.key("Enter")  # the first button cancels
        page.wait("!document.querySelector('dialog')")
        assert busy.answers == {}
        page.click("Break lock")
        page.click("Break the lock")
        wait_until(lambda: busy.answers == {"shop": 200}, what="the next one has it")
        page.wait("document.querySelector('tbody').innerText.includes('shop')")
        assert page.troubles() == []

    def test_a_deadlock(self, cluster, browser):
        """The call that closes the ring is refused and counted; who still waits is drawn, and goes
        on when the lock is taken from the other."""
        node, busy = cluster["n1"], Busy(cluster["n1"])
        before = sum(one.metric("rukun_lock_deadlocks_total") for one in cluster)
        busy.hold("accounts/1", "ada")
        busy.hold("accounts/2", "bob")
        busy.wait("accounts/2", "ada")
        closing = {"resource": "accounts/1", "owner": "bob", "wait_ms": 10000}
        refused = node.post("/lock/acquire", closing)
        assert refused["code"] == "deadlock" and "accounts/2" in str(refused.data)
        wait_until(
            lambda: sum(one.metric("rukun_lock_deadlocks_total") for one in cluster) == before + 1,
            what="it is counted",
        )
        page = browser.open(f"http://{cluster['n3'].http}/ui#/locks")
        page.wait("document.querySelector('svg.graph')?.textContent.includes('ada')")
        page.click("accounts/2", "table a")
        page.click("Break lock")
        page.click("Break the lock")
        wait_until(lambda: busy.answers == {"ada": 200}, what="the other goes on")
        view(page, "locks")
        page.wait("!document.querySelector('svg.graph')?.textContent.includes('ada')")
        assert page.troubles() == []

    def test_a_client_that_hangs(self, cluster, browser):
        """From its lock to its session, which is ended."""
        node = cluster["n1"]
        session = node.post("/session/open", {"ttl_ms": 600000})["session"]
        held = {"resource": "import", "owner": "hung", "session": session}
        assert node.post("/lock/acquire", held)["granted"]
        page = browser.open(f"http://{node.http}/ui#/locks/import")
        page.click(session)
        page.click("Close")
        page.click("Close the session")
        page.wait("document.body.innerText.includes('Session closed')")
        assert node.post("/lock/info", {"resource": "import"})["holders"] == []

    def test_texts_stay_texts(self, cluster, browser):
        node = cluster["n1"]
        for text in HOSTILE:
            dead_letters(node, text, [({text: text}, text)])
            Busy(node).hold(text, text)
            assert node.post("/cache/put", {"key": text, "value": text}).status == 200
        page = browser.open(f"http://{node.http}/ui")
        for address in "topics", "locks":
            view(page, address)
            page.wait(f"document.querySelectorAll('tbody a').length >= {len(HOSTILE)}")
            assert page.run("document.querySelectorAll('main img, main script').length") == 0
        for text in HOSTILE:
            seen = text.replace("\u202e", "\\u202e")
            view(page, f"topics/{urllib.parse.quote(text, safe='')}/dead")
            page.wait(f"document.querySelector('h1').textContent.endsWith({json.dumps(seen)})")
            page.run("document.querySelector('button.row').click()")
            data = json.dumps({text: text}, ensure_ascii=False, indent=2).replace(
                "\u202e", "\\u202e"
            )
            page.wait(f"document.querySelector('pre')?.textContent === {json.dumps(data)}")
            assert page.run("document.documentElement.scrollWidth <= innerWidth")
        assert "hacked" not in page.run("document.title") and page.troubles() == []

    def test_what_is_exported_stays_text(self, cluster, browser):
        """No name, reason or message is a formula to a spreadsheet, and each is whole."""
        node, texts = cluster["n1"], [*HOSTILE, "+1+1", "-1+1", "@SUM(A1)", "\t=1"]
        for text in texts:
            dead_letters(node, text, [(text, text)])
        page = browser.open(f"http://{node.http}/ui#/topics")
        page.run(
            "(make => { URL.createObjectURL = blob => make.call(URL, window.saved = blob); })"
            "(URL.createObjectURL)"
        )

        def export():
            page.run("window.saved = null")
            page.click("Export CSV")
            page.wait("window.saved !== null")
            file = page.run("window.saved.text()").removeprefix("\ufeff")
            rows = list(csv.reader(io.StringIO(file, newline="")))
            for cell in (cell for row in rows for cell in row):
                assert not re.match(r"\s*[=+\-@]|[\t\r]", cell), cell
            return rows[1:]

        assert {row[0].removeprefix("'") for row in export()} >= set(texts)
        for text in texts:
            view(page, f"topics/{urllib.parse.quote(text, safe='')}/dead")
            row = export()[-1]
            assert row[5].removeprefix("'") == text and json.loads(row[6]) == text
        assert page.troubles() == []

    @pytest.mark.embedded("the data is in Redis")
    def test_full_memory(self, fresh, browser):
        """One node is nearly full, so publishing is refused everywhere: the largest topic is found
        and purged."""
        nodes = fresh(flags=["--memory-bytes", "64MiB"]).wait_ready()
        node = nodes["n1"]
        body = {"messages": [{"data": "m" * 10000}] * 100}
        for number in range(10):
            assert (
                node.post("/queue/publish", {"topic": f"small/{number}", "data": 1}).status == 200
            )

        # Only messages in flight stay in memory, and only up to half of it. Locks take the rest.
        body["topic"] = "reports"
        for _ in range(20):
            wait_until(lambda: node.post("/queue/publish", body).status == 200)
            node.post("/queue/consume", {"topic": "reports", "max": 100, "visibility_ms": 600000})
        for number in range(2000):
            locks = [{"resource": f"{number}/{n:0500}"} for n in range(64)]
            fields = {"resources": locks, "owner": "o", "lease_ms": 600000}
            if node.post("/lock/acquire", fields).status == 507:
                break
        assert node.post("/queue/publish", body).status == 507
        page = browser.open(f"http://{nodes['n2'].http}/ui")
        problems = "document.querySelector('#diagnosis')?.innerText"
        page.wait(f"/Node n. is (near|at) its memory limit/.test({problems})")
        page.click("Topics")
        page.click("Size")
        page.wait("document.querySelector('tbody a')?.textContent === 'reports'")
        page.click("reports")
        page.click("Purge")
        page.wait("document.querySelector('dialog').innerText.includes('permanently deletes')")
        page.click(page.run("document.querySelector('dialog button.danger').textContent"))
        wait_until(
            lambda: node.post("/queue/publish", {"topic": "mail", "data": 1}).status == 200,
            30,
            "there is room again",
        )
        page.click("Overview")
        page.wait("document.body.innerText.includes('No problems detected')")

    @pytest.mark.embedded("the data is in Redis")
    def test_a_full_disk(self, browser):
        """One node's disk is full, so publishing is refused everywhere: any node's page names it,
        with what is free and how much is needed, and says when all is well again."""
        mounts.need_mounts()
        with mounts.DiskCluster() as nodes:
            nodes.wait_ready()
            disk = nodes.disk(nodes["n3"])
            disk.fill()
            publish = {"topic": "orders", "data": 1}
            wait_until(
                lambda: nodes["n1"].post("/queue/publish", publish).status == 507, 30, "it is full"
            )
            page = browser.open(f"http://{nodes['n2'].http}/ui")
            page.wait("document.querySelector('.problems')?.innerText.includes('node n3 is full')")
            said = page.run("document.querySelector('.problems').innerText")
            assert re.search(r"\([\d.]+ ([KM]i)?B of 96 MiB free\)", said), said
            assert "Free space" in said and "until 32 MiB are free" in said
            page.click("View")
            page.wait("[...document.querySelectorAll('td .bad')]"
                      ".some(cell => cell.innerText.endsWith('free of 96 MiB'))")
            row = page.run("document.querySelector('td .bad').closest('tr').innerText")
            assert row.startswith("n3")
            disk.make_space()
            page.click("Overview")
            page.wait("document.body.innerText.includes('No problems detected')", timeout=60)
            assert nodes["n1"].post("/queue/publish", publish).status == 200
            assert page.troubles() == []

    def test_a_token_is_asked_for(self, fresh, browser):
        """A wrong one is refused, and a right one shows what its role allows."""
        node = fresh(size=1).wait_ready()["n1"]
        for topic in "orders/1", "secret":
            assert node.post("/queue/publish", {"topic": topic, "data": 1}).status == 200
        tokens = []

        def make(name, role):
            headers = {"Authorization": f"Bearer {tokens[0]}"} if tokens else {}
            answer = node.post("/token/create", {"name": name, "role": role}, headers=headers)
            if answer.status == 200:
                tokens.append(answer["token"])
            return answer.status == 200

        wait_until(lambda: make("root", "admin"), what="the version")
        rules = {"name": "shop", "rules": ["queue.* orders/"]}
        headers = {"Authorization": f"Bearer {tokens[0]}"}
        assert node.post("/role/set", rules, headers=headers).status == 200
        assert make("shop", "shop")
        page = browser.open(f"http://{node.http}/ui#/topics", "dialog")
        for token in "root.wrong", tokens[1]:
            page.type(token, into="Token")
            page.click("Log in")
            page.wait("!document.querySelector('dialog input')?.value")
        page.wait("document.querySelector('tbody a')?.textContent === 'orders/1'")
        assert "secret" not in page.text()
