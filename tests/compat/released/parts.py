"""Runs the parts of a check concurrently, and prints one line for each."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Sequence

import breaks
from builds import CPUS
from kit import SLOW, Cluster

PASSED = re.compile(r"[1-9]\d* .*, 0 (broken|lost)|[1-9]\d* passed in .*")


@dataclasses.dataclass
class Part:
    """A program that passes if it exits with 0, and its last line counts at least one check."""

    title: str
    command: Sequence[str | pathlib.Path]
    environment: dict[str, str]
    #: If set, three nodes of this binary run at RUKUN_ENDPOINTS and RUKUN_HTTP.
    rukund: pathlib.Path | None = None
    seconds_max: int = 900
    #: The texts in breaks.txt for this part.
    breaks: Sequence[str] = ()

    def is_named(self, name: str) -> bool:
        return f"{self.title}/".startswith(f"{name}/")


class Runner:
    def __init__(self) -> None:
        self.groups: set[int] = set()
        self.is_stopping = False

    def execute(self, part: Part, addresses: dict[str, str]) -> tuple[bool, list[str]]:
        """Runs the command in a temporary directory, and ends what it leaves running."""
        with tempfile.TemporaryDirectory() as folder, \
                tempfile.TemporaryFile("w+", errors="replace") as output:
            # A shell starts background commands with SIGINT ignored, and some tests send it.
            process = subprocess.Popen(
                ["env", "--default-signal=INT,QUIT", *part.command], cwd=folder,
                env=part.environment | addresses, stdin=subprocess.DEVNULL, stdout=output,
                stderr=output, start_new_session=True)
            self.groups.add(process.pid)
            try:
                process.wait(0 if self.is_stopping else part.seconds_max * SLOW)
            except subprocess.TimeoutExpired:
                print(f"\ntimed out after {part.seconds_max * SLOW:.0f} s", file=output)
            self.kill(process.pid)
            output.seek(0)
            lines = output.read().splitlines() or ["no output"]
            code = process.wait()
        if part.breaks:
            code, lines = breaks.apply(part.breaks, code, lines)
        return code == 0 and bool(PASSED.fullmatch(lines[-1])), lines

    def kill(self, group: int) -> None:
        self.groups.discard(group)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(group, signal.SIGKILL)

    def run(self, part: Part) -> bool:
        began = time.monotonic()
        lines: list[str] = []
        try:
            if part.rukund is None:
                has_passed, lines = self.execute(part, {})
            else:
                with Cluster(part.rukund) as cluster:
                    # A ready node rejects newer operations until its groups have raised their version.
                    cluster.start().wait_settled()
                    has_passed, lines = self.execute(
                        part, {"RUKUN_ENDPOINTS": cluster.rpc, "RUKUN_HTTP": cluster.http})
        except (RuntimeError, TimeoutError) as error:
            has_passed = False
            lines += [*(f"BROKEN {line}" for line in str(error).splitlines()), "a node failed"]
        details = [line for line in lines if line.startswith("SKIPPED")]
        if not has_passed:
            details += [line for line in lines if line.startswith("BROKEN")][:80] or lines[-25:]
        print(f"{part.title:<40} {lines[-1]:<32} {time.monotonic() - began:5.1f} s"
              f"{'' if has_passed else '  BROKEN'}\n"
              + "".join(f"    {line[:700]}\n" for line in details), end="", flush=True)
        return has_passed


def argument_parser(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("build", help="a CMake build directory, such as build/release")
    parser.add_argument("names", nargs="*", default=[], metavar="part",
                        help="the name of a part, or its beginning up to a slash; default: all")
    parser.add_argument("--jobs", type=int, default=min(2 * CPUS, 8),
                        help="how many parts run at once")
    return parser


def run_parts(offered: Iterable[Part], names: Sequence[str], jobs: int) -> int:
    """Returns the exit code."""
    parts = [part for part in offered if not names or any(map(part.is_named, names))]
    unknown = [name for name in names if not any(part.is_named(name) for part in parts)]
    if unknown or not parts:
        sys.exit(f"no such part: {' '.join(unknown)}")
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    runner = Runner()
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        try:
            verdicts = list(pool.map(runner.run, parts))
        finally:
            runner.is_stopping = True
            for group in list(runner.groups):
                runner.kill(group)
    failed = [part.title for part, has_passed in zip(parts, verdicts) if not has_passed]
    print(f"{len(failed)} failed: {' '.join(failed)}" if failed else f"{len(parts)} passed")
    return 1 if failed else 0
