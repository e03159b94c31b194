"""The wheel installs into a clean virtual environment, and what it brings takes a lock."""

import os
import subprocess
import tarfile
import venv
import zipfile

import pytest
from harness.paths import BUILD, ROOT

CLEAN = {name: value for name, value in os.environ.items()
         if name not in ("PYTHONPATH", "LD_LIBRARY_PATH", "PYTHONHOME", "VIRTUAL_ENV")}


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=200, env=CLEAN,
                          **options)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """The interpreter of an environment that has the wheel and nothing else."""
    run("cmake", "--build", str(BUILD), "--target", "rukun_wheel")
    (wheel,) = (BUILD / "bindings/wheel").glob("rukun-*.whl")
    assert "cp311" in wheel.name and "linux" in wheel.name
    folder = tmp_path_factory.mktemp("wheel") / "environment"
    venv.create(folder, with_pip=True)
    run(str(folder / "bin/pip"), "install", "--no-index", "--disable-pip-version-check",
        str(wheel))
    return str(folder / "bin/python")


@pytest.mark.full
def test_imports_from_the_environment(python, tmp_path):
    path, version = run(python, "-c", "import rukun, rukun.aio; print(rukun.__file__); "
                                      "print(rukun.__version__)", cwd=tmp_path).split()
    assert "/environment/" in path
    assert version in (BUILD / "CMakeCache.txt").read_text()


def test_installed_package_is_whole(python, tmp_path):
    names = run(python, "-c", "import os, rukun; print(*sorted(os.listdir("
                              "os.path.dirname(rukun.__file__))))", cwd=tmp_path).split()
    source = BUILD / "bindings/python/rukun"
    layer = {path.name for path in source.iterdir() if path.suffix in (".py", ".typed")}
    assert layer <= set(names)


@pytest.mark.parametrize("command", ["rukun-outbox", "rukun-worker"])
def test_commands_are_installed(python, tmp_path, command):
    assert f"usage: {command}" in run(f"{os.path.dirname(python)}/{command}", "-h", cwd=tmp_path)


@pytest.mark.usefixtures("python")
def test_the_django_migration_is_included():
    (wheel,) = (BUILD / "bindings/wheel").glob("rukun-*.whl")
    assert "django_rukun/outbox/migrations/0001_initial.py" in zipfile.ZipFile(wheel).namelist()


def test_takes_a_lock(python, cluster, tmp_path):
    script = """if True:
        import sys, rukun
        with rukun.Client(sys.argv[1]) as client, client.lock("wheel", wait=5) as lock:
            print("held", lock.fence > 0)
    """
    assert run(python, "-c", script, cluster.nodes[0].rpc, cwd=tmp_path) == "held True\n"


@pytest.mark.slow
@pytest.mark.usefixtures("python")  # it builds the wheel to compare with
def test_source_package_builds(tmp_path):
    """It has all that the extension is made of, and no more."""
    run("/usr/bin/python3", "setup.py", "-q", "egg_info", "--egg-base", str(tmp_path), "sdist",
        "-d", str(tmp_path), cwd=ROOT)
    (source,) = tmp_path.glob("rukun-*.tar.gz")
    folders = {name.split("/")[1] for name in tarfile.open(source).getnames() if "/" in name}
    assert {"core", "clients", "bindings", "LICENSE"} <= folders
    assert not {"server", "tests", "docs", "build"} & folders
    run("/usr/bin/python3", "-m", "pip", "wheel", "-q", "--no-deps", "--no-index",
        "--no-build-isolation", "-w", str(tmp_path), str(source), cwd=tmp_path)
    (wheel,) = tmp_path.glob("rukun-*.whl")
    names = set(zipfile.ZipFile(wheel).namelist())
    (made,) = (BUILD / "bindings/wheel").glob("rukun-*.whl")
    assert names == set(zipfile.ZipFile(made).namelist())
    assert any(name.startswith("rukun/_rukun.") and name.endswith(".so") for name in names)
