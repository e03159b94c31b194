"""Compares a build with what 39b9cda1 added to the public interface.

    extended.py abi LIBRUKUN.SO INCLUDE_FOLDER
    extended.py python BINDINGS/PYTHON
    extended.py api|tool|metrics RUKUND TOOL
    extended.py go|typescript SOURCE_FOLDER       uses the nodes in RUKUN_ENDPOINTS

It runs ../b43979c4/gained.py with the tables below. --write records the lists again, and is only for
the build of 39b9cda1."""

import os
import re
import shutil
import sys

from forerunner import LAST
import added
import gained
import surface
from common import RECORDED, done
from kit import call
from surface import answers, check, names

# Facts that are not recorded, because they are no promise.
added.UNPINNED = re.compile("|".join([
    added.UNPINNED.pattern,
    r"^rukun_diagnosis_findings label (?!check|level|topic)",  # Timing. alerts.txt has the others.
]))


# --- C and Python

names.asked = lambda text, earlier=names.asked: [
    *earlier(text), ("constant RUKUN_LEADER_UNKNOWN", "RUKUN_LEADER_UNKNOWN")]
surface.DOTTED_PATHS, surface.MODULE_OPTIONS = [], {"rukun.worker": "--hung-handlers-max"}


# --- HTTP, the CLI and metrics

def furnish(at, earlier=answers.furnish):
    """Adds a lock whose only waiter has given up."""
    done(at, "lock.acquire", resource="hung", owner="a", lease_ms=3600000)
    call(at, "lock.acquire", resource="hung", owner="b", wait_ms=100)
    return earlier(at)


def calls(first, second):
    key, step = {"topic": "rows", "name": "s"}, {"topic": "steps", "data": 1}
    rows = {"topic": "rows", "jobset": "s", "messages": [{"data": 1}, {"data": 2}]}
    return [
        ("jobset.open", key | {"on_complete": step, "on_success": step, "on_abort": step}),
        ("jobset.open", key | {"on_complete": step, "on_success": step}),
        ("queue.publish", rows | {"jobset_keys": ["a", "b"]}),
        ("queue.publish", rows | {"jobset_keys": ["b", "c"], "jobset_offset": 1}),
        ("queue.publish", rows | {"jobset_keys": ["d", "e"], "jobset_offset": 9}),
        ("jobset.info", key), ("jobset.list", {"state": "open", "search": "row"}),
        ("jobset.seal", key | {"added": 3, "digest": 77}), ("jobset.info", key),
        ("jobset.results", key | {"state": "pending"}), ("jobset.list", {"state": "failed"}),
        ("jobset.retain", key), ("jobset.retain", key | {"ttl_ms": 100, "owner": "*"}),
        ("jobset.retain", key | {"name": "none"}),
        ("queue.ack", {"ids": [first], "json_values": ['{"a":1}']}),
        ("queue.nack", {"id": second, "dead": True}),
        ("queue.redrive", {"topic": "jobs", "ids": [second], "data": "repaired"}),
        ("lock.list", {"prefix": "hung"}), ("lock.top", {"stuck_ms": 60000}),
        ("cache.stats", {"cache": "shop"}),
        ("role.set", {"name": "r", "rules": ["jobset.retain a/"]}),
    ]


def write_reference(file, spec, since_e5ec8546=surface.write_reference):
    """Leaves out what b43979c4 has recorded."""
    since_e5ec8546(file, spec)
    gained.LAST = LAST
    gained.write_reference(file, spec, lambda *_: None)


answers.furnish, answers.calls, answers.requests = furnish, calls, list
surface.write_reference = write_reference
answers.COMMANDS = r"""
? jobset info parts import -o json
? jobset info parts open -o json
? lock list -o json
? cache stats --cache shop -o json
- lock run l -- sh -c '"$0" snapshot save - | cat > streamed' {tool}
- snapshot verify streamed
- lock run l -- sh -c 'mkfifo pipe; cat pipe > piped & "$0" snapshot save pipe && wait && test -p pipe' {tool}
- snapshot verify piped
- quota delete team/
- queue purge copy
"""

PARTS = {title: part for title, part in gained.PARTS.items() if title != "flags"}

if __name__ == "__main__":
    title, *words = [word for word in sys.argv[1:] if word != "--write"] or [""]
    if title not in PARTS or not words:
        sys.exit(__doc__)
    check.part(PARTS[title], *(os.path.abspath(shutil.which(word) or word) for word in words))
    if surface.IS_WRITING:
        added.trim_lists()
        for listing in RECORDED.glob("*.go"):
            listing.write_text(listing.read_text().replace("e5ec8546", "39b9cda1"))
    check.end()
