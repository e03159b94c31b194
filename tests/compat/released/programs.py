"""The programs that were written against each release, as parts."""

import pathlib
from collections.abc import Iterator

from builds import PYTHON, Build
from kit import HERE
from parts import Part
from releases import RELEASES

Command = list[str | pathlib.Path]


def python(script: str, *arguments: str | pathlib.Path) -> Command:
    """With -P, api/http.py does not hide the standard library's module."""
    return [PYTHON, "-P", HERE / script, *arguments]


def c_program(source: str, *flags: str) -> Command:
    return ["sh", "-c", '"$@" && exec ./use', "sh", "cc", "-Wall", "-pthread",
            "-Werror=incompatible-pointer-types", "-Werror=implicit-function-declaration", *flags,
            HERE / source, "-o", "use", "-lrukun"]


def part(title: str, command: Command, sdks: Build, nodes: Build | None = None) -> Part:
    """A command that can import the kit and the SDKs, with a cluster if `nodes` is given."""
    paths = [HERE, *(HERE / release for release in RELEASES[1:]), sdks.environment["PYTHONPATH"]]
    return Part(title, command, sdks.environment | {"PYTHONPATH": ":".join(map(str, paths))},
                nodes and nodes.rukund)


def of_3c74fb4(sdks: Build, nodes: Build) -> Iterator[Part]:
    # The CLI leaves backups to a rukund, which must know the nodes' format.
    path = f"{nodes.rukund.parent}:{sdks.environment['PATH']}"
    yield part("tool", ["env", f"PATH={path}", HERE / "api/use.sh"], sdks, nodes)
    yield part("python", python("api/use.py"), sdks, nodes)
    yield part("lua", ["lua5.4", HERE / "api/use.lua"], sdks, nodes)
    yield part("c", c_program("api/use.c", "-DRUKUN_HEADER=<rukun.h>"), sdks, nodes)


def of_bb09a4f(sdks: Build, nodes: Build) -> Iterator[Part]:
    yield part("bb09a4f/features",
               python("bb09a4f/features.py", nodes.rukund, nodes.tool, sdks.bindings), sdks)
    yield part("bb09a4f/lua", ["lua5.4", HERE / "bb09a4f/use.lua"], sdks, nodes)
    yield part("bb09a4f/c", c_program("bb09a4f/use.c"), sdks, nodes)


def of_2f6f8116(sdks: Build, nodes: Build) -> Iterator[Part]:
    for name in "typescript", "go":
        yield part(f"2f6f8116/{name}", python("2f6f8116/surface.py", name, sdks.source), sdks, nodes)
    yield part("2f6f8116/lua", ["lua5.4", HERE / "2f6f8116/use.lua"], sdks, nodes)


def of_e5ec8546(sdks: Build, nodes: Build) -> Iterator[Part]:
    for name in "typescript", "go":
        yield part(f"e5ec8546/{name}", python("e5ec8546/added.py", name, sdks.source), sdks, nodes)
    yield part("e5ec8546/jobs", python("e5ec8546/jobs.py", nodes.rukund), sdks)
    yield part("e5ec8546/lua", ["lua5.4", HERE / "e5ec8546/use.lua"], sdks, nodes)


def of_b43979c4(sdks: Build, nodes: Build) -> Iterator[Part]:
    for name in "typescript", "go":
        yield part(f"b43979c4/{name}", python("b43979c4/gained.py", name, sdks.source), sdks, nodes)
    yield part("b43979c4/sets", python("b43979c4/sets.py", nodes.rukund), sdks)
    yield part("b43979c4/lua", ["lua5.4", HERE / "b43979c4/use.lua"], sdks, nodes)
    yield part("b43979c4/c", c_program("b43979c4/use.c"), sdks, nodes)


def of_39b9cda1(sdks: Build, nodes: Build) -> Iterator[Part]:
    for name in "typescript", "go":
        yield part(f"39b9cda1/{name}", python("39b9cda1/extended.py", name, sdks.source), sdks, nodes)
    yield part("39b9cda1/workflows", python("39b9cda1/workflows.py", nodes.rukund), sdks)
    yield part("39b9cda1/resty", python("39b9cda1/resty.py", nodes.rukund, sdks.source), sdks)
    yield part("39b9cda1/lua", ["lua5.4", HERE / "39b9cda1/use.lua"], sdks, nodes)
    yield part("39b9cda1/c", c_program("39b9cda1/use.c"), sdks, nodes)


PROGRAMS = {release: globals()[f"of_{release}"] for release in RELEASES}
