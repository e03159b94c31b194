"""The diagnosis in /metrics, and the alerts that the shipped rules make of real scrapes."""

import concurrent.futures
import pathlib
import re
import threading
import time

import pytest
from harness.alerts import expect_alerts, needs_promtool, unchanging
from harness.authority import Authority
from harness.clocks import Clock
from harness.rukun_cluster import SPREAD, Node, wait_until
from api.queues.test_consumers import ADMIN, flags, ok, post  # noqa: F401
from api.monitoring.test_diagnosis import Fresh, bearer, diagnose, fail_jobs, reasons, team, texts
from api.monitoring.test_doctor_outages import DAY, doctor

COMPLETE = "\nrukun_diagnosis_complete 1\n"
# The test machine may be short of these.
DATA_ALERTS = "Rukun(Backlog(Old|Grows)|Dead.*|Lock.*|Quota.*|Token.*|Diagnosis.*|Clusters.*)"


def scrape(node: Node, token: str = ADMIN) -> str:
    response = node.request("GET", "/metrics", headers=bearer(token))
    assert response.status == 200, response
    return response.body.decode()


def scrape_until(node: Node, *parts: str, token: str = ADMIN, timeout: float = 60) -> str:
    def check() -> str | None:
        time.sleep(0.2)
        page = scrape(node, token)
        return page if all(part in page for part in parts) else None

    return wait_until(check, timeout, what=f"{parts} in the metrics")


def finding(check: str, level: str, **labels: str) -> str:
    names = "".join(f',{name}="{value}"' for name, value in labels.items())
    return f'rukun_diagnosis_findings{{check="{check}",level="{level}"{names}}} '


@pytest.mark.sanitize
@pytest.mark.parametrize("name_count", [0, 1])
def test_a_scraper_sees_findings_without_further_names(
        fresh: Fresh, flags: list[str], name_count: int) -> None:  # noqa: F811
    node = fresh(size=1, flags=[*flags, "--metrics-max-names", str(name_count)]).wait_ready()["n1"]
    ok(node, "token.create", name="first", role="admin")
    scraper = team(node, "scraper", "cluster.metrics")
    for topic in 'a"b', "team":
        fail_jobs(node, topic, 1)
    ok(node, "quota.set", prefix="team", objects_max=1)
    ok(node, "jobset.open", topic="sets", name="private", ttl_ms=100)
    wait_until(lambda: all(texts(diagnose(node), one) for one in ("abandoned_jobsets", "quotas")))

    first = scrape(node, scraper)
    assert 'unchecked{check="data",reason="stale"} 1' in first and COMPLETE not in first
    page = scrape_until(node, COMPLETE, token=scraper)
    if name_count > 0:
        expected = [finding("dead_letters", "warning", topic='a\\"b') + "1",
                    finding("dead_letters", "warning", topic="team") + "1",
                    finding("quotas", "error", prefix="team") + "1",
                    finding("abandoned_jobsets", "warning", topic="sets") + "1"]
    else:
        expected = [finding("dead_letters", "warning") + "2", finding("quotas", "error") + "1"]
    assert set(expected) <= set(page.splitlines()) and "private" not in page
    requests = re.compile(r"^rukun_requests_total.*", re.M)
    assert requests.findall(page) == requests.findall(first), "the scan counts as client traffic"
    assert node.stop() == 0


def test_only_a_leader_with_a_quorum_reports_the_data(fresh: Fresh) -> None:
    cluster = fresh(size=2, flags=["--groups", "1"]).wait_ready()
    leader = cluster.leader()
    (follower,) = [node for node in cluster if node is not leader]
    pages = [scrape_until(leader, COMPLETE),
             scrape_until(follower, 'unchecked{check="data",reason="follower"} 1')]
    first, second = (re.findall(r"^rukun_cluster_info\{.*", page, re.M) for page in pages)
    assert first == second != [] and leader.map()["cluster"] not in pages[0]
    follower.kill()
    scrape_until(leader, finding("quorum", "error"), finding("down", "error", member=follower.name),
                 'unchecked{check="data",reason="unavailable"} 1', "\nrukun_diagnosis_complete 0\n")


@pytest.mark.full
@needs_promtool
def test_dead_letters_raise_an_alert_without_a_series(fresh: Fresh) -> None:
    node = fresh(size=1, flags=["--metrics-max-names", "1"]).wait_ready()["n1"]
    ok(node, "queue.publish", topic="large", messages=[{"data": 1}] * 500)
    for topic, to in ("a", "failed"), ("b", "absent/dead"):
        ok(node, "queue.configure", topic=topic, dead_topic=to)
        fail_jobs(node, topic, 1)
    fail_jobs(node, "again", 1)
    ok(node, "queue.redrive", topic="again")
    ok(node, "queue.nack", id=ok(node, "queue.consume", topic="again")["id"], dead=True)
    wait_until(lambda: diagnose(node)["dead_letters"] == 3)
    page = scrape_until(node, COMPLETE)
    assert 'rukun_topic_ready_messages{topic="failed"}' not in page
    expect_alerts(unchanging({"n1": page}, 70), 70,
                  *[{"alertname": "RukunDeadLetters", "topic": topic}
                    for topic in ("failed", "absent/dead", "again")], among=DATA_ALERTS)


@pytest.mark.slow
@needs_promtool
def test_faults_that_show_after_a_minute(fresh: Fresh, flags: list[str]) -> None:  # noqa: F811
    def retry(lock: str) -> None:
        while not done.is_set():
            post(node, "lock.acquire", resource=lock, owner="second", wait_ms=3000)

    def scrape_faults() -> dict[str, str] | None:
        time.sleep(1)
        pages = {one.name: scrape(one) for one in cluster}
        parts = finding("locks", "warning", lock="stock"), COMPLETE
        is_found = any(all(part in page for part in parts) for page in pages.values())
        return pages if is_found else None

    cluster = fresh(flags=[*flags, *SPREAD]).wait_ready()
    node, done = cluster["n1"], threading.Event()
    ok(node, "token.create", name="first", role="admin")
    ok(node, "token.create", name="young", role="app", ttl_ms=86400000)
    ok(node, "queue.configure", topic="orders", dead_topic="failed")
    fail_jobs(node, "orders", 2)
    wait_until(lambda: diagnose(node).get("dead_letters") == 2)
    ok(node, "queue.drop", topic="orders")
    ok(node, "queue.publish", topic="mail", data=1)
    for lock in "stock", "election/main", "uncontended":
        ok(node, "lock.acquire", resource=lock, owner="first", lease_ms=3600000)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            for lock in "stock", "stock", "election/main":
                pool.submit(retry, lock)
            pages = wait_until(scrape_faults, 120)
            doctor(node.rpc, 0, "topic failed has 2 dead letters", "topic mail has a backlog",
                   "a client waits for lock stock, which has been held for", RUKUN_TOKEN=ADMIN,
                   absent=["election/main", "uncontended", "failed has a backlog", "young"])
        finally:
            done.set()
    blind = diagnose(node, team(node, "blind", "queue.table", "queue.consumers"))
    assert len(texts(blind, "backlogs")) == 2
    series = unchanging(pages, 70)
    series |= {name: "400x70" for name in series if re.search('oldest.*"(mail|failed)"', name)}
    expect_alerts(series, 70, {"alertname": "RukunLockStuck", "lock": "stock"},
                  {"alertname": "RukunDeadLetters", "topic": "failed"},
                  {"alertname": "RukunBacklogOld", "topic": "mail"}, among=DATA_ALERTS)


@pytest.mark.slow
def test_a_waiter_between_two_attempts(fresh: Fresh, flags: list[str]) -> None:  # noqa: F811
    cluster = fresh(flags=flags).wait_ready()
    node = cluster["n1"]
    ok(node, "token.create", name="first", role="admin")
    shop = team(node, "shop", "lock.list shop/")
    for lock in "shop/stock", "shop/forgotten":
        ok(node, "lock.acquire", resource=lock, owner="hung", lease_ms=3600000)
    assert post(node, "lock.acquire", resource="shop/forgotten", owner="b", wait_ms=1).status != 200
    time.sleep(61)  # The holds are now long, and that wait is too old to count.
    assert post(node, "lock.acquire", resource="shop/stock", owner="b", wait_ms=1).status != 200
    assert ok(node, "lock.top")["locks"] == []
    for one in cluster:
        for token in ADMIN, shop:
            (text,) = texts(diagnose(one, token), "locks")
            assert text.startswith("a client gave up waiting for lock shop/stock, which has been")
        doctor(one.rpc, 0, "gave up waiting for lock shop/stock", RUKUN_TOKEN=ADMIN,
               absent=["forgotten"])
    part = finding("locks", "warning", lock="shop/stock")
    wait_until(lambda: any(part in scrape(one) for one in cluster), 50)


@pytest.mark.slow
def test_a_token_near_its_expiry(fresh: Fresh, flags: list[str],  # noqa: F811
                                 tmp_path: pathlib.Path) -> None:
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    clock = Clock(tmp_path)

    def restart(days: float) -> None:
        node.stop()
        clock.set(int(days * DAY))
        clock.attach(node)
        node.start()
        wait_until(node.is_ready)

    ok(node, "token.create", name="first", role="admin")
    app = ok(node, "token.create", name="app", role="app")["token"]
    ok(node, "token.create", name="shop", role="app", ttl_ms=8 * DAY * 1000)
    ok(node, "token.create", name="short", role="app", ttl_ms=7 * DAY * 1000)
    assert texts(diagnose(node), "tokens") == []
    restart(days=6.8)
    scrape_until(node, finding("tokens", "warning", token="shop"))
    (text,) = texts(diagnose(node), "tokens")
    report = diagnose(node, app)
    assert text.startswith("token shop expires in") and "shop" not in str(report)
    assert "tokens" not in reasons(report)
    ok(node, "token.rotate", name="shop")
    assert texts(diagnose(node), "tokens") == []


@pytest.mark.slow
def test_an_old_scan_is_not_reported(fresh: Fresh) -> None:
    node = fresh(size=1).wait_ready()["n1"]
    scrape_until(node, COMPLETE)
    time.sleep(190)  # the pause after a scan of up to 4 s, and the grace period
    page = scrape(node)
    assert 'unchecked{check="data",reason="stale"} 1' in page and COMPLETE not in page
    scrape_until(node, COMPLETE)


@pytest.mark.full
@needs_promtool
def test_a_certificate_near_its_expiry(fresh: Fresh, tmp_path: pathlib.Path) -> None:
    authority = Authority(tmp_path / "ca")
    shown = authority.node("n1", begin=-90 * DAY, end=3 * DAY)
    node = fresh(size=1, flags=[*shown.flags, "--tls", "prefer"]).wait_ready()["n1"]
    page = scrape_until(node, COMPLETE, finding("certificate", "error", member="n1"))
    expect_alerts(unchanging({"n1": page}, 20), 20,
                  {"alertname": "RukunCertificateExpiring", "member": "n1"},
                  among="RukunCert.*|" + DATA_ALERTS)
