"""Remembers which inputs have passed clang-tidy, so that it reads only what has changed."""

import functools
import hashlib
import os
import pathlib
import subprocess

COMPILER = "clang-14"


@functools.cache
def _version(program: str) -> bytes:
    return subprocess.check_output([program, "--version"])


def stamp(root: pathlib.Path, command: list[str]) -> pathlib.Path | None:
    """The file that exists if this command has passed with the same source, headers and rules.
    None if there is no cache, or the headers cannot be listed."""
    if not (cache := os.environ.get("RUKUN_CACHE")):
        return None
    end = command.index("--")
    try:
        rule = subprocess.check_output([COMPILER, "-M", "-w", command[end - 1], *command[end + 1:]],
                                       cwd=root, text=True, stderr=subprocess.DEVNULL)
        digest = hashlib.sha256(repr((command, rule)).encode() + _version(command[0]))
        rules = [folder / ".clang-tidy" for folder in pathlib.Path(command[end - 1]).parents
                 if (root / folder / ".clang-tidy").exists()]
        for name in *rules, *rule.replace("\\\n", " ").split()[1:]:
            digest.update(hashlib.sha256((root / name).read_bytes()).digest())
    except (OSError, subprocess.CalledProcessError):
        return None
    return pathlib.Path(cache, "clang-tidy", digest.hexdigest())
