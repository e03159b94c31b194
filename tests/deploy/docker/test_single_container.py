"""The `docker run` command of try-it.md, with host ports that Docker chooses.

tests/sdk/conformance/test_container.py covers every SDK, on a host that cannot reach the container.
RUKUN_TEST_IMAGE names an image to test instead of building one."""

import json
import os
import re
import shlex
import subprocess
import urllib.request

import pytest
import rukun

from harness.authority import Authority
from harness.paths import ROOT
from harness.sqs_client import Client as SqsClient
from harness.waiting import wait_until

pytestmark = pytest.mark.slow

NAME = f"rukun-test-single-{os.getpid()}"


def docker(*words, check=True):
    return subprocess.run(["docker", *words], check=check, capture_output=True, text=True)


@pytest.fixture(scope="module")
def image():
    if docker("version", check=False).returncode != 0:
        pytest.skip("cannot connect to a Docker engine")
    if "RUKUN_TEST_IMAGE" in os.environ:
        return os.environ["RUKUN_TEST_IMAGE"]
    subprocess.run([ROOT / "docker/make-base-image"], check=True)
    subprocess.run(["docker", "build", "-f", "docker/Dockerfile", "-t", "rukun:local", "."],
                   cwd=ROOT, check=True)
    return "rukun:local"


def wait_healthy():
    wait_until(lambda: docker("inspect", "-f", "{{.State.Health.Status}}", NAME).stdout ==
               "healthy\n", 60, "a healthy container", pause=0.5)


@pytest.fixture
def start(image):
    """Replaces the container, and returns the host addresses of HTTP, RPC and SQS."""
    page = (ROOT / "docs/operations/try-it.md").read_text().replace("\\\n", "")
    (line,) = re.findall(r"^docker (run .*) rukun --insecure$", page, re.MULTILINE)
    line = re.sub(r"127.0.0.1:\d+:", "127.0.0.1::", line).replace(" rukun", f" {NAME}")

    def replace():
        docker("rm", "-f", NAME, check=False)
        docker(*shlex.split(line), image, "--insecure")
        wait_healthy()
        return [docker("port", NAME, port).stdout.strip() for port in ("7400", "7500", "7700")]

    yield replace
    docker("rm", "-f", NAME, check=False)
    docker("volume", "rm", NAME, check=False)


def test_a_node_that_is_not_ready_fails_the_health_check(image):
    try:
        docker("run", "-d", "--name", NAME, "--network", "none", image, "--insecure",
               "--peers", "n1=127.0.0.1:7600,n2=127.0.0.1:7601")
        wait_until(lambda: "for=http" in docker("logs", NAME).stderr)
        assert docker("exec", NAME, "sh", "/usr/lib/rukun/healthcheck", check=False).returncode == 1
    finally:
        docker("rm", "-fv", NAME, check=False)


def test_an_open_node_needs_the_flag(image):
    done = docker("run", "--rm", image, check=False)
    assert done.returncode != 0 and "or pass --insecure" in done.stderr


@pytest.mark.parametrize("options, flags", [
    ("--user 1000:1000", "--insecure"),
    ("--tmpfs /var/lib/rukun:size=512m --read-only", "--insecure"),
    ("-e http_proxy=http://127.0.0.1:9", "--insecure"),
    ("--init", "--insecure --http 0.0.0.0:8080"),
    ("--user 0", "{tls} --tls-client-auth required --name n1 --peers n1=127.0.0.1:7600"),
])
def test_the_container_becomes_healthy(image, tmp_path, options, flags):
    flags = flags.format(tls=shlex.join(Authority(tmp_path / "ca").node("n1").flags))
    try:
        docker("run", "-d", "--name", NAME, "--network", "none", "-v", f"{tmp_path}:{tmp_path}:ro",
               *options.split(), image, *shlex.split(flags))
        wait_healthy()
    finally:
        docker("rm", "-fv", NAME, check=False)


def test_a_new_container_serves_the_data_of_the_volume(start):
    _, rpc, sqs = start()
    with rukun.Client(rpc) as client, client.lock("l") as lock:
        client.cache().put("greeting", "hello", fence=lock.fence)
    with SqsClient(sqs) as client:
        url = client.CreateQueue(QueueName="jobs")["QueueUrl"]
        client.SendMessage(QueueUrl=url, MessageBody="kept")
    assert url == f"http://{sqs}/000000000000/jobs"

    http, rpc, sqs = start()
    with rukun.Client(rpc) as client, client.lock("l", wait=30) as later:
        assert later.fence > lock.fence and client.cache().get("greeting") == "hello"
    with SqsClient(sqs) as client:
        (message,) = client.ReceiveMessage(QueueUrl=url, WaitTimeSeconds=10)["Messages"]
    assert message["Body"] == "kept"
    with urllib.request.urlopen(f"http://{http}/ui") as page:
        assert b"<!doctype html>" in page.read().lower()
    info = json.loads(docker("exec", NAME, "rukun", "cluster", "info", "-o", "json").stdout)
    assert [node["up"] for node in info["nodes"]] == [True]
    docker("exec", NAME, "rukun", "doctor")
