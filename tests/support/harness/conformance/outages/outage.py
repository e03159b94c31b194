"""The cluster of one plan, and the faults that happen to it."""

from __future__ import annotations

import contextlib
import math
import shutil
import subprocess
import time
from collections.abc import Iterator

from harness.rukun_cluster import RUKUND, Cluster, free_ports, wait_until

from ..deployment import IS_SECURE, Certificates, Deployment
from ..drivers import PATIENCE
from ..sdk import LONG_MS, Sdk
from .balancer import Balancer
from .plan import Plan

#: Names of the topics that the role always permits, and of those that a change takes away.
KEPT_PREFIX, REVOKED_PREFIX = "kept/", "revoked/"
_KEPT_RULES = ["lock.*", "cache.*", f"queue.* {KEPT_PREFIX}"]
_ALL_RULES = [*_KEPT_RULES, f"queue.* {REVOKED_PREFIX}"]


def _new_address() -> str:
    return f"127.0.0.1:{free_ports(1)[0]}"


class Outage(Deployment):
    """Call `begin`, `last` and `end` once each, in this order.

    Each fault is a generator with the name that a plan gives it. It injects the fault, yields,
    and repairs it. If clients must work before the repair is complete, it yields again. A fault
    of one node hits the first, which is also the balancer's choice and the HTTP endpoint."""

    def __init__(self, certificates: Certificates, plan: Plan):
        super().__init__(certificates, can_partition=plan.fault == "partition",
                         is_secure=IS_SECURE or plan.fault in ("changed_role", "rotated_token"))
        self.plan = plan
        self.token_file = self.cluster.folder / "app.token"
        #: Writes that were acknowledged between these times are lost by design.
        self.lost_from = self.lost_until = math.inf
        self.ended_at = math.inf
        self._steps: Iterator[None] = getattr(self, f"_{plan.fault}")()
        self._balancer = Balancer(self.cluster.folder, self.is_secure)
        self._cleanup = contextlib.ExitStack()
        for node in self.nodes if plan.connection == "haproxy" else ():
            rpc, http = (self._balancer.rpc, self._balancer.http) if plan.advertises_balancer \
                else (_new_address(), _new_address())
            node.extra += ["--advertise-rpc", rpc, "--advertise-http", http]

    def __enter__(self) -> Outage:
        super().__enter__()
        try:
            if self.plan.connection == "haproxy":
                self._balancer.start(self.nodes)
            if self.plan.fault == "changed_role":
                self.call("role.set", name="changing", rules=_ALL_RULES)
                self.token = self.call("token.create", name="changing", role="changing")["token"]
                self.wait_for_token(self.token)
            self._write_token(self.token or "")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._balancer.stop()
        with self._cleanup:
            super().__exit__()

    def client_options(self, sdk: Sdk) -> dict[str, str | None]:
        """The options of `connect` that depend on the way of connecting and on the fault."""
        options: dict[str, str | None] = {"endpoints": sdk.endpoints()}
        if self.plan.connection == "haproxy":
            options["endpoints"] = sdk.endpoint(getattr(self._balancer, sdk.driver.protocol))
        elif self.plan.connection == "http" and sdk.has("rpc"):
            options["endpoints"] = sdk.endpoint(self.nodes[0].http, "http")
        if self.plan.fault == "rotated_token":
            options |= {"token": None, "token_file": str(self.token_file)}
        return options

    @property
    def has_ended(self) -> bool:
        return self.ended_at != math.inf

    def begin(self) -> None:
        next(self._steps)

    def last(self) -> bool:
        """Returns whether a part of the fault remains, which clients must now work around."""
        time.sleep(self.plan.outage_ms / 1000)
        try:
            next(self._steps)
        except StopIteration:
            return False
        return True

    def end(self) -> None:
        next(self._steps, None)
        self.heal()
        self.ended_at = time.monotonic()

    def _stop_all(self) -> None:
        for node in self.nodes:
            self.kill(node)

    def _lost_quorum(self) -> Iterator[None]:
        for node in self.nodes[1:]:
            self.kill(node)
        yield

    def _full_stop(self) -> Iterator[None]:
        self._stop_all()
        yield

    def _partition(self) -> Iterator[None]:
        self.partition(self.nodes[0], self.plan.direction)
        yield
        if self.plan.outlasts("deadline"):
            self.cluster.wait_ready(self.nodes[1:], PATIENCE)
            yield

    def _restore(self) -> Iterator[None]:
        """Follows docs/operations/backup-and-restore.md. The outage outlasts all leases."""
        backup = self.cluster.folder / "backup"
        self.lost_from = time.monotonic()
        response = self.nodes[0].request("GET", "/snapshot", headers=self.headers)
        assert response.status == 200, response
        backup.write_bytes(response.body)
        self._stop_all()
        yield
        for node in self.nodes:
            shutil.rmtree(node.data)
            subprocess.run([RUKUND, "restore", backup, "--data", node.data], check=True,
                           capture_output=True)
        self.lost_until = time.monotonic()

    def _new_addresses(self) -> Iterator[None]:
        """Changes as many addresses as leaves the clients one way to find the cluster."""
        connection = self.plan.connection
        self._stop_all()
        yield
        for node in self.nodes[:-1] if connection == "direct" else self.nodes:
            node.rpc = _new_address()
            if connection != "http":
                node.http = _new_address()
        if connection == "haproxy":
            self._balancer.stop()
            self._balancer.start(self.nodes)

    def _empty_node(self) -> Iterator[None]:
        """A cluster of one node takes the first node's addresses, while the second is down."""
        lost, restarted, _ = self.nodes
        self.kill(lost)
        rebuilt = self._cleanup.enter_context(
            Cluster(1, ["--groups", "3", "--auth-mode", "optional"], start=False))
        (empty,) = rebuilt.nodes
        empty.rpc, empty.http, empty.context = lost.rpc, lost.http, lost.context
        if self.is_secure:
            empty.extra += self.certificates.authority.node("rebuilt").flags
        rebuilt.start()
        rebuilt.wait_ready(timeout=PATIENCE)
        self.kill(restarted)
        yield
        if self.plan.connection != "haproxy":  # which finds the empty node healthy
            self.revive(restarted)
            self.cluster.wait_ready(timeout=PATIENCE)
            yield
        empty.kill()

    def _changed_role(self) -> Iterator[None]:
        self.call("role.set", name="changing", rules=_KEPT_RULES)
        yield
        self.call("role.set", name="changing", rules=_ALL_RULES)

    def _rotated_token(self) -> Iterator[None]:
        old = self.token
        if self.plan.has_late_token:
            new = self._rotate(keep_ms=0)
        else:  # a second rotation ends the first secret without any race against a clock
            self._write_token(self._rotate(keep_ms=LONG_MS))
            new = self._rotate(keep_ms=LONG_MS)
        wait_until(lambda: all(
            node.request("GET", "/cluster", headers={"Authorization": f"Bearer {old}"}).status
            == 401 for node in self.nodes), PATIENCE, "the old secret expires")
        yield
        self._write_token(new)

    def _rotate(self, keep_ms: int) -> str:
        token: str = self.call("token.rotate", name="app", ttl_ms=keep_ms)["token"]
        self.wait_for_token(token)
        return token

    def _write_token(self, token: str) -> None:
        draft = self.token_file.with_suffix(".new")
        draft.touch(0o600)
        draft.write_text(token + "\n")
        draft.replace(self.token_file)
