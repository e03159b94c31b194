"""Tests of the result backend and the scheduler that need Celery in their own process.

test_results.py runs them in the frameworks' environment."""

import concurrent.futures
import contextlib
import datetime
import os
import pathlib
import pickle
import random
import signal
import subprocess
import sys
import time
import uuid

import pytest
import results_app as tasks
import rukun
from celery import Celery, chord, group, states
from celery.app.task import Context
from celery.beat import Scheduler
from celery.contrib.abortable import AbortableAsyncResult
from celery.exceptions import BackendStoreError, ChordError, ImproperlyConfigured, TimeoutError
from celery.result import GroupResult
from celery.schedules import crontab
from kombu_rukun.beat import RukunScheduler

ADDRESS = os.environ["RUKUN_ENDPOINTS"]
NOTES = pathlib.Path(os.environ["NOTES"])
IS_EMBEDDED = os.environ.get("RUKUN_TEST_ENGINE", "embedded") == "embedded"
WAIT = 90


def wait_until(check):
    until = time.monotonic() + WAIT
    while not check():
        assert time.monotonic() < until
        time.sleep(0.02)


def notes_of(result):
    lines = NOTES.read_text().splitlines() if NOTES.exists() else []
    return [line.split(" ", 1)[1] for line in lines if line.startswith(result.id)]


def new_app(namespace=None, **settings):
    """An application without workers, by default in a new namespace."""
    url = f"rukun://{ADDRESS}/{namespace or uuid.uuid4().hex}"
    app = Celery(broker=url, backend=url, set_as_current=False)
    app.conf.update(settings)
    return app


def keys_of(store, prefix=""):
    fields = {"prefix": prefix} if prefix else {}
    keys = []
    while True:
        page = store.client.call("cache.find", cache=store.name, **fields)
        keys += [entry["key"] for entry in page["keys"]]
        if "after" not in page:
            return keys
        fields["after"] = page["after"]


def drain(app):
    """Removes the task messages of the default queue, and returns their IDs and arguments."""
    messages = []
    with app.connection_for_read() as connection:
        queue = app.amqp.queues["celery"](connection.default_channel)
        while message := queue.get(accept=["json"]):
            messages.append((message.headers["id"], message.payload[0]))
            message.ack()
    return messages


@contextlib.contextmanager
def outage():
    nodes = [int(pid) for pid in os.environ["NODES"].split()]
    try:
        for pid in nodes:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in nodes:
            os.kill(pid, signal.SIGCONT)


class TestResults:
    def test_states(self):
        app = new_app()
        for state in (states.STARTED, states.RETRY, states.FAILURE, states.STARTED,
                      states.REVOKED, states.SUCCESS):
            is_error = state in states.EXCEPTION_STATES
            app.backend.store_result("a", KeyError("k") if is_error else 7, state)
            assert app.AsyncResult("a").state == state
        for state in (states.STARTED, states.FAILURE, states.SUCCESS):
            app.backend.store_result("a", KeyError("k") if state == states.FAILURE else 8, state)
            assert app.AsyncResult("a").get(timeout=0) == 7
        assert keys_of(app.backend.store) == ["ready/{a}"]
        assert app.backend.store.client.cache(app.backend.store.name).stats()["policy"] == "none"
        assert new_app().AsyncResult("a").state == states.PENDING
        app.AsyncResult("a").forget()
        assert not app.AsyncResult("a").exists()

    @pytest.mark.parametrize("task_id", ["x" * 2000, "a\0b", "}{ü/\n", uuid.UUID(int=1)],
                             ids=["long", "nul", "braces", "uuid"])
    def test_any_task_id(self, task_id):
        app = new_app()
        app.backend.mark_as_done(task_id, 1)
        assert app.AsyncResult(task_id).get(timeout=WAIT) == 1

    @pytest.mark.parametrize("expires, is_kept", [
        (None, True), (0, True), (datetime.timedelta(days=1000), True), (0.2, False)])
    def test_expiry(self, expires, is_kept):
        backend = new_app(result_expires=expires).backend
        backend.mark_as_done("a", 1)
        if is_kept:
            found = backend.store.client.call("cache.get", cache=backend.store.name,
                                              key="ready/{a}")
            assert found["found"] and "ttl_ms" not in found
        else:
            wait_until(lambda: backend.get_state("a") == states.PENDING)

    @pytest.mark.parametrize("settings", [
        {}, {"result_compression": "gzip"},
        {"result_serializer": "pickle", "result_accept_content": ["pickle"]}])
    def test_large_result(self, settings):
        app, value = new_app(**settings), "é" + os.urandom(2 << 20).hex()
        for state in ("PROGRESS", "PROGRESS", states.SUCCESS, states.SUCCESS):
            app.backend.store_result("a", value, state)
        assert app.AsyncResult("a").get(timeout=WAIT) == value
        app.AsyncResult("a").forget()
        assert keys_of(app.backend.store) == []

    @pytest.mark.skipif(not IS_EMBEDDED, reason="the Redis engine has no limit per cache")
    def test_full_cache_keeps_its_results(self):
        backend = new_app().backend
        backend.store.client.cache(backend.store.name).configure(bytes_max=9 << 16)
        with pytest.raises(BackendStoreError, match="celery-results.*full.*result_expires"):
            for number in range(1000):
                backend.mark_as_done(str(number), "x" * 4000)
        assert len(backend.read_tasks([str(stored) for stored in range(number)])) == number > 0
        with pytest.raises(BackendStoreError):
            backend.store_result(str(number), "x" * 4000, "PROGRESS")

    def test_get_is_notified(self):
        """The interval is longer than the timeout, so polling would see the result too late."""
        app, requests = new_app(), []
        read_tasks, wait_task = app.backend.read_tasks, app.backend.wait_task
        app.backend.read_tasks = lambda *a, **k: requests.append("read") or read_tasks(*a, **k)
        app.backend.wait_task = lambda *a: requests.append("wait") or wait_task(*a)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            waiters = [pool.submit(app.AsyncResult("a").get, timeout=WAIT, interval=2 * WAIT)
                       for _ in range(8)]
            wait_until(lambda: len(requests) >= 8)
            app.backend.mark_as_done("a", 1)
            assert [waiter.result() for waiter in waiters] == [1] * 8
        assert "read" not in requests

    def test_groups(self):
        app = new_app()
        inner = app.GroupResult("inner", [app.AsyncResult("b"), app.AsyncResult("c")])
        app.GroupResult("outer", [app.AsyncResult("a"), inner]).save()
        app.backend.mark_as_done("a", 1)
        app.backend.mark_as_done("c", 3)
        with pytest.raises(TimeoutError):
            GroupResult.restore("outer", app=app).get(timeout=0.2)
        app.backend.mark_as_done("b", 2)
        restored = GroupResult.restore("outer", app=app)
        assert restored.supports_native_join and restored.get(timeout=WAIT) == [1, [2, 3]]
        restored.delete()
        assert GroupResult.restore("outer", app=app) is None

    def test_group_fails_before_its_first_task_finishes(self):
        app = new_app()
        app.backend.mark_as_failure("249", KeyError("k"))
        with pytest.raises(KeyError):
            app.GroupResult("g", [app.AsyncResult(str(n)) for n in range(250)]).get(timeout=WAIT)

    def test_fork_and_pickle(self):
        app = new_app()
        app.backend.mark_as_done("parent", 1)
        if (child := os.fork()) == 0:
            try:
                app.backend.mark_as_done("child", app.AsyncResult("parent").get(timeout=WAIT) + 1)
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        copy = pickle.loads(pickle.dumps(app.AsyncResult("child")))
        assert copy.get(timeout=0) == 2 and copy.backend.store.client is app.backend.store.client

    def test_token_is_not_shown(self):
        app = Celery(backend="rukun://:a.secret@127.0.0.1:1;rukun://:a.secret@127.0.0.1:2/shop",
                     set_as_current=False)
        assert "secret" not in app.backend.as_uri() and "shop" in app.backend.as_uri()

    def test_only_a_worker_skips_a_state(self):
        app = new_app(result_backend_transport_options={
            "client": {"deadline": 0.5}, "retry_policy": {"max_retries": 0}})
        other = AbortableAsyncResult("other", app=app)

        @app.task(bind=True)
        def report(task):
            task.update_state(state="PROGRESS")
            with pytest.raises(rukun.Error):
                other.abort()
            return "continued"

        assert other.state == states.PENDING
        with outage():
            with pytest.raises(rukun.Error):
                other.abort()
            with pytest.raises(rukun.Error):
                app.backend.store_result("other", None, "SENT")
            assert report.apply().result == "continued"

    def test_outage(self):
        client = {"client": {"deadline": 0.5}}
        patient = new_app(result_backend_transport_options={
            **client, "retry_policy": {"max_retries": None}})
        impatient = new_app(result_backend_transport_options={
            **client, "retry_policy": {"max_retries": 1}})
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            with outage():
                waiter = pool.submit(patient.AsyncResult("a").get)
                writer = pool.submit(patient.backend.mark_as_done, "a", 1)
                with pytest.raises(rukun.Error) as raised:
                    impatient.backend.mark_as_done("a", 1)
                assert impatient.backend.exception_safe_to_retry(raised.value)
                with pytest.raises(TimeoutError):
                    impatient.AsyncResult("a").get(timeout=1)
            writer.result(WAIT)
            assert waiter.result(WAIT) == 1


class TestChordState:
    """Calls the backend as workers do, and looks at the messages in the queue."""

    @staticmethod
    def finish(app, index):
        callback = app.signature("callback", task_id="callback")
        app.backend.on_chord_part_return(
            Context(id=f"t{index}", group="g", group_index=index, chord=callback),
            states.SUCCESS, index)

    def test_every_task_runs_twice(self):
        app, size, reads = new_app(), 300, []
        entries = app.backend.store.entries
        app.backend.store.entries = lambda keys, **k: reads.extend(keys) or entries(keys, **k)
        app.backend.set_chord_size("g", size)
        order = [index for index in random.sample(range(size), size) for _ in range(2)]
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda index: self.finish(app, index), order))
        assert drain(app) == [("callback", [list(range(size))])]
        assert len(reads) < 60 * size, "the slots were read once per task"
        assert keys_of(app.backend.store) == ["chord/g/done"]

    def test_worker_dies_before_writing_its_slot(self):
        app = new_app()
        self.finish(app, 2)
        app.backend.set_chord_size("g", 3)
        app.backend.store.increment("chord/g/counter", None)
        self.finish(app, 0)
        assert drain(app) == []
        self.finish(app, 1)
        self.finish(app, 1)
        assert drain(app) == [("callback", [[0, 1, 2]])]


@pytest.fixture(scope="class", params=["prefork", "threads", "gevent"])
def worker(request):
    process = subprocess.Popen([sys.executable, "-m", "celery", "-A", "results_app", "worker",
                                "-P", request.param, "-c", "3", "--without-mingle"],
                               start_new_session=True)
    tasks.app.set_current()
    yield request.param
    process.terminate()
    try:
        process.wait(WAIT)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.usefixtures("worker")
class TestWithWorker:
    def test_result_and_failure(self):
        result = tasks.add.delay(1, second=2)
        assert result.get(timeout=WAIT) == 3
        assert (result.name, result.args, result.kwargs) == (tasks.add.name, [1], {"second": 2})
        result = (tasks.fail.s() | tasks.add.s(1)).delay()
        with pytest.raises(KeyError):
            result.get(timeout=WAIT)
        assert "missing" in result.parent.traceback

    def test_on_message(self):
        result, seen = tasks.report_progress.delay(), []

        def on_message(meta):
            seen.append(meta["status"])
            if meta["result"] == {"percent": 50}:
                tasks.is_first_time(result.id)

        result.get(timeout=WAIT, on_message=on_message)
        assert seen[-2:] == ["PROGRESS", states.SUCCESS]

    def test_chords(self):
        result = chord(tasks.add.s(n, 0) for n in range(120))(tasks.record.s())
        assert result.get(timeout=WAIT) == list(range(120)) and len(notes_of(result)) == 1
        nested = [tasks.add.s(0, 1), tasks.add.s(1, 1) | group(tasks.add.s(1), tasks.add.s(2))]
        assert chord(nested)(tasks.record.s()).get(timeout=WAIT) == [1, [3, 4]]
        extended = chord([tasks.extend_chord.s(1), tasks.add.s(1, 2)])(tasks.record.s())
        assert sorted(extended.get(timeout=WAIT)) == [1, 2, 3]
        fanned = chord([tasks.add.s(1, 2)] * 2)(group(tasks.record.s(), tasks.record.s()))
        assert fanned.get(timeout=WAIT) == [[3, 3], [3, 3]]

    def test_failed_chord(self):
        result = chord([tasks.add.s(1, 2), tasks.fail.s()])(
            tasks.record.s().on_error(tasks.on_error.s()))
        with pytest.raises(KeyError):
            result.get(timeout=WAIT, interval=WAIT)
        wait_until(result.ready)
        assert isinstance(result.result, ChordError) and "KeyError" in str(result.result)
        assert notes_of(result) == ["ChordError"]

    def test_frozen_chord_is_sent_again(self):
        signature = chord([tasks.add.s(1, 2), tasks.add.s(3, 4)], tasks.record.s())
        result = signature.freeze()
        for count in (1, 2):
            group_id = signature.delay().parent.id
            wait_until(lambda: len(notes_of(result)) == count)
            wait_until(lambda: keys_of(tasks.app.backend.store, f"chord/{group_id}/")
                       == [f"chord/{group_id}/done"])

    def test_pool_process_dies(self, worker):
        """First after it stores a result, and then after it sends the callback."""
        if worker != "prefork":
            pytest.skip("only the prefork pool survives a killed task")
        result = chord([tasks.die_after_storing.s(1), tasks.add.s(1, 2)])(tasks.record.s())
        assert result.get(timeout=WAIT) == [1, 3]
        result = chord([tasks.add.s("SIG", "KILL")])(tasks.record.s())
        assert result.get(timeout=WAIT) == ["SIGKILL"]
        wait_until(lambda: tasks.app.backend.store.get(f"chord/{result.parent.id}/done"))
        tasks.add.delay(0, 0).get(timeout=WAIT)
        assert not tasks.is_first_time("SIGKILL") and len(notes_of(result)) == 1


def test_then_under_gevent():
    subprocess.run([sys.executable, "-c", """if True:
        import gevent.event, gevent.monkey
        gevent.monkey.patch_all()
        from results_app import app
        called = gevent.event.AsyncResult()
        app.AsyncResult("then").then(lambda result: called.set(result.result))
        waiters = [gevent.spawn(app.AsyncResult("then").get) for _ in range(50)]
        gevent.spawn_later(0.2, app.backend.mark_as_done, "then", 5)
        assert [called.get(), *(waiter.get() for waiter in waiters)] == [5] * 51"""],
                   check=True, timeout=WAIT)


class TestScheduler:
    """Drives schedulers by hand, with a clock that the test sets."""

    @pytest.fixture(autouse=True)
    def setup(self):
        self.namespace, self.schedulers = uuid.uuid4().hex, []
        self.now = datetime.datetime(2031, 3, 29, 0, 0, tzinfo=datetime.timezone.utc)
        yield
        for scheduler in self.schedulers:
            scheduler.close()

    def start(self, timezone="UTC", **schedules):
        app = new_app(self.namespace, timezone=timezone, beat_schedule={
            name: {"task": name, "args": [name], "schedule": schedule}
            for name, schedule in schedules.items()})
        app.now = lambda: self.now.astimezone(app.timezone)
        self.schedulers.append(RukunScheduler(app))
        return self.schedulers[-1]

    def run(self, scheduler, **elapsed):
        self.now += datetime.timedelta(**elapsed)
        scheduler.tick()
        return sorted(arguments[0] for _, arguments in drain(scheduler.app))

    def test_crontab_across_daylight_saving_and_takeovers(self):
        runs = []
        for _ in range(50):
            scheduler = self.start("Europe/Berlin", daily=crontab(minute=0, hour=9))
            if self.run(scheduler, hours=1):
                runs.append((self.now.day, self.now.hour))
            scheduler.close()
        assert runs == [(29, 8), (30, 7)]

    def test_deploy(self):
        old = self.start(kept=60, changed=3600, removed=60)
        assert self.run(old) == []
        new = self.start("Asia/Tokyo", kept=60, changed=70, added=60)
        assert self.run(new, seconds=50) == [], "a standby copy sends nothing"
        old.close()
        assert self.run(new, seconds=10) == ["kept"]
        assert self.run(new, seconds=10) == ["changed"]
        assert self.run(new, seconds=50) == ["added", "kept"]
        assert "entry/removed" not in keys_of(new._store)
        assert self.run(new, days=1) + self.run(new) == ["added", "changed", "kept"]

    def test_deposed_copy_cannot_send(self):
        """It has passed its check of the leadership, and its run is no longer deduplicated."""
        old, new = self.start(job=60), self.start(job=60)
        self.run(old)
        fence = old._fence()
        old._fence = lambda: fence
        old._client.call("lock.break", resource=old._leadership.name)
        assert self.run(new, seconds=60) == ["job"]
        old._records["job"] = new._records["job"]
        assert self.run(old) == [] and old._leadership is None
        assert self.run(new, seconds=60) == ["job"]

    def test_unavailable_broker_loses_no_run(self):
        scheduler = self.start(job=60)
        self.run(scheduler)

        def reject(*_, **__):
            raise rukun.Unavailable("no majority")

        scheduler.send_task = reject
        assert self.run(scheduler, seconds=60) == []
        del scheduler.send_task
        assert self.run(scheduler) == ["job"]

    def test_monitors_see_every_run(self, monkeypatch):
        """They wrap Celery's own method, and add headers to the entry."""
        seen, apply_entry = [], Scheduler.apply_entry

        def monitored(*arguments, **named):
            _, entry = arguments
            seen.append(entry.name)
            entry.args = ["changed by the monitor"]
            return apply_entry(*arguments, **named)

        monkeypatch.setattr(Scheduler, "apply_entry", monitored)
        scheduler = self.start(job=60)
        self.run(scheduler)
        for _ in range(3):
            assert self.run(scheduler, seconds=60) == ["changed by the monitor"]
        assert seen == ["job"] * 3

    def test_invalid_entry_does_not_block_the_others(self):
        scheduler = self.start(bad=60, good=60)
        scheduler.schedule["bad"].args = [object()]
        self.run(scheduler)
        assert self.run(scheduler, seconds=60) == ["good"]
        assert scheduler.schedule["bad"].total_run_count == 1

    @pytest.mark.parametrize("main, task", [("billing", "job"), (None, "other")])
    def test_another_application_fails(self, main, task):
        active = self.start(job=60)
        self.run(active)
        other = self.start(**{task: 60})
        other.app.main = main or other.app.main
        with pytest.raises(ImproperlyConfigured, match="another Celery application.*namespace"):
            other.tick()
        active.close()
        self.run(other)
        assert task in self.run(other, seconds=60), "it can replace the first one"

    def test_no_cluster(self):
        with pytest.raises(ImproperlyConfigured, match="beat_rukun_url"):
            RukunScheduler(Celery(broker="memory://", set_as_current=False))
