"""A pytest plugin for runs with Sentinel failovers. A request that meets a failover may correctly
fail with 503 or 504. The plain HTTP and RPC clients of the tests then do what the API requires
and the SDKs do: they resend it with the same request ID. A request that takes effect twice still
fails its test. Requests with their own deadline are left alone."""

import uuid
from typing import Any

import pytest

from harness.hangs import HANG
from harness.rukun_cluster import Node, Rpc, RpcError
from harness.stores import ENGINE, HAS_FAULTS
from harness.waiting import wait_until

HAS_FAILOVERS = ENGINE == "redis-sentinel" and HAS_FAULTS
UNDECIDED = (503, 504)
request_once, call_once = Node.request, Rpc.call


def request(node: Node, method: str, path: str, body: bytes | None = None,
            headers: dict[str, str] | None = None, timeout: float = 20.0) -> Any:
    headers = headers or {}
    if method == "GET" or "Rukun-Deadline-Ms" in headers or b"deadline_ms" in (body or b""):
        return request_once(node, method, path, body, headers, timeout)
    if b"seq" not in (body or b""):
        headers = {"Idempotency-Key": uuid.uuid4().hex} | headers

    def attempt() -> Any:
        answer = request_once(node, method, path, body, headers, timeout)
        return answer.status not in UNDECIDED and answer
    return wait_until(attempt, HANG, f"an outcome of {path}")


def call(rpc: Rpc, method: str, /, **fields: Any) -> Any:
    if "." not in method or "deadline_ms" in fields:
        return call_once(rpc, method, **fields)
    if not fields.keys() & {"client", "seq"}:
        fields |= {"client": uuid.uuid4().hex, "seq": 1}

    def attempt() -> list[Any]:
        try:
            return [call_once(rpc, method, **fields)]
        except RpcError as error:
            if error.problem["status"] not in UNDECIDED:
                raise
            return []
    return wait_until(attempt, HANG, f"an outcome of {method}")[0]


@pytest.fixture(autouse=HAS_FAILOVERS)
def resend_after_failovers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Node, "request", request)
    monkeypatch.setattr(Rpc, "call", call)
