"""The table of releases, and the format versions that each one has."""

import pathlib
import subprocess
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[3]
#: The constants of docs/internals/formats.md, and others that are named like them.
FORMAT_CONSTANT = r"\b[A-Z_]*(VERSION|FORMAT[A-Z_]*|PROTOCOL) = [0-9]+"


class Versions(NamedTuple):
    version: str
    machine_version: int
    redis_format: int


def read_table() -> dict[str, Versions]:
    lines = pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines()
    return {commit: Versions(version, int(machine), int(redis)) for commit, version, machine, redis
            in (line.split() for line in lines if not line.startswith("#"))}


TABLE = read_table()
RELEASES = tuple(TABLE)  # oldest first


def format_versions(*commit: str) -> set[str]:
    """Lines such as "RK_WAL_VERSION = 1", of a commit or else of the working tree."""
    return set(subprocess.check_output(
        ["git", "grep", "-hoE", FORMAT_CONSTANT, *commit, "--", "core", "server"], cwd=ROOT,
        text=True).splitlines())


def newest_redis_format() -> int:
    return max(int(line.split()[-1]) for line in format_versions()
               if line.startswith("RK_STORE_FORMAT"))


def has_released_versions() -> bool:
    """Whether the working tree writes the state machine version and Redis format of the last release."""
    _, machine_version, redis_format = TABLE[RELEASES[-1]]
    return (f"RK_MACHINE_VERSION = {machine_version}" in format_versions()
            and newest_redis_format() == redis_format)
