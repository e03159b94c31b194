"""`docker run rukun --insecure` with mapped ports, imitated with namespaces. As on Docker Desktop,
the host can neither resolve the container's name nor reach its address."""

import contextlib
import ctypes
import json
import os
import re
import socket
import subprocess
import threading
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.sdk import Sdk
from harness.faults import in_namespace, need_network
from harness.paths import BUILD, ROOT
from harness.ports import free_ports
from harness.rukun_cluster import RUKUND
from harness.sqs_client import Client as SqsClient

VARIABLES = dict(re.findall(r"\b(RUKUND_\w+)=(\S+)", (ROOT / "docker/Dockerfile").read_text()))


def copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class Container(Deployment):
    """One node with the image's variables, whose only argument is --insecure."""

    def __init__(self, certificates: Certificates):
        super().__init__(certificates, size=1, is_secure=False)
        (self.node,) = self.nodes
        self.sqs = f"127.0.0.1:{free_ports(1)[0]}"
        self._space = f"rukun-container-{os.getpid()}"
        self._cleanup = contextlib.ExitStack()
        self._number = 1

    def __enter__(self) -> "Container":
        self._ip("netns", "add", self._space)
        self._cleanup.callback(self._ip, "netns", "delete", self._space)
        self._ip("-n", self._space, "link", "set", "lo", "up")
        self._renumber()
        for address, port in ((self.node.http, 7400), (self.node.rpc, 7500), (self.sqs, 7700)):
            server = socket.create_server(("127.0.0.1", int(address.split(":")[1])))
            self._cleanup.enter_context(server)
            self._cleanup.callback(server.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=self._accept, args=(server, port), daemon=True).start()
        super().__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        with self._cleanup:
            super().__exit__()

    @staticmethod
    def _ip(*words: str) -> None:
        subprocess.run(["ip", *words], check=True)

    def _renumber(self) -> None:
        self._number += 1
        self.address, self.name = f"192.0.2.{self._number}", f"container{self._number}.invalid"
        self._ip("-n", self._space, "address", "flush", "dev", "lo", "scope", "global")
        self._ip("-n", self._space, "address", "add", self.address, "dev", "lo")
        variables = VARIABLES | {"RUKUND_DATA": str(self.node.data)}
        self.node.prefix = [
            "env", *(f"{name}={value}" for name, value in variables.items()),
            *in_namespace(self._space), "unshare", "--uts",
            "sh", "-ec", f'hostname {self.name}; exec "$0" --insecure']

    def _accept(self, server: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._forward, args=(server.accept()[0], port),
                                 daemon=True).start()

    def _forward(self, outer: socket.socket, port: int) -> None:
        with outer, contextlib.suppress(OSError):
            with open(f"/run/netns/{self._space}") as space:
                assert ctypes.CDLL(None).setns(space.fileno(), 0) == 0  # only for this thread
            with socket.create_connection((self.address, port)) as inner:
                threading.Thread(target=copy, args=(inner, outer), daemon=True).start()
                copy(outer, inner)

    def replace(self) -> None:
        """Starts a container with another name and address on the same volume."""
        self.kill(self.node)
        self._renumber()
        self.heal()


@pytest.fixture(scope="module")
def deployment(certificates: Certificates) -> Iterator[Container]:
    need_network()
    with Container(certificates) as container:
        yield container


def cli(endpoints: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BUILD / "clients/cli/rukun", *words], capture_output=True, text=True,
                          env={"RUKUN_ENDPOINTS": endpoints, "RUKUN_RUKUND": str(RUKUND)},
                          timeout=60)


def test_a_client_works_before_and_after_the_container_is_replaced(sdk: Sdk) -> None:
    container, name = sdk.deployment, sdk.name("a")
    client = sdk.connect()
    client.lock(name).release()
    client.do("cache.put", cache=name, key="k", value=1)
    client.publish(name, "kept")
    sdk.together(container.replace)
    assert client.do("cache.get", cache=name, key="k")["value"] == 1
    job = client.take(name)
    assert job.data == "kept"
    job.do("job.ack")
    sdk.connect().lock(name).release()
    sdk.wait(lambda: sdk.admin("cluster.info")["nodes"][0]["rpc"] == f"{container.name}:7500",
             "the node advertises its new name")


def test_queue_urls_have_the_mapped_port(deployment: Container) -> None:
    with SqsClient(deployment.sqs) as sqs:
        url = sqs.CreateQueue(QueueName="jobs")["QueueUrl"]
        sqs.SendMessage(QueueUrl=url, MessageBody="hello")
    assert url == f"http://{deployment.sqs}/000000000000/jobs"
    deployment.replace()
    with SqsClient(deployment.sqs) as sqs:
        (message,) = sqs.ReceiveMessage(QueueUrl=url, WaitTimeSeconds=10)["Messages"]
    assert message["Body"] == "hello"


def test_a_browser_can_load_the_web_ui_and_write(deployment: Container) -> None:
    host = deployment.node.http.replace("127.0.0.1", "localhost")
    assert deployment.node.request("GET", "/ui", headers={"Host": host}).type == "text/html"
    answer = deployment.node.post("/cache/put", {"key": "ui", "value": 1},
                                  headers={"Host": host, "Origin": f"http://{host}"})
    assert answer.status == 200, answer


def test_the_cli_works(deployment: Container, tmp_path) -> None:
    rpc, http = deployment.node.rpc, deployment.node.http
    assert cli(rpc, "lock", "run", "l", "--", "/bin/echo", "held").stdout == "held\n"
    assert json.loads(cli(rpc, "cluster", "info", "-o", "json").stdout)["nodes"][0]["up"]
    for endpoints, is_partial in ((rpc, True), (f"{rpc},http://{http}", False)):
        done = cli(endpoints, "doctor")
        assert done.returncode == 0, done.stdout
        assert ("checks were skipped" in done.stdout) == is_partial
    save = ["snapshot", "save", str(tmp_path / "backup")]
    assert "use --http HOST:PORT" in cli(rpc, *save).stderr
    assert cli(rpc, *save, "--http", http).returncode == 0


def check_config(*flags: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([RUKUND, "--check-config", *flags], env=VARIABLES, capture_output=True,
                          text=True)


def test_an_open_node_needs_the_flag() -> None:
    done = check_config()
    assert done.returncode != 0 and "or pass --insecure" in done.stderr


@pytest.mark.parametrize("flags, port", [
    ([], "7700"), (["--sqs", ":9324"], "9324"), (["--sqs="], None),
    (["--peers", "n1=a.invalid:7600"], None), (["--advertise-peer", "a.invalid:7600"], None),
    (["--peer", "127.0.0.1:7600"], None)])
def test_only_a_standalone_node_serves_sqs_by_default(flags: list[str], port: str | None) -> None:
    done = check_config("--insecure", *flags)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"^sqs = \S*:(\d+)", done.stdout, re.M) == ([port] if port else [])
