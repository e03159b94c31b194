"""Each adapter starts in a full cluster, and loses no accepted task while it drains it."""

import contextlib
import os
import sqlite3
import subprocess

import pytest
from celery_processes import Command, read_notes
from sdk.conformance.shortages import PARAMETERS, site_for
from harness.conformance.deployment import Certificates
from harness.rukun_cluster import wait_until
from places import BUILD, HERE, ROOT

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("shortage", PARAMETERS)]

WAIT = 60
PLAIN = {f"plain-{number}" for number in range(30)}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("certificates") / "ca")


@pytest.fixture
def site(shortage, certificates):
    with site_for(shortage, certificates) as made:
        yield made


@pytest.fixture
def environment(site, tmp_path):
    deployment = site.deployment
    paths = [BUILD / "bindings/python", *(ROOT / "bindings/python").glob("*-rukun"), HERE,
             HERE / "shortage_project"]
    endpoints = ",".join(node.rpc for node in deployment.nodes)
    variables = {"RUKUN_ENDPOINTS": endpoints, "URL": "rukun:///shop",
                 "NOTES": f"{tmp_path}/notes", "DJANGO_SETTINGS_MODULE": "shortage_settings",
                 "PYTHONPATH": os.pathsep.join(map(str, paths)), "PYTHONDONTWRITEBYTECODE": "1"}
    if deployment.is_secure:
        variables |= {"RUKUN_CA": deployment.certificates.ca, "RUKUN_TOKEN": deployment.token}
    return os.environ | variables


@pytest.fixture
def python(folder, environment):
    def run(*arguments):
        done = subprocess.run([folder / "environment/bin/python", *arguments], env=environment,
                              cwd=HERE, text=True, capture_output=True, timeout=WAIT)
        assert done.returncode == 0, done.stderr[-5000:]
        return done.stdout + done.stderr
    return run


@contextlib.contextmanager
def celery(folder, environment, *arguments):
    with Command(folder, environment, "celery", "-A", "shortage_app", *arguments,
                 "-l", "info") as command:
        try:
            yield command
            assert command.process.poll() is None
        except AssertionError as error:
            raise AssertionError(
                f"{error}\n{noted(environment)}\n{command.log()[-3000:]}") from error


def noted(environment):
    return {words[0] for words in read_notes(environment)}


def count(site, topic, *states):
    info = site.call("queue.info", topic=topic)
    return sum(info[state] for state in states or ("ready", "delayed", "in_flight"))


@pytest.mark.parametrize("pool, options", [("prefork", {"ACKS_LATE": "1"}), ("threads", {})],
                         ids=["prefork_late_ack", "threads_early_ack"])
def test_celery_worker(folder, environment, python, site, shortage, pool, options):
    python("shortage_app.py")
    shortage.fill(site, ["shop:celery-results"])
    expected = PLAIN | {"attempt-0-0", "attempt-1-0", "first", "part-0", "part-1", "errback",
                        "callback" if shortage.admits_results else "chord-errback"}
    if shortage.admits_follow_ups:
        expected |= {"attempt-0-1", "attempt-1-1", "second"}
    with celery(folder, environment | options, "worker", "-c", "1", "-P", pool) as worker:
        wait_until(lambda: "plain-29" in noted(environment) and not count(site, "shop:celery"),
                   WAIT, "the backlog has run")
        wait_until(lambda: expected <= noted(environment), WAIT, "what the backlog has sent")
        assert len(read_notes(environment)) == len(noted(environment)), "a task ran twice"
        assert "expired" not in noted(environment)
        assert "Connection to broker lost" not in worker.log()
        if shortage.admits_results:
            python("-c", "from shortage_app import app; app.AsyncResult('plain-0').get(10)")
            assert "BackendStoreError" not in worker.log()
        else:
            assert "BackendStoreError" in worker.log(), "a lost result is an error"

        # The worker makes up for the bindings and settings that did not fit.
        site.relieve()
        wait_until(lambda: site.call("lock.list", prefix="shop:kombu/celery.pidbox/")["locks"],
                   WAIT, "the worker listens for control commands")
        python("-c", "from shortage_app import app; assert app.control.ping(None, 30, limit=1)")
        wait_until(lambda: "shop:kombu.bindings.news" in str(site.call("queue.list")), WAIT)
        wait_until(lambda: "shop:kombu.expiry" in str(site.call("queue.list")), WAIT)
        wait_until(lambda: "pidbox" in str(site.call("queue.peek", topic="shop:kombu.expiry",
                                                     limit=100)), WAIT, "its queue can expire")
        wait_until(lambda: "shop:new'" in str(site.call("queue.list")), WAIT)
        assert site.call("queue.info", topic="shop:new")["deliveries_max"] == 1_000_000


def test_celery_beat(folder, environment, python, site, shortage):
    """It sends whenever tasks fit, even if its own records do not."""
    python("shortage_app.py")
    backlog = count(site, "shop:celery")
    shortage.fill(site, ["shop:celery-beat"])

    def has_sent(runs):
        return count(site, "shop:celery") >= runs + backlog

    def is_recorded():
        return site.call("cache.get", cache="shop:celery-beat", key="entry/often")["found"]

    with celery(folder, environment, "beat") as beat:
        if shortage.admits_producers:
            wait_until(lambda: has_sent(3), WAIT, "three runs")
            assert not is_recorded()
        else:
            wait_until(lambda: "beat: cannot" in beat.log(), WAIT, "a rejection")
        site.relieve()
        wait_until(lambda: is_recorded() and has_sent(6), WAIT, "further runs, and their record")
        assert "skipping this run" not in beat.log()


def test_django_worker(environment, python, site, shortage):
    first = python("-c", "import django; django.setup(); import shortage_tasks; "
                         "shortage_tasks.send_backlog()").strip()
    shortage.fill(site, ["shop:django"])
    log = python("-m", "django", "rukun_worker", "--burst", "--concurrency", "1")
    assert noted(environment) >= PLAIN | ({"child"} if shortage.admits_follow_ups else set())
    topic = "shop:django:default"
    assert (count(site, topic), count(site, topic, "dead")) == (0, 1), log
    status = site.call("cache.get", cache="shop:django", key=first)["value"]["status"]
    if shortage.admits_results:
        assert status == "SUCCESSFUL" and "cannot store" not in log, log
    else:
        assert status == "SUCCESSFUL" or f"cannot store the result of task {first}" in log


def test_outbox_relay(folder, environment, python, site, shortage, tmp_path):
    """The rows wait in their table, and arrive once and in order."""
    database, log = tmp_path / "shop.db", tmp_path / "relay.log"
    python("-c", f"""if True:
        import rukun.outbox, sqlite3
        outbox = rukun.outbox.Outbox()
        with sqlite3.connect({str(database)!r}) as db:
            outbox.create_table(db)
            for number in range(20):
                outbox.enqueue(db, "shop:orders", number)""")
    site.call("queue.publish", topic="shop:orders", data=-1)
    shortage.fill(site, ["shop:results"])
    with contextlib.ExitStack() as stack:
        db = stack.enter_context(contextlib.closing(sqlite3.connect(database, timeout=WAIT)))
        relay = stack.enter_context(subprocess.Popen(
            [folder / "environment/bin/python", "-m", "rukun.outbox", f"sqlite:///{database}"],
            env=environment, stderr=stack.enter_context(log.open("w"))))
        stack.callback(relay.kill)
        if not shortage.admits_producers:
            wait_until(lambda: "cannot publish to shop:orders" in log.read_text(), WAIT)
            site.relieve()
        wait_until(lambda: db.execute("SELECT count(*) FROM rukun_outbox").fetchall() == [(0,)],
                   WAIT, "an empty table")
    messages = site.call("queue.consume", topic="shop:orders", max=100)["messages"]
    assert [one["message"] for one in messages] == list(range(-1, 20))


def test_cli_worker(environment, site, shortage):
    site.call("queue.configure", topic="shop:jobs", keep_ms=600_000, deliveries_max=1)
    site.call("queue.publish", topic="shop:jobs", messages=[{"data": "x" * 2000}] * 20)
    shortage.fill(site, ["shop:results"])
    with subprocess.Popen([BUILD / "clients/cli/rukun", "queue", "run", "shop:jobs", "--", "cat"],
                          env=environment, stdout=subprocess.DEVNULL) as worker:
        try:
            wait_until(lambda: not count(site, "shop:jobs"), WAIT, "an empty topic")
        finally:
            worker.terminate()
    assert count(site, "shop:jobs", "dead") == 0


def test_python_worker_with_declarations(environment, python, site, shortage):
    """Its settings, schedule and progress reports need space too."""
    site.call("queue.configure", topic="shop:jobs", keep_ms=600_000, deliveries_max=1)
    site.call("queue.publish", topic="shop:jobs", messages=[{"data": n} for n in range(1000)])
    shortage.fill(site, ["shop:results"])
    python("-c", """if True:
        import rukun, rukun.worker, threading
        worker, stop = rukun.worker.Worker(rukun.Client(), concurrency=1), threading.Event()

        @worker.handler("shop:jobs")
        def handle(job):
            job.progress("x" * 4000)
            if job.data == 19:
                stop.set()

        worker.handler("shop:nightly", cron="0 3 * * *", retries=2)(lambda job: None)
        worker.run(stop=stop)""")
    assert count(site, "shop:jobs") <= 980 and count(site, "shop:jobs", "dead") == 0
