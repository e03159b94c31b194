"""Typed jobs."""

import asyncio
import dataclasses
import datetime
import json
import math
import os
import pathlib
import subprocess
import sys
import uuid

import pydantic
import pytest
import rukun
import rukun.aio
from harness.paths import BUILD, ROOT
from rukun.testing import drain
from rukun.worker import Worker

NOW = datetime.datetime(2027, 1, 5, tzinfo=datetime.timezone.utc)


@dataclasses.dataclass
class Line:
    sku: uuid.UUID
    price: float


@dataclasses.dataclass
class Order:
    at: datetime.datetime
    lines: list[Line]


class Invoice(pydantic.BaseModel):
    total: float = pydantic.Field(alias="totalDue")
    note: str = ""


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


@dataclasses.dataclass
class RushOrder(Order):
    hours: int


ORDER = Order(NOW, [Line(uuid.UUID(int=1), 2.5)])


@pytest.fixture
def task(topic):
    return rukun.Task(topic, Order, result=Invoice)


def bill(job):
    assert job.data == ORDER
    return Invoice(totalDue=job.data.lines[0].price)


async def bill_async(job):
    return bill(job)


@pytest.mark.parametrize("handle", [bill, bill_async])
@pytest.mark.parametrize("serializer", [None, rukun.TypedSerializer()], ids=["plain", "typed"])
def test_both_sides_get_objects_and_the_cluster_has_plain_json(connect, task, handle, serializer):
    app = Worker(connect(serializer=serializer))
    app.handler(task)(handle)
    ticket = task.publish(app.client, ORDER, tenant="acme")
    assert app.client.call("queue.peek", topic=task.topic)["messages"][0]["message"] == {
        "at": "2027-01-05T00:00:00Z", "lines": [{"sku": str(uuid.UUID(int=1)), "price": 2.5}]}
    with pytest.raises(TimeoutError, match="is still ready"):
        ticket.result(timeout=0)
    assert next(updates := ticket.updates()).state == "ready"
    drain(app)
    assert [status.result for status in updates] == [ticket.result()]
    assert ticket.result() == task.ticket(connect(), ticket.id).result() == Invoice(totalDue=2.5)
    assert app.client.call("queue.job", id=ticket.id)["result"] == {
        "totalDue": 2.5, "note": "", "$unset": ["note"]}
    assert app.client.queue(task.topic).status(ticket.id).result == {"totalDue": 2.5, "note": ""}


def test_an_asyncio_client_gets_an_async_ticket(app, task):
    app.handler(task)(bill)

    async def main():
        kept, cancelled = [await task.publish(app.aio, ORDER) for _ in range(2)]
        assert await cancelled.cancel()
        await asyncio.to_thread(drain, app)
        assert (await kept.status()).result == await kept.result() == Invoice(totalDue=2.5)
        assert [status.result async for status in kept.updates()] == [Invoice(totalDue=2.5)]
        with pytest.raises(rukun.JobFailed, match="is removed"):
            await cancelled.result()
    asyncio.run(main())


@pytest.mark.parametrize("kind, payload", [
    (Order, dataclasses.asdict(ORDER)), (Order, None), (Order, Order("today", [])),
    (Order, RushOrder(NOW, [], 1)), (Line, Line(uuid.UUID(int=1), math.nan)), (int, "1"),
    (Order, object()), (Login, Login(password="hunter2"))])
def test_a_payload_that_would_not_arrive_equal_is_not_published(client, topic, kind, payload):
    with pytest.raises(ValueError, match="the payload of") as raised:
        rukun.Task(topic, kind, keep=60).publish(client, payload)
    assert "hunter2" not in str(raised.value)
    with pytest.raises(rukun.NotFound):
        client.queue(topic).info()


def test_an_expired_result_names_the_option_of_the_task(app, topic):
    task = rukun.Task(topic, int)
    app.handler(task)(lambda job: None)
    ticket = task.publish(app.client, 1)
    drain(app)
    with pytest.raises(rukun.NotFound, match=r"has expired.*Task\(keep=\)"):
        ticket.result()


def test_unknown_fields_are_ignored_and_an_invalid_payload_uses_its_retries(app, task):
    calls = []
    app.handler(task, retries=1)(lambda job: calls.append(job.data) or Invoice(totalDue=0))
    plain = json.loads(task.encode(ORDER).data)
    good, bad = (task.ticket(app.client, app.client.queue(task.topic).publish(plain | change))
                 for change in ({"coupon": 1}, {"lines": [{"sku": 7}]}))
    drain(app)
    assert (calls, good.result().total, bad.status().failures) == ([ORDER], 0, 2)
    with pytest.raises(rukun.JobFailed, match=r"is dead: .* is invalid: lines\.0\.sku"):
        bad.result()


def ignore_the_error(job):
    with pytest.raises(ValueError):
        job.ack("wrong")
    return bill(job)


@pytest.mark.parametrize("result, handle", [
    (Invoice, lambda job: None), (Invoice, lambda job: {"totalDue": 1}),
    (Invoice, lambda job: rukun.Message("a", 1)), (Invoice, ignore_the_error), (None, bill)])
def test_a_wrong_result_fails_the_attempt(app, topic, result, handle):
    task = rukun.Task(topic, Order, result=result)
    app.handler(task, retries=0)(handle)
    ticket = task.publish(app.client, ORDER)
    drain(app)
    with pytest.raises(rukun.JobFailed, match="result"):
        ticket.result()


def test_the_result_is_stored_only_after_the_middleware(app, task):
    @app.around
    def commit(job):
        yield
        raise ConnectionError("cannot commit")

    app.handler(task, retries=0)(bill)
    ticket = task.publish(app.client, ORDER)
    drain(app)
    with pytest.raises(rukun.JobFailed, match="cannot commit"):
        ticket.result()


def test_typed_follow_ups_batches_and_job_sets(app, task, topic):
    lines, prices = rukun.Task(f"{topic}/lines", Line), []
    app.handler(lines)(lambda job: prices.append(job.data.price))

    @app.handler(task)
    def split(job):
        job.ack(invoice := bill(job), publish=[lines.message(line) for line in job.data.lines])
        return invoice

    ticket, queue = task.publish(app.client, ORDER), app.client.queue(lines.topic)
    one, two, three = (Line(uuid.UUID(int=1), price) for price in (1, 2, 3))
    queue.publish_many([lines.encode(one), lines.message(two, priority=1)])
    queue.jobset("set").submit([lines.encode(three)])
    drain(app)
    assert (ticket.result().total, sorted(prices)) == (2.5, [1, 2, 2.5, 3])


def test_keep_has_one_source(app, topic):
    task = rukun.Task(topic, int, keep=90)
    task.publish(app.client, 1)
    assert app.client.queue(topic).info()["keep_ms"] == 90_000
    with pytest.raises(ValueError, match="keep_ms"):
        app.handler(task, keep_ms=1)


def test_importing_the_package_loads_no_optional_dependency():
    script = ("import sys, rukun, rukun.aio, rukun.worker\n"
              "assert not {'pydantic', 'opentelemetry', 'django'} & sys.modules.keys()\n"
              "import pydantic, opentelemetry.trace")
    subprocess.run([sys.executable, "-B", "-c", script], check=True,
                   env={"PYTHONPATH": os.pathsep.join(sys.path)})


@pytest.mark.parametrize("statement, extra", [("rukun.Task('a', int)", "typed"),
                                              ("import rukun.otel", "otel")])
def test_a_missing_dependency_names_its_extra(statement, extra):
    done = subprocess.run([sys.executable, "-B", "-S", "-c", f"import rukun; {statement}"],
                          env={"PYTHONPATH": str(BUILD / "bindings/python")}, capture_output=True)
    assert f"install rukun[{extra}]".encode() in done.stderr


def test_mypy_rejects_exactly_the_wrong_lines():
    program = pathlib.Path(__file__).with_name("typed_program.py")
    done = subprocess.run(
        [sys.executable, "-B", "-m", "mypy", "--strict", "--follow-imports=silent",
         f"--cache-dir={BUILD / 'tests/sdk/mypy-cache'}", program],
        env={"MYPYPATH": str(ROOT / "bindings/python")}, capture_output=True, text=True)
    found = {int(line.split(":")[1]) for line in done.stdout.splitlines() if ": error:" in line}
    assert found == {number for number, line in enumerate(program.read_text().splitlines(), 1)
                     if line.endswith("# wrong")}, done.stdout + done.stderr


@dataclasses.dataclass
class Export:
    month: str
    pages: int


@pytest.mark.parametrize("kind, payload, problem", [
    (Export, Export("x", "3"), "pages: a reader would get int instead of str"),
    (Order, Order(NOW, [Line(uuid.UUID(int=1), "2.5")]),
     "lines.0.price: a reader would get float instead of str"),
    (dict[str, int], {"a": 1, "b": "2"}, "b: a reader would get int instead of str"),
    (Order, RushOrder(NOW, [], 2), "a reader would get Order instead of RushOrder"),
    (Login, Login(password="hunter2"), "password: a reader would get another value; look for a "
     "secret or excluded field, or a validator that changes its input again")])
def test_a_payload_that_would_change_names_the_field(kind, payload, problem):
    with pytest.raises(ValueError) as raised:
        rukun.Task("t", kind).encode(payload)
    assert str(raised.value) == f"the payload of 't' is invalid: {problem}"


@pytest.mark.parametrize("is_in_set", [False, True])
def test_results_share_requests_and_hold_no_slots(connect, topic, is_in_set):
    calls, task = [], rukun.Task(topic, int, result=str)
    app = Worker(connect(on_call=calls.append), concurrency=10)
    queue, results = app.client.queue(topic), [f"{n}" * (300 if n == 7 else 1) for n in range(100)]

    @app.handler(task)
    async def handle(job):
        if job.data == 5:
            app.client.queue(topic).cancel(job.message_id)  # Its batch does not confirm it.
        return results[job.data]

    if is_in_set:
        queue.jobset("set").open()
    ids = queue.publish_many(range(100), jobset="set" if is_in_set else None)
    assert drain(app) == {"done": 99, "cancelled": 1}
    assert sum(call.operation == "queue.ack" for call in calls) < 80
    results[5] = None
    assert [queue.status(id).result for id in ids] == results


def test_a_result_that_the_cluster_rejects_fails_the_attempt(app, topic):
    task = rukun.Task(topic, int, result=str)
    app.handler(task, retries=0)(lambda job: "x" * (8 << 20))
    ticket = task.publish(app.client, 1)
    assert drain(app) == {"dead": 1}
    with pytest.raises(rukun.JobFailed, match="TooLarge|OutOfBounds"):
        ticket.result()


class Update(pydantic.BaseModel, extra="forbid"):
    id: int = pydantic.Field(serialization_alias="customerId")
    name: str | None = pydantic.Field(None, alias="fullName")
    email: str | None = None


def test_unset_fields_are_listed_and_a_one_way_alias_is_not_used(app, topic):
    task, queue, seen = rukun.Task(topic, Update), app.client.queue(topic), []
    app.handler(task)(lambda job: seen.append(job.data.model_dump(exclude_unset=True)))
    task.publish(app.client, Update(id=7, email=None))
    stored = {"id": 7, "fullName": None, "email": None}
    assert app.client.call("queue.peek", topic=topic)["messages"][0]["message"] == \
        stored | {"$unset": ["fullName"]}
    (job,) = queue.take()
    assert job.data == queue.peek()[0]["message"] == stored
    job.release()
    queue.publish(stored, delay=60)  # As 0.8.0 has stored it.
    drain(app)
    assert seen == [{"id": 7, "email": None}, {"id": 7, "name": None, "email": None}]


@pytest.mark.parametrize("data", [{"$unset": {"a": ""}, "a": 1}, {"$unset": ["a"]}, {"$unset": []}])
def test_an_applications_own_unset_stays(client, topic, data):
    rukun.Task(topic, dict).publish(client, data)
    assert client.queue(topic).take()[0].data == data


def test_submit_gives_objects_to_its_key_and_resumes_a_set_without_unset(client, topic):
    task, queue = rukun.Task(topic, Update), client.queue(topic)
    jobs = [task.encode(Update(id=id)) for id in (1, 2, 1)]
    assert queue.jobset("keyed").submit(jobs, key=lambda update: update.id).total == 2
    released = [{"id": id, "fullName": None, "email": None} for id in (1, 2, 1)]
    for name, options in ("by position", {}), ("by data", {"key_by_data": True}):
        queue.jobset(name).submit(released, **options)
        assert queue.jobset(name).submit(jobs, **options).total == 3


@pytest.mark.parametrize("by", ["publisher", "asyncio", "worker"])
@pytest.mark.parametrize("before, keep, after", [
    (None, None, 86_400), (0, None, 86_400), (60, None, 60), (10**6, None, 10**6), (10**6, 60, 60)])
def test_only_an_explicit_keep_replaces_a_retention(app, topic, by, before, keep, after):
    task = rukun.Task(topic, int, result=int, keep=keep)
    if before is not None:
        app.client.queue(topic).configure(keep_ms=before * 1000)
    if by == "worker":
        app.handler(task)(print)
        drain(app)
    elif by == "asyncio":
        asyncio.run(task.publish(app.aio, 1))
    else:
        task.publish(app.client, 1)
    assert app.client.queue(topic).info()["keep_ms"] == after * 1000


@pytest.mark.parametrize("timing", [{"every": 60}, {"cron": "0 3 * * *"}])
def test_a_schedule_needs_a_payload_that_can_be_none(app, topic, timing):
    with pytest.raises(ValueError, match="payload is None; allow None"):
        app.handler(rukun.Task(topic, Export), **timing)
    app.handler(rukun.Task(topic, Export | None), **timing)(print)


def test_a_ticket_gives_the_result_of_the_job_that_replaces_its_job(client, topic):
    queue = client.queue(topic)
    queue.configure(keep_ms=600_000)
    first = queue.publish(1, unique="doc", replace=True)
    queue.take()[0].nack(600)
    second = queue.publish(2, unique="doc", replace=True)
    queue.take()[0].ack(20)
    ticket = rukun.Task(topic, int, result=int).ticket(client, first)
    assert ticket.status().replaced_by == second
    assert ticket.result() == 20
