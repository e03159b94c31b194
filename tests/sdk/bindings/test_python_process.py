"""Python as a process: Ctrl-C, fork, the end of the interpreter."""

import contextlib
import os
import signal
import subprocess
import sys
import textwrap
import time

import pytest
import rukun
from fake_node import SILENCE
from harness.hangs import NEVER


def run_script(text, node, **options):
    environment = dict(os.environ, NODE=node.address,
                       PYTHONPATH=os.path.dirname(os.path.dirname(rukun.__file__)))
    return subprocess.Popen([sys.executable, "-B", "-c", textwrap.dedent(text)],
                            env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            text=True, **options)


def finish(process, seconds=20):
    try:
        out, err = process.communicate(timeout=seconds)
    except subprocess.TimeoutExpired:
        process.kill()
        out, err = process.communicate()
        pytest.fail(f"does not end\n{out}\n{err}")
    return process.returncode, out, err


WAITS = {
    "lock.acquire": "client.lock('a').acquire()",
    "queue.consume": "next(client.queue('t').consume())",
    "cache.get": "client.cache().get('k')",
}


@pytest.mark.parametrize("operation", WAITS)
def test_ctrl_c_ends_a_call_that_waits(node, operation):
    node.answers[operation] = SILENCE
    process = run_script(f"""
        import os, rukun, time
        client = rukun.Client(os.environ["NODE"], deadline={NEVER})
        try:
            {WAITS[operation]}
        except KeyboardInterrupt:
            print("interrupted", flush=True)
        client.lock("after")
        print("alive", flush=True)
        """, node)
    node.wait_asked(operation)
    process.send_signal(signal.SIGINT)
    status, out, err = finish(process)
    assert (status, out) == (0, "interrupted\nalive\n"), err
    if operation == "lock.acquire":
        assert node.asked("lock.cancel")


def test_ctrl_c_ends_an_open_that_waits(node):
    process = run_script("""
        import rukun
        print("begins", flush=True)
        try:
            rukun.Client("127.0.0.1:1", deadline=60)
        except KeyboardInterrupt:
            print("interrupted")
        """, node)
    assert process.stdout.readline() == "begins\n"
    time.sleep(0.2)
    process.send_signal(signal.SIGINT)
    assert finish(process)[1] == "interrupted\n"


def test_a_handler_that_does_not_raise_lets_the_call_go_on(node):
    node.answers["lock.acquire"] = SILENCE
    process = run_script("""
        import os, rukun, signal
        signal.signal(signal.SIGUSR1, lambda *_: print("handled", flush=True))
        client = rukun.Client(os.environ["NODE"], deadline=60)
        try:
            client.lock("a").acquire()
        except KeyboardInterrupt:
            print("interrupted", flush=True)
        """, node)
    node.wait_asked("lock.acquire")
    process.send_signal(signal.SIGUSR1)
    assert process.stdout.readline() == "handled\n"
    assert process.poll() is None
    process.send_signal(signal.SIGINT)
    assert finish(process)[1] == "interrupted\n"


def test_a_fill_token_that_arrives_during_ctrl_c_is_released(node):
    def grant(fields):
        if "fill_token" in fields:
            return {"found": False}
        process.send_signal(signal.SIGINT)
        assert process.stdout.readline() == "handling\n"
        return {"found": False, "fill_token": "t1"}
    node.answers |= {"cache.get": grant, "queue.info": {}}
    process = run_script("""
        import os, rukun, signal
        def handle(*_):
            print("handling", flush=True)
            client.call("queue.info", topic="t")  # its response follows that of the read
            raise KeyboardInterrupt
        signal.signal(signal.SIGINT, handle)
        client = rukun.Client(os.environ["NODE"], deadline=60)
        try:
            client.call("cache.get", key="k", fill_ms=60000)
        except KeyboardInterrupt:
            signal.pause()
        """, node)
    try:
        assert node.wait_asked("cache.get", 2)[1]["fill_token"] == "t1"
    finally:
        process.kill()
        finish(process)


def test_ctrl_c_stops_run_after_the_job_at_hand(node):
    handed = []

    def consume(fields):
        if handed:
            return SILENCE
        handed.append(1)
        return {"messages": [{"id": "d1", "message_id": "m1", "message": 1, "attempt": 1}]}
    node.answers |= {"queue.consume": consume, "queue.ack": {"ack": True},
                     "queue.info": {"topic": "t", "visibility_ms": 30000}}
    process = run_script("""
        import os, rukun, time
        def handle(job):
            print("begins", flush=True)
            time.sleep(1)
            print("ends", flush=True)
        client = rukun.Client(os.environ["NODE"])
        try:
            client.queue("t").run(handle, concurrency=3)
        except KeyboardInterrupt:
            print("interrupted", flush=True)
        """, node)
    assert process.stdout.readline() == "begins\n"
    process.send_signal(signal.SIGINT)
    status, out, err = finish(process)
    assert (status, out) == (0, "ends\ninterrupted\n"), err
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]


def test_after_a_fork_the_child_is_refused(node):
    node.answers["lock.acquire"] = node.grant
    process = run_script("""
        import os, rukun
        client = rukun.Client(os.environ["NODE"])
        lock = client.lock("a").acquire()
        job = rukun.Job(client, "d1", "m1", 1, b"1", 1, 0.0)
        def child():
            calls = [lambda: client.lock("b").acquire(), lambda: client.cache().get("k"),
                     lambda: client.queue("t").publish(1), lambda: client.call("lock.graph"),
                     lock.check, lock.release, lambda: lock.state, lambda: lock.left, job.ack,
                     client.interrupt, client.cluster]
            for number, call in enumerate(calls):
                try:
                    call()
                    print("not refused:", number)
                except rukun.Forked:
                    pass
            assert repr(lock) == "<rukun.Lock 'a' in another process>"
            client.close()
            with rukun.Client(os.environ["NODE"]) as own:
                held = own.lock("c").acquire()
            print("child done", flush=True)
        pid = os.fork()
        if pid == 0:
            child()
            del lock, client
            os._exit(0)
        assert os.waitpid(pid, 0)[1] == 0
        lock.check()
        lock.release()
        print("parent done")
        """, node)
    assert finish(process) == (0, "child done\nparent done\n", "")
    # The child's end has released nothing of the parent's: that one did, once.
    assert [fields["resource"] for fields in node.asked("lock.release")].count("a") == 1


def test_the_end_of_the_process_ends_the_session(node):
    node.answers["lock.acquire"] = node.grant
    process = run_script("""
        import os, rukun
        client = rukun.Client(os.environ["NODE"])
        first = client.lock("a").acquire()
        lock = client.lock("b").acquire()
        """, node)
    assert finish(process) == (0, "", "")
    assert node.asked("session.close")


@pytest.mark.full
def test_renewals_go_on_while_the_interpreter_is_busy(node):
    """The client has its own process, because the fake node needs this one's GIL to respond."""
    node.answers["session.open"] = {"session": "s1", "ttl_ms": 2000}
    node.answers["session.keepalive"] = {"ok": True, "ttl_ms": 2000}
    node.answers["lock.acquire"] = node.grant
    process = run_script("""
        import ctypes, os, rukun
        with rukun.Client(os.environ["NODE"], session_ttl=2) as client, client.lock("a") as lock:
            ctypes.PyDLL(None).sleep(4)  # PyDLL keeps the GIL during the call
            lock.check()
    """, node)
    assert finish(process) == (0, "", "")
    assert len(node.asked("session.keepalive")) >= 3


def test_a_deadline_for_some_calls(node):
    node.answers |= {"cache.get": SILENCE, "cache.put": {"ok": True, "version": 1}}
    with rukun.Client(node.address, deadline=60) as client:
        with rukun.deadline(30), rukun.deadline(0.8):
            with pytest.raises(rukun.Error) as raised:
                client.cache().get("k")
        assert node.wait_asked("cache.get")[0]["deadline_ms"] <= 800
        assert (raised.value.code, raised.value.outcome) == ("unavailable", "not_done")
        assert "the node did not respond" in str(raised.value)
        deadlines = []
        for seconds in (None, 30):
            with rukun.deadline(seconds) if seconds else contextlib.nullcontext():
                client.cache().put("k", seconds)
            deadlines.append(node.asked("cache.put")[-1]["deadline_ms"])
        assert 30000 < deadlines[0] <= 60000 and deadlines[1] <= 30000
    with pytest.raises(ValueError):
        with rukun.deadline(0):
            pass


def test_a_lock_goes_although_its_release_had_no_time(node):
    """What a short deadline cuts off would keep the lock for as long as the client lives."""
    answers = iter([SILENCE])
    node.answers |= {"lock.acquire": node.grant,
                     "lock.release": lambda fields: next(answers, {"released": True})}
    with rukun.Client(node.address) as client:
        lock = client.lock("a").acquire()
        with rukun.deadline(0.2), pytest.raises(rukun.Error):
            lock.release()
        until = time.monotonic() + 10
        while len(node.asked("lock.release")) < 2 and time.monotonic() < until:
            time.sleep(0.01)
        assert [fields["fence"] for fields in node.asked("lock.release")] == [lock.fence] * 2


def test_a_child_forgets_its_parents_near_cache(node):
    """Whoever had a lock of the client as the process forked is not there to give it back."""
    node.answers |= {"cache.get": {"found": False}, "cache.put": {"ok": True, "version": 1}}
    process = run_script("""
        import os, rukun, threading, time
        def end(pid, seconds=10):
            until = time.monotonic() + seconds
            while time.monotonic() < until:
                if os.waitpid(pid, os.WNOHANG)[0] == pid:
                    return True
                time.sleep(0.001)
            os.kill(pid, 9)
        client = rukun.Client(os.environ["NODE"], connect=False)
        near = client.cache(near=rukun.Near(stale=0.1))
        assert "not connected" in repr(client)
        near.get("k")
        is_over = threading.Event()
        def work():
            while not is_over.is_set():
                client.cache().put("k", 1)
        threads = [threading.Thread(target=work) for _ in range(4)]
        for thread in threads:
            thread.start()
        for number in range(200):
            pid = os.fork()
            if pid == 0:
                if number % 50 == 0:
                    client.cache(near=True).get("k")
                os._exit(0)
            if not end(pid):
                print("a child hangs", flush=True)
                os._exit(1)
        is_over.set()
        print("done")
        """, node)
    assert finish(process, 60) == (0, "done\n", "")
