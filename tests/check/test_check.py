"""The rules themselves: each finds what it is for, in a small tree, and nothing else."""

import pathlib

import pytest

import headers
import layers
import links
import lint
import style
from tree import Tree, code_only


@pytest.fixture
def findings(tmp_path):
    def run(rule, files):
        for name, text in files.items():
            path = tmp_path / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            if text.startswith("#!"):
                path.chmod(0o755)
        return [str(finding) for finding in sorted(rule(Tree(tmp_path)))]
    return run


def test_comments_and_strings_are_no_code():
    code = code_only('a("free(x)"); /* free(y)\n free(z) */ b(\'"\'); // free(w)\nfree(v);')
    assert code.count("\n") == 2
    assert code.count("free") == 1


def test_layers(findings):
    assert findings(layers.check_includes, {
        "core/base/a.h": "#include <stdint.h>\n",
        "core/raft/b.c": '#include "base/a.h"\n#include "raft/c.h"\n#include "c.h"\n',
        "core/raft/c.h": '#include "state/d.h"\n',
        "core/state/d.h": "#include <time.h>\n",
        "core/storage/e.c": '#include "raft/c.h"\nvoid f(void)\n{\n    rk_raft_step(x);\n}\n',
        "server/host/f.c": "#include <pthread.h>\n",
        "server/rukund/g.c": '#include <pthread.h>\n#include "host/host.h"\n#include "gone.h"\n',
        "server/host/host.h": "",
        "clients/c/src/i.c": '#include "raft/c.h"\n#include "rukun.h"\n',
        "clients/c/include/rukun.h": "",
        "bindings/j.i": '#include "base/a.h"\n#include "rukun.h"\n',
        "core/odd.c": "",
    }) == [
        "bindings/j.i:1: bindings may not include core/base/a.h",
        "clients/c/src/i.c:1: clients/c may not include core/raft/c.h",
        "core/odd.c:1: lies in no layer: see LAYERS in tests/check/layers.py",
        "core/raft/c.h:1: core/raft may not include core/state/d.h",
        "core/state/d.h:1: core/state may not include <time.h>",
        "core/storage/e.c:4: core/storage may not call raft",
        "server/host/f.c:1: server/host may not include <pthread.h>",
        'server/rukund/g.c:3: "gone.h" is no file of the project',
    ]


def test_rooms_of_the_host(findings):
    shard, node, files = ('#include "host/shard/shard.h"\n', '#include "host/node/node.h"\n',
                          '#include "host/files/files.h"\n')
    inside = '#include "host/shard/shard_internal.h"\n'
    driver = '#include "host/driver/host_internal.h"\n'
    assert findings(layers.check_includes, {
        "server/host/shard/shard.h": "",
        "server/host/shard/shard_internal.h": shard,
        "server/host/shard/a.c": inside + node + files + driver,
        "server/host/shard/b.c": '#include "storage/wal/entry_log.h"\n'
                                 '#include "storage/snapshot/snapshot.h"\n',
        "server/host/node/node.h": shard,
        "server/host/node/c.c": node + inside + files,
        "server/host/files/files.h": shard + node,
        "server/host/files/d.c": files + inside,
        "server/host/driver/host_internal.h": shard + node + files,
        "server/host/driver/host.c": driver + inside,
        "server/rukund/e.c": shard,
        "core/storage/wal/entry_log.h": "",
        "core/storage/snapshot/snapshot.h": "",
    }) == [
        "server/host/driver/host.c:2: server/host/driver may not include "
        "server/host/shard/shard_internal.h",
        "server/host/files/d.c:2: server/host/files may not include "
        "server/host/shard/shard_internal.h",
        "server/host/node/c.c:2: server/host/node may not include "
        "server/host/shard/shard_internal.h",
        "server/host/node/c.c:3: server/host/node may not include server/host/files/files.h",
        "server/host/shard/a.c:2: server/host/shard may not include server/host/node/node.h",
        "server/host/shard/a.c:3: server/host/shard may not include server/host/files/files.h",
        "server/host/shard/a.c:4: server/host/shard may not include "
        "server/host/driver/host_internal.h",
        "server/host/shard/b.c:2: server/host/shard may not include "
        "core/storage/snapshot/snapshot.h",
        "server/rukund/e.c:1: server may not include server/host/shard/shard.h",
    ]


def c_function(line_count):
    """A function whose head and body together have that many lines."""
    return "static int f(int a,\n             int b)\n{\n" + "    a++;\n" * (line_count - 4) + "}\n"


def test_sizes(findings):
    assert findings(style.check_sizes, {
        "core/base/a.c": "int x;\n\n" + c_function(80),
        "core/base/b.c": "int x;\n\n" + c_function(81),
        "core/base/c.c": "int x;\n" * 601,
        "core/base/d.c": "int x;\n" * 801,
        "tests/e.py": "def f():\n" + "    g()\n" * 80,
        "tests/f.py": "def f(:\n",
    }) == [
        "core/base/b.c:3: f: 81 lines, more than 80",
        "core/base/c.c:601: note: 601 lines, aim at 600",
        "core/base/d.c:801: 801 lines, more than 800",
        "tests/e.py:1: f: 81 lines, more than 80",
        "tests/f.py:1: syntax: invalid syntax",
    ]


def test_calls(findings):
    assert findings(style.check_calls, {
        "core/base/alloc.c": "void *f(void)\n{\n    return malloc(1);\n}\n",
        "core/base/b.c": "/* free(x) */\nrk_free(x);\nops->free(x);\nfree (x);\n",
        "core/raft/c.c": "time(NULL);\n",
        "server/rukund/d.c": "time(NULL);\nstrcpy(a, b);\n",
        "tests/unit/e.c": "free(x);\nn = atoi(x);\n",
    }) == [
        f"core/base/b.c:4: free(): {style.ALLOCATION}",
        "core/raft/c.c:1: time(): core is deterministic and knows no process",
        f"server/rukund/d.c:2: strcpy(): {style.BOUNDS}",
        f"tests/unit/e.c:2: atoi(): {style.PARSING}",
    ]


def test_marks_builds_and_scripts(findings):
    files = {
        "core/a.c": "int a; /* TO" + "DO later */\n",
        "core/CMakeLists.txt": "# no GLOB here\nfile(GLOB all *.c)\n",
        "dev": "#!/bin/bash\nset -euo pipefail\nif true; then\n",
        "run.sh": "#!/bin/sh\ntrue\n",
    }
    assert findings(style.check_marks, files) == [
        "core/a.c:1: a mark of unfinished work: TO" + "DO"]
    assert findings(style.check_builds, files) == [
        "core/CMakeLists.txt:2: sources are not swept in"]
    dev, run = findings(style.check_scripts, files)
    assert dev.startswith("dev:1: bash -n:")
    assert run == "run.sh:1: has no set -e"


def test_the_bindings_may_find_modules_but_not_c_sources(findings) -> None:
    path = "bindings/CMakeLists.txt"
    assert findings(style.check_builds, {path: "file(GLOB all *.lua)\n"}) == []
    assert findings(style.check_builds, {path: "file(GLOB all *.lua *.c)\n"}) == [
        f"{path}:1: sources are not swept in"]


def test_headers(findings):
    found = findings(headers.check_headers, {
        "core/base/good.h": "#include <stddef.h>\nstatic inline size_t f(void)\n{ return 0; }\n",
        "core/base/needs.h": "size_t f(void);\n",
        "core/base/only_c.h": "static inline int *f(void *p)\n{ return p; }\n",
        "core/base/only_c_internal.h": "static inline int *f(void *p)\n{ return p; }\n",
    })
    assert len(found) == 3
    assert found[0].startswith("core/base/needs.h:1: does not compile alone")
    assert found[1].startswith("core/base/needs.h:1: does not compile alone")
    assert found[2].startswith("core/base/only_c.h:1: does not compile alone")


def test_lint(findings):
    root = pathlib.Path(__file__).resolve().parents[2]
    old, new = "import os\n", "import sys\n\n\ndef f(x):\n    return x\n"
    found = findings(lint.check_lint, {
        lint.OLDER: "clients/old.py\n",
        ".clang-tidy": (root / ".clang-tidy").read_text(),
        "clients/old.py": old,
        "clients/new.py": new,
        "tests/new.py": new,
        "tests/run": "#!/bin/sh\nset -e\ncd $1\n[ $x == 1 ]\n",
        "tests/a.lua": "local a = 1\nprint(b)\n",
        "core/base/a.c": "int f(int a)\n{\n    return a - a;\n}\n",
        "core/base/good.c": "int f(int a)\n{\n    return a;\n}\n",
    })
    assert [" ".join(line.split()[:2]) for line in found] == [
        "clients/new.py:1: flake8:",
        "clients/new.py:4: mypy:",
        "core/base/a.c:3: clang-tidy-14:",
        "tests/a.lua:1: luacheck:",
        "tests/a.lua:2: luacheck:",
        "tests/new.py:1: flake8:",
        "tests/run:4: shellcheck:",
        "tests/run:4: shellcheck:",
    ]


def test_links(findings):
    assert findings(links.check_links, {
        "README.md": "[a](docs/a.md), [b](docs/b.md)\n[c](docs/a.md#two-words) [d](docs/a.md#one)\n",
        "docs/a.md": "# Two `words`\n```\n# one\nGet[int](key)\n```\n[up](../README.md) [here](#two-words) [x](.)\n",
        "docs/e.md": "[out](https://example.org/none) [folder](../docs) [gone](f.md#a)\n",
    }) == [
        "README.md:1: there is no docs/b.md",
        "README.md:2: docs/a.md has no heading #one",
        "docs/e.md:1: there is no docs/f.md",
    ]


def test_every_page_is_reachable_from_the_index(findings):
    assert findings(links.check_links, {
        "README.md": "[outside docs/](docs/c.md)\n",
        "docs/README.md": "[a](a.md#a) [directory](sub) [up](../README.md)\n```\n[e](e.md)\n```\n",
        "docs/a.md": "# A\n[index](README.md)\n",
        "docs/sub/README.md": "[b](b.md)\n",
        "docs/sub/b.md": "Reached in two steps.\n",
        "docs/c.md": "[d](d.md)\n",
        "docs/d.md": "[c](c.md)\n",
        "docs/e.md": "Linked only in a code block.\n",
    }) == [f"docs/{name}.md:1: not reachable from docs/README.md; add a link to this page"
           for name in "cde"]
