"""rukun.worker against a real node."""

import asyncio
import concurrent.futures
import contextlib
import functools
import os
import re
import signal
import socket
import sys
import threading
import time
import uuid

import pytest
import rukun
from harness.authority import Authority
from harness.paths import ROOT
from commands import Command
from rukun.worker import Worker
from harness.rukun_cluster import Cluster, wait_until

APP = """
import asyncio, os, time
from rukun.worker import Worker

app = Worker()

@app.handler("{topic}", retries=9)
def wait_for_file(job):
    print("started " + job.data)  # one write, which another thread cannot split
    while not os.path.exists(job.data):
        time.sleep(0.02)

@app.handler("{topic}-async")
async def wait_forever(job):
    print("started async")
    try:
        await asyncio.Event().wait()
    finally:
        print("cancelled")
"""


@pytest.fixture(scope="module")
def server():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture
def client(server):
    with rukun.Client(server.rpc, deadline=60) as made:
        yield made


@pytest.fixture
def topic():
    return uuid.uuid4().hex


@pytest.fixture
def command(server, topic, tmp_path):
    (tmp_path / "jobs.py").write_text(APP.format(topic=topic))
    return lambda *arguments: Command(server.rpc, "rukun.worker", *arguments, cwd=tmp_path)


@contextlib.contextmanager
def running(app, **options):
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        run = pool.submit(app.run, stop=stop, **options)
        try:
            yield
        finally:
            stop.set()
            assert run.result()


def counts(queue):
    try:
        info = queue.info()
    except rukun.NotFound:
        return 0, 0
    return info["ready"], info["in_flight"]


def test_sync_and_async_handlers_with_follow_ups(client, topic):
    app = Worker(client)

    @app.handler(topic)
    def first(job):
        return [rukun.Message(f"{topic}-2", job.data + n, tenant="t") for n in (1, 2)]

    @app.handler(f"{topic}-2")
    async def second(job):
        await app.aio.cache(topic).add("calls")
        return rukun.Message(f"{topic}-3", [job.tenant, job.data])

    client.queue(topic).publish(10)
    last = client.queue(f"{topic}-3")
    with running(app):
        wait_until(lambda: counts(last) == (2, 0))
        [consumer] = wait_until(client.queue(topic).consumers)
    assert consumer["consumer"] == f"{socket.gethostname()}:{os.getpid()}"
    assert sorted(line["message"] for line in last.peek()) == [["t", 11], ["t", 12]]
    assert client.cache(topic).get("calls") == 2 and counts(client.queue(topic)) == (0, 0)


def test_it_takes_no_more_jobs_than_it_has_slots(client, topic):
    app, gate, started = Worker(client, concurrency=3), threading.Semaphore(0), []
    queues = [client.queue(f"{topic}-{n}") for n in range(2)]
    for queue in queues:
        app.handler(queue.topic)(lambda job: (started.append(job), gate.acquire(timeout=60)))
        queue.publish_many(range(5))
    with running(app):
        for expected in 3, 4, 5:
            wait_until(lambda: len(started) == expected)
            assert sum(queue.stats()["delivered"] for queue in queues) == expected
            gate.release()
        gate.release(10)
        wait_until(lambda: len(started) == 10)


def test_retries_and_dead_letters(client, topic):
    app, attempts = Worker(client), []

    @app.handler(topic, retries=2, backoff=0.01, dead_topic=f"{topic}-failed")
    def fail(job):
        attempts.append(job.attempt)
        raise KeyError("broken")

    @app.handler(f"{topic}-async")
    async def leave(job):
        if job.data == "exit":
            sys.exit(1)
        if job.data == "cancel":
            raise asyncio.CancelledError
        return [rukun.Message(f"{topic}-never", 1), "not a message"]

    client.queue(topic).publish(1)
    other = client.queue(f"{topic}-async")
    other.publish_many(["exit", "cancel", "mixed"])
    with running(app, retries=0):
        [dead] = client.queue(f"{topic}-failed").take(wait=60)
        wait_until(lambda: other.info()["dead"] == 3)
    assert attempts == [1, 2, 3] and dead.headers["rukun-reason"].startswith("KeyError")
    assert other.stats()["delivered"] == 3 and other.outbox() == []
    assert counts(client.queue(f"{topic}-never")) == (0, 0)


def test_decorated_async_handlers(client, topic):
    app = Worker(client)

    async def handle(job):
        await job.ack(publish=rukun.Message(f"{topic}-done", job.data))

    app.handler(f"{topic}-0")(functools.wraps(handle)(lambda job: handle(job)))
    app.handler(f"{topic}-1")(functools.wraps(handle)(lambda job: asyncio.run(handle(job))))
    for n in range(2):
        client.queue(f"{topic}-{n}").publish(n)
    with running(app):
        wait_until(lambda: counts(client.queue(f"{topic}-done")) == (2, 0))


def test_a_returned_generator_has_follow_ups(client, topic):
    app = Worker(client)
    app.handler(topic, retries=0)(lambda job: (rukun.Message(topic + "2", n) for n in range(2)))
    client.queue(topic).publish(1)
    with running(app):
        assert client.queue(topic + "2").take(wait=60)[0].data == 0


def test_a_handler_that_raises_keyboard_interrupt(client, topic):
    queue, stop, calls = client.queue(topic), threading.Event(), []

    def interrupt(job):
        calls.append(job.attempt)
        raise KeyboardInterrupt

    queue.publish(1)
    queue.run(interrupt, concurrency=3, stop=stop)  # loses one slot at a time, as in 0.1.0
    assert len(calls) == 3 and not stop.is_set()
    app = Worker(client)
    app.handler(topic)(interrupt)
    assert app.run(stop=stop) and stop.is_set()
    assert counts(queue) == (1, 0)


def test_a_declared_schedule(client, topic):
    app, jobs = Worker(client), []
    app.handler(topic, every=0.1)(jobs.append)
    with running(app):
        wait_until(lambda: jobs)
    assert jobs[0].headers["rukun-schedule"] == topic
    client.schedule(topic).delete()


def test_a_restart_keeps_a_schedule_as_it_is(client, topic):
    app, seen, schedule = Worker(client), [], client.schedule(topic)
    app.handler(topic, every=3600)(lambda job: seen.append(schedule.info()))
    for count in 1, 2, 3:
        client.queue(topic).publish(1)
        with running(app):
            wait_until(lambda: len(seen) == count)
        if count == 2:
            schedule.pause()
    assert seen[0]["next_at"] == seen[1]["next_at"] and seen[2]["paused"]


def test_mistakes(client, topic):
    app = Worker(client)
    with pytest.raises(ValueError, match="no handlers"):
        app.run()
    with pytest.raises(TypeError, match="@app.handler"):
        app.handler(print)
    with pytest.raises(TypeError, match="generator"):
        app.handler(topic)(lambda job: (yield))
    with pytest.raises(TypeError, match="cron and every"):
        app.handler(topic, timezone="UTC")
    app.handler(topic, cron="61 * * * *")(print)
    with pytest.raises(ValueError, match="already has a handler"):
        app.handler(topic)(print)
    with pytest.raises(ValueError, match="'other' has no handler"):
        app.run(topics=["other"])
    with pytest.raises(rukun.Error, match=f"handler of '{topic}'.*61"):
        app.run()
    app = Worker(client, visibility=0.001)
    app.handler(topic)(print)
    with pytest.raises(rukun.OutOfBounds, match="visibility"):
        app.run()


@pytest.mark.parametrize("number", [signal.SIGTERM,
                                    pytest.param(signal.SIGINT, marks=pytest.mark.slow)])
def test_a_signal_lets_running_jobs_finish(command, client, topic, tmp_path, number):
    queue = client.queue(topic)
    queue.publish_many(["gate", "waiting"])
    with command("jobs:app", "--concurrency", "1") as worker:
        worker.wait_for("started gate")
        worker.process.send_signal(number)
        worker.wait_for("stopping")
        (tmp_path / "gate").touch()
        assert worker.wait() == 0
    assert counts(queue) == (1, 0) and queue.stats()["acked"] == 1


@pytest.mark.parametrize("way", ["timeout", pytest.param("second Ctrl-C", marks=pytest.mark.slow)])
def test_unfinished_jobs_are_requeued(command, client, topic, way):
    queues = client.queue(topic), client.queue(f"{topic}-async")
    for queue in queues:
        queue.publish("never")
    with command("jobs", "--shutdown-timeout", "0" if way == "timeout" else "600") as worker:
        worker.wait_for("started never")
        worker.wait_for("started async")
        worker.process.terminate()
        worker.wait_for("stopping")
        assert (worker.wait() if way == "timeout" else worker.end(signal.SIGINT)) == 1
        assert "cancelled" in worker.output and "Traceback" not in worker.output
    assert [(*counts(queue), queue.stats()["failed"]) for queue in queues] == [(1, 0, 0)] * 2


@pytest.mark.slow
@pytest.mark.parametrize(("target", "text"), [
    ("missing:app", "cannot find the module"), ("jobs:os", "no rukun.worker.Worker named 'os'"),
    ("src/jobs.py", "not a module name")])
def test_a_wrong_target(command, target, text):
    with command(target) as worker:
        assert worker.wait() == 2 and text in worker.output


@pytest.mark.slow
def test_a_long_job_is_kept_alive(client, topic):
    app, attempts = Worker(client, visibility=3), []
    app.handler(topic)(lambda job: (attempts.append(job.attempt), time.sleep(7)))
    app.handler(f"{topic}-idle")(print)
    client.queue(topic).publish(1)
    with running(app):
        wait_until(lambda: client.queue(topic).stats()["acked"] == 1, 60)
    assert attempts == [1]


@pytest.mark.slow
def test_it_starts_during_an_outage_and_survives_another(command, server, client, topic):
    server.kill()
    with command("jobs") as worker:
        for text in "cannot start yet", "cannot consume":
            try:
                worker.wait_for(text)
            finally:
                server.start()
            client.queue(topic).publish(".")
            wait_until(lambda: worker.output.count("started .") == 1 + (text == "cannot consume")
                       and counts(client.queue(topic)) == (0, 0), 90)
            server.kill()
        try:
            assert worker.end(signal.SIGTERM) == 0
        finally:
            server.start()
            wait_until(server.is_ready)


@pytest.mark.slow
def test_tls_and_tokens(tmp_path):
    authority, root = Authority(tmp_path / "ca"), "root." + "s" * 40
    (tmp_path / "token").write_text(root)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "token")]
    with Cluster(1, flags=flags, start=False) as secure, contextlib.ExitStack() as stack:
        secure.start()

        def connect(token):
            return stack.enter_context(rukun.Client(f"tls://{secure['n1'].rpc}", token=token,
                                                    ca=authority.ca, deadline=60))

        admin = connect(root)
        tokens = {role: admin.call("token.create", name=role, role=role)["token"]
                  for role in ("admin", "app", "observer")}
        reader, app = Worker(connect(tokens["observer"])), Worker(connect(tokens["app"]))
        reader.handler("ticks")(print)
        with pytest.raises(rukun.Forbidden):
            reader.run()
        done = threading.Event()
        app.handler("ticks", every=0.1, dead_topic="failed")(lambda job: rukun.Message("next", 1))
        app.handler("next")(lambda job: done.set())
        with running(app):
            assert done.wait(60)


def test_the_example_in_the_docs(server, client, tmp_path):
    page = (ROOT / "docs/clients/python-worker.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)
    (tmp_path / "jobs.py").write_text("\n".join(blocks))
    [arguments] = re.findall(r"^python -m (.*)$", page, re.MULTILINE)
    client.queue("orders").publish({"id": 42, "email": "ada@example.org"})
    with Command(server.rpc, *arguments.split(), cwd=tmp_path) as worker:
        worker.wait_for("mail to ada@example.org")
        client.schedule("reports").run()
        worker.wait_for("report for reports")
        assert worker.end(signal.SIGTERM) == 0


def test_a_task_that_exits_fails_only_its_job(client, topic):
    app = Worker(client=client)

    async def tool(code):
        if code:
            sys.exit(code)

    @app.handler(topic)
    async def handle(job):
        await asyncio.gather(tool(job.data))

    queue = client.queue(topic)
    queue.configure(keep_ms=600_000, deliveries_max=1)
    with running(app):
        assert [queue.wait(queue.publish(code), 60).state for code in (2, 0)] == ["dead", "done"]


@pytest.mark.parametrize("kind", ["def", "async def"])
def test_sigterm_ends_a_lifespan_that_never_starts(command, tmp_path, kind):
    (tmp_path / "stuck.py").write_text(f"""
import time
from rukun.worker import Worker

{kind} lifespan(app):
    print("connecting")
    while True:  # Python misses a signal that arrives just before a sleep, until that has ended.
        time.sleep(0.1)
    yield

app = Worker(lifespan=lifespan)
app.handler("stuck")(lambda job: None)
""")
    with command("stuck", "--shutdown-timeout", "0") as worker:
        worker.wait_for("connecting")
        worker.process.terminate()
        assert worker.wait() == 1 and "the lifespan starts" in worker.output
