#!/usr/bin/python3
"""Finds the license notices of the Debian packages whose code an artifact contains.

    notices.py UNPACKED_WHEEL BUILD TARGET...

As a program, it copies them and Rukun's license into a wheel that was built from those targets."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def static_inputs(build: Path, targets: Iterable[str]) -> set[str]:
    """The system's archives and sources that are linked into the targets."""
    words = subprocess.check_output(["ninja", "-C", build, "-t", "commands", *targets], text=True)
    linked = re.compile(r"/usr/(lib/.*\.a|share/llhttp/.*\.c)")
    # core/base/hash.c compiles all of xxhash from its header.
    return {"/usr/include/xxhash.h", *filter(linked.fullmatch, words.split())}


def license_notices(files: Iterable[str]) -> dict[str, Path]:
    """The copyright file of each package that has one of the files, and the licenses they cite."""
    notices = {}
    owners = subprocess.check_output(["dpkg-query", "--search", *files], text=True)
    for owner in owners.splitlines():
        package = owner.split(":")[0]
        notice = notices[package] = Path("/usr/share/doc", package, "copyright")
        for cited in re.findall(r"/usr/share/common-licenses/[\w.-]*\w", notice.read_text()):
            if Path(cited).exists():
                notices[f"common-licenses/{Path(cited).name}"] = Path(cited)
    return notices


def add_to_wheel(wheel: Path, build: Path, targets: list[str]) -> None:
    # auditwheel adds a hash to the name of each shared library that it bundles.
    bundled = {"*/" + re.sub(r"-[0-9a-f]{8}(?=\.)", "", library.name)
               for library in wheel.glob("*.libs/*")}
    notices = license_notices(bundled | static_inputs(build, targets))
    (metadata,) = wheel.glob("*.dist-info")
    for name, source in {"LICENSE": ROOT / "LICENSE", **notices}.items():
        copy = metadata / "licenses" / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, copy)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    add_to_wheel(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:])
