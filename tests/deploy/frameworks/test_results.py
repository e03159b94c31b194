"""Celery's result backend and beat scheduler."""

import base64
import contextlib
import json
import re
import shutil
import subprocess
import uuid

import pytest
from harness.authority import Authority
from celery_processes import Command, read_notes
from places import HERE, ROOT
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.slow

WAIT = 90


@pytest.fixture
def environment(environment):
    return environment | {"URL": f"rukun://{environment['RUKUN_ENDPOINTS']}/{uuid.uuid4().hex}"}


def run(folder, environment, *arguments):
    done = subprocess.run([folder / "environment/bin/python", *arguments], cwd=HERE, text=True,
                          env=environment, timeout=900, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout[-12000:]
    print(done.stdout[-300:])


@pytest.mark.parametrize("part", ["TestResults", "TestChordState", "TestWithWorker",
                                  "TestScheduler", "test_then_under_gevent"])
def test_in_process(folder, environment, cluster, part):
    nodes = " ".join(str(node.process.pid) for node in cluster)
    run(folder, environment | {"NODES": nodes}, "-m", "pytest", "-q", "-c", "/dev/null",
        "--rootdir=.", "--noconftest", "-p", "no:cacheprovider", "--tb=short",
        f"results_suite.py::{part}")


def test_entry_points_tls_and_tokens(folder, environment, tmp_path):
    """The installed package needs no import, and the built-in role `app` is enough."""
    shutil.copytree(ROOT / "bindings/python/kombu-rukun", tmp_path / "source")
    run(folder, environment, "-m", "pip", "-q", "install", "--no-deps", "--target",
        tmp_path / "installed", tmp_path / "source")
    authority, admin = Authority(tmp_path / "ca"), "root." + "s" * 40
    (tmp_path / "token").write_text(admin)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "token")]
    paths = f"{tmp_path}/installed:{environment['PYTHONPATH']}"
    with Cluster(1, flags=flags, start=False) as secure:
        secure.start()
        run(folder, environment | {"PYTHONPATH": paths}, "-c", f"""if True:
            import celery, celery.beat, rukun
            ca, node = {str(authority.ca)!r}, {secure["n1"].rpc!r}
            client = rukun.Client(node, ca=ca, token={admin!r}, deadline={WAIT})
            client.call("token.create", name="admin", role="admin")
            token = client.call("token.create", name="shop", role="app")["token"]
            url = f"rukuns://:{{token}}@{{node}}/shop"
            app = celery.Celery(broker=url, backend=url, broker_use_ssl={{"ca_certs": ca}})
            app.backend.mark_as_done("a", 1)
            assert app.AsyncResult("a").get(timeout={WAIT}) == 1
            app.conf.beat_schedule = {{"job": {{"task": "job", "schedule": 0.01}}}}
            scheduler = celery.beat.Service(app, scheduler_cls="rukun").scheduler
            while scheduler.schedule["job"].total_run_count == 0:
                scheduler.tick()
            assert client.queue("shop:celery").info()["ready"] == 1""")


def start(stack, folder, environment, name, *arguments):
    return stack.enter_context(Command(folder, environment, name, "-A", "results_app",
                                       *arguments, "-l", "info"))


def wait_for_log(command, text):
    wait_until(lambda: text in command.log(), WAIT, text)


@pytest.mark.parametrize("fault", ["SIGKILL", "SIGSTOP"])
def test_beat_fails_between_sending_and_recording(folder, environment, cluster, fault):
    """The first copy signals itself after its first send. The second sends that run again."""
    environment |= {"SCHEDULE": json.dumps({fault: 0.3})}
    with contextlib.ExitStack() as stack:
        first = start(stack, folder, environment, "first", "beat")
        wait_for_log(first, "Sending due task")
        second = start(stack, folder, environment, "second", "beat")
        wait_until(lambda: second.log().count("Sending due task") >= 3, WAIT, "a takeover")
        if fault == "SIGSTOP":
            first.resume()
            wait_for_log(first, "standing by")
            assert first.log().count("Sending due task") == 1
            first.process.terminate()
            assert first.process.wait(WAIT) == 0, "a standby copy stops while another leads"
        second.process.terminate()
        assert second.process.wait(WAIT) == 0
    prefix = environment["URL"].rsplit("/", 1)[1]
    node = cluster.nodes[0]
    record = node.post("/cache/get", {"cache": f"{prefix}:celery-beat", "key": f"entry/{fault}"})
    runs = json.loads(base64.b64decode(record["value_base64"])[1:])["runs"]
    with Command(folder, environment | {"SCHEDULE": "{}"}, "worker", "-A", "results_app",
                 "worker", "-P", "solo", "--without-mingle"):
        with node.connect() as rpc:
            wait_until(lambda: not any(map(rpc.call("queue.info", topic=f"{prefix}:celery").get,
                                           ("ready", "in_flight"))), WAIT, "an empty queue")
    task_ids = [words[0] for words in read_notes(environment)]
    assert len(task_ids) == len(set(task_ids))
    assert len(task_ids) - runs in (0, 1), "SIGTERM can leave the last run unrecorded"


def test_embedded_beat(folder, environment):
    environment |= {"SCHEDULE": json.dumps({"job": 0.3})}
    arguments = ("worker", "-B", "-c", "1", "--without-mingle", "-n")
    with contextlib.ExitStack() as stack:
        first = start(stack, folder, environment, "first", *arguments, "first")
        wait_for_log(first, "Sending due task")
        second = start(stack, folder, environment, "second", *arguments, "second")
        wait_for_log(second, "standing by")
        wait_for_log(first, "ready.")
        first.process.terminate()
        assert first.process.wait(WAIT) == 0
        count = len(read_notes(environment))
        wait_until(lambda: len(read_notes(environment)) > count + 3, WAIT, "more runs")
        assert "Sending due task" in second.log()
    task_ids = [words[0] for words in read_notes(environment)]
    assert len(task_ids) == len(set(task_ids))


def test_documented_examples(folder, environment, tmp_path):
    page = (ROOT / "docs/clients/celery-results.md").read_text()
    application, usage, schedule = re.findall(r"```python\n(.*?)```", page, re.S)
    source = (application + schedule).replace("rukun://10.0.0.1:7500/shop", environment["URL"])
    (tmp_path / "shop.py").write_text(source)
    environment["PYTHONPATH"] += f":{tmp_path}"
    with Command(folder, environment, "worker", "-A", "shop", "worker", "-B", "-c", "1",
                 "-l", "info") as worker:
        wait_for_log(worker, "ready.")
        run(folder, environment, "-c", usage)
        wait_for_log(worker, "Sending due task often")
