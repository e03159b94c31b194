"""rukun.outbox on SQLite and, in the slow tests, on PostgreSQL."""

import concurrent.futures
import contextlib
import datetime
import decimal
import importlib
import random
import signal
import sqlite3
import threading
import time
import urllib.parse
import uuid

import msgpack
import pytest
import rukun
from commands import Command
from harness.postgres import Postgres
from rukun.outbox import Outbox
from rukun.outbox._relaying import checks, connectors, drivers, table
from rukun.outbox._relaying.publisher import Publisher
from harness.rukun_cluster import Cluster, wait_until

outbox = Outbox()
only_postgresql = pytest.mark.parametrize(
    "db", [pytest.param("postgresql", marks=pytest.mark.slow)], indirect=True)


class Database:
    def __init__(self, url):
        self.url = url
        self.is_sqlite = url.startswith("sqlite")
        self.connection = self.connect()
        with self.connection:
            outbox.create_table(self.connection)

    def connect(self):
        if self.is_sqlite:
            return sqlite3.connect(self.url.removeprefix("sqlite:///"), timeout=60)
        return importlib.import_module("psycopg2").connect(self.url)

    def sql(self, statement):
        with self.connection:
            cursor = self.connection.cursor()
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def add(self, topic, *items, **options):
        with self.connection:
            for data in items:
                outbox.enqueue(self.connection, topic, data, **options)

    def count(self):
        return self.sql("SELECT count(*) FROM rukun_outbox")[0][0]


@pytest.fixture(scope="module")
def server():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture(scope="module")
def postgres():
    with Postgres() as made:
        yield made


@pytest.fixture
def client(server):
    with rukun.Client(server.rpc, deadline=60) as made:
        yield made


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)])
def db(request, tmp_path):
    made = Database(f"sqlite:///{tmp_path}/my shop?.db" if request.param == "sqlite"
                    else request.getfixturevalue("postgres").create_database())
    yield made
    made.connection.close()


@pytest.fixture
def topic():
    return uuid.uuid4().hex


def stored(client, topic):
    try:
        return [line["message"] for line in client.queue(topic).peek(limit=10**6)]
    except rukun.NotFound:
        return []


@contextlib.contextmanager
def relaying(db, client):
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        relay = pool.submit(outbox.relay, db.url, client, interval=0.02, stop=stop)
        try:
            yield
        finally:
            stop.set()
        relay.result()


def test_only_committed_messages_are_published(db, client, topic):
    outbox.enqueue(db.connection, topic, "rolled back")
    db.connection.rollback()
    outbox.enqueue(db.connection.cursor(), topic, "committed")
    assert outbox.relay(db.url, client, once=True) == 0
    db.connection.commit()
    assert outbox.relay(db.connect, client, once=True) == 1
    assert (stored(client, topic), db.count()) == (["committed"], 0)


@pytest.mark.parametrize("data", [b"\0\xff", {"price": decimal.Decimal("9.90"), "text": "%s ? \0"}],
                         ids=["single requests", "batch"])
def test_options_and_serializers(db, server, topic, data):
    serializer = rukun.TypedSerializer()
    tomorrow = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    with db.connection:
        for options in [dict(id="a", group="g", priority=7, headers={"h": "é"}, tenant="t"),
                        dict(id="a", tenant="t"),
                        dict(unique="u", unique_until="window"), dict(unique="u"),
                        dict(delay=3600), dict(deliver_at=tomorrow), dict(ttl=0.001),
                        dict(fence=5, fence_name="f")]:
            Outbox(serializer=serializer).enqueue(db.connection, topic, data, **options)
    with rukun.Client(server.rpc, serializer=serializer) as client:
        queue = client.queue(topic)
        assert outbox.relay(db.url, client, once=True) == 8
        wait_until(lambda: (queue.info()["ready"], queue.info()["delayed"]) == (3, 2))
        jobs = queue.take(max=10)
        assert [job.data for job in jobs] == [data] * 3
        assert (jobs[0].headers, jobs[0].tenant) == ({"h": "é"}, "t")
        record = client.call("queue.peek", topic=topic, limit=1)["messages"][0]
        assert (record["group"], record["priority"]) == ("g", 7)
        with pytest.raises(rukun.StaleFence):
            queue.publish(1, fence=4, fence_name="f")


@pytest.mark.parametrize("last", [b"raw", "text"], ids=["single requests", "batch"])
def test_messages_are_debounced(db, client, topic, last):
    with db.connection:
        for data in ("first", last):
            outbox.enqueue(db.connection, topic, data, unique="u", replace=True, delay_max=60)
        with pytest.raises(rukun.Invalid):
            outbox.enqueue(db.connection, topic, 1, unique="u", replace=True, group="g")
    assert outbox.relay(db.url, client, once=True) == 2
    assert [job.data for job in client.queue(topic).take(max=10)] == [last]


@pytest.mark.parametrize("data", [b"raw", "text"], ids=["single requests", "batch"])
def test_stored_options_without_an_effect_are_published(db, client, topic, data):
    with db.connection:
        for _ in range(2):
            outbox.enqueue(db.connection, topic, data)
        db.connection.cursor().execute("""UPDATE rukun_outbox SET options =
            '{"delay_ms": 3600000, "deliver_at_ms": 1, "fence_name": "f"}'""")
    assert outbox.relay(db.url, client, once=True) == 2
    assert client.queue(topic).info()["ready"] == 2


def nested(depth):
    return [nested(depth - 1)] if depth else 1


def test_enqueue_accepts_and_rejects_what_publish_does(client):
    connection = sqlite3.connect(":memory:")
    outbox.create_table(connection)
    cases = [{"data": data} for data in (
        2**64, 2**64 - 1, -2**63, -2**63 - 1, float("nan"), {1}, {"\0": 1}, "\ud800", nested(64),
        nested(65), "x" * (2**20 - 5), "x" * (2**20 - 4), b"x" * 2**20, b"x" * (2**20 + 1))]
    cases += [{name: text} for name in ("topic", "id", "group", "unique", "tenant")
              for text in ("", "é" * 256, "é" * 257, "a\0", 5)]
    cases += [{"headers": headers} for headers in (
        {"": "a"}, {"a": ""}, {"a": 1}, {"a": "x" * 4096}, {"a": "x" * 4097},
        dict.fromkeys(map(str, range(64)), ""), dict.fromkeys(map(str, range(65)), ""))]
    cases += [{name: value} for name, values in {
        "priority": (-1, 9, 10, "1"), "delay": (-1, 30 * 86400, 30 * 86400 + 1),
        "ttl": (365 * 86400, 365 * 86400 + 1), "fence": (0, 2**53), "unique_until": ("never",),
        "deliver_at": (1e6, datetime.datetime(2030, 1, 1)), "colour": ("red",)}.items()
        for value in values]
    cases += [{"delay": delay, "deliver_at": 4e9} for delay in (0, 1)] + [{"fence_name": "f"}]
    cases += [{"delay": 60, "ttl": ttl} for ttl in (60, 61)]

    def outcome(send, topic="limits", data=1, **options):
        try:
            send(topic, data, **options)
        except (rukun.Error, TypeError, ValueError) as error:
            return type(error)

    for case in cases:
        before = connection.total_changes
        expected = outcome(lambda name, data, **rest: client.queue(name).publish(data, **rest),
                           **case)
        got = outcome(lambda *both, **rest: outbox.enqueue(connection, *both, **rest), **case)
        assert (got, connection.total_changes - before) == (expected, expected is None), \
            repr(case)[:80]


def test_sizes_are_those_of_msgpack():
    edges = [2**bits + step for bits in (4, 5, 7, 8, 15, 16, 31, 32) for step in (-1, 0, 1)]
    for value in [None, True, 0.1, *edges, *(-n for n in edges), *("x" * n for n in edges[:18]),
                  *([0] * n for n in edges[:6]), {str(n): [n] for n in range(16)}]:
        assert checks._packed_size(value) == len(msgpack.packb(value)), repr(value)[:80]


def test_table_names(db, client, topic):
    for name in "", 'a"; DROP TABLE x; --', "a b", "a.b.c", "a" * 57, "a\n", "a'", "a%":
        with pytest.raises(ValueError, match="not a valid name"):
            Outbox(name)
    for name in "select", "My-Outbox", "a" * 56, "main.other" if db.is_sqlite else "public.other":
        named = Outbox(name)
        with db.connection:
            named.create_table(db.connection)
            named.create_table(db.connection)
            named.enqueue(db.connection, topic, name)
        assert named.relay(db.url, client, once=True) == 1
    assert len(stored(client, topic)) == 4


def test_wrong_connections_and_urls(client, tmp_path):
    with pytest.raises(TypeError, match="connection: expected"):
        outbox.enqueue("sqlite:///shop.db", "topic", 1)
    with pytest.raises(TypeError, match="opens a connection"):
        outbox.relay(sqlite3.connect(":memory:"), client)
    with pytest.raises(ValueError) as caught:
        outbox.relay("mysql://me:secret@/shop", client)
    assert "secret" not in str(caught.value)
    with pytest.raises(sqlite3.OperationalError):
        outbox.relay(f"sqlite:///{tmp_path}/typo.db", client, once=True)
    assert not list(tmp_path.iterdir())


class Proxy:
    """Wraps an object as wrapt does, on which the tracing libraries build."""

    def __init__(self, wrapped):
        self.__dict__["_inner"] = wrapped

    __class__ = property(lambda self: self._inner.__class__)

    def __getattr__(self, name):
        return getattr(self._inner, name)

    def __setattr__(self, name, value):
        setattr(self._inner, name, value)


def test_a_traced_connection(db, client, topic):
    outbox.enqueue(Proxy(db.connection), topic, "rolled back")
    db.connection.rollback()
    outbox.enqueue(Proxy(db.connection.cursor()), topic, "committed")
    db.connection.commit()
    assert outbox.relay(lambda: Proxy(db.connect()), client, once=True) == 1
    assert [job.data for job in client.queue(topic).take(max=9)] == ["committed"]
    assert db.count() == 0
    with pytest.raises(TypeError, match="only a SQLAlchemy session"):
        outbox.enqueue(db.connection, topic, 1, bind="other")


def with_options(url, options):
    return url + ("&" if "?" in url and url.startswith("postgresql") else "?") + options


def test_urls_with_options(db, client, topic):
    urls = [with_options(db.url, "timeout=30&check_same_thread=false"),
            f"sqlite+pysqlite:///file:{urllib.parse.quote(db.url[10:])}?mode=rwc&uri=true"] \
        if db.is_sqlite else [
            with_options(db.url, "sslmode=disable&options=-c+lock_timeout%3D5s"),
            with_options(db.url.replace("postgresql:", "postgresql+asyncpg:"),
                         "ssl=disable&prepared_statement_cache_size=0&timeout=9")]
    for url in urls:
        db.add(topic, url)
        assert outbox.relay(url, client, once=True) == 1


def test_libpq_options():
    assert connectors._libpq_query("host=a:1&host=b:2&password=x+y&ssl=true") == \
        "password=x+y&sslmode=require&host=a,b&port=1,2"
    assert connectors._libpq_query("host=%2Frun%2Fpg&port=7") == "port=7&host=%2Frun%2Fpg"


def test_a_relay_that_cannot_write_publishes_nothing(db, client, topic):
    db.add(topic, "book")
    url = with_options(db.url, "mode=ro" if db.is_sqlite else
                       "options=-c%20default_transaction_read_only%3Don")
    with pytest.raises(Exception, match="read-?only"):
        outbox.relay(url, client, once=True)
    assert client.queue(topic).take() == []


@pytest.mark.parametrize("db", ["sqlite"], indirect=True)
@pytest.mark.parametrize("action", ["FAIL, 'disk full'", "IGNORE"])
def test_a_row_that_cannot_be_deleted_is_published_once(db, client, topic, caplog, action):
    client.queue(topic).configure(dedup_ms=0)
    db.add(topic, "book")
    db.sql(f"CREATE TRIGGER keep BEFORE DELETE ON rukun_outbox BEGIN SELECT RAISE({action}); END")
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        relay = pool.submit(outbox.relay, db.url, client, stop=stop)
        try:
            wait_until(lambda: caplog.text.count("cannot relay") >= 2)
            db.sql("DROP TRIGGER keep")
            wait_until(lambda: db.count() == 0)
        finally:
            stop.set()
        relay.result()
    assert [job.data for job in client.queue(topic).take(max=9)] == ["book"]


def test_a_failure_between_publish_and_delete_publishes_once(db, client, topic, monkeypatch):
    db.add(topic, 1, 2, 3)
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(table.Table, "delete", lambda own, db, rows: rows and 1 / 0)
        outbox.relay(db.url, client, once=True)
    assert (stored(client, topic), db.count()) == ([1, 2, 3], 3)
    db.add(topic, 4)
    outbox.relay(db.url, client, once=True)
    assert (stored(client, topic), db.count()) == ([1, 2, 3, 4], 0)


def test_a_rejected_row_blocks_only_its_group(db, client, topic):
    db.add(topic, "a1", group="a")
    with db.connection:
        Outbox(max_value_bytes=2**22).enqueue(db.connection, topic, "x" * 2**20, group="a")
    db.add(topic, "a3", group="a")
    db.add(topic, "corrupt", "b1", "b2")
    db.sql("UPDATE rukun_outbox SET options = '{' WHERE id = 4")
    assert outbox.relay(db.url, client, once=True) == 3
    assert stored(client, topic) == ["a1", "b1", "b2"]
    errors = db.sql("SELECT error FROM rukun_outbox ORDER BY id")
    assert [error and error.split(":")[0] for error, in errors] == \
        ["TooLarge", None, "JSONDecodeError"]
    db.sql("UPDATE rukun_outbox SET options = '{}', retry_at = 1 WHERE id = 4")
    db.sql("DELETE FROM rukun_outbox WHERE id = 2")
    assert outbox.relay(db.url, client, once=True) == 2
    assert stored(client, topic)[3:] == ["a3", "corrupt"]


def test_a_stale_fence_does_not_block_its_group(db, client, topic):
    client.queue(topic).publish("new", fence=2)
    db.add(topic, "old", fence=1, group="g")
    db.add(topic, "next", group="g")
    assert outbox.relay(db.url, client, once=True) == 1
    assert (stored(client, topic), db.count()) == (["new", "next"], 1)


def test_many_topics_and_large_rows(db, client, topic):
    with db.connection:
        for n in range(70):
            outbox.enqueue(db.connection, f"{topic}-{n}", n)
    db.add(topic, *[str(n) * 900_000 for n in range(6)])
    assert outbox.relay(db.url, client, once=True) == 76
    assert [text[0] for text in stored(client, topic)] == list("012345")


def test_a_publish_waits_for_space_in_a_full_topic(client, topic):
    full = client.queue(topic)
    full.configure(messages_max=1)
    full.publish("first")
    purge = threading.Timer(0.3, full.purge)
    purge.start()
    full.publish("second")
    purge.join()
    assert stored(client, topic) == ["second"]


@pytest.mark.slow
def test_a_full_topic_does_not_block_others(db, client, topic, caplog):
    full = client.queue(topic)
    full.configure(messages_max=3)
    db.add(topic, *range(300))
    with relaying(db, client):
        wait_until(lambda: "cannot publish" in caplog.text, 60)
        db.add(f"{topic}-other", "passes")
        assert client.queue(f"{topic}-other").take(wait=60)[0].data == "passes"
        assert stored(client, topic) == [0, 1, 2]
        with pytest.raises(rukun.Error, match="is full"):
            outbox.relay(db.url, client, once=True)
        full.configure(messages_max=0)
        wait_until(lambda: db.count() == 0, 60)
    assert stored(client, topic) == list(range(300))


def test_an_outcome_is_credited_to_its_own_request(db, client, topic, monkeypatch):
    """librukun reuses the numbers of calls. Here they end together, so their numbers are free."""
    collect = Publisher.collect
    monkeypatch.setattr(Publisher, "collect",
                        lambda self, seconds: (time.sleep(seconds / 10), collect(self, seconds)))
    topics = [f"{topic}-{n}" for n in range(8)]
    for name in topics:
        db.add(name, b"1", b"2", b"3", b"4")  # bytes take one request each
    assert outbox.relay(db.url, client, once=True) == 32
    assert [client.queue(name).info()["ready"] for name in topics] == [4] * 8


@only_postgresql
def test_several_processes_create_the_table(db):
    def create(name):
        with contextlib.closing(db.connect()) as connection, connection:
            barrier.wait(60)
            Outbox(name).create_table(connection)

    barrier = threading.Barrier(4)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for name in "a", "public.b", "C-c":
            list(pool.map(create, [name] * 4))
    assert db.sql("SELECT count(*) FROM pg_indexes WHERE tablename IN ('a', 'b', 'C-c')") == [(9,)]


@only_postgresql
def test_creating_an_existing_table_does_not_wait_for_writers(db, topic):
    with contextlib.closing(db.connect()) as writer:
        outbox.enqueue(writer, topic, 1)
        db.sql("SET lock_timeout = '5s'")
        outbox.create_table(db.connection)
        writer.commit()
    assert db.count() == 1


@only_postgresql
def test_ids_that_commit_out_of_order(db, client, topic):
    with contextlib.closing(db.connect()) as slow, relaying(db, client):
        outbox.enqueue(slow, topic, "first ID")
        db.add(topic, "second ID")
        wait_until(lambda: stored(client, topic) == ["second ID"])
        slow.commit()
        wait_until(lambda: stored(client, topic) == ["second ID", "first ID"])


@only_postgresql
def test_a_relay_skips_a_topic_that_another_one_has_claimed(db, client, topic):
    db.add(topic, 1)
    db.add(f"{topic}-other", 2)
    assert outbox._table.claim(drivers.adapt(db.connection), topic)
    assert outbox.relay(db.url, client, once=True) == 1
    db.connection.rollback()
    assert outbox.relay(db.url, client, once=True) == 1


@only_postgresql
def test_the_relay_reconnects_after_a_database_crash(db, postgres, client, topic, caplog):
    with relaying(db, client):
        db.add(topic, 1)
        wait_until(lambda: stored(client, topic) == [1])
        postgres.crash()
        try:
            wait_until(lambda: caplog.text.count("cannot relay") >= 2)
        finally:
            postgres.start()
        db.connection = db.connect()
        db.add(topic, 2)
        wait_until(lambda: db.count() == 0, 60)
    assert stored(client, topic) == [1, 2]


@pytest.mark.slow
def test_order_with_several_relays_under_kills(db, server, client, topic):
    chance, expected = random.Random(1), {f"{topic}-{n}": [] for n in range(3)}
    with contextlib.ExitStack() as stack:
        def start():
            relay = stack.enter_context(Command(server.rpc, "rukun.outbox", db.url,
                                                "--interval", "0.01"))
            relay.wait_for("relaying")
            return relay

        relays = [start() for _ in range(3)]
        for step in range(400):
            name = chance.choice(list(expected))
            batch = [[step, n] for n in range(chance.randint(1, 20))]
            for data in batch:
                outbox.enqueue(db.connection, name, data, group="g")
            if chance.random() < 0.2:
                db.connection.rollback()
            else:
                db.connection.commit()
                expected[name] += batch
            time.sleep(0.003)
            if step % 50 == 49:
                relays.pop(0).process.kill()
                if step == 199:
                    server.kill()
                    server.start()
                relays.append(start())
        wait_until(lambda: db.count() == 0, 120)
        assert relays[0].end(signal.SIGTERM) == 0 and relays[1].end(signal.SIGINT) == 0
    assert {name: stored(client, name) for name in expected} == expected


@pytest.mark.slow
def test_the_command(db, server, client, topic):
    arguments = server.rpc, "rukun.outbox", db.url, "--table", "jobs"
    with Command(*arguments, "--once") as relay:
        assert relay.wait() == 1 and "jobs" in relay.output and "Traceback" not in relay.output
    with Command(*arguments, "--create-table") as relay:
        relay.wait_for("relaying")
        with db.connection:
            Outbox("jobs").enqueue(db.connection, topic, 1)
        assert client.queue(topic).take(wait=60)[0].data == 1
        assert relay.end(signal.SIGTERM) == 0
        assert "published 1 messages" in relay.output
