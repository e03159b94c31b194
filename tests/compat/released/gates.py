"""Finds code that was added behind a version that is already released.

A gate is a name that switches behavior by state machine version or Redis format, such as
RK_EDITS_VERSION. A new use of a released gate changes that version in place: a released node and a
new one would then agree on the version, but behave differently. A change without any gate is not
found here. README.md lists the checks that detect those."""

import collections
import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[3]
PATHS = "core", "server"
DEFINITION = r"\bRK_(\w+_VERSION|STORE_FORMAT_\w+) = [0-9]+"


def grep(pattern: str, commit: str | None, *paths: str) -> list[str]:
    """The matches in a commit, or in the working tree."""
    return subprocess.run(["git", "grep", "-hoE", pattern, *([commit] if commit else []), "--", *paths],
                          cwd=ROOT, text=True, stdout=subprocess.PIPE).stdout.splitlines()


def gates(commit: str | None) -> dict[str, int]:
    lines = grep(DEFINITION, commit, "core/state/machine.h", "server/redis/queues/store.h")
    return {name: int(number) for name, _, number in map(str.split, lines)
            if name not in ("RK_MACHINE_VERSION", "RK_STORE_FORMAT_SERVED")}  # limits, not gates


def aliases(gate: str) -> list[str]:
    """The Lua scripts know RK_STORE_FORMAT_X as RK_FEATURE_X and has_x."""
    found = re.fullmatch(r"RK_STORE_FORMAT_(\w+)", gate)
    return [gate, f"RK_FEATURE_{found[1]}", f"has_{found[1].lower()}"] if found else [gate]


def added_uses(release: str, machine_version: int, redis_format: int,
               commit: str | None = None) -> dict[str, int]:
    """By how much the uses of the gates of these two versions have grown since `release`."""
    names = [alias for gate, number in gates(commit).items()
             if number == (redis_format if "STORE_FORMAT" in gate else machine_version)
             for alias in aliases(gate)]
    pattern = rf"\b({'|'.join(names)})\b"
    return dict(collections.Counter(grep(pattern, commit, *PATHS))
                - collections.Counter(grep(pattern, release, *PATHS)))
