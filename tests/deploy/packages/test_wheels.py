"""What pip installs: wheels for each Python, and the sources."""

import re
import shutil
import subprocess
import zipfile

import pytest
from roots import DIST, JOBS, ROOT, artifact, documented, examples, run

pytestmark = pytest.mark.slow

SUBINTERPRETERS = ROOT / "tests/sdk/bindings/subinterpreters.py"
# The root has no `ip`. This is SIOCSIFFLAGS with IFF_UP, in the root's own network namespace.
LOOPBACK_UP = """import fcntl, socket, struct
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))
"""
ADAPTERS = """if True:
    import celery, django
    from django.conf import settings
    settings.configure(CACHES={"default": {"BACKEND": "django_rukun.RukunCache"}})
    from django.core.cache import cache
    app = celery.Celery(broker="rukun://", backend="rukun://")
    cache.set("installed", "cached")
    app.backend.mark_as_done("installed", "stored")
    app.send_task("installed")
    print(cache.get("installed"), app.AsyncResult("installed").get(timeout=30))
"""


def test_each_interpreter(wheels, nodes, tmp_path):
    """Those from 3.9 on that this machine has."""
    install = documented("docs/operations/install.md", "--find-links dist")
    (tmp_path / "dist").symlink_to(DIST)
    for version, (python, _) in wheels.items():
        folder = tmp_path / version
        run(python, "-m", "venv", folder)
        run("bash", "-ec", f". {folder}/bin/activate\n{install}", cwd=tmp_path)
        done = subprocess.run([folder / "bin/python", JOBS / "job.py"], cwd=tmp_path, text=True,
                              capture_output=True, env={"RUKUN_ENDPOINTS": nodes}, timeout=60)
        assert (done.stdout, done.returncode) == ("python done\n", 0), version + done.stderr
        for scenario in ("restarts", "exceptions", "threads", "shutdown", "lingering", "isolated"):
            run(folder / "bin/python", SUBINTERPRETERS, scenario, env={"RUKUN_ENDPOINTS": nodes})


def test_the_wheels_have_the_notices_of_their_libraries(wheels):
    common = "event jansson llhttp msgpack ssl xxhash".split()
    expected = {wheel: common for _, wheel in wheels.values()}
    expected[artifact("rukun_server-*.whl")] = [*common, "hiredis", "jemalloc"]
    for path, libraries in expected.items():
        with zipfile.ZipFile(path) as wheel:
            notices = {name.partition(".dist-info/licenses/")[2]: wheel.read(name)
                       for name in wheel.namelist() if ".dist-info/licenses/" in name}
        assert notices["LICENSE"] == (ROOT / "LICENSE").read_bytes()
        for library in libraries:
            (notice,) = [text for name, text in notices.items() if library in name]
            assert b"copyright" in notice.lower()


def test_python_and_the_wheels_are_enough(bare, wheels):
    """A root with only Python and no network runs a node, the CLI and the docs' examples."""
    root = bare.copy(bare.path.parent / "wheel")
    root.install("python3", "python3-venv")
    version = root.run("python3 -c 'import sys; print(\"%d.%d\" % sys.version_info[:2])'").strip()
    if version not in wheels:
        pytest.skip(f"no Python {version} here makes a wheel")
    python, sdk = wheels[version]
    home = root.path / "root"
    server = artifact("rukun_server-*-py3-none-manylinux*.whl")
    for path in (sdk, server, JOBS / "job.py"):
        shutil.copy(path, home)
    run(python, "-m", "pip", "-q", "download", "-d", home / "index", "pytest")
    (home / "readme.py").write_text(examples("README.md", "python")[0])
    conftest, tests = examples("docs/recipes/testing.md", "python")[:2]
    (home / "conftest.py").write_text(conftest)
    (home / "test_orders.py").write_text(tests)
    (home / "loopback.py").write_text(LOOPBACK_UP)
    said = root.run("""cd /root; python3 loopback.py
        python3 -m venv /v
        /v/bin/pip -q install --no-index *.whl
        /v/bin/python -c 'import rukun.testing; rukun.testing.Node().close()'
        /v/bin/pip -q install --no-index --find-links index pytest
        /v/bin/pytest -q test_orders.py
        /v/bin/rukund --data data >log 2>&1 &
        /v/bin/python readme.py
        /v/bin/python job.py
        /v/bin/rukun snapshot save backup
        /v/bin/rukun snapshot verify backup
        . /v/bin/activate
        rukun lock run nightly -- echo locked
        kill $!; wait $!""")
    for line in ("3 passed", "mail to ada", "python done", "locked"):
        assert line in said


def test_the_address_of_a_repository(repository, nodes, tmp_path, monkeypatch):
    """As people install what has no package, with the build tools that pip fetches."""
    monkeypatch.setenv("CMAKE_ARGS", "-DCMAKE_BUILD_TYPE=Debug")  # compiles much faster
    run("/usr/bin/python3", "-m", "venv", tmp_path / "v")
    log = run(tmp_path / "v/bin/pip", "install", "-vv",
              f"rukun[celery,django] @ git+file://localhost{repository}")
    assert "versions of celery" in log and not re.search(r"versions of \S*rukun", log)
    options = {"cwd": tmp_path, "env": {"RUKUN_ENDPOINTS": nodes}}
    assert run(tmp_path / "v/bin/python", JOBS / "job.py", **options) == "python done\n"
    script = ADAPTERS.replace("rukun://", f"rukun://{nodes}")
    assert run(tmp_path / "v/bin/python", "-c", script, **options) == "cached stored\n"

    run(tmp_path / "v/bin/pip", "install",
        f"git+file://localhost{repository}#subdirectory=bindings/python/rukun-server")
    assert run(tmp_path / "v/bin/rukund", "--version").startswith("rukund ")

    # The adapters can still be installed by themselves, and no index is asked for the SDK.
    run("/usr/bin/python3", "-m", "venv", tmp_path / "alone")
    adapters = repository.glob("bindings/python/*-rukun")
    log = run(tmp_path / "alone/bin/pip", "install", "-vv", *adapters)
    assert "Successfully installed" in log and not re.search(r"versions of \S*rukun", log)
