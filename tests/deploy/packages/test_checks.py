"""What the usual tools say of the packages: twine, auditwheel, mypy for a user, abidiff."""

import shutil
import subprocess

import pytest
from compat.released.releases import RELEASES
from roots import ROOT, run


pytestmark = pytest.mark.slow

# As a user would write it; the last line is wrong, so that a package without types fails.
PROGRAM = """
from __future__ import annotations

import rukun
import rukun.aio


@rukun.Client(connect=False).cache().memoize(ttl=60, name="double")
def double(number: int) -> int:
    return 2 * number


def work(client: rukun.Client) -> int:
    with client.lock("orders/42", wait=5) as lock:
        fence: int = lock.fence
    for job in client.queue("mail").consume(wait=1):
        with job:
            print(job.attempt, job.headers.get("trace"))
    return fence + double(21)


async def wait(client: rukun.aio.Client) -> None:
    async with client.lock("orders/42"):
        await client.queue("mail").publish({"to": "ada"})


work("no client")
"""


@pytest.fixture(scope="module")
def programs(wheels, tmp_path_factory):
    """An environment with a wheel and the tools."""
    folder = tmp_path_factory.mktemp("environment")
    python, wheel = list(wheels.values())[-1]
    run(python, "-m", "venv", folder)
    run(folder / "bin/pip", "-q", "install", "auditwheel", "mypy", "twine", wheel)
    return folder / "bin"


def test_twine(wheels, programs):
    run(programs / "twine", "check", "--strict", *(wheel for _, wheel in wheels.values()))


def test_auditwheel(wheels, programs):
    for _, wheel in wheels.values():
        said = " ".join(run(programs / "auditwheel", "show", wheel).split())
        assert 'consistent with the following platform tag: "manylinux_' in said, said


def test_a_typed_program(programs, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    said = run(programs / "mypy", "--strict", "program.py", cwd=tmp_path, check=False)
    assert "Found 1 error" in said and 'Argument 1 to "work"' in said, said


def library(source, build):
    run("cmake", "-S", source, "-B", build, "-G", "Ninja", "-DRK_TESTS=OFF", "-DRK_BINDINGS=OFF",
        "-DRK_WERROR=OFF", "-DCMAKE_BUILD_TYPE=RelWithDebInfo")
    run("cmake", "--build", build, "--target", "rukun_shared")
    return next(path for path in (build / "clients/c").glob("librukun.so*")
                if not path.is_symlink())


@pytest.mark.skipif(shutil.which("abidiff") is None, reason="abigail-tools is not installed")
def test_abidiff(tmp_path):
    """Structs of options may grow at their ends, which struct_size is for; nothing else changes."""
    release, unlisted = RELEASES[-1], tmp_path / "unlisted"
    # The headers define these functions inline, so no program needs their symbols.
    unlisted.write_text("[suppress_function]\nchange_kind = deleted-function\nname_regexp = "
                        "^rukun_(error|options|(lock|publish|consume|put)_opts)_init$\n")
    if subprocess.run(["git", "cat-file", "-e", f"{release}^{{commit}}"], cwd=ROOT).returncode:
        pytest.skip(f"the history does not reach back to {release}")
    old = tmp_path / "old"
    old.mkdir()
    archive = subprocess.run(["git", "archive", release], cwd=ROOT, capture_output=True,
                             check=True)
    subprocess.run(["tar", "-x", "-C", old], input=archive.stdout, check=True)
    done = subprocess.run(
        ["abidiff", "--suppressions", unlisted, "--headers-dir1", old / "clients/c/include",
         "--headers-dir2", ROOT / "clients/c/include",
         library(old, tmp_path / "old-build"), library(ROOT, tmp_path / "new-build")],
        capture_output=True, text=True)
    print(done.stdout)
    # 1: an error, 2: wrong use, 4: some change, 8: a change that breaks programs.
    assert done.returncode & ~4 == 0, done.stdout[-3000:] + done.stderr
