"""Each adapter under the usual worker types of gunicorn and uWSGI."""

import concurrent.futures
import contextlib
import os
import signal
import socket
import subprocess
import uuid

import pytest
import rukun
from places import HERE

pytestmark = pytest.mark.slow

GUNICORN = [f"gunicorn --worker-class={kind} {preload}" for preload in ("", "--preload")
            for kind in ("sync", "gthread --threads=4", "gevent")]
UWSGI = [f"uwsgi {flags}" for flags in ("", "--threads 4", "--lazy-apps",
                                        "--gevent 50 --gevent-monkey-patch")]
PATHS, REPEATS = ["limits", "cachelib", "django", "celery"], 6


def command(folder, server, descriptor):
    name, *flags = server.split()
    if name == "gunicorn":
        return [folder / "environment/bin/gunicorn", f"--bind=fd://{descriptor}", "--workers=2",
                "--timeout=120", *flags, "served_app"]
    plugins = ["--plugin", "gevent_python3"] if "--gevent" in flags else []
    return ["uwsgi_python3", *plugins, "--master", "--processes", "2", "--need-app", "--virtualenv",
            folder / "environment", "--http-socket", f"fd://{descriptor}", "--module", "served_app",
            *flags]


def body(link):
    with link, link.makefile("rb") as response:
        return response.read().partition(b"\r\n\r\n")[2]


@pytest.mark.parametrize("server", GUNICORN + UWSGI)
def test_the_first_requests_arrive_together(folder, environment, cluster, tmp_path, server):
    """They wait in the listener's backlog before the server starts."""
    namespace, links = uuid.uuid4().hex, []
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        for path in PATHS * REPEATS:
            links.append(stack.enter_context(socket.create_connection(listener.getsockname(), 120)))
            links[-1].sendall(f"GET /{path} HTTP/1.0\r\n\r\n".encode())
        process = subprocess.Popen(
            command(folder, server, listener.fileno()), cwd=HERE, stdin=subprocess.DEVNULL,
            pass_fds=[listener.fileno()], start_new_session=True, env=environment | {
                "SHOP_URL": f"rukun://{cluster.nodes[0].rpc}/{namespace}", "HOME": str(tmp_path),
                "PYTHONDONTWRITEBYTECODE": "1"})
        stack.callback(process.wait)
        stack.callback(os.killpg, process.pid, signal.SIGKILL)
        with concurrent.futures.ThreadPoolExecutor(len(links)) as pool:
            assert list(pool.map(body, links)) == [b"served"] * len(links)
    with rukun.Client(cluster.nodes[0].rpc) as client:
        assert client.cache(f"{namespace}:django").get(":1:visits") == REPEATS
        assert client.queue(f"{namespace}:celery").info()["ready"] == REPEATS
