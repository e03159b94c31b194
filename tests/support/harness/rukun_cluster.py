"""Real rukund processes on loopback, for tests.

    with Cluster() as cluster:
        cluster.wait_ready()
        answer = cluster["n1"].post("/lock/acquire", {"resource": "r", "owner": "o"})

RUKUN_BUILD names the build folder (default build/release under the source tree).
Everything a node prints on stderr goes to <folder>/<name>.log.
"""

import contextlib
import http.client
import json
import os
import pathlib
import resource
import shutil
import signal
import socket
import subprocess
import tempfile

import msgpack

from harness import gate, tour
from harness.crashes import NodeProcess
from harness.paths import BUILD, DATA, ROOT
from harness.ports import free_ports
from harness.stores import ENGINE, Store
from harness.waiting import SLOW, wait_until

RUKUND = BUILD / "server" / "rukund" / "rukund"

JSON = "application/json"
MSGPACK = "application/vnd.msgpack"
RAW = "application/octet-stream"

SPREAD = ["--leader-placement", "spread"]  # for tests that need leaders on every node

# Tests bootstrap many clusters, so they skip the wait. A variable, unlike a flag, also suits
# the binaries of earlier releases.
os.environ.setdefault("RUKUND_BOOTSTRAP_WAIT_MS", "1")
# Most tests use a Redis without an append-only file, or empty it. Those of the default delete
# this variable.
os.environ.setdefault("RUKUND_REDIS_DURABILITY", "unchecked")


class Answer:
    """Status, headers and body of one HTTP answer."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body

    @property
    def type(self):
        return (self.headers.get("Content-Type") or "").split(";")[0]

    @property
    def data(self):
        """The decoded document."""
        if self.type.endswith("json"):
            return json.loads(self.body)
        if self.type.endswith("msgpack"):
            return msgpack.unpackb(self.body, raw=False, strict_map_key=False)
        return self.body

    def __getitem__(self, name):
        return self.data[name]

    def __repr__(self):
        return f"<{self.status} {self.type} {self.body[:300]!r}>"


class RpcError(Exception):
    """An RPC error: the problem document is in .problem."""

    def __init__(self, problem):
        super().__init__(f"{problem.get('code')}: {problem.get('detail')}")
        self.problem = problem
        self.code = problem.get("code")


class Rpc:
    """One msgpack-rpc connection; an independent implementation on python3-msgpack."""

    def __init__(self, address, hello=True, timeout=20.0, context=None, token=None):
        host, port = address.rsplit(":", 1)
        self.sock = socket.create_connection((host, int(port)), timeout=timeout * SLOW)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            self.sock = context.wrap_socket(self.sock, server_hostname=host)
        self.unpacker = msgpack.Unpacker(raw=False, strict_map_key=False,
                                         max_buffer_size=64 << 20)
        self.next_id = 1
        self.replies = {}
        known = {} if token is None else {"token": token}
        self.hello = self.call("hello", protocol=1, client="test", **known) if hello else None

    def send(self, method, /, **fields):
        """Sends a request and returns its id."""
        number = self.next_id
        self.next_id += 1
        self.sock.sendall(msgpack.packb([0, number, method, [fields]]))
        return number

    def notify(self, method, /, **fields):
        self.sock.sendall(msgpack.packb([2, method, [fields]]))

    def receive(self):
        """The next message, whatever it is."""
        while True:
            for message in self.unpacker:
                return message
            data = self.sock.recv(1 << 16)
            if not data:
                raise ConnectionError("closed by the node")
            self.unpacker.feed(data)

    def wait(self, number):
        """The result of the request with that id."""
        while number not in self.replies:
            message = self.receive()
            if message[0] == 1:
                self.replies[message[1]] = message
        _, _, error, result = self.replies.pop(number)
        if error is not None:
            raise RpcError(error)
        return result

    def call(self, method, /, **fields):
        return self.wait(self.send(method, **fields))

    def close(self):
        self.sock.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Node:
    """One rukund process."""

    def __init__(self, cluster, name, http, rpc, peer):
        self.cluster = cluster
        self.name = name
        self.http = f"127.0.0.1:{http}"
        self.rpc = f"127.0.0.1:{rpc}"
        self.peer = f"127.0.0.1:{peer}"
        self.data = cluster.folder / name
        self.log = cluster.folder / f"{name}.log"
        self.process = None
        self.extra = []  # flags of this node alone
        self.peers = None  # its --peers, None: the cluster's
        self.descriptors = None  # most open files, None: as the test's own
        self.context = None  # of ssl: HTTP and RPC with TLS
        self.prefix = []  # a command that runs it, such as one that enters a namespace
        self.program = None  # a binary other than RUKUND

    def start(self):
        assert self.process is None, f"{self.name} runs already"
        command = [*self.prefix, str(self.program or RUKUND), "--name", self.name, "--data",
                   str(self.data), "--http", self.http, "--rpc", self.rpc, "--peer", self.peer,
                   "--peers", self.peers or self.cluster.peers, *self.cluster.flags, *self.extra]
        self.process = NodeProcess(command, self.log,
                                   preexec_fn=self._limit if self.descriptors else None)

    def _limit(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (self.descriptors, self.descriptors))

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """kill -9."""
        self.end(signal.SIGKILL)

    def stop(self, timeout=20.0):
        """SIGTERM, and waits; the exit code."""
        return self.end(signal.SIGTERM, timeout)

    def end(self, number, timeout=20.0):
        if self.is_running:
            gate.forbid("kill or stop a node")
        return self.close(number, timeout)

    def close(self, number=signal.SIGKILL, timeout=20.0):
        """Ends the process after a test. Unlike `end`, this is no fault."""
        if tour.FILE and self.is_running:
            self._record_operations()
        process, self.process = self.process, None
        if process is None:
            return None
        process.send_signal(number)
        try:
            return process.wait(timeout * SLOW)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise
        finally:
            process.verify()

    def _record_operations(self):
        flags, headers = [*self.cluster.flags, *self.extra], {}
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            if "--admin-token-file" in flags:
                token = pathlib.Path(flags[flags.index("--admin-token-file") + 1]).read_text()
                headers["Authorization"] = f"Bearer {token.strip()}"
            tour.record_metrics(self.request("GET", "/metrics", headers=headers).body.decode())

    def wait_exit(self, *codes, timeout=30.0):
        """Waits until the node exits by itself with one of these statuses, and returns it."""
        self.process.allow_exit(*codes)
        self.process.wait(timeout * SLOW)
        return self.end(signal.SIGKILL)

    def pause(self):
        gate.forbid("pause a node")
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def restart(self):
        self.kill()
        self.start()

    def wipe(self):
        shutil.rmtree(self.data)

    def log_text(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    # HTTP

    def request(self, method, path, body=None, headers=None, timeout=20.0):
        """One request on a fresh connection; body is bytes or None."""
        host, port = self.http.rsplit(":", 1)
        if self.context:
            connection = http.client.HTTPSConnection(host, int(port), timeout=timeout * SLOW,
                                                     context=self.context)
        else:
            connection = http.client.HTTPConnection(host, int(port), timeout=timeout * SLOW)
        try:
            connection.request(method, path, body=body, headers=headers or {})
            answer = connection.getresponse()
            return Answer(answer.status, answer.headers, answer.read())
        finally:
            connection.close()

    def get(self, path, accept=None, timeout=20.0):
        return self.request("GET", path, headers={"Accept": accept} if accept else {},
                            timeout=timeout)

    def post(self, path, fields, encoding=JSON, accept=None, headers=None, timeout=20.0):
        """An operation: fields are encoded as the content type says."""
        body = json.dumps(fields).encode() if encoding == JSON else msgpack.packb(fields)
        all_headers = {"Content-Type": encoding, **(headers or {})}
        if accept:
            all_headers["Accept"] = accept
        return self.request("POST", path, body, all_headers, timeout)

    def connect(self, **options):
        """An RPC connection that has said hello."""
        return Rpc(self.rpc, context=self.context, **options)

    # What it says about itself

    def is_ready(self):
        try:
            return self.get("/readyz", timeout=2).status == 200
        except (OSError, http.client.HTTPException):
            return False

    def raft(self):
        return self.get("/raft/state").data

    def map(self):
        return self.get("/cluster").data

    def metric(self, name):
        """The sum of a metric over its labels."""
        total = 0.0
        for line in self.get("/metrics").body.decode().splitlines():
            if line.split("{")[0].split(" ")[0] == name:
                total += float(line.rsplit(" ", 1)[1])
        return total

    def __repr__(self):
        return f"<node {self.name}>"


class Cluster:
    """Nodes n1, n2 ... in one temporary folder. flags go to every node."""

    def __init__(self, size=3, flags=(), folder=None, start=True):
        assert RUKUND.exists(), f"{RUKUND} is not built; RUKUN_BUILD names another folder"
        self.is_own_folder = folder is None
        self.folder = pathlib.Path(folder or tempfile.mkdtemp(prefix="rukun-test-", dir=DATA))
        self.folder.mkdir(parents=True, exist_ok=True)
        self.flags = list(flags)
        if "--disk-reserve-bytes" not in self.flags:
            self.flags += ["--disk-reserve-bytes", "1048576"]
        self._awaits_placement = gate.is_active and size > 1
        if gate.is_active and size > 1:
            if "--election-timeout-ms" in self.flags:  # for the fault tests that share a fixture
                at = self.flags.index("--election-timeout-ms")
                del self.flags[at:at + 2]
            self.flags += ["--election-timeout-ms", str(gate.ELECTION_TIMEOUT_MS)]
        self.redis = None
        if ENGINE != "embedded" and "--engine" not in self.flags:
            self.redis = Store()
            self.flags += self.redis.flags
        ports = free_ports(3 * size)  # after Redis has its own
        self.nodes = [Node(self, f"n{i + 1}", *ports[3 * i:3 * i + 3]) for i in range(size)]
        self.peers = ",".join(f"{node.name}={node.peer}" for node in self.nodes)
        if start:
            self.start()

    def grow(self, name):
        """A node more, not started: its --peers name all that are known, the others' do not."""
        node = Node(self, name, *free_ports(3))
        node.peers = ",".join(f"{other.name}={other.peer}" for other in [*self.nodes, node])
        self.nodes.append(node)
        return node

    def __getitem__(self, name):
        for node in self.nodes:
            if node.name == name:
                return node
        raise KeyError(name)

    def __iter__(self):
        return iter(self.nodes)

    def start(self):
        for node in self.nodes:
            if not node.is_running:
                node.restart()

    def running(self):
        return [node for node in self.nodes if node.is_running]

    def wait_ready(self, nodes=None, timeout=30.0):
        """Until the nodes (all that run) have a quorum in every group."""
        nodes = list(nodes or self.running())

        def check():
            for node in nodes:
                assert node.is_running, f"{node.name} ended:\n{node.log_text()[-3000:]}"
            return all(node.is_ready() for node in nodes)

        try:
            wait_until(check, timeout, "all nodes ready")
            if self._awaits_placement and nodes == self.nodes:
                wait_until(self._are_leaders_placed, timeout, "the placement of the leaders")
            self._awaits_placement = False
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.logs()}") from None
        return self

    def _are_leaders_placed(self):
        """After a stall during the bootstrap, the nodes would move a leader during a test."""
        state = self.nodes[0].get("/raft/state")
        if state.status != 200:  # It needs a token.
            return True
        leaders = [group["leader"] for group in state["groups"]]
        if "spread" in self.flags or any("spread" in node.extra for node in self.nodes):
            return all(name == self.nodes[i % len(self.nodes)].name
                       for i, name in enumerate(leaders))
        return len(set(leaders)) == 1

    def wait_version(self):
        """Until every running node accepts requests, even if its Redis keeps it unready."""
        def check():
            return all(group["machine_version"] > 1
                       for node in self.running() for group in node.raft()["groups"])

        self.leader()
        wait_until(check, what="the state machine version")

    def leader(self, group=0, timeout=20.0):
        """The node that leads the group, as itself says."""

        def check():
            for node in self.running():
                try:
                    state = node.raft()
                except (OSError, http.client.HTTPException, ValueError):
                    continue
                for line in state["groups"]:
                    if line["id"] == group and line["role"] == "leader":
                        return node
            return None

        return wait_until(check, timeout, f"a leader of group {group}")

    def logs(self, size=3000):
        return "\n".join(f"--- {node.name}\n{node.log_text()[-size:]}" for node in self.nodes)

    def close(self):
        """Ends all; a node that crashed is an error of the test."""
        with contextlib.ExitStack() as steps:  # in reverse order, and all of them if one fails
            if self.is_own_folder and not os.environ.get("RUKUN_KEEP"):
                steps.callback(shutil.rmtree, self.folder, ignore_errors=True)
            if self.redis is not None:
                steps.callback(self.redis.close)
            for node in self.nodes:
                steps.callback(node.close)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
