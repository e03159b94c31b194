"""The C and Lua examples of the README and of the pages with tabs run. See README.md."""

import pathlib
import re
import subprocess
from collections.abc import Callable

import pytest

from examples import TABBED, Example, examples_of, run_example
from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Node

PAGES = ["README.md", *TABBED]
C_FRAGMENT = """#include <rukun.h>
#include <stdio.h>

static rukun_status fragment(rukun_client *client, rukun_error *err)
{
%s}

int main(void)
{
    rukun_error err;
    rukun_client *client = NULL;
    rukun_status status = rukun_client_open(&client, NULL, &err);
    if (status == RUKUN_OK) status = fragment(client, &err);
    if (status != RUKUN_OK) puts(err.message);
    rukun_client_free(client);
    return status != RUKUN_OK;
}
"""
LUA_CLIENT = 'local rukun = require "rukun"; local client <close> = assert(rukun.connect()); '


@pytest.mark.parametrize("example", examples_of("c", *PAGES), ids=str)
def test_c_example(example: Example, node_for: Callable[[str], Node],
                   tmp_path: pathlib.Path) -> None:
    source, program, library = tmp_path / "example.c", tmp_path / "example", BUILD / "clients/c"
    source.write_text(example.code if "int main(" in example.code else C_FRAGMENT % example.code)
    subprocess.run(["gcc", "-std=c11", "-Wall", "-Werror", source, "-o", program,
                    "-I", ROOT / "clients/c/include", "-L", library, f"-Wl,-rpath,{library}",
                    "-lrukun"], check=True)
    run_example(example, [program], node_for(example.page))


@pytest.mark.parametrize("example", examples_of("lua", *PAGES), ids=str)
def test_lua_example(example: Example, node_for: Callable[[str], Node]) -> None:
    modules = BUILD / "bindings/lua"
    setup = (f'package.path = "{modules}/?.lua;{modules}/?/init.lua"; '
             f'package.cpath = "{modules}/?.so"; io.stdout:setvbuf("line"); ')
    client = "" if "require" in example.code else LUA_CLIENT
    run_example(example, ["lua5.4", "-e", setup + client + example.code], node_for(example.page))


def test_the_lua_guide_names_every_option() -> None:
    sources = "".join(path.read_text() for path in (ROOT / "bindings/lua/rukun").glob("*.lua")
                      if not path.name.startswith("resty"))
    lists = re.findall(r"_known = (?:\w+\.)?set\((.*?)\)", sources, re.DOTALL)
    options = set(re.findall(r'"(\w+)"', "".join(lists))) - {"forward"}  # only for tests
    guide = (ROOT / "docs/clients/lua.md").read_text()
    assert len(options) > 50
    assert not {name for name in options if not re.search(rf"`{name}`|\b{name} = ", guide)}
