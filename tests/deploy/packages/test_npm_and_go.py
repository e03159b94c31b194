"""The npm tarball, and the documented commands that install TypeScript and Go from a git URL."""

import functools
import http.server
import json
import os
import pathlib
import shutil
import tarfile
import threading

import pytest
from roots import JOBS, ROOT, artifact, documented, run

pytestmark = pytest.mark.slow


@pytest.fixture
def project(tmp_path):
    (tmp_path / "project").mkdir()
    return tmp_path / "project"


@pytest.fixture
def shell(project, nodes):
    """Runs a script in the project, as a new user whose git can open only local URLs."""
    (project.parent / ".gitconfig").write_text(
        '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n')
    environment = {"PATH": os.environ["PATH"], "HOME": str(project.parent),
                   "TMPDIR": str(project.parent), "RUKUN_ENDPOINTS": nodes,
                   "GOPROXY": "off", "GOFLAGS": "-modcacherw",
                   "npm_config_update_notifier": "false", "npm_config_audit": "false"}
    return lambda script, **more: run("bash", "-ec", script, cwd=project, env=environment | more)


@pytest.fixture
def registry(tmp_path):
    """An npm registry on loopback, with Debian's copies of the SDK's build tools."""
    run(ROOT / "tests/sdk/build-typescript")
    tools = {"typescript": pathlib.Path(shutil.which("tsc")).resolve().parents[1],
             "@types/node": ROOT / "node_modules/@types/node"}
    wanted = json.loads((ROOT / "clients/typescript/package.json").read_text())["devDependencies"]
    served = tmp_path / "registry"
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=served)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        for name, version in wanted.items():
            (served / name).parent.mkdir(parents=True, exist_ok=True)
            with tarfile.open(served / f"{name}.tgz", "w:gz", compresslevel=1,
                              dereference=True) as archive:
                archive.add(tools[name], "package")
            commands = json.loads((tools[name] / "package.json").read_text()).get("bin", {})
            manifest = {"name": name, "version": version, "bin": commands,
                        "dist": {"tarball": f"{url}/{name}.tgz"}}
            (served / name).write_text(json.dumps({"name": name, "versions": {version: manifest}}))
        threading.Thread(target=server.serve_forever).start()
        yield url
        server.shutdown()


def test_the_npm_tarball(project, shell):
    (project / "package.json").write_text("{}")
    shutil.copy(JOBS / "job.mjs", project)
    shell(f"npm install --offline {artifact('rukun-[0-9]*.tgz')}")
    assert shell("node job.mjs") == "typescript done\n"
    shell("esbuild job.mjs --bundle --platform=node --format=esm --outfile=../bundle.mjs")
    assert shell("node ../bundle.mjs") == "typescript done\n"


def test_typescript_from_a_git_url(project, shell, repository, registry):
    (project / "package.json").write_text("{}")
    shutil.copy(JOBS / "job.mjs", project)
    shell(documented("docs/clients/typescript.md", "git clone"), URL=repository.as_uri(),
          npm_config_registry=registry)
    assert shell("node job.mjs") == "typescript done\n"


def test_go_from_a_git_url(project, shell, repository):
    shutil.copy(JOBS / "job.go", project)
    shell("go mod init example.org/project\n" + documented("docs/clients/go.md", "insteadOf"),
          URL=repository.as_uri())
    commit = run("git", "-C", repository, "rev-parse", "HEAD")[:12]
    assert commit in (project / "go.mod").read_text()
    cache = run("go", "env", "GOCACHE").strip()
    assert shell("go run .", GOCACHE=cache) == "true you cached\n"
