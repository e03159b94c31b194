"""What a client reports about its connection and its calls."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Connection(NamedTuple):
    """The state of a client's connection to its cluster.

    cluster: the cluster's ID; empty until a node has responded.
    reason: why the state is "unavailable"; otherwise empty.
    switches: how often the client has followed a restored or replaced cluster."""

    state: Literal["connecting", "connected", "unavailable", "closed"]
    cluster: str = ""
    reason: str = ""
    switches: int = 0


class CallInfo(NamedTuple):
    """A request that has ended.

    duration: in seconds, including retries and waiting.
    code: the error code, or None after a success."""

    operation: str
    duration: float
    code: str | None
    outcome: Literal["done", "not_done", "unknown"]
