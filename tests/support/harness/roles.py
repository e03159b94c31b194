"""Tokens with exactly the given rules, for tests of the Python SDK and its adapters."""

from __future__ import annotations

import uuid

import rukun


class Roles:
    """Enables authentication on a node that has no tokens yet."""

    def __init__(self, address: str) -> None:
        self.address = address
        with rukun.Client(address, deadline=60) as client:
            token = client.call("token.create", name="root", role="admin")["token"]
        self.admin = rukun.Client(address, token=token, deadline=60)

    def token(self, *rules: str) -> str:
        name = "t" + uuid.uuid4().hex[:12]
        self.admin.call("role.set", name=name, rules=rules)
        return str(self.admin.call("token.create", name=name, role=name)["token"])

    def client(self, *rules: str) -> rukun.Client:
        return rukun.Client(self.address, token=self.token(*rules), deadline=60)

    def __enter__(self) -> Roles:
        return self

    def __exit__(self, *_: object) -> None:
        self.admin.close()
