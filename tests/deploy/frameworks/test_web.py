"""docs/examples/web with the frameworks of PyPI."""

import os
import subprocess

import pytest
from places import BUILD, HERE, ROOT
from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    folder = tmp_path_factory.mktemp("web")
    subprocess.run(["/usr/bin/python3", "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "-q", "install", "flask==3.1.3", "fastapi==0.172.0",
                    "httpx==0.28.1"], check=True)
    return folder / "bin/python"


@pytest.mark.parametrize("module", ["flask_app", "fastapi_app"])
def test_example(python, module):
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready().nodes[0]
        paths = [BUILD / "bindings/python", ROOT / "docs/examples/web"]
        done = subprocess.run(
            [python, "-B", HERE / "web.py", module], text=True, capture_output=True, timeout=60,
            env=os.environ | {"RUKUN_ENDPOINTS": node.rpc,
                              "PYTHONPATH": os.pathsep.join(map(str, paths))})
    assert (done.returncode, done.stdout) == (0, "done\n"), done.stderr


@pytest.mark.parametrize("check", ["locks_in_dependencies", "pydantic_models",
                                   "pydantic_arguments"])
def test_fastapi_and_pydantic(python, cluster, check):
    done = subprocess.run(
        [python, "-B", HERE / "fastapi_checks.py", check], text=True, capture_output=True,
        timeout=120, env=os.environ | {"RUKUN_ENDPOINTS": cluster.nodes[0].rpc,
                                       "PYTHONPATH": str(BUILD / "bindings/python")})
    assert (done.returncode, done.stdout) == (0, "done\n"), done.stderr
