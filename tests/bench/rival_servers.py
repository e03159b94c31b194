"""Starts the systems that `./dev bench rivals` compares Rukun with.

They are the first ones on the PATH, with the settings that come closest to Rukun's guarantees. Each
listens on loopback only and keeps its files in the directory that it is given. A cluster returns
only its leader's port. That saves its clients a hop, which Rukun's clients save too.
"""

import dataclasses
import functools
import json
import os
import pathlib
import re
import secrets
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable

from harness.rukun_cluster import BUILD, free_ports, wait_until

ZOOKEEPER = pathlib.Path("/usr/share/java/zookeeper.jar")
AOF_ALWAYS = ("--appendonly", "yes", "--appendfsync", "always")
# Debian's rabbitmq-server on the PATH is a wrapper that switches to another user.
_RABBITMQ = pathlib.Path(shutil.which("rabbitmq-server") or "/").resolve()
RABBITMQ_BIN = (_RABBITMQ.parent if (_RABBITMQ.parent / "rabbitmq-env").exists()
                else pathlib.Path("/usr/lib/rabbitmq/bin"))
Start = Callable[[pathlib.Path], tuple[list[subprocess.Popen], list[int]]]

_spawned: dict[pathlib.Path, list[subprocess.Popen]] = {}


@dataclasses.dataclass
class Rival:
    """A system that can be started: its processes, and the ports for clients."""

    title: str
    generator: str  # as bench_rival names it
    package: str
    program: str
    start: Start
    # Seconds of unmeasured load after the start, for example for a JIT compiler. A system with a
    # warm-up is reused, so its generator must remove the backlog of an earlier run.
    warm_up: float = 0

    def is_installed(self) -> bool:
        return (shutil.which(self.program) is not None
                and (self.package != "zookeeper" or ZOOKEEPER.exists()))


def spawn(folder: pathlib.Path, name: str, command: list[object],
          environment: dict[str, str] | None = None) -> subprocess.Popen:
    (folder / name).mkdir(parents=True, exist_ok=True)
    with open(folder / f"{name}.log", "ab") as log:
        process = subprocess.Popen([str(part) for part in command], cwd=folder / name, stdout=log,
                                   stderr=log, stdin=subprocess.DEVNULL, env=environment)
    _spawned.setdefault(folder, []).append(process)
    return process


def stop(folder: pathlib.Path) -> None:
    """Kills the processes that were started in the directory, also after a failed start."""
    for process in reversed(_spawned.pop(folder, [])):
        process.kill()
        process.wait()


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


def redis_with_replicas(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    ports = free_ports(3)
    servers = []
    for port in ports:
        role = ["--replicaof", "127.0.0.1", ports[0]] if servers else []
        servers.append(spawn(folder, f"redis-{port}", [
            "redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", *AOF_ALWAYS,
            "--repl-diskless-sync-delay", 0, *role]))
        wait_port(port)

    def replicates() -> bool:
        with socket.create_connection(("127.0.0.1", ports[0]), 5) as connection:
            connection.sendall(b"SET ready 1\r\nWAIT 2 200\r\n")
            with connection.makefile("rb") as replies:
                return [replies.readline(), replies.readline()] == [b"+OK\r\n", b":2\r\n"]

    wait_until(replicates, 60, "two Redis replicas")
    return servers, ports[:1]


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

    def leads(port: int) -> bool:
        wait_port(port)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/v3/maintenance/status", b"{}",
                                    timeout=10) as response:
            status = json.load(response)
        return status.get("leader") == status["header"]["member_id"]

    wait_until(writes, 60, "a first write to etcd")
    return servers, wait_until(lambda: list(filter(leads, ports[:3])), 60, "a leader of etcd")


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

    def serves(port: int, mode: bytes = b"") -> bool:
        try:
            with socket.create_connection(("127.0.0.1", port), 1) as connection:
                connection.sendall(b"srvr")
                return b"Mode: " + mode in connection.recv(4096)
        except OSError:
            return False

    wait_until(lambda: all(serves(port) for port in ports[:3]), 60, "ZooKeeper", 0.2)
    return servers, [port for port in ports[:3] if serves(port, b"leader")]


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
            received = connection.recv(65536)
            answer += received
            if not received or time.monotonic() > end:
                break
    return answer.decode(errors="replace")


def nats(folder: pathlib.Path, size: int = 3,
         syncs: bool = False) -> tuple[list[subprocess.Popen], list[int]]:
    """Has the stream S for the subjects q.*, and its consumer C. `syncs` needs NATS 2.10."""
    ports = free_ports(2 * size)
    routes = ", ".join(f"nats://127.0.0.1:{port}" for port in ports[size:])
    servers = []
    folder.mkdir(parents=True)
    for i in range(size):
        cluster = f"cluster {{ name: c, listen: 127.0.0.1:{ports[size + i]}, routes: [{routes}] }}"
        (folder / f"n{i}.conf").write_text(
            f"server_name: n{i}\nlisten: 127.0.0.1:{ports[i]}\n"
            f'jetstream {{ store_dir: "{folder}/n{i}", max_mem: 1G, max_file: 10G'
            f'{", sync_interval: always" if syncs else ""} }}\n{cluster if size > 1 else ""}\n')
        servers.append(spawn(folder, f"n{i}", ["nats-server", "-c", folder / f"n{i}.conf"]))
    for port in ports[:size]:
        wait_port(port)

    def create(subject: str, request: dict[str, object]) -> bool:
        try:
            answer = jetstream(ports[0], subject, request)
        except OSError:
            return False
        return '"error"' not in answer and '"created"' in answer

    wait_until(lambda: create("STREAM.CREATE.S", {
        "name": "S", "subjects": ["q.*"], "retention": "workqueue", "storage": "file",
        "num_replicas": size, "max_msgs": -1, "max_bytes": -1, "max_age": 0, "discard": "old"}),
        60, "a stream of NATS", 0.5)
    wait_until(lambda: create("CONSUMER.DURABLE.CREATE.S.C", {
        "stream_name": "S", "config": {
            "durable_name": "C", "ack_policy": "explicit", "deliver_policy": "all",
            "max_ack_pending": 20000, "ack_wait": 60_000_000_000, "max_waiting": 2048}}),
        60, "a consumer of NATS", 0.5)
    if size == 1:
        return servers, ports[:1]
    leader = wait_until(lambda: re.search(r'"leader":"n(.)"',
                                          jetstream(ports[0], "STREAM.INFO.S", {})))
    return servers, [ports[int(leader[1])]]


def erlang_environment(folder: pathlib.Path, epmd_port: int) -> dict[str, str]:
    """Keeps Erlang nodes on loopback, and away from the machine's epmd, cookie and settings."""
    (folder / ".erlang.cookie").touch(0o600)
    (folder / ".erlang.cookie").write_text(secrets.token_hex(16))
    (folder / "plugins").write_text("[].\n")
    return {
        "PATH": os.environ["PATH"], "HOME": str(folder), "LANG": "C.UTF-8",
        "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(epmd_port),
        "ERL_FLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        "RABBITMQ_CONF_ENV_FILE": str(folder / "none"),
        "RABBITMQ_ADVANCED_CONFIG_FILE": str(folder / "none.config"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
        # The nodes share their CPUs, so their schedulers must not be pinned or spin.
        "RABBITMQ_SCHEDULER_BIND_TYPE": "u", "RABBITMQ_SCHEDULER_BUSY_WAIT_THRESHOLD": "none",
        # With this, the start script replaces itself with the VM, whose PID we then know.
        "RABBITMQ_ALLOW_INPUT": "1"}


def rabbitmq(folder: pathlib.Path) -> tuple[list[subprocess.Popen], list[int]]:
    """The first node leads the queue, because the generator declares it there."""
    epmd_port, control_port, *ports = free_ports(8)
    folder.mkdir(parents=True)
    shared = erlang_environment(folder, epmd_port)
    servers = [spawn(folder, "epmd", ["epmd", "-address", "127.0.0.1", "-port", epmd_port], shared)]
    wait_port(epmd_port)
    members = "".join(f"cluster_formation.classic_config.nodes.{i + 1} = r{i}@localhost\n"
                      for i in range(3))
    for i in range(3):
        (folder / f"r{i}.conf").write_text(
            f"listeners.tcp.1 = 127.0.0.1:{ports[i]}\nlog.console = true\nlog.file = false\n"
            f"cluster_formation.peer_discovery_backend = classic_config\n{members}")
        servers.append(spawn(folder, f"r{i}", [RABBITMQ_BIN / "rabbitmq-server", "-noinput"], {
            **shared, "RABBITMQ_NODENAME": f"r{i}@localhost",
            "RABBITMQ_DIST_PORT": str(ports[3 + i]),
            "RABBITMQ_CONFIG_FILE": str(folder / f"r{i}.conf"),
            "RABBITMQ_MNESIA_BASE": str(folder / f"r{i}"),
            "RABBITMQ_LOG_BASE": str(folder / f"r{i}")}))
    for port in ports[:3]:
        wait_port(port)
    # A queue that is declared before all nodes have joined would have too few replicas.
    subprocess.run(
        [RABBITMQ_BIN / "rabbitmqctl", "-q", "-n", "r0@localhost", "await_online_nodes", "3"],
        env=shared | {f"RABBITMQ_CTL_DIST_PORT_{end}": str(control_port) for end in ("MIN", "MAX")},
        stdin=subprocess.DEVNULL, check=True, timeout=60)
    return servers, ports[:1]


REDIS = Rival("Redis, 1 server", "redis", "redis-server", "redis-server", redis(*AOF_ALWAYS))
REDIS_WAIT = Rival("Redis, 2 replicas, WAIT", "redis-wait", "redis-server", "redis-server",
                   redis_with_replicas)
REDIS_PLAIN = Rival("Redis, no persistence", "redis", "redis-server", "redis-server",
                    redis("--appendonly", "no"))
MEMCACHED = Rival("memcached", "memcached", "memcached", "memcached", memcached)
BEANSTALKD = Rival("beanstalkd", "beanstalkd", "beanstalkd", "beanstalkd", beanstalkd)
ETCD = Rival("etcd, 3 nodes", "etcd", "etcd-server", "etcd", etcd, warm_up=1)
ZOOKEEPERS = Rival("ZooKeeper, 3 nodes", "zookeeper", "zookeeper", "java", zookeeper, warm_up=15)
NATS = Rival("NATS JetStream, 3 nodes", "nats", "nats-server", "nats-server", nats, warm_up=1)
NATS_SYNCED = Rival("NATS JetStream, 3 nodes, synced", "nats", "nats-server", "nats-server",
                    functools.partial(nats, syncs=True), warm_up=1)
RABBITMQ = Rival("RabbitMQ, 3 nodes", "rabbitmq", "rabbitmq-server",
                 str(RABBITMQ_BIN / "rabbitmq-server"), rabbitmq, warm_up=2)


def kernel_alone(callers: int, seconds: float, depth: int = 1, reads: int = 0,
                 leaders: int = 1) -> dict[str, float]:
    """What the kernel alone makes of writes that two of three disks have, see floor.c."""
    with tempfile.TemporaryDirectory(prefix="rukun-floor-") as folder:
        done = subprocess.run([BUILD / "tests" / "bench" / "bench_floor", folder, str(callers),
                               str(seconds), str(depth), str(reads), str(leaders)],
                              capture_output=True, text=True, check=True, timeout=60 + 2 * seconds)
    return json.loads(done.stdout)
