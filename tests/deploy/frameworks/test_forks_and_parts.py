"""The adapters after a fork without hooks, as in uWSGI, and in calls with several parts."""

import pytest
from test_frameworks import run

pytestmark = pytest.mark.slow

PRELUDE = """if True:
    import ctypes, os, signal, time, traceback
    import kombu, kombu_rukun, rukun
    from django.conf import settings
    settings.configure(CACHES={"default": {"BACKEND": "django_rukun.RukunCache"}})
    from django.core.cache import cache
    name, url = str(time.time_ns()), "rukun://" + os.environ["RUKUN_ENDPOINTS"]

    def in_child(function):
        pid = ctypes.PyDLL(None).fork()
        if pid == 0:
            signal.alarm(50)
            try:
                function()
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        assert os.waitpid(pid, 0)[1] == 0

    def outcome(kind, method, good_calls, call):
        original, calls = getattr(kind, method), []
        def failing(*arguments, **options):
            calls.append(1)
            if len(calls) > good_calls:
                raise rukun.Full("full")
            return original(*arguments, **options)
        setattr(kind, method, failing)
        try:
            call()
        except rukun.Full as error:
            return error.outcome
        finally:
            setattr(kind, method, original)
"""

SCRIPTS = {
    "django in a child": """
    cache.set(name, 1)
    lock = cache.lock(name)
    def child():
        with lock:
            cache.incr(name)
    in_child(child)
    assert cache.get(name) == 2
    """,
    "kombu in a child": """
    connection = kombu.Connection(url)
    queue = connection.SimpleQueue(name)
    queue.put("parent")
    message = queue.get(timeout=20)
    queue.consumer.qos(prefetch_count=1)
    in_child(connection.close)
    def child():
        kombu.Producer(connection).publish("child", routing_key=name + "/2")
        connection.close()
    in_child(child)
    with rukun.Client() as client:
        assert client.queue(name).info()["in_flight"] == 1
        assert client.queue(name + "/2").info()["ready"] == 1
        message.ack()
        assert client.queue(name).info()["in_flight"] == 0
    connection.close()
    """,
    "parts": """
    cache.get(name)  # A client sends batches only once it has connected.
    for good_calls, wanted in enumerate(["not_done", "unknown"]):
        assert wanted == outcome(rukun._rukun, "call_start", good_calls,
                                 lambda: cache.set_many(dict.fromkeys(range(1001), 1)))
        assert wanted == outcome(rukun.Cache, "delete_many", good_calls,
                                 lambda: cache.delete_many(range(1001)))
    """,
}


@pytest.mark.parametrize("script", SCRIPTS)
def test_adapter(folder, environment, tmp_path, script):
    run(folder, environment, "-c", PRELUDE + SCRIPTS[script], cwd=tmp_path)
