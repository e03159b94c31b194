"""The stored data that 5f2c1a3f added: the keys of Python's and Lua's `memoize`."""

import collections
import datetime
import enum
import os
import subprocess
import zoneinfo
from typing import Any

from checks.stored import Opener, Stored, connect
from kit import SLOW, Access, Cluster

TTL = 360 * 86400
Point = collections.namedtuple("Point", "x y")
Plan = enum.Enum("Plan", "FREE PAID")
NOON = datetime.datetime(2030, 1, 31, 12, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin"))
#: Plain data, and values whose stored form does not show their type.
ARGUMENTS = [1, 1.0, True, None, "ü", b"\xff", [1, "a"], (1, "a"), {"b": 1, "a": [2]}, {1: 2},
             Point(1, 2), Plan.PAID, NOON]
#: Only the run that stores the entries sets it. A key does not cover globals.
is_storing = False

LUA = """
local client = assert(require("rukun").connect({ deadline = 120 }))
local step = client:cache("described"):memoize(function() return os.getenv("STEP") end,
                                               { name = "lua", ttl = 360 * 86400 })
print(step(2.0), step(nil, "ü"), step({ b = 1.5, a = { true } }))
"""


def report(subject: object, pages: int = 1) -> bool:
    return is_storing


def call_python(client: Any) -> dict[str, bool]:
    """Returns whether each result comes from the run that stored the entries."""
    cache = client.cache("described")
    plain, named = cache.memoize(TTL)(report), cache.memoize(TTL, name="report/acme")(report)
    keyed = cache.memoize(TTL, key=lambda subject, pages=1: str(subject.year))(report)
    return {repr(subject): plain(subject) for subject in ARGUMENTS} | {
        "a keyword": plain("ü", pages=2), "name=": named(Point(1, 2)), "key=": keyed(NOON)}


def call_lua(cluster: Cluster, step: str) -> list[str]:
    variables = {"RUKUN_ENDPOINTS": cluster.rpc, "RUKUN_TOKEN": Access.token, "STEP": step}
    return subprocess.run(["lua5.4", "-e", LUA], env=os.environ | variables, text=True,
                          timeout=120 * SLOW, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT).stdout.split()


def write_with_sdks(cluster: Cluster) -> None:
    global is_storing
    is_storing = True
    with connect(cluster) as client:
        call_python(client)
    assert call_lua(cluster, "store") == ["store"] * 3


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    with connect(cluster) as client:
        for call, is_hit in call_python(client).items():
            opener.check(f"Python's memoize finds the entry of {call}", is_hit)
    opener.check.same("Lua's memoize finds its entries", call_lua(cluster, "find"), ["store"] * 3)


STORED = Stored(backup_closes_locks=True, read_with_sdks=read_with_sdks)
