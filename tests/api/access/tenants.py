"""Helpers for tests of access control: a token with a role of its own, over HTTP or RPC."""

import itertools
import socket
import time

from harness.rukun_cluster import SLOW, RpcError, wait_until
from api.access.test_rights import admin, bearer, make_token

_numbers = itertools.count(1)


class Tenant:
    """tenant("queue.publish", topic=...) returns (status, response)."""

    def __init__(self, cluster, *rules, door="http", node="n1", name=None, role=None, **fields):
        self.name = name or f"tenant{next(_numbers)}"
        if rules:
            admin(cluster, "role.set", name=self.name, rules=list(rules))
        self.token = make_token(cluster, self.name, role or self.name, **fields)
        self.node = cluster[node]
        self.rpc = self.node.connect(token=self.token) if door == "rpc" else None

    def _once(self, operation, fields):
        if self.rpc is None:
            answer = self.node.post("/" + operation.replace(".", "/"), fields,
                                    headers=bearer(self.token))
            return answer.status, answer.data
        try:
            return 200, self.rpc.call(operation, **fields)
        except RpcError as error:
            return error.problem["status"], error.problem

    def __call__(self, operation, /, **fields):
        def attempt():
            result = self._once(operation, fields)
            return result if result[0] != 503 else None
        return wait_until(attempt, what=f"a response to {operation}")

    def status(self, operation, /, **fields):
        return self(operation, **fields)[0]

    def ok(self, operation, /, **fields):
        status, response = self(operation, **fields)
        assert status == 200, response
        return response


class Stream:
    """GET /events. `text` is what has arrived so far."""

    def __init__(self, node, token, query):
        host, port = node.http.rsplit(":", 1)
        self.sock = socket.create_connection((host, int(port)), timeout=20 * SLOW)
        self.sock.sendall(f"GET /events?{query} HTTP/1.1\r\nHost: {node.http}\r\n"
                          f"Authorization: Bearer {token}\r\n\r\n".encode())
        self.text = ""
        self.status = int(self.until("\r\n\r\n").split()[1])

    def until(self, part):
        end = time.monotonic() + 20 * SLOW
        while part not in self.text:
            assert time.monotonic() < end, f"no {part!r} in {self.text!r}"
            data = self.sock.recv(1 << 16)
            if not data:
                raise ConnectionError("closed by the node")
            self.text += data.decode()
        return self.text

    def close(self):
        self.sock.close()
