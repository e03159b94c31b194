"""Stores or reads the values that the Python SDK and the Django cache keep under their own names.

    python3 -m bb09a4f.sdk_values BINDINGS/PYTHON store|find PREFIX

It prints what it finds as JSON. It exits without closing its client, so its locks stay held."""

import json
import os
import sys

import rukun
from fixtures.stubs import install_stubs
from kit import SLOW


def main(bindings: str, step: str, at: str) -> None:
    install_stubs(bindings)
    from django_rukun import RukunCache
    client = rukun.Client(session_ttl=3600, deadline=30 * SLOW)
    site = RukunCache("", {"OPTIONS": {"cache": at + "site"}, "TIMEOUT": None})
    profile = client.cache(at + "memo").memoize(360 * 86400, name="profile")(
        lambda *arguments, **named: step)
    found = {"memoize": [profile(7, "ü", deep={"b": 1, "a": [None]}), profile("x" * 600)]}
    if step == "store":
        held = [client.election(at + "boss").campaign("10.0.0.1:80 ü"),  # noqa: F841
                client.semaphore(at + "permits", 1).acquire()]
        site.set("number", 41)
        site.set("object", {"a": (1, {2})})
        site.set("k" * 600, "long")
    leader = client.election(at + "boss").leader()
    found["election"] = leader and leader.value
    try:
        client.semaphore(at + "permits", 1, wait=0, lease=1).acquire()
        found["semaphore"] = "free"
    except rukun.LockHeld:
        found["semaphore"] = "held"
    found["django"] = repr([site.get(key) for key in ("number", "object", "k" * 600)])
    print(json.dumps(found), flush=True)
    os._exit(0)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
