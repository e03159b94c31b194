"""`./dev release` itself, and its checksums, tarball and chart."""

import os
import re
import runpy
import shutil
import subprocess

import pytest
from roots import DIST, JOBS, ROOT, artifact, documented, run

from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.slow

TARBALL = "rukun-*-linux-*.tar.gz"
INSTALL = documented("docs/operations/install.md", "tar -xzf")
CHART = ROOT / "docker/kubernetes/rukun"


def listed(dist):
    """The files whose checksums are right."""
    return sorted(re.findall(r"(.*): OK", run("sha256sum", "--check", "SHA256SUMS", cwd=dist)))


def test_every_artifact_has_a_checksum():
    assert listed(DIST) == sorted({path.name for path in DIST.iterdir()} - {"SHA256SUMS"})


@pytest.fixture
def clone(repository, tmp_path):
    run("git", "clone", "-q", repository, tmp_path)
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist/stale.deb").touch()
    return tmp_path


def release(clone, *kinds):
    return subprocess.run([clone / "dev", "release", *kinds], capture_output=True, text=True,
                          env=os.environ | {"RUKUN_SKIP_PACKAGES": "1"}, timeout=300)


def test_stale_and_untracked_files_are_left_out(clone):
    (clone / "docker/kubernetes/rukun/untracked.yaml").touch()
    done = release(clone, "chart")
    assert done.returncode == 0, done.stderr
    (chart,) = listed(clone / "dist")
    assert sorted(os.listdir(clone / "dist")) == ["SHA256SUMS", chart]
    members = run("tar", "-tzf", clone / "dist" / chart)
    assert "rukun/Chart.yaml" in members and "untracked" not in members


def test_an_unknown_kind_changes_nothing(clone):
    done = release(clone, "chart", "rpm")
    assert done.returncode == 1 and "unknown kind rpm; the kinds are: chart" in done.stderr
    assert os.listdir(clone / "dist") == ["stale.deb"]


def test_a_tag_of_another_version_changes_nothing(clone):
    run("git", "-C", clone, "tag", "v0.0.1")
    done = release(clone, "chart")
    assert done.returncode == 1 and "the commit is tagged v0.0.1" in done.stderr
    assert os.listdir(clone / "dist") == ["stale.deb"]


def test_a_failure_leaves_no_partial_release(clone):
    (clone / "bindings/lua/rukun-scm-1.rockspec").unlink()
    done = release(clone, "chart", "rock")
    assert done.returncode == 1 and "release: cannot build rock" in done.stderr
    assert "Traceback" not in done.stderr and not (clone / "dist").exists()


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    """The directory of the binaries, after the commands of install.md."""
    folder = tmp_path_factory.mktemp("tarball")
    for path in (artifact(TARBALL), artifact("SHA256SUMS")):
        shutil.copy(path, folder)
    found = run("bash", "-ec", INSTALL + "command -v rukund", cwd=folder).splitlines()[-1]
    (binaries,) = folder.glob("*/bin")
    assert found == str(binaries / "rukund")
    return binaries


@pytest.mark.parametrize("binary", ["rukund", "rukun"])
def test_the_binaries_need_only_glibc(unpacked, binary):
    dynamic = run("readelf", "--dynamic", unpacked / binary)
    needed = set(re.findall(r"\(NEEDED\).*\[(?!ld-linux)(.*)\]", dynamic))
    assert needed - {"libm.so.6"} == {"libc.so.6"}
    assert "RPATH" not in dynamic and "RUNPATH" not in dynamic
    versions = re.findall(r"GLIBC_2\.(\d+)", run("readelf", "--version-info", unpacked / binary))
    assert max(map(int, versions)) <= 34


def test_the_wheels_need_no_newer_glibc():
    names = [path.name for path in (ROOT / "dist").glob("*.whl")]
    assert len(names) >= 2
    for name in names:
        assert int(re.search(r"manylinux_2_(\d+)", name)[1]) <= 34, name


def test_the_tarball_has_the_notices_of_its_libraries(unpacked):
    assert (unpacked.parent / "LICENSE").read_text() == (ROOT / "LICENSE").read_text()
    for library in "event hiredis jansson jemalloc llhttp msgpack ssl xxhash".split():
        (notice,) = unpacked.parent.glob(f"licenses/*{library}*")
        assert "copyright" in notice.read_text().lower()


def test_the_tarball_runs_a_cluster(unpacked):
    with Cluster(start=False) as cluster:
        for node in cluster:
            node.program = unpacked / "rukund"
        cluster.start()
        environment = {"PATH": f"{unpacked}:/usr/bin:/bin",
                       "RUKUN_ENDPOINTS": cluster.wait_ready().nodes[0].rpc}
        assert run(JOBS / "job.sh", cwd=unpacked, env=environment).endswith("tool done\n")


def test_the_tarball_is_enough_in_a_bare_root(bare):
    root = bare.copy(bare.path.parent / "tarball")
    root.install("iproute2")
    for path in (artifact(TARBALL), artifact("SHA256SUMS"), JOBS / "job.sh"):
        shutil.copy(path, root.path / "root")
    said = root.run(f"""cd /root; ip link set lo up
        {INSTALL}
        ({documented("docs/operations/install.md", "useradd")})
        install -d -o rukun /var/lib/rukun
        runuser -u rukun -- $(sed -n 's/^ExecStart=//p' /etc/systemd/system/rukund.service) \\
            >log 2>&1 &
        ./job.sh""")
    assert said.endswith("tool done\n")


def test_the_chart_unpacks_to_its_sources(tmp_path):
    run("tar", "-xzf", artifact("rukun-chart-*.tgz"), "-C", tmp_path)
    assert run("diff", "-r", "-x", "__pycache__", tmp_path / "rukun", CHART) == ""


def test_helm_renders_the_chart(tmp_path):
    helm = shutil.which("helm") or \
        runpy.run_path(ROOT / "tests/deploy/kubernetes/tools.py")["find"]() / "helm"
    rendered = run(helm, "template", "demo", artifact("rukun-chart-*.tgz"),
                   "--set=settings.insecure=true", cwd=tmp_path)
    assert "kind: StatefulSet" in rendered
