"""The check `formats`: the adapters write chunks and windows byte for byte as the release did.

Processes of both versions share these entries. The parts `data` check the other direction."""

import hashlib
import importlib
import re
import unittest.mock
from collections.abc import Iterator

from checks.context import Context
from fixtures.stubs import install_stubs
from kit import Cluster, done

#: The release that added chunks 1 and limits 2.
WRITER = "c88505ea.stored"


def entry_facts(at: str) -> Iterator[str]:
    for cache in sorted(one["cache"] for one in done(at, "cache.list")["caches"]):
        for key in sorted(entry["key"] for entry in done(at, "cache.find", cache=cache, limit=100)["keys"]):
            entry = done(at, "cache.get", cache=cache, key=key)
            value = str(entry.get("value_base64", entry.get("value")))
            shown = value if len(value) < 100 else hashlib.sha256(value.encode()).hexdigest()
            yield f"{cache} {re.sub('ü+', lambda run: f'(ü*{len(run[0])})', key)!r} {shown}"


def formats(context: Context) -> None:
    install_stubs(context.target.bindings)
    with Cluster(context.target.rukund, size=1) as cluster:
        cluster.start().wait_settled()
        with unittest.mock.patch("os.urandom", lambda size: bytes(range(size))):  # the ID of a write
            importlib.import_module(WRITER).write_with_sdks(cluster)
        facts = list(entry_facts(cluster.nodes[0].http))
    context.compare("formats.txt", facts)
    added = set(facts) - set(context.lines("formats.txt"))
    context.check("no other entries are written", not added, added)
