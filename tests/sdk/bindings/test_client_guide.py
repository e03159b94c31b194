"""The examples on the page of each language run."""

import os
import re
import subprocess
import sys

import pytest
from harness.paths import BUILD, ROOT
from test_lua_layer import ENVIRONMENT as LUA_ENVIRONMENT

GUIDE = "docs/clients/{language}.md"


def pieces(language, document):
    text = (ROOT / document.format(language=language)).read_text()
    found = re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    assert found
    return found


def blocks(language, document=GUIDE):
    return "\n".join(pieces(language, document))


def run(command, cluster, environment, text=None):
    environment = dict(environment, RUKUN_ENDPOINTS=",".join(node.rpc for node in cluster))
    done = subprocess.run(command, input=text, env=environment, text=True,
                          capture_output=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.full
def test_python(cluster):
    environment = dict(os.environ, PYTHONPATH=str(BUILD / "bindings/python"))
    out = run([sys.executable, "-B", "-"], cluster, environment, blocks("python"))
    assert "written under fence" in out and "wait_timeout not_done" in out
    assert out.count("@example.org") == 14


def test_lua(cluster):
    text = blocks("lua")
    assert "fence" in run(["lua5.4", "-"], cluster, LUA_ENVIRONMENT, text)


@pytest.mark.parametrize("compiler", ["gcc -std=c11", "g++ -x c++"])
def test_c(cluster, tmp_path, compiler):
    environment = dict(os.environ, LD_LIBRARY_PATH=str(BUILD / "clients/c"))
    for program in pieces("c", GUIDE):
        source = tmp_path / "example.c"
        source.write_text(program)
        subprocess.run([*compiler.split(), "-Wall", "-Wextra", "-Werror", source, "-o",
                        tmp_path / "example", "-I", ROOT / "clients/c/include",
                        "-L", BUILD / "clients/c", "-lrukun"], check=True)
        printed = run([tmp_path / "example"], cluster, environment)
        expected = re.findall(r"// Output: (.+)", program) or [
            "fence" if "fence" in program else "job of acme from payments"]
        assert all(text in printed for text in expected), printed
