"""Uses the SDK in sub-interpreters, created and ended as mod_wsgi and uWSGI do it.

    subinterpreters.py SCENARIO ...

Needs RUKUN_ENDPOINTS, and nothing but the standard library, so that any Python can run it."""

import signal
import sys
import threading

import _testcapi

APPLICATION = """
import asyncio, sys, threading, uuid
import rukun, rukun.aio

def raises(kind, function, *arguments):
    try:
        function(*arguments)
    except kind:
        return True
    return False

async def conflict(name):
    async with await rukun.aio.connect() as other:
        try:
            await other.lock(name, wait=0).acquire()
        except rukun.LockHeld:
            return True

def request():
    name = uuid.uuid4().hex
    with client.lock(name):
        assert raises(rukun.LockHeld, client.lock(name, wait=0).acquire)
        assert raises(rukun.LockTimeout, client.lock(name, wait=0.12).acquire)
        # Before 3.12, asyncio confuses the loops of interpreters that run at the same time.
        if sys.version_info >= (3, 12) or "is_concurrent" not in globals():
            assert asyncio.run(conflict(name))
    assert raises(TypeError, rukun._rukun.lock_fence, "an error that SWIG raises")
    client.cache().put(name, [1])
    assert client.cache(near=True).get(name) == [1]
    lost = threading.Event()
    lock = client.lock(name, on_lost=lambda _: lost.set()).acquire()
    client.call("lock.break", resource=name)
    assert lost.wait(30) and raises(rukun.LockLost, lock.check)

client = rukun.Client(session_ttl=600)
request()
"""


def run(code):
    assert _testcapi.run_in_subinterp(code) == 0


def restarts():
    """The interpreter that imported the SDK first exits, and others follow."""
    for _ in range(3):
        run(APPLICATION)
    exec(APPLICATION, {})


def exceptions():
    """Each interpreter keeps its own exception classes while others come and go."""
    main = {}
    exec(APPLICATION, main)
    run(f"{APPLICATION}\nimport _testcapi\n"
        f"assert _testcapi.run_in_subinterp({APPLICATION!r}) == 0\nrequest()")
    main["request"]()


def threads():
    results = []
    exec(APPLICATION, {})
    code = "is_concurrent = True" + APPLICATION
    workers = [threading.Thread(target=lambda: results.append(run(code))) for _ in range(3)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert len(results) == 3


def shutdown():
    """An interpreter that exits releases its locks, and only those."""
    import rukun
    with rukun.Client() as client, client.lock("of-main") as own:
        run(APPLICATION + "held = client.lock('of-sub', on_lost=print).acquire()")
        client.lock("of-sub", wait=30).acquire().release()
        own.check()


def lingering():
    """An interpreter exits while a thread of rukun.aio has delivered its result but still runs."""
    run("""if True:
        import concurrent.futures, time
        set_result = concurrent.futures.Future.set_result
        concurrent.futures.Future.set_result = lambda *given: (set_result(*given), time.sleep(1))
    \n""" + APPLICATION)


def isolated():
    """Python 3.12 and later reject the extension in an interpreter with its own GIL."""
    if sys.version_info < (3, 12):
        return
    interpreters = __import__("_interpreters" if sys.version_info >= (3, 13)
                              else "_xxsubinterpreters")
    interpreter = interpreters.create()
    assert interpreters.run_string(interpreter, """if True:
        try:
            import rukun
        except ImportError as error:
            assert "subinterpreters" in str(error), error
        else:
            raise AssertionError("imported")
    """) is None
    interpreters.destroy(interpreter)
    exec(APPLICATION, {})


SCENARIOS = {each.__name__: each
             for each in (restarts, exceptions, threads, shutdown, lingering, isolated)}

if __name__ == "__main__":
    signal.alarm(120)  # a deadlock on the GIL ends no other way
    for scenario in sys.argv[1:]:
        SCENARIOS[scenario]()
    print("done")
