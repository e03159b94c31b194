"""rukun.outbox with each database library and with Django, on PostgreSQL and SQLite."""

import re
import subprocess
import uuid

import pytest
from places import HERE, ROOT, VERSIONS
from harness.postgres import Postgres

pytestmark = pytest.mark.slow

PACKAGES = ["aiosqlite", "asyncpg", "pg8000", "psycopg", "psycopg2-binary",
            "opentelemetry-instrumentation-dbapi", "sqlalchemy[asyncio]>=2",
            f"django=={VERSIONS['django']}"]
SQLALCHEMY = ["connection", "session", "scoped_session", "async_session", "async_connection",
              "binds", "async_binds"]


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """A separate environment, because SQLAlchemy would enable more of Celery's own tests."""
    directory = tmp_path_factory.mktemp("outbox")
    subprocess.run(["/usr/bin/python3", "-m", "venv", directory], check=True)
    subprocess.run([directory / "bin/pip", "-q", "install", "--no-compile", *PACKAGES], check=True)
    return directory / "bin/python"


@pytest.fixture(scope="module")
def postgres():
    with Postgres() as server:
        yield server


@pytest.fixture
def url(dialect, postgres, tmp_path):
    return f"sqlite:///{tmp_path}/shop.db" if dialect == "sqlite" else postgres.create_database()


@pytest.fixture
def run(python, environment, tmp_path):
    def run_python(*arguments):
        done = subprocess.run([python, *arguments], cwd=tmp_path, capture_output=True, text=True,
                              env=environment | {"PYTHONPYCACHEPREFIX": f"{python.parent}/cache"},
                              timeout=200)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout
    return run_python


def examples(page):
    return re.findall(r"^```python\n(.*?)^```$", (ROOT / page).read_text(), re.S | re.M)


@pytest.mark.parametrize(("dialect", "library"), [
    *(("postgresql", name) for name in ["psycopg", "psycopg2", "async_psycopg", "asyncpg",
                                        "pg8000", "pg8000_engine", "pg8000_url", "tracing"]),
    *((dialect, name) for dialect in ["postgresql", "sqlite"] for name in SQLALCHEMY),
    ("sqlite", "aiosqlite")])
def test_library(run, url, library):
    run(HERE / "outbox_project/libraries.py", library, url, uuid.uuid4().hex)


@pytest.mark.parametrize("dialect", ["postgresql", "sqlite"])
def test_django(run, url):
    [example] = (block for block in examples("docs/clients/django.md") if "atomic" in block)
    run(HERE / "outbox_project/django_app.py", url, uuid.uuid4().hex, example)


def test_the_examples_in_the_recipe(run):
    script = "\n".join(examples("docs/recipes/outbox.md")) + \
        "\nprint(db.execute('SELECT topic, ordering_group FROM rukun_outbox').fetchall())"
    assert run("-c", script).splitlines()[-1] == "[('orders', 'customer/7')]"


@pytest.mark.parametrize("dialect", ["postgresql"])
def test_a_worker_replaces_a_broken_django_connection(run, url):
    run(HERE / "outbox_project/django_worker.py", url, uuid.uuid4().hex)
