"""Real AWS clients send, receive and delete on a cluster that checks their signatures."""

import os
import subprocess

import pytest

from harness.aws_setup import aws_environment, load_balancer
from harness.rukun_cluster import wait_until
from harness.signing import admin, make_token, pair_of

pytestmark = pytest.mark.slow

BODY = "<a href='x'>1 + 1 & \"two\" – 100%</a>"


@pytest.fixture
def environment(secured, tmp_path, name):
    """Has the access key of a token with the role `app`."""
    pair = pair_of(secured["n1"], make_token(secured["n1"], name))
    with load_balancer(secured, tmp_path) as address:
        yield aws_environment(f"http://{address}", tmp_path, *pair)


@pytest.fixture(params=["boto3-json", "boto3-query", "cli", "go", "php"])
def client(request, programs, downloads, python):
    """The command of a program that sends, receives and deletes a message."""
    if request.param == "go":
        subprocess.run(["go", "build", "-o", downloads / "cycle", programs / "cycle.go"],
                       env=os.environ | {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode",
                                         "GOCACHE": str(downloads / "go-cache")}, check=True)
    return {"boto3-json": [python, programs / "cycle.py"],
            "boto3-query": ["/usr/bin/python3", programs / "cycle.py"],
            "cli": ["bash", programs / "cycle.sh"],
            "go": [downloads / "cycle"],
            "php": ["php", programs / "cycle.php"]}[request.param]


def is_empty(cluster, topic):
    info = admin(cluster["n1"], "queue.info", topic=topic)
    return info["ready"] == info["in_flight"] == 0


def test_send_receive_delete(client, environment, secured, name):
    def run(**changes):
        return subprocess.run([*client, environment["AWS_ENDPOINT_URL"], name, BODY], text=True,
                              env=environment | changes, capture_output=True, timeout=120)

    rejected = run(AWS_SECRET_ACCESS_KEY="wrong")
    assert rejected.returncode != 0
    assert "SignatureDoesNotMatch" in rejected.stdout + rejected.stderr
    done = run()
    assert (done.returncode, done.stdout) == (0, f"test {BODY}\n"), done.stderr
    assert is_empty(secured, name)


def test_celery(python, programs, environment, secured, tmp_path):
    notes = tmp_path / "notes"
    notes.touch()
    texts = [f"task {number}" for number in range(20)]
    address = environment["AWS_ENDPOINT_URL"].removeprefix("http://")
    environment |= {"BROKER": f"sqs://{address}", "NOTES": str(notes), "PYTHONPATH": str(programs),
                    "PYTHONDONTWRITEBYTECODE": "1"}
    call = [python, programs / "celery_app.py", *texts]
    rejected = subprocess.run(call, env=environment | {"AWS_SECRET_ACCESS_KEY": "wrong"}, text=True,
                              capture_output=True, timeout=120)
    assert "SignatureDoesNotMatch" in rejected.stderr
    subprocess.run(call, env=environment, check=True, timeout=120)
    with subprocess.Popen([python, "-m", "celery", "-A", "celery_app", "worker", "-c", "2"],
                          env=environment, cwd=tmp_path) as worker:
        try:
            wait_until(lambda: sorted(notes.read_text().splitlines()) == sorted(texts), 90,
                       "every task has run once")
            wait_until(lambda: is_empty(secured, "celery"), what="every message is deleted")
        finally:
            worker.terminate()
