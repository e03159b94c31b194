"""The rivals that `./dev bench rivals` measures: Debian's packages with the settings that come
nearest to what Rukun promises, on loopback, each in a folder of its own."""

import dataclasses
import json
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable

from rukun_cluster import BUILD, free_ports, wait_until

ZOOKEEPER = pathlib.Path("/usr/share/java/zookeeper.jar")
Start = Callable[[pathlib.Path], tuple[list[subprocess.Popen], list[int]]]


@dataclasses.dataclass
class Rival:
    """A system that can be started: its processes, and the ports for clients."""

    title: str
    generator: str  # as bench_rival names it
    package: str
    program: str
    start: Start

    def is_installed(self) -> bool:
        return (shutil.which(self.program) is not None
                and (self.package != "zookeeper" or ZOOKEEPER.exists()))


def spawn(folder: pathlib.Path, name: str, command: list[object]) -> subprocess.Popen:
    (folder / name).mkdir(parents=True, exist_ok=True)
    with open(folder / f"{name}.log", "ab") as log:
        return subprocess.Popen([str(part) for part in command], cwd=folder / name, stdout=log,
                                stderr=log, stdin=subprocess.DEVNULL)


def wait_port(port: int) -> None:
    def is_open() -> bool:
        try:
            socket.create_connection(("127.0.0.1", port), 0.5).close()
        except OSError:
            return False
        return True

    wait_until(is_open, 60, f"a server on port {port}")


def redis(*settings: str) -> Start:
    def start(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
        port = free_ports(1)[0]
        server = spawn(folder, "redis", ["redis-server", "--port", port, "--bind", "127.0.0.1",
                                         "--save", "", *settings])
        wait_port(port)
        return [server], [port]

    return start


def memcached(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    port = free_ports(1)[0]
    server = spawn(folder, "memcached", ["memcached", "-u", "nobody", "-l", "127.0.0.1", "-p",
                                         port, "-m", 1024, "-c", 2048, "-t", 2])
    wait_port(port)
    return [server], [port]


def beanstalkd(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    port = free_ports(1)[0]
    server = spawn(folder, "beanstalkd", ["beanstalkd", "-l", "127.0.0.1", "-p", port, "-b",
                                          folder / "beanstalkd", "-f0"])
    wait_port(port)
    return [server], [port]


def etcd(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    ports = free_ports(6)
    clients = [f"http://127.0.0.1:{port}" for port in ports[:3]]
    peers = [f"http://127.0.0.1:{port}" for port in ports[3:]]
    members = ",".join(f"n{i}={peer}" for i, peer in enumerate(peers))
    servers = [spawn(folder, f"n{i}", [
        "etcd", "--name", f"n{i}", "--data-dir", folder / f"n{i}" / "data",
        "--listen-client-urls", clients[i], "--advertise-client-urls", clients[i],
        "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
        "--initial-cluster", members, "--log-level", "error"]) for i in range(3)]

    def writes() -> bool:
        request = urllib.request.Request(f"{clients[0]}/v3/kv/put",
                                         data=b'{"key":"Zm9v","value":"YmFy"}')
        try:
            with urllib.request.urlopen(request, timeout=1) as answer:
                return answer.status == 200
        except (urllib.error.URLError, OSError):
            return False

    wait_until(writes, 60, "a first write to etcd")
    return servers, ports[:3]


def zookeeper(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    ports = free_ports(9)
    lines = "".join(f"server.{i + 1}=127.0.0.1:{ports[3 + i]}:{ports[6 + i]}\n" for i in range(3))
    servers = []
    for i in range(3):
        home = folder / f"z{i}"
        home.mkdir(parents=True)
        (home / "myid").write_text(str(i + 1))
        (home / "zoo.cfg").write_text(
            f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={home}\nclientPort={ports[i]}\n"
            f"clientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n"
            f"4lw.commands.whitelist=srvr\n{lines}")
        servers.append(spawn(folder, f"z{i}", [
            "java", "-Xmx1g", "-cp", ZOOKEEPER, f"-Dzookeeper.log.dir={home}",
            "org.apache.zookeeper.server.quorum.QuorumPeerMain", home / "zoo.cfg"]))

    def serves(port: int) -> bool:
        try:
            with socket.create_connection(("127.0.0.1", port), 1) as connection:
                connection.sendall(b"srvr")
                return b"Mode: " in connection.recv(4096)
        except OSError:
            return False

    wait_until(lambda: all(serves(port) for port in ports[:3]), 60, "ZooKeeper", 0.2)
    return servers, ports[:3]


def jetstream(port: int, subject: str, request: dict[str, object]) -> str:
    """What the server answers to a call of JetStream's interface."""
    body = json.dumps(request).encode()
    answer = b""
    with socket.create_connection(("127.0.0.1", port), 2) as connection:
        connection.sendall(b'CONNECT {"verbose":false}\r\nSUB _R 1\r\n'
                           b"PUB $JS.API.%s _R %d\r\n%s\r\n"
                           % (subject.encode(), len(body), body))
        end = time.monotonic() + 5
        while b"}\r\n" not in answer[answer.find(b"MSG _R"):] or b"MSG _R" not in answer:
            answer += connection.recv(65536)
            if time.monotonic() > end:
                break
    return answer.decode(errors="replace")


def nats(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    ports = free_ports(6)
    routes = ", ".join(f"nats://127.0.0.1:{port}" for port in ports[3:])
    servers = []
    folder.mkdir(parents=True)
    for i in range(3):
        (folder / f"n{i}.conf").write_text(
            f"server_name: n{i}\nlisten: 127.0.0.1:{ports[i]}\n"
            f'jetstream {{ store_dir: "{folder}/n{i}", max_mem: 1G, max_file: 10G }}\n'
            f"cluster {{ name: c, listen: 127.0.0.1:{ports[3 + i]}, routes: [{routes}] }}\n")
        servers.append(spawn(folder, f"n{i}", ["nats-server", "-c", folder / f"n{i}.conf"]))
    for port in ports[:3]:
        wait_port(port)

    def create(subject: str, request: dict[str, object]) -> bool:
        try:
            answer = jetstream(ports[0], subject, request)
        except OSError:
            return False
        return '"error"' not in answer and '"created"' in answer

    wait_until(lambda: create("STREAM.CREATE.S", {
        "name": "S", "subjects": ["q.*"], "retention": "workqueue", "storage": "file",
        "num_replicas": 3, "max_msgs": -1, "max_bytes": -1, "max_age": 0, "discard": "old"}),
        60, "a stream of NATS", 0.5)
    wait_until(lambda: create("CONSUMER.DURABLE.CREATE.S.C", {
        "stream_name": "S", "config": {
            "durable_name": "C", "ack_policy": "explicit", "deliver_policy": "all",
            "max_ack_pending": 20000, "ack_wait": 60_000_000_000, "max_waiting": 2048}}),
        60, "a consumer of NATS", 0.5)
    return servers, ports[:3]


REDIS = Rival("Redis, one node, AOF always", "redis", "redis-server", "redis-server",
              redis("--appendonly", "yes", "--appendfsync", "always"))
REDIS_PLAIN = Rival("Redis, one node, no persistence", "redis", "redis-server", "redis-server",
                    redis("--appendonly", "no"))
MEMCACHED = Rival("memcached, 2 threads", "memcached", "memcached", "memcached", memcached)
BEANSTALKD = Rival("beanstalkd, fsync each", "beanstalkd", "beanstalkd", "beanstalkd", beanstalkd)
ETCD = Rival("etcd, 3 nodes", "etcd", "etcd-server", "etcd", etcd)
ZOOKEEPERS = Rival("ZooKeeper, 3 nodes", "zookeeper", "zookeeper", "java", zookeeper)
NATS = Rival("NATS JetStream, 3 replicas, no fsync", "nats", "nats-server", "nats-server", nats)


def kernel_alone(callers: int, seconds: float, depth: int = 1, reads: int = 0,
                 leaders: int = 1) -> dict[str, float]:
    """What the kernel alone makes of writes that two of three disks have, see floor.c."""
    with tempfile.TemporaryDirectory(prefix="rukun-floor-") as folder:
        done = subprocess.run([BUILD / "tests" / "bench" / "bench_floor", folder, str(callers),
                               str(seconds), str(depth), str(reads), str(leaders)],
                              capture_output=True, text=True, check=True, timeout=60 + 2 * seconds)
    return json.loads(done.stdout)
