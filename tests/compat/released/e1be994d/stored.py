"""The stored data that e1be994d added: the entries of the cache adapters, Django's timed locks, and
job sets that the Lua and C SDKs submitted."""

import os
import pathlib
import subprocess
from typing import Any

from checks.stored import Opener, Stored
from kit import SLOW, Access, Cluster

SUBMIT = pathlib.Path(__file__).with_name("data") / "submit.c"
LONG_KEY = "user:" + "ü" * 300  # Too long for a name, so it is hashed.
TTL = 360 * 86400

# Without keys, a repeated submit needs the same checksum, which each SDK computes in its own way.
LUA = """
local client = assert(require("rukun").connect({ deadline = 120 }))
local image = client:cache("images"):memoize(function() return "\\255" .. os.getenv("STEP") end,
                                             { name = "image", ttl = 360 * 86400 })
local info = assert(client:queue("from lua"):jobset("s"):submit({ { b = 1.5 }, "ü", 7 }))
print(image():sub(2), info.created == true, info.total)
"""


def adapters(cluster: Cluster) -> tuple[Any, Any, Any]:
    """Returns the backends for Django, cachelib and limits."""
    from django_rukun import RukunCache as Django
    from rukun.backends import cachelib, limits
    url, options = f"rukun://{cluster.nodes[0].rpc}/shop", {"token": Access.token, "deadline": 30 * SLOW}
    return (Django(url, {"KEY_PREFIX": "site", "OPTIONS": options}),
            cachelib.RukunCache(url, TTL, "web/", **options), limits.RukunStorage(url, **options))


def run_lua_and_c(cluster: Cluster, step: str) -> list[list[str]]:
    """Returns the words that each of the two programs prints."""
    program = cluster.folder / "submit"
    subprocess.run(["cc", SUBMIT, "-o", program, "-lrukun"], check=True)
    variables = {"RUKUN_ENDPOINTS": cluster.rpc, "RUKUN_TOKEN": Access.token, "STEP": step}
    return [subprocess.run(command, env=os.environ | variables, text=True, timeout=120 * SLOW,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout.split()
            for command in (["lua5.4", "-e", LUA], [program])]


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    django, cachelib, limits = adapters(cluster)
    same = opener.check.same
    same("Django's hashed key", [django.keys("user:*"), django.get(LONG_KEY)], [[LONG_KEY], {"a": 1}])
    same("cachelib", [cachelib.get(key) for key in ("object", "number", LONG_KEY)], [{1: (2,)}, 41, "long"])
    same("limits", [limits.incr(key, TTL) for key in ("ip/1", LONG_KEY)], [4, 4])
    same("Lua and C", run_lua_and_c(cluster, "find"), [["store", "false", "3"], ["0", "3"]])
    if has_locks:
        lock = django.lock("report", timeout=86400)
        lock.local.token = "ü"
        opener.check("a lock of django-redis is found by its token", lock.owned())


STORED = Stored(read_with_sdks=read_with_sdks)
