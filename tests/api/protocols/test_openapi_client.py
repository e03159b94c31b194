"""docs/api_spec.yaml with an OpenAPI validator and a client generator from PyPI."""

import json
import os
import pathlib
import re
import subprocess

import pytest

from harness.openapi import TOKEN, admin_flags

pytestmark = [pytest.mark.slow,
              pytest.mark.xdist_group("one virtual environment"),
              pytest.mark.embedded("test_openapi.py checks the document on Redis")]
HERE = pathlib.Path(__file__).resolve().parent
SPEC = HERE.parents[2] / "docs/api_spec.yaml"
PACKAGES = ["openapi-python-client==0.29.1", "openapi-spec-validator==0.9.0"]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Holds the virtual environment and the generated package."""
    folder = tmp_path_factory.mktemp("openapi")
    subprocess.run(["/usr/bin/python3", "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "-q", "install", *PACKAGES], check=True)
    return folder


def run(folder, program, *arguments):
    environment = os.environ | {"PATH": f"{folder}/bin:{os.environ['PATH']}",
                                "PYTHONPATH": str(folder)}
    done = subprocess.run([folder / "bin" / program, *arguments], env=environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def generated(folder):
    """The generator's output."""
    return run(folder, "openapi-python-client", "generate", "--path", SPEC, "--meta", "none",
               "--output-path", folder / "rukun_api")


def test_the_document_is_valid_and_the_one_that_nodes_serve(folder, cluster):
    run(folder, "openapi-spec-validator", "--schema", "3.1", SPEC)
    as_json = "import json, sys, yaml; json.dump(yaml.safe_load(open(sys.argv[1])), sys.stdout)"
    assert json.loads(run(folder, "python", "-c", as_json, SPEC)) == cluster["n1"].get(
        "/openapi.json").data


def test_the_generator_leaves_out_only_msgpack(folder, generated):
    warnings = re.findall(r"^(?:WARNING|Unable).*\n\n(.*)", generated, re.MULTILINE)
    assert set(warnings) <= {"Unsupported content type application/vnd.msgpack"}
    modules = [path for path in folder.glob("rukun_api/api/*/*.py") if path.stem != "__init__"]
    assert len(modules) == SPEC.read_text().count("operationId:")


@pytest.mark.parametrize("has_token", [False, True])
def test_a_generated_client_runs_the_readme(folder, generated, fresh, tmp_path, has_token):
    nodes = fresh(flags=admin_flags(tmp_path) if has_token else []).wait_ready()
    assert run(folder, "python", HERE / "openapi_flows.py", f"http://{nodes['n1'].http}",
               *[TOKEN] * has_token) == "done\n"
