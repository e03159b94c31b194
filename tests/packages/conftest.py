"""Each release of Debian: a bare root, one with the sources built in it, what that made."""

import pathlib
import shutil
import tempfile

import pytest

from procedures import blocks
from roots import ROOT, SUITES, Root, interpreters, place_sources, run


@pytest.fixture(scope="session", params=SUITES)
def bare(request):
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"rukun-{request.param}-"))
    try:
        yield Root.new(folder / "bare", request.param)
    finally:
        shutil.rmtree(folder)


@pytest.fixture(scope="session")
def checkout(bare):
    """A root with the sources in /source, and what the first command of the README said there."""
    root = bare.copy(bare.path.parent / "checkout")
    place_sources(root.path / "source")
    root.said = root.run("cd /source && ./dev up --ports auto && ./dev status && ./dev down",
                         own_network=False)
    return root


@pytest.fixture(scope="session")
def packages(checkout):
    """The folder of the Debian packages, made by the lines of docs/operations/install.md."""
    ((_, commands),) = blocks("install.md", "Build the Debian packages")
    checkout.run("cd /source; PATH=/usr/lib/ccache:$PATH\n" + commands, own_network=False)
    return checkout.path


@pytest.fixture(scope="session")
def installed(bare, packages):
    """A root that has the packages, and systemd, which is not at work there."""
    root = bare.copy(bare.path.parent / "installed")
    debs = [path for path in packages.glob("*.deb") if "dbgsym" not in path.name]
    assert len(debs) == 6
    for path in debs:
        shutil.copy(path, root.path / "tmp")
    root.install("/tmp/*.deb", "systemd", "iproute2", "curl", "lua5.4")
    return root


@pytest.fixture(scope="session")
def wheels():
    """By version of Python: an interpreter of this machine, and the SDK's wheel for it.

    The rukun-server wheel is in the same directory."""
    folder, pythons = pathlib.Path(tempfile.mkdtemp(prefix="rukun-wheels-")), interpreters()
    try:
        run(ROOT / "bindings/python/build-wheels", folder, *pythons.values())
        made = {}
        for version, python in pythons.items():
            (wheel,) = folder.glob(f"rukun-*-cp{version.replace('.', '')}-*manylinux*.whl")
            made[version] = python, wheel
        yield made
    finally:
        shutil.rmtree(folder)
