"""The image and the compose file, with the local Docker engine: built from the tree, three
nodes, reached from the host and from inside, one killed, all restarted."""

import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess
import tempfile
import time

import pytest
from plugin import has_plugin, unpack

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("RUKUN_BUILD", ROOT / "build" / "release"))
FILE = ROOT / "docker" / "docker-compose.yml"
PROJECT = "rukun-test"
IMAGE_MB_MAX = 130
HTTP = {"n1": 7401, "n2": 7402, "n3": 7403}

pytestmark = pytest.mark.slow


command = []


@pytest.fixture(scope="module", autouse=True,
                params=[["docker-compose"], ["docker", "compose"]], ids=" ".join)
def kind(request, tmp_path_factory):
    """The program that Debian 12 has, and the plugin."""
    if subprocess.run(["docker", "version"], capture_output=True).returncode != 0:
        pytest.skip("no Docker engine answers")
    is_there = shutil.which(request.param[0]) if len(request.param) == 1 else \
        has_plugin() or unpack(tmp_path_factory.mktemp("plugin"))
    if not is_there:
        pytest.skip("not installed: " + " ".join(request.param))
    subprocess.run([ROOT / "docker" / "make-base-image"], check=True)
    command[:] = request.param


def compose(*arguments, check=True, stderr=subprocess.STDOUT):
    return subprocess.run([*command, "-p", PROJECT, "-f", str(FILE), *arguments],
                          check=check, text=True, stdout=subprocess.PIPE, stderr=stderr).stdout


def shell(script, *arguments, before=""):
    """Runs the script in a shell that has evaluated the output of `connect ARGUMENTS`."""
    connect = shlex.join([*command, "-p", PROJECT, "-f", str(FILE), "run", "--rm", "-T", "connect",
                          *arguments])
    with tempfile.TemporaryDirectory() as directory:
        return subprocess.run(["bash", "-euc", f'{before}\neval "$({connect})"\n{script}'],
                              cwd=directory, text=True, check=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE).stdout


OTHER_ACCOUNT = """export AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b
export AWS_SESSION_TOKEN=c AWS_PROFILE=d"""

# Debian's boto3 is too old to read AWS_ENDPOINT_URL_SQS itself.
SQS_CYCLE = """
import boto3, os
first, second, third = (boto3.client("sqs", endpoint_url=url) for url in (
    os.environ["AWS_ENDPOINT_URL_SQS"], "https://127.0.0.1:7702", "https://127.0.0.1:7703"))
url = first.create_queue(QueueName="aws")["QueueUrl"]
first.send_message(QueueUrl=url, MessageBody="hello")
(message,) = second.receive_message(QueueUrl=url, WaitTimeSeconds=10)["Messages"]
third.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
left = first.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
print(url, message["Body"], left["ApproximateNumberOfMessages"],
      left["ApproximateNumberOfMessagesNotVisible"])
"""


def check_sqs():
    """Sends, receives and deletes a message, each through another node."""
    script = f"AWS_EC2_METADATA_DISABLED=true /usr/bin/python3 -c {shlex.quote(SQS_CYCLE)}"
    assert shell(script, "aws", before=OTHER_ACCOUNT).split() == [
        "https://127.0.0.1:7701/000000000000/aws", "hello", "0", "0"]


ACCESS = {}


def https(address):
    if not ACCESS:
        ca, ACCESS["token"] = shell('cat "$RUKUN_CA"; echo "$RUKUN_TOKEN"').rsplit("\n", 2)[:2]
        ACCESS["context"] = ssl.create_default_context(cadata=ca)
    return http.client.HTTPSConnection(address, timeout=20, context=ACCESS["context"])


def headers():
    return {"Content-Type": "application/json", "Authorization": f"Bearer {ACCESS['token']}"}


def post(node, path, fields):
    connection = https(f"127.0.0.1:{HTTP[node]}")
    connection.request("POST", path, json.dumps(fields), headers())
    answer = connection.getresponse()
    return answer.status, json.loads(answer.read())


def container(node):
    return compose("ps", "-q", node).split()[0]


def health(node):
    return subprocess.run(["docker", "inspect", "-f", "{{.State.Health.Status}}", container(node)],
                          text=True, capture_output=True, check=True).stdout.strip()


def wait_healthy(nodes=HTTP, seconds=90):
    end = time.monotonic() + seconds
    while [health(node) for node in nodes] != ["healthy"] * len(nodes):
        assert time.monotonic() < end, compose("logs", "--tail=30")
        time.sleep(0.5)


@pytest.fixture(scope="module")
def cluster(kind):
    compose("up", "--build", "-d")
    ACCESS.clear()
    try:
        # At once, and without an address: the client finds the nodes and waits for them.
        shell(f"unset RUKUN_ENDPOINTS; timeout 60 {BUILD}/clients/cli/rukun cache put first 1")
        wait_healthy()
        yield
    finally:
        compose("down", "-v", check=False)


def test_every_node_serves_the_host(cluster):
    status, granted = post("n1", "/lock/acquire", {"resource": "r", "owner": "a"})
    assert (status, granted["granted"]) == (200, True)
    status, refused = post("n2", "/lock/acquire", {"resource": "r", "owner": "b"})
    assert (status, refused["code"]) == (409, "held")
    assert post("n3", "/lock/release", {"resource": "r", "owner": "a"})[1] == {"released": True}


def test_advertised_addresses_work_inside_and_outside(cluster):
    """The tool goes to the leaders by the addresses that the nodes advertise."""
    connection = https("127.0.0.1:7401")
    connection.request("GET", "/cluster", headers=headers())
    nodes = json.loads(connection.getresponse().read())["nodes"]
    inside = subprocess.run(
        ["docker", "exec", "-e", "RUKUN_CA=/certs/ca.pem", "-e", f"RUKUN_TOKEN={ACCESS['token']}",
         container("n2"), "rukun", "cache", "put", "inside", "1", "--endpoints",
         "127.0.0.1:7500"], text=True, capture_output=True)
    assert inside.returncode == 0, inside.stderr
    status, answer = post("n3", "/cache/get", {"key": "inside"})
    assert (status, answer["value"]) == (200, 1)
    for node in nodes:
        direct = https(node["http"])
        direct.request("GET", "/readyz")
        assert direct.getresponse().status == 200, node


def test_an_aws_client_works_with_the_variables_of_connect_aws(cluster):
    check_sqs()


def test_plain_connect_keeps_the_aws_variables(cluster):
    show = "env | grep ^AWS_ | sort"
    assert shell(f"{show} | diff before - && echo same",
                 before=f"{OTHER_ACCOUNT}; {show} >before") == "same\n"


def test_connect_fails_on_an_unknown_argument(cluster, capfd):
    with pytest.raises(subprocess.CalledProcessError):
        shell("true", "sqs")
    assert "unknown argument 'sqs'" in capfd.readouterr().err


def test_strangers_get_nothing(cluster):
    plain = http.client.HTTPConnection("127.0.0.1:7401", timeout=20)
    plain.request("GET", "/cluster")
    assert plain.getresponse().status == 400
    connection = https("127.0.0.1:7401")
    connection.request("GET", "/cluster")
    assert connection.getresponse().status == 401


def test_the_image(cluster):
    """Made of the Debian packages; its processes are not root."""
    said = subprocess.run(
        ["docker", "exec", container("n1"), "sh", "-ec", """
            id -u
            dpkg-query -W -f '${Version} ' rukun-server rukun-tools
            ls -ld --time-style=+ /var/lib/rukun | cut -d' ' -f3"""],
        text=True, capture_output=True, check=True).stdout.split()
    (image,) = json.loads(subprocess.run(["docker", "image", "inspect", "rukun:local"], text=True,
                                         capture_output=True, check=True).stdout)
    version = image["Config"]["Labels"]["org.opencontainers.image.version"]
    assert said == ["7400", version, version, "rukun"]
    assert image["Size"] < IMAGE_MB_MAX * 10**6


def test_a_killed_node_and_a_restart_of_all_lose_nothing(cluster):
    assert post("n1", "/queue/publish", {"topic": "t", "data": "kept"})[0] == 200
    subprocess.run(["docker", "kill", container("n1")], check=True, stdout=subprocess.DEVNULL)
    assert post("n2", "/cache/put", {"key": "while-down", "value": 2})[0] == 200
    compose("up", "-d")
    wait_healthy()
    compose("restart")
    wait_healthy()
    assert post("n1", "/queue/consume", {"topic": "t"})[1]["message"] == "kept"
    assert post("n1", "/cache/get", {"key": "while-down"})[1]["value"] == 2


def test_with_one_redis(kind):
    """The same three nodes over one Redis: what they hold can be read there."""
    compose("--profile", "embedded", "down", "-v", check=False)
    compose("--profile", "redis", "up", "--build", "-d")
    ACCESS.clear()  # the volume went, and with it the authority
    try:
        check_sqs()  # at once: `connect aws` waits for the nodes
        wait_healthy(["r1", "r2", "r3"])
        status, granted = post("n1", "/lock/acquire", {"resource": "r", "owner": "a",
                                                       "lease_ms": 300000})
        assert (status, granted["granted"]) == (200, True)
        assert post("n2", "/queue/publish", {"topic": "t", "data": "kept"})[0] == 200
        assert post("n3", "/cache/put", {"k": "a", "v": 1})[0] == 200
        keys = subprocess.run(["docker", "exec", container("redis"), "redis-cli", "keys", "*"],
                              text=True, capture_output=True, check=True).stdout.split()
        assert {"{lock}:r", "{lock}:r:owners", "q:{t}", "cache:{a}"} <= set(keys), keys
        compose("--profile", "redis", "restart")
        wait_healthy(["r1", "r2", "r3"])
        assert post("n1", "/queue/consume", {"topic": "t"})[1]["message"] == "kept"
        # Redis and the leader were restarted at once: nobody knows that nothing was lost, so
        # grants are held back for the longest lease before the lock is found held.
        end = time.monotonic() + 60
        while (status := post("n2", "/lock/acquire", {"resource": "r", "owner": "b"})[0]) == 503:
            assert time.monotonic() < end
            time.sleep(1)
        assert status == 409
    finally:
        compose("--profile", "redis", "down", "-v", check=False)


def test_the_walk_through(kind, tmp_path):
    """install.md's Compose section, as written, from the first command to the web UI's login."""
    page = (ROOT / "docs/operations/install.md").read_text()
    section = page.split("## Run with Docker Compose")[1]
    section = section.split("\n## ")[0].replace("docker compose", " ".join(command))
    start, python = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
    (ui,) = re.findall(r"<(https://\S+/ui)>", section)
    (stop,) = re.findall(r"`([^`]* -f [^`]* down)`", section)
    # A copy, because the commands write rukun-ca.pem, .venv and pip's build directory.
    subprocess.run(["bash", "-c", 'git ls-files -z | tar -c --null -T - | tar -xp -C "$0"',
                    tmp_path], cwd=ROOT, check=True)
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("RUKUN_")
                   and name not in ("PYTHONPATH", "LD_LIBRARY_PATH")}
    script = f"""{start}{python}
        curl -fsS --cacert rukun-ca.pem {ui} | grep -ci '<!doctype html>'
        curl -fsS --cacert rukun-ca.pem {ui}/login -H 'Origin: {ui.removesuffix('/ui')}' \\
            -H 'Content-Type: application/json' -d '{{"token":"'"$RUKUN_TOKEN"'"}}'
        {stop} -v"""
    compose("--profile", "embedded", "--profile", "redis", "down", "-v", check=False)
    try:
        done = subprocess.run(["bash", "-ec", script], cwd=tmp_path, text=True,
                              env=environment | {"COMPOSE_PROJECT_NAME": PROJECT},
                              stdin=subprocess.DEVNULL, capture_output=True)
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
        assert not compose("ps", "-q", stderr=subprocess.DEVNULL).split()
    finally:
        compose("down", "-v", check=False)
    assert '"found":true,"value":"hello"' in done.stdout  # curl reads what the CLI wrote
    assert "hello" in done.stdout.splitlines()  # and so does Python
    assert '"role":"admin"' in done.stdout
