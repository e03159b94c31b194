"""Each artifact, as installed, loads all its modules and runs the first example of its guide.

test_rock.py checks the rock, which takes a compilation to install."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from roots import DIST, Root, artifact, documented, interpreters, run

from deploy.packages import contents
from deploy.packages.installation import Installation
from harness.rukun_cluster import Cluster, Node

pytestmark = pytest.mark.slow

#: Each script in a root has its own network, and so starts its own node.
START_NODE = """ip link set lo up
rukund --data "$(mktemp -d)" >/tmp/rukund.log 2>&1 &
timeout 60 sh -c 'until curl -fs 127.0.0.1:7400/readyz; do sleep 0.1; done' >/dev/null ||
    { cat /tmp/rukund.log >&2; exit 1; }
"""
DIST_PACKAGES = "/usr/lib/python3/dist-packages"
Frameworks = Callable[[str], Path]


def in_root(root: Root, setup: str = "") -> Installation:
    return Installation(lambda script: root.run(setup + START_NODE + script),
                        rpc="127.0.0.1:7500", http="127.0.0.1:7400")


def check_server(binaries: Path, directory: Path) -> None:
    """The server runs a node, and the CLI beside it runs its guide."""
    with Cluster(size=1, start=False) as cluster:
        cluster.nodes[0].program = binaries / "rukund"
        cluster.start()
        node = cluster.wait_ready().nodes[0]
        Installation.local(node, directory, PATH=f"{binaries}:/usr/bin:/bin").check_cli(binaries)


@pytest.fixture(scope="module")
def debian(installed: Root) -> Root:
    """A copy of the root with the packages, so that nginx does not start on the test machines."""
    root = installed.copy(installed.path.parent / "guides")
    root.install("gcc", "libc6-dev", "pkg-config", "nginx-light", "libnginx-mod-http-lua")
    return root


def test_debian_server_and_cli(debian: Root) -> None:
    in_root(debian).check_cli("/usr/bin")


def test_debian_c(debian: Root) -> None:
    for flags in ("-lrukun", "$(pkg-config --cflags --libs rukun)"):
        in_root(debian).check_c("/usr/include", flags)


def test_debian_lua(debian: Root) -> None:
    in_root(debian).check_lua("lua5.4", "/usr")


def test_debian_openresty(debian: Root) -> None:
    """This root lacks lua-cjson, which the package only recommends."""
    share = "usr/share/lua/5.1"
    shipped = [f"rukun/{name}" for name in os.listdir(debian.path / share / "rukun")]
    in_root(debian).check_openresty(f"/{share}", also=contents.module_names(shipped, ".lua"))


def test_debian_python(debian: Root) -> None:
    in_root(debian).check_python("python3", DIST_PACKAGES)


def test_debian_adapters(debian: Root, frameworks: Frameworks) -> None:
    version = debian.run("python3 -c 'import sys; print(*sys.version_info[:2], sep=\".\")'").strip()
    shutil.copytree(frameworks(version), debian.path / "opt/frameworks")
    in_root(debian).check_adapters("PYTHONPATH=/opt/frameworks python3", DIST_PACKAGES)


def test_the_tarball(bare: Root) -> None:
    root = bare.copy(bare.path.parent / "tarball-guide")
    root.install("iproute2", "curl")
    tarball = artifact("rukun-*-linux-*.tar.gz")
    for path in (tarball, artifact("SHA256SUMS")):
        shutil.copy(path, root.path / "root")
    install = documented("docs/operations/install.md", "tar -xzf")
    in_root(root, f"cd /root\n{{ {install} }} >&2\n").check_cli(
        f"/root/{tarball.name.removesuffix('.tar.gz')}/bin")


def install_wheels(python: str | Path, directory: Path) -> tuple[Path, Path]:
    """Follows the guide in a new virtual environment. Returns its python and its site-packages."""
    run(python, "-m", "venv", directory / "venv")
    (directory / "dist").symlink_to(DIST)
    install = documented("docs/operations/install.md", "--find-links dist")
    run("bash", "-ec", f". venv/bin/activate\n{install}", cwd=directory)
    (packages,) = directory.glob("venv/lib/*/site-packages")
    return directory / "venv/bin/python", packages


@pytest.mark.parametrize("version", interpreters())
def test_the_wheels(version: str, wheels: dict[str, tuple[str, Path]], frameworks: Frameworks,
                    node: Node, tmp_path: Path) -> None:
    if version not in wheels:
        pytest.skip(f"RUKUN_PYTHONS leaves out Python {version}")
    python, packages = install_wheels(wheels[version][0], tmp_path)
    installation = Installation.local(node, tmp_path)
    installation.check_python(python, packages)
    installation.load_python(python, packages,
                             contents.project_files("bindings/python/rukun-server"))
    check_server(python.parent, tmp_path)
    # These are the oldest and the newest Python for which the frameworks are pinned.
    if version in ("3.11", "3.13"):
        Installation.local(node, tmp_path, PYTHONPATH=frameworks(version)).check_adapters(
            python, packages)


def test_the_adapters_installed_alone(repository: Path, frameworks: Frameworks, node: Node,
                                      tmp_path: Path) -> None:
    """They replace the SDK wheel's copies, which the test deletes first."""
    python, packages = install_wheels("/usr/bin/python3", tmp_path)
    for name in contents.python_files() - contents.sdk_files():
        (packages / name).unlink()
    run("git", "clone", "-q", repository, tmp_path / "source")
    run(python, "-m", "pip", "-q", "install", "--no-deps",
        *(tmp_path / "source" / adapter for adapter in contents.adapters()))
    version = packages.parent.name.removeprefix("python")
    Installation.local(node, tmp_path, PYTHONPATH=frameworks(version)).check_adapters(
        python, packages)


def test_the_npm_tarball(node: Node, tmp_path: Path) -> None:
    (tmp_path / "package.json").write_text("{}")
    run("npm", "install", "--offline", "--no-audit", "--no-update-notifier",
        artifact("rukun-[0-9]*.tgz"), cwd=tmp_path)
    Installation.local(node, tmp_path, PATH=os.environ["PATH"]).check_typescript(tmp_path)
