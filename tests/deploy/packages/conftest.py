"""Each release of Debian: a bare root, one with the sources built in it, and its packages.

The artifacts come from dist/, so run `./dev release` first. `deploy/packages` does."""

import functools
import os
import pathlib
import platform
import shutil
import tempfile
from collections.abc import Callable, Iterator

import pytest

from procedures import blocks
from roots import DIST, SUITES, Root, artifact, interpreters, place_sources, run

from harness.rukun_cluster import Cluster, Node

FRAMEWORKS = ["celery", "django", "django-tasks", "flask", "flask-caching", "flask-limiter",
              "flask-session", "opentelemetry-api"]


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
def packages(bare, request):
    """The directory of the Debian packages.

    Those in dist/ fit only this machine's release. The lines of install.md build the others."""
    if bare.suite == platform.freedesktop_os_release().get("VERSION_CODENAME"):
        return artifact("rukun-server_*.deb").parent
    checkout = request.getfixturevalue("checkout")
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
    """By version of Python: an interpreter of this machine, and the SDK's wheel for it."""
    patterns = {version: f"rukun-*-cp{version.replace('.', '')}-*manylinux*.whl"
                for version in interpreters()}
    if "RUKUN_PYTHONS" in os.environ:
        patterns = {version: name for version, name in patterns.items() if any(DIST.glob(name))}
    assert patterns, "dist/ has no wheel; run ./dev release"
    return {version: (interpreters()[version], artifact(name))
            for version, name in patterns.items()}


@pytest.fixture(scope="session")
def repository(tmp_path_factory):
    """A git repository of the sources."""
    folder = tmp_path_factory.mktemp("repository")
    place_sources(folder)
    git = ["git", "-C", folder, "-c", "user.name=a", "-c", "user.email=a@example.org"]
    for words in (["init", "-q"], ["add", "."], ["commit", "-q", "-m", "all"]):
        run(*git, *words)
    return folder


@pytest.fixture(scope="session")
def frameworks(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], pathlib.Path]:
    """A function that returns a directory with the adapters' frameworks for a version of Python."""
    @functools.cache
    def install(version: str) -> pathlib.Path:
        if version not in interpreters():
            pytest.skip(f"this machine has no Python {version} to install the frameworks for")
        directory = tmp_path_factory.mktemp("frameworks")
        run(interpreters()[version], "-m", "pip", "-q", "install", "--no-compile", "--target",
            directory, *FRAMEWORKS)
        return directory

    return install


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with Cluster() as cluster:
        yield cluster.wait_ready().nodes[0]


@pytest.fixture(scope="module")
def nodes(node: Node) -> str:
    return node.rpc
