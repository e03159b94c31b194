"""Enqueues through one library: `libraries.py NAME URL TOPIC`.

Each scenario rolls one message back and commits another. It can return the relay's database."""

import asyncio
import inspect
import sys

import aiosqlite
import asyncpg
import pg8000.dbapi
import psycopg
import psycopg.rows
import psycopg2
import psycopg2.extras
import rukun
import sqlalchemy
import sqlalchemy.ext.asyncio as sqlalchemy_async
import sqlalchemy.orm
from opentelemetry.instrumentation import dbapi
from rukun.outbox import Outbox

NAME, URL, TOPIC = sys.argv[1:]
DATA = b"\0\xff:p1 %s ?"
outbox = Outbox()


def driver_url(postgresql, sqlite):
    return URL.replace("postgresql:", f"postgresql+{postgresql}:").replace(
        "sqlite:", f"sqlite+{sqlite}:")


def rejects(call, *arguments):
    try:
        result = call(*arguments, TOPIC, "never")
        if inspect.iscoroutine(result):
            result.send(None)
    except TypeError as error:
        return "connection" in str(error)


def transact(transaction, connection):
    outbox.enqueue(connection, TOPIC, "rolled back")
    transaction.rollback()
    outbox.enqueue(connection, TOPIC, DATA)
    transaction.commit()


async def transact_async(connection):
    assert rejects(outbox.enqueue, connection)
    await outbox.enqueue_async(connection, TOPIC, "rolled back")
    await connection.rollback()
    await outbox.enqueue_async(connection, TOPIC, DATA)
    await connection.commit()


def with_psycopg():
    with psycopg.connect(URL) as connection:
        assert rejects(outbox.enqueue_async, connection)
        transact(connection, connection.cursor())
    return lambda: psycopg.connect(URL, row_factory=psycopg.rows.dict_row)


def with_psycopg2():
    connection = psycopg2.connect(URL)
    transact(connection, connection)
    return lambda: psycopg2.connect(URL, cursor_factory=psycopg2.extras.RealDictCursor)


def pg8000_url():
    """pg8000 takes the path of the socket, and not its directory."""
    url = sqlalchemy.make_url(URL)
    return url.set(drivername="postgresql+pg8000",
                   query={"unix_sock": f"{url.query['host']}/.s.PGSQL.5432"})


def with_pg8000():
    options = {**pg8000_url().translate_connect_args(username="user"), **pg8000_url().query}
    connection = pg8000.dbapi.connect(**options)
    transact(connection, connection)
    return lambda: pg8000.dbapi.connect(**options)


def with_pg8000_engine():
    other = sqlalchemy.create_engine(pg8000_url())
    with sqlalchemy.orm.Session(other) as session:
        transact(session, session)
    return other


def with_pg8000_url():
    with_pg8000()
    return str(pg8000_url())


def with_tracing():
    def connect():
        return dbapi.instrument_connection("test", psycopg.connect(URL), "postgresql")
    connection = connect()
    transact(connection, connection)
    return connect


class Base(sqlalchemy.orm.DeclarativeBase):
    id: sqlalchemy.orm.Mapped[int] = sqlalchemy.orm.mapped_column(primary_key=True)


class Order(Base):
    __tablename__ = "orders"


class Visit(Base):
    __tablename__ = "visits"


def with_binds():
    Order.__table__.create(engine)
    binds = {Order: engine, Visit: sqlalchemy.create_engine("sqlite://")}
    with sqlalchemy.orm.Session(binds=binds) as session:
        try:
            outbox.enqueue(session, TOPIC, "ambiguous")
        except ValueError as error:
            assert "bind=" in str(error)
        for bind in (Order, Order.__table__, engine):
            outbox.enqueue(session, TOPIC, "rolled back", bind=bind)
        session.rollback()
        session.add(Order())
        outbox.enqueue(session, TOPIC, DATA)
        session.commit()
    with sqlalchemy.orm.Session(binds={Order: engine, Visit: engine}) as session:
        outbox.enqueue(session, TOPIC, "rolled back")


async def with_async_binds():
    other = sqlalchemy_async.create_async_engine(driver_url("asyncpg", "aiosqlite"))
    binds = {Order: other, Visit: sqlalchemy_async.create_async_engine("sqlite+aiosqlite://")}
    async with sqlalchemy_async.AsyncSession(binds=binds) as session:
        await outbox.enqueue_async(session, TOPIC, "rolled back", bind=Order)
        await session.rollback()
        await outbox.enqueue_async(session, TOPIC, DATA, bind=other)
        await session.commit()
    await other.dispose()


def with_connection():
    assert rejects(outbox.enqueue, engine)
    with engine.connect() as connection:
        transact(connection, connection)
    return engine


def with_session():
    other = sqlalchemy.create_engine(driver_url("psycopg2", "pysqlite"))
    with sqlalchemy.orm.Session(other) as session:
        transact(session, session)
    return other


def with_scoped_session():
    session = sqlalchemy.orm.scoped_session(sqlalchemy.orm.sessionmaker(engine))
    transact(session, session)


async def with_async_session():
    other = sqlalchemy_async.create_async_engine(driver_url("asyncpg", "aiosqlite"))
    assert rejects(outbox.enqueue_async, other)
    async with sqlalchemy_async.AsyncSession(other) as session:
        await transact_async(session)
    await other.dispose()


async def with_async_connection():
    other = sqlalchemy_async.create_async_engine(driver_url("psycopg", "aiosqlite"))
    async with other.connect() as connection:
        await transact_async(connection)
    await other.dispose()


async def with_async_psycopg():
    async with await psycopg.AsyncConnection.connect(URL) as connection:
        await transact_async(connection)


async def with_aiosqlite():
    async with aiosqlite.connect(URL.removeprefix("sqlite:///")) as connection:
        await transact_async(connection)


async def with_asyncpg():
    async with asyncpg.create_pool(URL, min_size=1) as pool, pool.acquire() as connection:
        assert rejects(outbox.enqueue, connection) and rejects(outbox.enqueue_async, pool)
        transaction = connection.transaction()
        await transaction.start()
        await outbox.enqueue_async(connection, TOPIC, "rolled back")
        await transaction.rollback()
        async with connection.transaction():
            await outbox.enqueue_async(connection, TOPIC, DATA)


engine = sqlalchemy.create_engine(driver_url("psycopg", "pysqlite"))
with engine.begin() as setup:
    outbox.create_table(setup)
database = globals()[f"with_{NAME}"]()
if inspect.iscoroutine(database):
    database = asyncio.run(database)
with rukun.Client(deadline=60) as client:
    assert outbox.relay(database or URL, client, once=True) == 1
    assert [job.data for job in client.queue(TOPIC).take(max=9)] == [DATA]
if isinstance(database, sqlalchemy.Engine):  # the relay has left no autocommit in the pool
    with database.connect() as check:
        outbox.enqueue(check, TOPIC, "rolled back")
        check.rollback()
        assert check.scalar(sqlalchemy.text("SELECT count(*) FROM rukun_outbox")) == 0
