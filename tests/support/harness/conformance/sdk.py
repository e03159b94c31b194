"""What a scenario works with: one SDK, its clients, locks and jobs, and the cluster's view."""

from __future__ import annotations

import contextlib
import json
import secrets
import threading
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from harness import gate, tour
from harness.rukun_cluster import SLOW, Node, wait_until

from .deployment import Deployment
from .drivers import Command, Driver, Fields, Launch, Process, SdkError, encode
from .group import Group
from .proxy import Proxy

T = TypeVar("T")

#: A duration in milliseconds that no scenario outlasts.
LONG_MS = 600_000

#: One thread does the TLS handshakes of all proxies. If every SDK connected at once on a busy
#: machine, the handshakes would time out, and their retries would keep the thread overloaded.
_PROXIED_CONNECT = threading.Lock()


def scaled(milliseconds: int) -> int:
    """A TTL or deadline that must leave a busy machine enough time."""
    return int(milliseconds * SLOW * (gate.TIMER_FACTOR if gate.is_active else 1))


class Handle:
    """An object in a driver. Commands get its reference, and their values are encoded."""

    def __init__(self, process: Process, **reference: Any):
        self.process = process
        self._reference = reference

    def start(self, op: str, **fields: Any) -> Command:
        for name in {"data", "value", "delta"} & fields.keys():
            if not op.startswith("election."):
                fields[name] = encode(fields[name])
        return self.process.start(op, **self._reference, **fields)

    def do(self, op: str, **fields: Any) -> Fields:
        return self.start(op, **fields).result()

    def fails(self, op: str, **fields: Any) -> str:
        """Returns the error code of a command that must fail without any effect."""
        error = self.start(op, **fields).error()
        assert error.outcome == "not_done", error
        return error.code


class Lock(Handle):
    """The lock or leadership that a command acquires."""

    def __init__(self, command: Command):
        super().__init__(command.process, lock=command.id)
        result = command.result()
        self.fence: int = result["fence"]
        self.owner: str = result.get("owner", "")

    @property
    def is_held(self) -> bool:
        return bool(self.do("lock.state")["held"])

    @property
    def left_ms(self) -> int:
        return int(self.do("lock.state")["left_ms"])

    def release(self) -> None:
        self.do("lock.release")


class Job(Handle):
    def __init__(self, process: Process, fields: Fields):
        super().__init__(process, job=fields["id"])
        self.id: str = fields["id"]
        self.message_id: str = fields["message_id"]
        self.attempt: int = fields["attempt"]
        self.failures: int | None = fields.get("failures")
        self.data: Any = fields["data"]
        self.topic: str = fields["topic"]
        self.headers: dict[str, str] = fields.get("headers") or {}
        self.tenant: str | None = fields.get("tenant") or None

    @property
    def is_lost(self) -> bool:
        return bool(self.do("job.state")["lost"])

    @property
    def is_cancelled(self) -> bool:
        return bool(self.do("job.state")["cancelled"])


class Client(Handle):
    """Shortcuts for the most frequent commands."""

    def lock(self, name: str, **options: Any) -> Lock:
        return Lock(self.start("lock.acquire", name=name, **options))

    def publish(self, topic: str, data: Any, **options: Any) -> str:
        return str(self.do("queue.publish", topic=topic, data=data, **options)["message_id"])

    def jobs(self, command: Command) -> list[Job]:
        return [Job(self.process, fields) for fields in command.result()["jobs"] or ()]

    def take(self, topic: str, **options: Any) -> Job:
        """Waits for one job."""
        (job,) = self.jobs(self.start("queue.take", topic=topic, **options))
        return job

    def call(self, method: str, **fields: Any) -> Fields:
        response = self.do("call", method=method, fields=json.dumps(fields))["response"]
        return dict(json.loads(response))


class Sdk:
    """One SDK during one scenario. Everything that it creates is removed afterwards."""

    def __init__(self, driver: Driver, launch: Launch, process: Process, deployment: Deployment,
                 group: Group):
        self.driver = driver
        self.process = process
        self.deployment = deployment
        self._launch = launch
        self._group = group
        self._prefix = f"{driver.name}-{secrets.token_hex(4)}/"
        self._clients: list[Command] = []
        self._proxies: list[Proxy] = []
        self._processes: list[Process] = []
        #: Runs when the scenario has ended, before its clients are closed.
        self.cleanup = contextlib.ExitStack()

    def has(self, capability: str) -> bool:
        return capability not in self.driver.lacks

    def name(self, suffix: str) -> str:
        """A lock, topic or cache name that no other scenario or SDK uses."""
        return self._prefix + suffix

    def topic(self, suffix: str = "topic", **settings: int) -> str:
        """Creates a topic that no other scenario or SDK uses."""
        self.admin("queue.configure", topic=self.name(suffix), **settings)
        return self.name(suffix)

    def together(self, action: Callable[[], T]) -> T:
        """Waits for all SDKs in this scenario, runs the action once, and returns its result."""
        return self._group.together(action)

    def spawn(self, **environment: str) -> Process:
        """Starts another process of the driver."""
        process = Process(self._launch, {"CONFORMANCE_CA": self.deployment.certificates.ca,
                                         **environment})
        process.patience = self.process.patience
        self._processes.append(process)
        return process

    def proxy(self) -> Proxy:
        self._proxies.append(Proxy(self.deployment))
        return self._proxies[-1]

    def endpoint(self, address: str, protocol: str = "", is_tls: bool | None = None) -> str:
        plain, tls = ("tcp", "tls") if (protocol or self.driver.protocol) == "rpc" else (
            "http", "https")
        return f"{tls if (self.deployment.is_secure if is_tls is None else is_tls) else plain}" \
               f"://{address}"

    def endpoints(self, nodes: Sequence[Node] = (), proxy: Proxy | None = None) -> str:
        protocol = self.driver.protocol
        return ",".join(
            self.endpoint(proxy.address(node, protocol) if proxy else getattr(node, protocol))
            for node in nodes or self.deployment.nodes)

    def start_connect(self, proxy: Proxy | None = None, process: Process | None = None,
                      **options: Any) -> Command:
        """An option that is None is not sent. The default deadline and TTL never expire."""
        defaults = {"endpoints": self.endpoints(proxy=proxy), "token": self.deployment.token,
                    "ca": self.deployment.certificates.ca if self.deployment.is_secure else None,
                    "deadline_ms": scaled(30_000),
                    "session_ttl_ms": scaled(60_000) if self.has("sessions") else None}
        self._clients.append((process or self.process).start("connect", **{
            name: value for name, value in (defaults | options).items() if value is not None}))
        return self._clients[-1]

    def connect(self, proxy: Proxy | None = None, process: Process | None = None,
                **options: Any) -> Client:
        def attempt() -> Client | None:
            with _PROXIED_CONNECT if proxy else contextlib.nullcontext():
                command = self.start_connect(proxy, process, **options)
                try:
                    command.result()
                except SdkError as error:
                    if error.code == "connect" and "deadline_ms" in options:
                        return None  # the short deadline is meant for later calls
                    raise
            return Client(command.process, client=command.id)
        return self.wait(attempt, "the client connects")

    def lock_in_new_session(self, client: Client, name: str) -> Lock:
        """The first call after a session has ended may report that."""
        try:
            return client.lock(name)
        except SdkError as error:
            assert error.code == "session_expired", error
        return client.lock(name)

    def start_waiting_fill(self, proxy: Proxy | None = None, **fields: Any) -> Command:
        """Starts a `cache.fill` in a new client, and returns once it has asked for a fill token."""
        own = proxy or self.proxy()
        command = self.connect(own).start("cache.fill", **fields)
        self.wait(lambda: any("fill_ms" in it.request for it in own.exchanges("cache.get")),
                  "the request for a fill token")
        return command

    def wait(self, condition: Callable[[], T | None], what: str) -> T:
        result: T = wait_until(condition, self.process.patience / SLOW, what, pause=0.03)
        return result

    def admin(self, method: str, /, **fields: Any) -> Fields:
        return self.deployment.call(method, **fields)

    def holders(self, name: str) -> list[int]:
        """The fencing tokens of the lock's holders, according to the cluster."""
        return sorted(line["fence"] for line in self.admin("lock.info", resource=name)["holders"])

    def wait_for_waiters(self, name: str, count: int) -> None:
        self.wait(lambda: len(self.admin("lock.info", resource=name)["waiters"]) == count,
                  f"the lock has {count} waiters")

    def wait_for_stats(self, topic: str, **expected: int) -> None:
        stats: Fields = {}

        def matches() -> bool:
            stats.update(self.admin("queue.stats", topic=topic))
            return expected.items() <= stats.items()
        try:
            self.wait(matches, "statistics")
        except AssertionError:
            raise AssertionError(f"the topic has {stats} instead of {expected}") from None

    def close(self) -> str:
        """Returns what the drivers logged."""
        self.cleanup.close()
        for proxy in self._proxies:
            proxy.thaw()
        closing = [self.process.start("close", client=command.id) for command in self._clients
                   if command.process is self.process and "result" in command.response]
        for command in closing:
            command.finished.wait(self.process.patience)
        for proxy in self._proxies:
            proxy.release()
        tour.record(self.driver.name, self.process.succeeded.copy())
        log = "".join(process.take_log() for process in [self.process, *self._processes])
        for process in self._processes:
            process.close()
        return log
