"""SIGTERM stops `Queue.run` gracefully."""

import contextlib
import os
import signal
import subprocess
import sys

import pytest
from harness.paths import BUILD
from harness.rukun_cluster import wait_until
from fake_node import SILENCE, delivery

PRELUDE = """
import asyncio, multiprocessing, os, signal, sys, threading, time
import rukun, rukun.aio

def say(text):
    os.write(1, f"{text}\\n".encode())

def handle(job):
    say("began")
    sys.stdin.readline()

async def handle_async(job):
    await asyncio.to_thread(handle, job)

async def run_async(*topics, **options):
    async with await rukun.aio.connect(sys.argv[1]) as client:
        await asyncio.gather(*(client.queue(name).run(handle_async, **options) for name in topics))

def run(topic, handle=handle, **options):
    rukun.Client(sys.argv[1]).queue(topic).run(handle, **options)
"""
RESTORED = "\nsay(signal.getsignal(signal.SIGTERM) is signal.SIG_DFL)"


@contextlib.contextmanager
def worker(node, script):
    """The topic "work" has one message, and all others are empty."""
    ready = [delivery(1)]
    node.answers |= {
        "queue.consume": lambda fields:
            {"messages": [ready.pop()]} if ready and fields["topic"] == "work" else SILENCE,
        "queue.ack": {"ack": True}, "queue.info": {"topic": "work", "visibility_ms": 30000}}
    with subprocess.Popen(
            [sys.executable, "-B", "-c", PRELUDE + script, node.address], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env=os.environ | {"PYTHONPATH": str(BUILD / "bindings" / "python")}) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(("polls", "script"), [
    (2, "run('work')"),
    (3, "asyncio.run(run_async('idle', 'work'))"),
    (3, "other = threading.Thread(target=run, args=['work']); other.start(); run('idle'); "
        "other.join()"),
], ids=["threads", "asyncio", "second thread"])
def test_the_running_handler_finishes(node, polls, script):
    with worker(node, script + RESTORED) as process:
        assert process.stdout.readline() == "began\n"
        node.wait_asked("queue.consume", polls)
        process.terminate()
        node.wait_asked("cancel")  # of a consume request that was waiting
        assert not node.asked("queue.ack")
        assert process.communicate("\n", timeout=30)[0] == "True\n" and process.returncode == 0
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]


@pytest.mark.parametrize("script", ["""
stop = threading.Event()
while not stop.is_set():
    run('work', stop=stop)
""", """
async def main():
    stop = asyncio.Event()
    async with await rukun.aio.connect(sys.argv[1]) as client:
        await asyncio.gather(client.queue('work').run(handle_async, stop=stop), stop.wait())
asyncio.run(main())
"""], ids=["threads", "asyncio"])
def test_code_that_waits_for_stop_ends_too(node, script):
    with worker(node, script) as process:
        assert process.stdout.readline() == "began\n"
        process.terminate()
        assert process.communicate("\n", timeout=30)[0] == "" and process.returncode == 0


@pytest.mark.parametrize(("code", "script"), [(-signal.SIGTERM, """
while True:
    try:
        run('work', stop=threading.Event())
    except BaseException:
        pass
"""), (-signal.SIGTERM, """
async def forever(topic):
    while True:
        await run_async(topic)
async def main():
    await asyncio.gather(forever('idle'), forever('work'))
rukun.queues._running.restarts.EXIT_SECONDS = 0
asyncio.run(main())
"""), (0, """
def forever():
    while True:
        run('work')
threading.Thread(target=forever).start()
run('idle')
""")], ids=["threads", "asyncio", "second thread"])
def test_a_loop_around_run_ends_after_its_job(node, code, script):
    with worker(node, script) as process:
        assert process.stdout.readline() == "began\n"
        if "idle" in script:
            wait_until(lambda: any(it["topic"] == "idle" for it in node.asked("queue.consume")))
        process.terminate()
        assert "leave the loop" in process.communicate("\n", timeout=30)[0]
        assert process.returncode == code
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]


def test_a_program_that_continues_is_warned_and_can_run_another_topic(node):
    script = """
rukun.queues._running.restarts.EXIT_SECONDS = 0
run('idle')
sys.stdin.readline()
stop = threading.Event()
run('work', lambda job: stop.set(), stop=stop)
say('cleaned up')
"""
    with worker(node, script) as process:
        node.wait_asked("queue.consume")
        process.terminate()
        assert "exit when run returns" in process.stdout.readline()
        assert process.communicate("\n", timeout=30)[0] == "cleaned up\n"
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]


@pytest.mark.parametrize("first", ["None", "threading.Event()"])
def test_a_last_run_with_stop_is_not_a_restart(node, first):
    script = f"""
rukun.queues._running.restarts.EXIT_SECONDS = 600
run('idle', stop={first})
stop = threading.Event()
threading.Timer(0.1, stop.set).start()
run('idle', stop=stop)
say('cleaned up')
"""
    with worker(node, script) as process:
        node.wait_asked("queue.consume")
        process.terminate()
        assert process.communicate(timeout=30)[0] == "cleaned up\n" and process.returncode == 0


OWN_HANDLER = "signal.signal(signal.SIGTERM, lambda *_: say('own')); "


@pytest.mark.parametrize("script", [
    OWN_HANDLER + "run('work', concurrency=1)",
    OWN_HANDLER + "asyncio.run(run_async('work', concurrency=1))",
    "import faulthandler; faulthandler.register(signal.SIGTERM, all_threads=False); "
    "run('work', concurrency=1)",
], ids=["threads", "asyncio", "installed in C"])
def test_the_handler_of_the_application_stays(node, script):
    with worker(node, script) as process:
        assert process.stdout.readline() == "began\n"
        # faulthandler prints nothing if the signal reaches a thread that is still starting.
        node.wait_asked("queue.consume")
        process.terminate()
        assert process.stdout.readline().startswith(("own", "Stack"))
        process.stdin.write("\n")
        process.stdin.flush()
        node.wait_asked("queue.consume", 2)  # the worker asks for another job


def test_a_run_that_is_still_starting_stops_too(node):
    script = """
async def main():
    async with await rukun.aio.connect(sys.argv[1]) as client:
        first = asyncio.ensure_future(client.queue("a").run(handle_async, visibility=30))
        starting = client.queue("b")

        async def look_up_visibility():
            del starting._visibility
            os.kill(os.getpid(), signal.SIGTERM)
            await first

        starting._visibility = look_up_visibility
        await asyncio.sleep(0)
        await starting.run(handle_async)
asyncio.run(main())
"""
    with worker(node, script + RESTORED) as process:
        assert process.communicate(timeout=20)[0] == "True\n"


def test_a_signal_that_does_not_wake_the_event_loop(node):
    script = """
def signal_own_thread():
    sys.stdin.readline()
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
threading.Thread(target=signal_own_thread).start()
asyncio.run(run_async("idle"))
"""
    with worker(node, script + RESTORED) as process:
        node.wait_asked("queue.consume")
        assert process.communicate("\n", timeout=15)[0] == "True\n"


def test_a_child_of_a_handler_still_dies_of_sigterm(node):
    script = """
stop = threading.Event()
def fork(job):
    context = multiprocessing.get_context("fork")
    child = context.Process(target=time.sleep, args=[20])
    child.start()
    child.terminate()
    child.join()
    say(child.exitcode)
    stop.set()
run("work", fork, stop=stop)
"""
    with worker(node, script) as process:
        assert process.communicate(timeout=60)[0].splitlines()[-1] == "-15"
