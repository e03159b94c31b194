"""Runs the examples in docs/recipes, and the failure cases that those pages describe."""

import importlib
import os
import re
import sqlite3
import subprocess
import sys
import types
import uuid

import pytest
import rukun
from harness.paths import BUILD, ROOT
from harness.postgres import Postgres
from harness.rukun_cluster import Cluster, wait_until

ENVIRONMENT = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python")}


def blocks(page):
    text = (ROOT / f"docs/recipes/{page}.md").read_text()
    return re.findall(r"^```python\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


def load(page):
    module = types.ModuleType("recipe")
    exec(blocks(page)[0], vars(module))
    return module


def database(recipe):
    db = sqlite3.connect(":memory:")
    db.executescript(recipe.SCHEMA)
    return db


@pytest.fixture(scope="module")
def endpoint():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"].rpc


@pytest.fixture
def client(endpoint):
    with rukun.Client(endpoint) as made:
        yield made


@pytest.mark.parametrize(("page", "outputs"), [
    ("singleton-job", ["report sent", "skipped"]),
    ("idempotent-worker", ["[('ada', 500)]"]),
    ("fenced-database-write", ["[('DRAFT',)]"]),
    ("tagged-response", ["Augusta owes 500"]),
    ("outbox", ["{'order': 1, 'item': 'book'}"])])
def test_example(endpoint, tmp_path, page, outputs):
    for expected in outputs:
        done = subprocess.run([sys.executable, "-B", "-c", blocks(page)[0]], cwd=tmp_path,
                              env=ENVIRONMENT | {"RUKUN_ENDPOINTS": endpoint},
                              capture_output=True, text=True, timeout=60, check=False)
        assert (done.returncode, done.stdout.strip()) == (0, expected), done.stderr


def test_testing_example(tmp_path):
    for block in blocks("testing"):
        (tmp_path / block.split()[1]).write_text(block)  # The first line names the file.
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-q"], cwd=tmp_path,
                          env=ENVIRONMENT, capture_output=True, text=True, timeout=60, check=False)
    assert "5 passed" in done.stdout, done.stdout + done.stderr


def test_a_singleton_job_stops_when_it_loses_the_lock(client):
    recipe, name, ran = load("singleton-job"), uuid.uuid4().hex, []
    lock = client.lock(name, wait=0)
    watched = types.SimpleNamespace(lock=lambda name, **options: lock)

    def lose_the_lock(fence):
        assert not recipe.run_singleton(client, name, [ran.append])
        client.call("lock.break", resource=name)
        wait_until(lambda: lock.state == "lost", what="the loss is noticed")

    with pytest.raises(rukun.LockLost):
        recipe.run_singleton(watched, name, [lose_the_lock, ran.append])
    assert not ran


def test_a_worker_survives_a_crash_before_the_ack_and_a_bad_message(client):
    recipe, queue = load("idempotent-worker"), client.queue(uuid.uuid4().hex)
    db = database(recipe)
    queue.configure(deliveries_max=2, retry_ms=10)
    queue.publish({"id": "p1", "account": "ada", "cents": 5})
    [job] = queue.take()
    recipe.credit(db, job.data)
    job.nack(0)
    queue.publish({"id": "p2", "account": "ada"})
    while not queue.peek(dead=True):
        recipe.work(db, queue, wait=0.1)
    assert db.execute("SELECT * FROM accounts").fetchall() == [("ada", 5)]
    assert db.execute("SELECT * FROM processed").fetchall() == [("p1",)]
    assert queue.peek() == []


@pytest.mark.parametrize("has_successor", [True, False])
def test_a_fenced_write_after_the_lock_is_lost(client, has_successor):
    recipe = load("fenced-database-write")
    db = database(recipe)

    def pause(body):
        client.call("lock.break", resource="documents/1")
        if has_successor:
            recipe.edit(client, db, 1, lambda body: "successor")
        return "late"

    with pytest.raises(recipe.Superseded if has_successor else rukun.LockLost):
        recipe.edit(client, db, 1, pause)
    [(body,)] = db.execute("SELECT body FROM documents")
    assert body == ("successor" if has_successor else "late")


@pytest.mark.slow
def test_a_fenced_write_with_postgresql(client):
    recipe = load("fenced-database-write")
    exec(blocks("fenced-database-write")[1], vars(recipe))

    def pause(body):
        client.call("lock.break", resource="documents/1")
        recipe.edit(client, db, 1, str.upper)
        return "late"

    with Postgres() as server:
        db = importlib.import_module("psycopg2").connect(server.create_database())
        db.autocommit = True
        cursor = db.cursor()
        cursor.execute(recipe.SCHEMA)
        with pytest.raises(recipe.Superseded):
            recipe.edit(client, db, 1, pause)
        cursor.execute("SELECT body FROM documents")
        assert cursor.fetchall() == [("DRAFT",)]


def test_a_change_invalidates_only_the_pages_that_show_it(client):
    recipe, pages, rendered = load("tagged-response"), client.cache(uuid.uuid4().hex), []
    db, render = database(recipe), recipe.render

    def render_during_a_change(db, customer, order):
        rendered.append(page := render(db, customer, order))
        if len(rendered) == 2:
            recipe.rename(pages, db, 7, "Augusta")
        return page

    recipe.render = render_during_a_change
    for _ in range(2):
        assert recipe.invoice(pages, db, 8, 2) == "Bob owes 900"
        assert recipe.invoice(pages, db, 7, 1) == "Augusta owes 500"
    assert rendered == ["Bob owes 900", "Ada owes 500", "Augusta owes 500"]
