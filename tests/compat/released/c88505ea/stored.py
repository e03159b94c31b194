"""The stored data that c88505ea added: the chunks of large values, and the windows of `limits`."""

import contextlib
import unittest.mock
from collections.abc import Iterator
from typing import Any

from checks.stored import Opener, Stored
from kit import SLOW, Access, Cluster

#: Five chunks. Each KiB starts with its number, so a misplaced chunk is detected.
LARGE = b"".join(b"%04d" % number + b"ab" * 510 for number in range(1100))
#: The chunks of the second key have hashed names.
KEYS = "large", "ü" * 240
TTL, WINDOW = 360 * 86400, 100 * 86400
#: A Unix time, and more hits than one segment of a moving window holds.
START, HITS = 208 * WINDOW, 300


def adapters(cluster: Cluster) -> tuple[Any, Any, Any]:
    """Returns the backends for Django, cachelib and limits."""
    from django_rukun import RukunCache as Django
    from rukun.backends import cachelib, limits
    url, options = f"rukun://{cluster.nodes[0].rpc}", {"token": Access.token, "deadline": 30 * SLOW}
    large = options | {"max_value_bytes": 2 << 20}
    return (Django(f"{url}/pages", {"KEY_PREFIX": "site", "OPTIONS": large}),
            cachelib.RukunCache(f"{url}/files", TTL, "web/", **large),
            limits.RukunStorage(f"{url}/windows", key_prefix="api", **options))


@contextlib.contextmanager
def at_time(seconds: int) -> Iterator[None]:
    """The windows contain readings of the client's clock."""
    with unittest.mock.patch("time.time", lambda: float(seconds)):
        yield


def write_with_sdks(cluster: Cluster) -> None:
    django, cachelib, limits = adapters(cluster)
    for key in KEYS:
        django.set(key, LARGE, TTL)
        assert cachelib.set(key, LARGE)
    for hit in range(HITS):
        with at_time(START + hit):
            assert limits.acquire_entry("ip/1", 1000, WINDOW, 2)
    for seconds, amount in (START - WINDOW - 1, 4), (START, 3):
        with at_time(seconds):
            assert limits.acquire_sliding_window_entry("ip/2", 1000, WINDOW, amount)
    limits.incr("ip/3", TTL, 5)


def read_with_sdks(opener: Opener, cluster: Cluster, has_locks: bool) -> None:
    django, cachelib, limits = adapters(cluster)
    check = opener.check
    for key in KEYS:
        check(f"Django's chunks of {key[:5]}", django.get(key) == LARGE)
        check(f"cachelib's chunks of {key[:5]}", cachelib.get(key) == LARGE)
    with at_time(START + WINDOW + 99):  # The window now begins inside the segment.
        check.same("a moving window", limits.get_moving_window("ip/1", 1000, WINDOW),
                   (START + 99.0, 2 * (HITS - 99)))
    with at_time(START + 1):
        check.same("a sliding window", limits.get_sliding_window("ip/2", WINDOW)[::2], (4, 3))
    check.same("a counter with key_prefix", limits.get("ip/3"), 5)


STORED = Stored(read_with_sdks=read_with_sdks)
