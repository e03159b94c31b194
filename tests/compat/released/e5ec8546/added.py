"""Compares a build with what e5ec8546 added to the public interface.

    added.py flags RUKUND
    added.py abi LIBRUKUN.SO INCLUDE_FOLDER
    added.py python BINDINGS/PYTHON
    added.py api|tool|metrics RUKUND TOOL
    added.py go|typescript SOURCE_FOLDER       uses the nodes in RUKUN_ENDPOINTS

It runs ../2f6f8116/surface.py with the tables below. --write records the lists again, and is only
for the build of e5ec8546."""

import json
import os
import pathlib
import re
import shutil
import sys
import tempfile

from previous import EARLIER_LISTS, HERE, PREVIOUS
import surface
from common import RECORDED, done
from kit import wait_until
from surface import answers, check, names

# Facts that are not recorded, because they are no promise.
UNPINNED = re.compile("|".join([
    r"^(?!size rukun_connection ).*(" + surface.UNPINNED.pattern + ")",
    r"^base .* Base\w+$|^certs: ",  # Private bases, and the files of the kit itself.
    r"\.memory\[\]\.(?!bytes|prefix)",  # A size is absent while it is 0.
    r"\.(problem|stop_risk|placement\w*) |^rukun_topic_consumers",  # These depend on timing.
]))


# --- settings, C and Python

names.SETTINGS = [
    ("memory-bytes", "512Mi 2Gi 1Ti", ""),
    ("max-value-bytes", "512Ki", ""),
    ("disk-reserve-bytes", "64Mi", ""),
]
names.DEFAULTS = ()
names.MADE_BY_PROGRAMS |= {"CallInfo", "Connection"}


# --- HTTP, the CLI and metrics

def furnish(at, earlier=answers.furnish):
    """Adds dead letters with two reasons, and two jobs that have timed out."""
    for number, reason in enumerate(["SMTP timeout 10001", "SMTP timeout 10002", "bad address"]):
        done(at, "queue.publish", topic="letters", data=f"order {number}")
        done(at, "queue.nack", id=done(at, "queue.consume", topic="letters")["id"], dead=True,
             reason=reason)
    done(at, "queue.configure", topic="fatal", deliveries_max=2)
    done(at, "queue.publish", topic="fatal", messages=[{"data": 1}] * 2)
    done(at, "queue.consume", topic="fatal", max=2, visibility_ms=100)
    wait_until(lambda: done(at, "queue.info", topic="fatal")["ready"] == 2, 20, "two timeouts")
    return earlier(at)


def calls(first, second):
    return [
        ("lock.list", {}), ("lock.top", {}),
        ("queue.consume", {"topic": "fatal"}), ("queue.consume", {"topic": "fatal", "max": 2}),
        ("queue.return", {"id": first, "delay_ms": 3600000}),
        ("queue.job", {"id": first, "wait_ms": 1}),
        ("queue.delete", {"id": second, "dead": True}),
        ("queue.peek", {"topic": "letters", "dead": True, "search": "smtp"}),
        ("queue.discard_lost", {"topic": "letters"}),
        ("schedule.list", {}), ("quota.list", {}), ("cluster.info", {}),
    ]


def requests():
    yield "GET", "/cluster", None, {}
    yield "POST", "/cache/get", {"key": "k"}, {"Rukun-Cluster": "0" * 32}
    yield "POST", "/cache/get", {"key": "k"}, {"Rukun-Cluster": "nodes=3"}
    yield "GET", "/snapshot?confirm=true", None, {}
    yield "POST", "/snapshot-confirm", None, {}


def write_reference(file, spec, since_bb09a4f=surface.write_reference):
    """Leaves out what 2f6f8116 has recorded."""
    since_bb09a4f(file, spec)
    now, was = (json.loads(path.read_text()) for path in (file, EARLIER_LISTS[1] / file.name))
    lines = []
    for title, schema in now["schemas"].items():
        known = was["schemas"].get(title, {}).get("fields", {})
        schema["fields"] = {name: field for name, field in schema["fields"].items()
                            if field != known.get(name)}
        if schema["fields"]:
            lines.append(f"{json.dumps(title)}: {json.dumps(schema)}")
    paths = {path: methods for path, methods in now["paths"].items() if path not in was["paths"]}
    file.write_text(f'{{"paths": {json.dumps(paths)},\n"schemas": {{\n' + ",\n".join(lines) + "}}\n")


answers.furnish, answers.calls, answers.requests = furnish, calls, requests
surface.write_reference = write_reference
answers.COMMANDS = r"""
? lock list -o json
? queue snooze {first} --delay 1h -o json
- queue status {first} --wait 10ms
? queue cancel {first} -o json
? queue cancel {first} -o json
- queue status {first} --wait 20s
- queue ack {second}
? queue status {second} --wait 20s -o json
? queue failures letters -o json
? queue peek letters --dead --search 'ORDER 1' -o json
? queue redrive letters --search 'ORDER 1' --yes -o json
? queue purge letters --dead --reason 'SMTP timeout *' --yes -o json
- queue redrive letters
= queue run letters --wait 0 -- cat
- queue configure slow --deliveries-max 1 --size-max 1Mi
- queue publish slow 1
- queue run slow --limit 1 --wait 20s --snooze 10ms -- sh -c 'exit 75'
= queue run slow --limit 1 --wait 20s --timeout 3s -- sh -c 'cat; exec sleep 600'
? queue failures slow -o json
? queue discard-lost letters -o json
? schedule list -o json
? quota list -o json
- quota delete team/
- queue purge copy
? cluster can-stop n1 --wait 30s -o json
= lock run l -- env -u RUKUN_TOKEN RUKUN_TOKEN_FILE=own/admin-token {tool} cache get k --cache shop
"""


# --- Go and TypeScript

def with_own_programs(part):
    """Runs a part with this folder's programs, and the name listers of 2f6f8116."""
    def run(source):
        with tempfile.TemporaryDirectory() as folder:
            surface.HERE = pathlib.Path(folder)
            for file in HERE / "use.go", HERE / "use.ts", PREVIOUS / "record.go", PREVIOUS / "names.js":
                shutil.copy(file, folder)
            part(source)
    run.__name__ = part.__name__
    return run


def trim_lists():
    """After --write: keeps only the documented facts that the earlier lists lack."""
    def plain(line):
        """A key is known, whichever request of an earlier list returned it."""
        return re.sub(r"^\d+ (?=.*: (\.|type ))", "", line)
    for file in *RECORDED.glob("*.txt"), *RECORDED.glob("*.go"):
        known = {plain(line) for folder in EARLIER_LISTS if (folder / file.name).exists()
                 for line in (folder / file.name).read_text().splitlines()
                 if file.suffix == ".txt" or line.startswith("var ")}
        if file.name == "metrics-redis.txt":  # That engine has no backlog on disk.
            known.update(re.findall(r"rukun_(?:backlog|topic_disk|topic_memory)_.*", file.read_text()))
        text = "".join(line + "\n" for line in file.read_text().splitlines()
                       if plain(line) not in known and not UNPINNED.search(line))
        for line, package in re.findall(r'^(\t".*?(\w+)"\n)', text, re.M):  # Unused Go imports.
            text = text if f"{package}." in text else text.replace(line, "")
        file.write_text(text.replace("of the Go SDK at 2f6f8116", "that e5ec8546 added to the Go SDK"))


PARTS = {part.__name__: part for part in (
    names.flags, names.abi, names.python, answers.api, answers.tool, answers.metrics,
    with_own_programs(surface.go), with_own_programs(surface.typescript))}

if __name__ == "__main__":
    title, *words = [word for word in sys.argv[1:] if word != "--write"] or [""]
    if title not in PARTS or not words:
        sys.exit(__doc__)
    check.part(PARTS[title], *(os.path.abspath(shutil.which(word) or word) for word in words))
    if surface.IS_WRITING:
        trim_lists()
    check.end()
