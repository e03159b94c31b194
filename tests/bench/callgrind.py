"""Runs servers under callgrind, and reads its counts."""

import collections
import dataclasses
import pathlib
import re
import struct
import subprocess

from harness.rukun_cluster import BUILD, wait_until

ALLOCATORS = ("malloc", "calloc", "realloc")
SOURCE = re.compile(r".*(?:^|/)(core/\w+|server/(?:host|rukund)/\w+|server/\w+)/[\w/]+\.\w+$")
NAME = re.compile(r"(\w+)=\((\d+)\) ?(.*)")
SLOW_CLOCK = BUILD / "tests" / "bench" / "libbench_slow_clock.so"
# Valgrind counts each byte of `rep stosb` and `rep movsb` as an instruction.
TUNABLES = ":".join(f"glibc.cpu.x86_rep_{name}_threshold={1 << 30}" for name in ("stosb", "movsb"))


@dataclasses.dataclass
class Counts:
    """The work of one node per request."""

    instructions: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    allocations: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    functions: collections.Counter = dataclasses.field(default_factory=collections.Counter)


def layer_of(source, library):
    if ".so" in library:
        return re.split(r"[.-]", pathlib.Path(library).name)[0]
    found = SOURCE.match(source)
    return found[1] if found else "system headers"


def records(path):
    """Yields (names, instructions, calls) for the cost lines of a callgrind file."""
    known, names, calls = {}, {}, 0
    for line in path.read_text().splitlines():
        if named := NAME.match(line):
            key, number, text = named.groups()
            kind = key[-2:] if key[-2:] in ("ob", "fn") else "fl"
            names["fl" if key in ("fi", "fe") else key] = known.setdefault((kind, number), text)
        elif line.startswith("calls="):
            calls = int(line[6:].split()[0]) or -1  # 0: it began before the measurement
        elif line and line[0] in "0123456789+-*":
            if calls >= 0:
                yield names, int((line.split() + ["0"])[1]), calls
            calls = 0


def read_counts(path, requests):
    counts, layers, callers = Counts(), {}, collections.Counter()
    for names, instructions, calls in records(path):
        function = names["fn"].split("'")[0]
        layer = layer_of(names["fl"], names["ob"])
        layers.setdefault(function, layer)
        if names["ob"].endswith(SLOW_CLOCK.name):
            continue
        if calls == 0:
            counts.instructions[layer] += instructions / requests
            counts.functions[function] += instructions / requests
        elif names["cfn"].split("'")[0] in ALLOCATORS and function not in ALLOCATORS:
            callers[names["cfn"]] += calls / requests
    for stack, calls in callers.items():
        outer = (layers.get(function, "core/base") for function in stack.split("'")[1:])
        counts.allocations[next((at for at in outer if at != "core/base"), "core/base")] += calls
    return counts


def slow_clocks(cluster, start_ns):
    """See slow_clock.c. The nodes have mapped the file, so it must not be truncated."""
    path = cluster.folder / "clock"
    path.touch()
    with path.open("r+b") as file:
        file.write(struct.pack("q", start_ns))
    return path


def command(output):
    """Arguments for `env`."""
    return [f"GLIBC_TUNABLES={TUNABLES}", "valgrind", "--tool=callgrind", "--instr-atstart=no",
            "--vgdb-poll=2000", f"--callgrind-out-file={output}"]


def start(cluster, program, directory):
    clock = slow_clocks(cluster, 2**63 - 1)
    for node in cluster:
        node.program = program
        node.prefix = ["env", f"LD_PRELOAD={SLOW_CLOCK}", f"RUKUN_SLOW_CLOCK_FILE={clock}",
                       *command(directory / node.name),
                       "--toggle-collect=rk_http_serve", "--collect-atstart=yes",  # our own polls
                       *(f"--separate-callers8={name}" for name in ALLOCATORS)]
    cluster.start()
    cluster.wait_ready(timeout=120)

    def leaders():
        return {group["leader"] for group in cluster["n1"].map()["groups"]}

    wait_until(lambda: len(found := leaders()) == 1 and all(found), 120, "one leader for all")


def tell(process, wake, *words):
    with subprocess.Popen(["vgdb", f"--pid={process.pid}", "--max-invoke-ms=0", *words],
                          stderr=subprocess.DEVNULL) as vgdb:
        # Valgrind looks for commands only while the server runs.
        wait_until(lambda: vgdb.poll() is not None or not wake(), 60, "vgdb")
    if vgdb.returncode != 0:
        raise SystemExit(f"vgdb {words[0]} failed for process {process.pid}")


def control(nodes, *words):
    for node in nodes:
        tell(node.process, lambda node=node: node.get("/livez"), *words)
