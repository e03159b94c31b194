"""The chart: what it renders, and its steps with the real programs, as pods would run them."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
import sys

import pytest
import yaml

from harness.authority import Authority
from harness.pods import Counting, Kube
from harness.rukun_cluster import wait_until

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
FOLDER = ROOT / "docker/kubernetes"

pytestmark = pytest.mark.slow

SECURED = {"tls": {"secret": "rukun-tls"}, "adminTokenSecret": "rukun-admin"}
SQS = {**SECURED, "sqs": {"enabled": True, "keySecret": "rukun-sqs"}}
ALL = {**SQS, "replicas": 5, "antiAffinity": "required", "backup": {"enabled": True},
       "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
       "settings": {"log-format": "json", "memory-bytes": "1GiB"}, "storage": {"class": "fast"}}
NAMED = {"tls": {"secret": "rukun-tls"}, "settings": {"tls-clients": "named"}}
ISSUED = {**NAMED, "tls": {"issuer": "own"}}


def by_name(documents):
    return {(one["kind"], one["metadata"]["name"]): one for one in documents}


def test_plain_manifests_are_the_chart_with_its_defaults(render):
    text = (FOLDER / "rukun.yaml").read_text()
    assert by_name(yaml.safe_load_all(text)) == by_name(render({})), \
        "run docker/kubernetes/generate"


# In a process of its own: what the package needs is newer than Debian's.
VALIDATE = """
import json, sys
from kubernetes_validate import validate
for one in json.load(sys.stdin):
    validate(one, "1.32", strict=True)
"""


@pytest.fixture(scope="session")
def schemas(tmp_path_factory):
    """Those of Kubernetes, which are a package of Python."""
    folder = tmp_path_factory.mktemp("schemas")
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--target", folder,
                    "kubernetes-validate"], check=True)
    return folder


@pytest.mark.parametrize("values", [{}, ALL, ISSUED], ids=["defaults", "all", "issued"])
def test_schemas(render, schemas, values):
    known = [one for one in render(values)
             if "." not in one["apiVersion"].split("/")[0] or "k8s.io" in one["apiVersion"]]
    assert len(known) >= 8
    done = subprocess.run([sys.executable, "-c", VALIDATE], input=json.dumps(known), text=True,
                          capture_output=True, env=os.environ | {"PYTHONPATH": str(schemas)})
    assert done.returncode == 0, done.stderr[-3000:]


def test_a_claim_of_volumes_and_selectors_fit(render):
    """What no schema sees: names that refer to each other."""
    for values in ({}, ALL, ISSUED):
        documents = by_name(render(values))
        pods = documents["StatefulSet", "rukun"]["spec"]["template"]
        labels = pods["metadata"]["labels"].items()
        for kind in ("Service", "PodDisruptionBudget"):
            for (found, _), one in documents.items():
                selector = one["spec"]["selector"] if found == kind else {}
                assert selector.get("matchLabels", selector).items() <= labels
        specs = [pods["spec"]]
        if ("CronJob", "rukun-backup") in documents:
            job = documents["CronJob", "rukun-backup"]["spec"]["jobTemplate"]
            specs.append(job["spec"]["template"]["spec"])
        for spec in specs:
            volumes = {one["name"] for one in spec["volumes"]} | {"data"}
            for container in spec["containers"]:
                assert {one["name"] for one in container["volumeMounts"]} <= volumes


def members(kube):
    nodes = json.loads(kube.tool("cluster", "info", "-o", "json").stdout)["nodes"]
    return {node["name"]: node["number"] for node in nodes if node["role"] == "voter"}


@pytest.fixture
def install(render, tmp_path):
    """A function from values to their Kube."""
    if os.getuid() != 0:
        pytest.skip("namespaces need root")
    authority = Authority(tmp_path / "ca")
    names = ["localhost", "rukun", "*.rukun-nodes.default.svc", *(f"rukun-{i}" for i in range(7))]
    shown = authority.sign("rukun", ",".join(f"DNS:{name}" for name in names))
    secrets = {"tls": {"tls.crt": shown.cert.read_text(), "tls.key": shown.key.read_text(),
                       "ca.crt": authority.ca.read_text()},
               "token": {"token": "admin." + "s" * 40},
               "sqs": {"key": "0123456789abcdef" * 4}}
    with contextlib.ExitStack() as stack:
        yield lambda values, is_ipv6=False: stack.enter_context(
            contextlib.closing(Kube(render(values), authority, secrets, is_ipv6)))


@pytest.mark.parametrize("values, is_ipv6", [({}, False), (SECURED, False), (NAMED, True)],
                         ids=["plain", "secured", "ipv6-and-client-certificates"])
def test_steps(install, values, is_ipv6):
    walk(install(values, is_ipv6))


def start_all(kube, count):
    kube.scale(count)
    for pod in kube.pods[:count]:
        if pod.process is None:
            pod.start()
    for pod in kube.pods[:count]:
        pod.wait_ready()
    wait_until(lambda: len(members(kube)) == count, what=f"{count} voters")


SQS_CLIENT = """
import boto3
sqs = boto3.resource("sqs", endpoint_url="https://localhost:7700", region_name="us-east-1",
                     verify="/etc/rukun/tls/ca.crt")
queue = sqs.create_queue(QueueName="orders")
"""


def test_every_pod_serves_sqs_with_the_same_access_key(install):
    kube = install(SQS)
    start_all(kube, 3)
    exports = kube.tool("token", "aws-credentials").stdout
    script = exports + 'AWS_EC2_METADATA_DISABLED=true exec /usr/bin/python3 -c "$0"'
    steps = ['queue.send_message(MessageBody="hello")',
             "(one,) = queue.receive_messages(WaitTimeSeconds=10); one.delete(); print(one.body)",
             'print(queue.attributes["ApproximateNumberOfMessagesNotVisible"])']
    assert [pod.execute("sh", "-c", script, SQS_CLIENT + step).stdout
            for pod, step in zip(kube.pods, steps)] == ["", "hello\n", "0\n"]


def peers_of(pod):
    """The names in the --peers of the pod's node."""
    def listed():
        arguments = pod.execute("sh", "-c", "cat /proc/[0-9]*/cmdline", check=False).stdout
        return arguments.partition("--peers\0")[2].partition("\0")[0]
    return sorted(peer.split("=")[0] for peer in wait_until(listed).split(","))


def test_the_first_pod_loses_its_volume_after_kubectl_scale(install):
    kube = install({**SECURED, "replicas": 1})
    start_all(kube, 1)
    kube.tool("cache", "put", "kept", "42")
    start_all(kube, 3)
    first, *others = kube.pods[:3]
    for pod in (first, *others):  # the others cannot tell the first pod about the cluster
        pod.stop(has_hook=False)
    first.lose_volume()
    first.start()
    assert peers_of(first) == ["rukun-0", "rukun-1", "rukun-2"]
    for pod in others:
        pod.start()
    first.wait_ready()
    wait_until(lambda: members(kube).get("rukun-0", 0) > 3, what="rukun-0 under a new number")
    assert kube.tool("cache", "get", "kept").stdout.strip() == "42"


def test_the_first_three_pods_lose_their_volumes_after_kubectl_scale(install):
    kube = install(SECURED)
    start_all(kube, 3)
    start_all(kube, 5)
    for pod in kube.pods[:3]:
        pod.stop(has_hook=False)
        pod.lose_volume()
    for pod in kube.pods[:3]:
        pod.start()
    for pod in kube.pods[:3]:
        assert len(peers_of(pod)) == 5
        wait_until(lambda: "a different data directory" in (pod.folder / "log").read_text())
        assert not pod.is_ready()


@pytest.mark.parametrize("replicas, command", [(3, "can-stop"), (2, "remove")])
def test_the_hook_waits_while_another_pod_is_down(install, replicas, command):
    kube = install(SECURED)
    start_all(kube, 3)
    _, down, last = kube.pods[:3]
    down.stop()
    kube.scale(replicas)
    started = set()

    def has_been_denied():
        """The hook runs `remove` again, and `can-stop` is denied here too."""
        listed = last.execute("sh", "-c", f'grep -las "cluster.[{command[0]}]{command[1:]}" '
                                          "/proc/[0-9]*/cmdline", check=False).stdout.split()
        started.update(listed)
        if command == "remove":
            return len(started) > 2
        return listed and kube.tool("cluster", "can-stop", "rukun-2", check=False).returncode == 75

    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(last.stop)
        wait_until(has_been_denied, what="the hook waits")
        kube.tool("cache", "put", "during", "1")
        assert not stopped.done()
        down.start()
        stopped.result()
    kube.tool("cache", "put", "after", "1")
    assert len(members(kube)) == replicas


def walk(kube):
    three, later = kube.pods[:3], kube.pods[3:5]
    for pod in three:
        pod.start()
    for pod in three:
        pod.wait_ready()
    born = members(kube)
    assert set(born) == {"rukun-0", "rukun-1", "rukun-2"}

    with Counting(kube) as counting:
        for pod in reversed(three):  # a rolling restart
            pod.stop()
            pod.start()
            pod.wait_ready()
        assert members(kube) == born

        three[1].stop()  # a lost volume
        three[1].lose_volume()
        three[1].start()
        three[1].wait_ready()
        wait_until(lambda: members(kube).get("rukun-1", 0) > max(born.values()), what="rukun-1")

        kube.scale(5)
        for pod in later:
            pod.start()
        for pod in later:
            pod.wait_ready()
        wait_until(lambda: len(members(kube)) == 5, what="five voters")

        kube.scale(3)
        for pod in reversed(later):
            pod.stop()
        assert set(members(kube)) == set(born)

        kube.scale(4)  # with the volume that it had
        later[0].start()
        later[0].wait_ready()
        wait_until(lambda: len(members(kube)) == 4, what="four voters")
    assert not counting.failures and counting.count > 10
