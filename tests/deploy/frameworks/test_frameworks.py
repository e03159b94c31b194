"""Celery, kombu and Django on a cluster: a real worker, and what their own tests do not ask."""

import os
import pathlib
import signal
import subprocess
import time

import pytest
from harness.authority import Authority
from places import HERE
from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.slow


def run(folder, environment, *command, cwd):
    done = subprocess.run([folder / "environment/bin/python", *command], cwd=cwd, text=True,
                          env=environment, timeout=500, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout[-5000:]
    print(done.stdout[-300:])
    return done.stdout


def test_tls_and_tokens(folder, environment, tmp_path):
    """Both as the frameworks' own settings name them, and a wrong token is told so."""
    authority, token = Authority(tmp_path / "ca"), "root." + "s" * 40
    (tmp_path / "token").write_text(token)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "token")]
    with Cluster(1, flags=flags, start=False) as secure:
        secure.start()
        run(folder, environment, "-c", f"""if True:
            import kombu, kombu_rukun, rukun
            ca, node = {str(authority.ca)!r}, {secure["n1"].rpc!r}
            for user in ":{token}", "{token.replace(".", ":")}":
                with kombu.Connection(f"rukuns://{{user}}@{{node}}", ssl={{"ca_certs": ca}}) as c:
                    queue = c.SimpleQueue("q")
                    queue.put("x")
                    message = queue.get(timeout=20)
                    assert message.payload == "x"
                    message.ack()
            try:
                kombu.Connection(f"rukuns://:root.wrong@{{node}}", ssl={{"ca_certs": ca}}).connect()
                raise SystemExit("a wrong token was taken")
            except rukun.Unauthorized:
                pass
            from django.conf import settings
            settings.configure(CACHES={{"default": {{
                "BACKEND": "django_rukun.RukunCache", "LOCATION": f"tls://{{node}}",
                "OPTIONS": {{"ca": ca, "token": {token!r}}}}}}})
            from django.core.cache import cache
            cache.set("a", 1)
            assert cache.incr("a") == 2""", cwd=HERE)


def start_worker(folder, environment):
    return subprocess.Popen([folder / "environment/bin/celery", "-A", "tasks", "worker", "-c2"],
                            cwd=HERE, env=environment, stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL, start_new_session=True)


def noted(environment, wanted, seconds):
    path = pathlib.Path(environment["NOTES"])
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        notes = path.read_text().split() if path.exists() else []
        if len(notes) >= wanted:
            return notes
        time.sleep(0.1)
    raise AssertionError(f"{len(notes)} of {wanted} tasks ran")


def test_celery_worker(folder, environment):
    """Tasks run once, also those that take longer than the visibility timeout or wait for
    their ETA; those of a killed worker run in the next one."""
    worker = start_worker(folder, environment)
    try:
        run(folder, environment, "-c", """if True:
            import rukun, tasks
            rukun.Client().queue("celery").publish("typed by hand")
            for number in range(100):
                tasks.note.delay(f"n{number}")
            tasks.note.delay("long", 5)
            tasks.note.apply_async(("later",), countdown=5)
            assert any(tasks.app.control.ping(timeout=1) for _ in range(30))""", cwd=HERE)
        notes = noted(environment, 102, 60)
        assert sorted(notes) == sorted({*notes})
        run(folder, environment, "-c", "import tasks; tasks.note.delay('again', 4)", cwd=HERE)
        time.sleep(1.5)
        os.killpg(worker.pid, signal.SIGKILL)
        worker.wait()
        worker = start_worker(folder, environment)
        assert noted(environment, 103, 60)[-1] == "again"
    finally:
        os.killpg(worker.pid, signal.SIGTERM)
        worker.wait(60)
