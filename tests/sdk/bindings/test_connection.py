"""The connection state, hooks, token sources and fallbacks of librukun, through Python."""

import asyncio
import contextvars
import queue
import socket
import threading
import time

import pytest
import rukun
import rukun.aio
from fake_node import SILENCE, FakeNode, Problem, delivery
from harness.hangs import NEVER, must_return
from harness.roles import Roles
from harness.rukun_cluster import Cluster, wait_until


def unavailable(_):
    raise Problem("unavailable", 503, retryable=True)


def describe(node, **fields):
    """Changes the cluster document of a fake node."""
    def answer(operation, request):
        result = FakeNode.answer(node, operation, request)
        return result | fields if operation in ("hello", "cluster.info") else result
    node.answer = answer


def disconnect(node):
    for stream in node.streams:
        stream.shutdown(socket.SHUT_RDWR)
    node.streams.clear()


@pytest.mark.full
def test_a_client_starts_while_the_cluster_is_down_and_reports_each_state():
    changes, locks = queue.Queue(), queue.Queue()
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        client = rukun.Client(node.rpc, connect="background", deadline=0.2, on_state=changes.put)
        threading.Thread(target=lambda: locks.put(client.lock("a").acquire()), daemon=True).start()
        down = changes.get(timeout=30)
        assert down.state == "unavailable" and node.rpc in down.reason and down.cluster == ""
        node.start()
        assert changes.get(timeout=30) == ("connected", node.map()["cluster"], "", 0)
        assert locks.get(timeout=30).fence > 0
        node.kill()
        assert changes.get(timeout=30).state == client.connection.state == "unavailable"
        client.close()
        assert changes.get(timeout=30).state == client.connection.state == "closed"


def test_the_term_of_a_cut_off_candidate_does_not_hide_the_leader(node):
    node.answers["lock.info"] = {}
    describe(node, groups=[{"id": 0, "leader": "", "term": 2}, {"id": 1, "leader": "", "term": 2}])
    with rukun.Client(node.address, deadline=30) as client:
        describe(node)  # the majority is still in term 1
        client.call("lock.info", resource="a")
    assert len(node.asked("lock.info")) == 1


def test_a_fallback_does_not_wait_for_the_deadline(node):
    node.answers |= {"cache.get": SILENCE, "lock.info": {}}
    describe(node, quorum=False)
    errors = []
    with rukun.Client(node.address, deadline=NEVER) as client:
        cached = client.cache().memoize(ttl=1, name="f", on_error=errors.append)(
            lambda: rukun._rukun.retry_use(0))
        assert must_return(cached) == rukun._rukun.RETRY_UNTIL_DEADLINE  # the function's own calls

        async def compute():
            return 42
        cache = rukun.aio.Client(client).cache()
        cached = cache.memoize(ttl=1, on_error=errors.append)(compute)
        assert must_return(asyncio.run, cached()) == 42
    assert [type(error) for error in errors] == [rukun.Unavailable, rukun.CannotConnect]


ORIGIN = "a" * 16
MEMBERS = [{"name": f"n{i}", "rpc": f"127.0.0.1:{i}", "up": True} for i in (2, 3)]


@pytest.mark.parametrize("other, is_followed", [
    ({"cluster": ORIGIN + "2" * 16, "restored_at": 200}, True),
    ({"cluster": ORIGIN + "2" * 16, "restored_at": 50}, False),
    ({"cluster": ORIGIN + "2" * 16}, False),
    ({"cluster": "b" * 32}, False),
], ids=["later restore", "earlier restore", "original", "empty node"])
def test_only_a_successor_is_followed(node, other, is_followed):
    node.answers |= {"lock.acquire": node.grant, "lock.check": {"held": True},
                     "queue.publish": {"id": "m1"}}
    own = {"cluster": ORIGIN + "1" * 16, "restored_at": 100,
           "nodes": [{"name": "n1", "rpc": node.address, "up": True}, *MEMBERS]}
    describe(node, **own)
    with rukun.Client(node.address, deadline=NEVER) as client:
        lock = client.lock("a", lease=600).acquire()
        describe(node, **other)
        disconnect(node)
        if not is_followed:
            wait_until(lambda: client.connection.state == "unavailable", what="the outage")
            with rukun.deadline(1), pytest.raises(rukun.CannotConnect):
                client.queue("t").publish(1)
            assert not node.asked("queue.publish") and client.connection.switches == 0
            return
        must_return(client.queue("t").publish, 1)
        assert client.connection == ("connected", other["cluster"], "", 1)
        assert lock.state == "lost"
        describe(node, **own | {"restored_at": 300})
        disconnect(node)
        wait_until(lambda: client.connection.state == "unavailable", what="the outage")
        with rukun.deadline(1), pytest.raises(rukun.CannotConnect):
            client.queue("t").publish(2)


def test_a_client_stays_while_a_member_responds(node):
    with FakeNode() as restored:
        describe(node, cluster=ORIGIN + "1" * 16, quorum=False)
        node.answers["queue.publish"] = unavailable
        describe(restored, cluster=ORIGIN + "2" * 16, restored_at=1)
        answer, restored.answer = restored.answer, lambda *_: {"cluster": ""}
        with rukun.Client(f"{node.address},{restored.address}", deadline=3) as client:
            restored.answer = answer
            pytest.raises(rukun.Error, client.queue("t").publish, 1)
            assert len(restored.streams) > 1 and client.connection.switches == 0


@pytest.mark.full
@pytest.mark.parametrize("protocol", ["rpc", "http"])
def test_a_single_node_is_left_for_a_larger_cluster(protocol):
    with Cluster(1) as empty, Cluster(3, start=False) as real:
        addresses = [getattr(node, protocol) for node in (*empty.wait_ready(), real["n2"])]
        prefix = "http://" if protocol == "http" else ""
        with rukun.Client(",".join(prefix + each for each in addresses), deadline=NEVER) as client:
            lock = client.lock("a", lease=600).acquire()
            real.start()
            wait_until(lambda: client.connection.switches == 1, what="the switch")
            assert client.connection.cluster == real.wait_ready()["n1"].map()["cluster"]
            assert lock.state == "lost"
            client.queue("t").publish(1)
            assert rukun.Client(real["n1"].rpc).queue("t").info()["ready"] == 1


def test_a_session_that_opened_late_is_replaced(node):
    """Its lease counts from the first attempt, so it could end before its first keepalive."""
    sessions = iter([{"session": "s1", "ttl_ms": 4000}, {"session": "s2", "ttl_ms": 600_000}])
    until = time.monotonic() + 2.5

    def open_session(fields):
        return next(sessions) if time.monotonic() > until else unavailable(fields)
    node.answers |= {"session.open": open_session, "lock.acquire": node.grant}
    with rukun.Client(node.address, deadline=NEVER) as client:
        assert client.lock("a").acquire().state == "safe"
        assert [fields["session"] for fields in node.asked("lock.acquire")] == ["s2"]


def test_writes_keep_no_client_on_a_balanced_node_without_a_quorum(node):
    """Such a node can still write to Redis."""
    node.answers["queue.publish"] = {"id": "m1"}
    describe(node, quorum=False, nodes=[{"name": name, "rpc": node.address, "up": True}
                                        for name in ("n1", "n2")])
    with rukun.Client(node.address, deadline=NEVER) as client:
        wait_until(lambda: client.queue("t").publish(1) and len(node.streams) > 1)


def test_a_late_keepalive_does_not_end_the_next_session(node):
    sessions = iter([{"session": "s1", "ttl_ms": 6000}, {"session": "s2", "ttl_ms": 600_000}])
    may_respond, take, threads = threading.Event(), node.take, []

    def expired(_):
        raise Problem("session_expired", 410)

    def in_thread(*message):
        threads.append(threading.Thread(target=take, args=message))
        threads[-1].start()
    node.take = in_thread
    node.answers |= {"session.open": lambda _: next(sessions), "lock.acquire": node.grant,
                     "session.keepalive": lambda fields: may_respond.wait(30) and expired(fields),
                     "queue.publish": {"id": "m1"}, "lock.info": {}, "lock.check": {"held": True}}
    with rukun.Client(node.address, deadline=NEVER) as client:
        first = client.lock("a").acquire()
        node.wait_asked("session.keepalive", 1, 30)
        node.answers["lock.acquire"] = \
            lambda fields: (expired if fields["session"] == "s1" else node.grant)(fields)
        second = client.lock("b").acquire()
        may_respond.set()
        for thread in threads[:]:
            thread.join()
        client.queue("t").publish(1)
        assert (first.state, second.state) == ("lost", "safe")


def test_a_limiter_neither_hides_an_outage_nor_ends_with_it(node):
    describe(node, quorum=False)
    node.answers["limit.take"] = {"allowed": True, "remaining": 1, "retry_after_ms": 0}
    with rukun.Client(node.address, deadline=NEVER) as client:
        limiter = client.limiter("a", rate=10, per=1)
        wait_until(lambda: limiter.take() and client.connection.state == "unavailable")
        allow, until = node.answers["limit.take"], time.monotonic() + 1
        node.answers["limit.take"] = lambda _: allow if time.monotonic() > until else unavailable(_)
        with rukun.deadline(0.2):
            assert limiter.acquire()


def test_the_call_hook_may_use_its_client(node):
    node.answers |= {"queue.publish": {"id": "m1"}}
    client = rukun.Client(node.address, on_call=lambda call: client.queue("log").publish(1))
    with client:
        client.queue("t").publish(1)
    assert [fields["topic"] for fields in node.asked("queue.publish")] == ["t", "log"]


def test_the_call_hook_runs_once_in_the_context_of_the_caller(node):
    responses = iter([unavailable, lambda _: {"id": "m1"}, lambda _: {"id": "m2"}])
    node.answers |= {"queue.publish": lambda fields: next(responses)(fields),
                     "lock.acquire": node.grant, "cache.put": SILENCE}
    request, calls = contextvars.ContextVar("request"), []

    def on_call(call):
        calls.append((request.get(), call.operation, call.code, call.outcome))
        assert call.code != "unknown_outcome" or call.duration >= 0.04
        raise RuntimeError("a failing hook must not fail the call")

    async def publish():
        request.set("task")
        await rukun.aio.Client(client).queue("t").publish(2)

    request.set("thread")
    with rukun.Client(node.address, on_call=on_call) as client:
        client.queue("t").publish(1)
        client.lock("a").acquire().release()
        pytest.raises(rukun.NotFound, client.queue("t").info)
        with rukun.deadline(0.05):
            pytest.raises(rukun.OutcomeUnknown, client.cache().put, "k", 1)
        asyncio.run(publish())
    assert calls == [("thread", "queue.publish", None, "done"),
                     ("thread", "lock.acquire", None, "done"),
                     ("thread", "lock.release", None, "done"),
                     ("thread", "queue.info", "not_found", "not_done"),
                     ("thread", "cache.put", "unknown_outcome", "unknown"),
                     ("task", "queue.publish", None, "done")]


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_a_worker_repeats_its_ack_and_keeps_the_job_alive(node, kind):
    jobs, stop = [{"messages": [delivery(1)]}], threading.Event()

    def ack(_):
        if len(node.asked("queue.extend")) < 3:
            raise Problem(["full", "busy", "unavailable"][len(node.asked("queue.ack")) % 3], 503)
        stop.set()
        return {"ok": True}
    node.answers |= {"queue.consume": lambda _: jobs.pop() if jobs else SILENCE, "queue.ack": ack,
                     "queue.extend": {"ok": True, "results": []}, "lock.info": {}}

    async def run_tasks():
        stopped = asyncio.Event()
        running = asyncio.ensure_future(rukun.aio.Client(client).queue("t").run(
            lambda job: asyncio.sleep(0), visibility=0.6, concurrency=1, stop=stopped))
        await asyncio.to_thread(stop.wait, 30)
        stopped.set()
        await running

    with rukun.Client(node.address, deadline=0.2, connect=False) as client:
        if kind == "asyncio":
            must_return(asyncio.run, run_tasks())
        else:
            must_return(client.queue("t").run, lambda job: None, visibility=0.6, stop=stop)
    assert stop.is_set() and not node.asked("queue.nack")


def test_a_stopping_worker_gives_up_its_ack(node):
    jobs, stop = [{"messages": [delivery(1)]}], threading.Event()
    node.answers |= {"queue.consume": lambda _: jobs.pop() if jobs else SILENCE, "lock.info": {},
                     "queue.ack": lambda fields: stop.set() or unavailable(fields)}
    with rukun.Client(node.address, deadline=4, connect=False) as client:
        must_return(client.queue("t").run, lambda job: None, visibility=30, stop=stop)
    assert len(node.asked("queue.ack")) > 1


@pytest.fixture(scope="module")
def roles():
    with Cluster(1) as cluster, Roles(cluster.wait_ready()["n1"].rpc) as made:
        yield made


@pytest.mark.parametrize("source", ["file", "variable", "function"])
def test_a_token_is_replaced_during_a_wait(roles, tmp_path, monkeypatch, source):
    first, second = (roles.token(f"queue.* {source}") for _ in range(2))
    file, jobs = tmp_path / "token", queue.Queue()
    file.write_bytes(b"\xef\xbb\xbf" + first.encode() + b"\r\n")
    monkeypatch.setenv("RUKUN_TOKEN_FILE", str(file) if source == "variable" else "/missing")
    options = {"file": {"token_file": file}, "variable": {},
               "function": {"token": lambda: file.read_text("utf-8-sig")}}[source]
    with rukun.Client(roles.address, deadline=NEVER, **options) as client:
        topic = client.queue(source)
        threading.Thread(target=lambda: jobs.put(topic.take(wait=None)), daemon=True).start()
        wait_until(lambda: any(each["waiting"] for each in roles.admin.queue(source).consumers()))
        file.write_text(second)
        roles.admin.call("token.revoke", name=first.partition(".")[0])
        must_return(topic.publish, "after")
        assert [job.data for job in jobs.get(timeout=30)] == ["after"]
        roles.admin.call("token.revoke", name=second.partition(".")[0])
        with pytest.raises(rukun.Unauthorized):
            must_return(topic.info)


@pytest.mark.parametrize("source", ["file", "function"])
def test_a_late_token_ends_no_wait(roles, tmp_path, source):
    """Another client's state callback blocks meanwhile."""
    first, second = (roles.token("queue.*", "lock.*") for _ in range(2))
    file, results, name = tmp_path / "token", queue.Queue(), f"late-{source}"
    file.write_text(first)
    options = {"token_file": file} if source == "file" else {"token": file.read_text}
    is_blocked, may_return = threading.Event(), threading.Event()
    held = roles.admin.lock(name).acquire()
    with rukun.Client(roles.address, deadline=NEVER, **options) as client, \
            rukun.Client(roles.address, token=second,
                         on_state=lambda _: (is_blocked.set(), may_return.wait())):
        async def observe():
            async for leader in rukun.aio.Client(client).election(name).observe():
                return leader.value
        for wait in (lambda: client.queue(name).take(wait=None)[0].data,
                     lambda: client.lock(name).acquire().name,
                     lambda: next(client.election(name).observe()).value,
                     lambda: asyncio.run(observe())):
            threading.Thread(target=lambda wait=wait: results.put(wait()), daemon=True).start()
        try:
            assert is_blocked.wait(30)
            roles.admin.call("token.revoke", name=first.partition(".")[0])
            wait_until(lambda: client.connection.state == "unavailable", what="the outage")
            assert pytest.raises(rukun.Unauthorized, client.queue(name).info).value.retryable
            file.write_text(second)
            held.release()
            roles.admin.queue(name).publish(name)
            with roles.admin.election(name).campaign(name):
                assert [results.get(timeout=30) for _ in range(4)] == [name] * 4
        finally:
            may_return.set()


@pytest.mark.parametrize("content, cause", [
    (None, "No such file"), ("", "is empty"), ("a\nb\n", "exactly one")])
def test_a_bad_token_file_is_named(node, tmp_path, content, cause):
    if content is not None:
        (tmp_path / "token").write_text(content)
    with pytest.raises(rukun.Invalid, match=f"{tmp_path}/token\".*{cause}"):
        rukun.Client(node.address, token_file=tmp_path / "token")
