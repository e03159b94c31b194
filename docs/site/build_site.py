"""Builds the manual as a site with search, in build/site. `./dev docs` runs this.

The pages are copied to build/site-source, where they are converted and the references of the SDKs
and the CLI are added. MkDocs then fails on any warning, such as one about a missing page.

The argument is the path of the CLI."""

import ast
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import c_reference
import go_reference
import lua_reference
import pages

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
WORK = ROOT / "build/site-source"
#: Pages outside docs/, and their places in the site.
ROOT_PAGES = {"README.md": "quick-start.md", "CHANGELOG.md": "changelog.md",
              "SECURITY.md": "security.md", "CONTRIBUTING.md": "contributing.md"}
VALUES = "docker/kubernetes/rukun/values.yaml"
VALUES_PAGE = "reference/chart-values.md"
PYTHON_MODULES = ("rukun", "rukun.aio", "rukun.worker", "rukun.outbox", "rukun.otel",
                  "rukun.testing")
#: mkdocstrings shows no inherited members, so these base classes get their own section.
PYTHON_BASES = ("rukun._connection.base_client.BaseClient", "rukun.queues.queue.Consumer",
                "rukun.queues._attempts.base_job.BaseJob")


def place_of(source: str) -> str | None:
    if not source.startswith("docs/"):
        return VALUES_PAGE if source == VALUES else ROOT_PAGES.get(source)
    place = source.removeprefix("docs/")
    return f"{place}/README.md" if (ROOT / source).is_dir() else place


def example_page(directory: pathlib.Path) -> str:
    """For a directory of programs that has no page of its own."""
    return f"# Example: {directory.name}\n" + "".join(
        f"\n## {path.name}\n\n```python\n{path.read_text()}```\n"
        for path in sorted(directory.glob("*.py")))


def exports(module: str) -> list[str]:
    """The module's `__all__`, or else the public classes and functions that it defines."""
    path = ROOT / "bindings/python" / module.replace(".", "/")
    body = ast.parse((path / "__init__.py" if path.is_dir() else path.with_suffix(".py"))
                     .read_text()).body
    for node in body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return sorted(ast.literal_eval(node.value), key=str.lower)
    return [node.name for node in body if isinstance(node, (ast.ClassDef, ast.FunctionDef))
            and not node.name.startswith("_")]


def python_reference() -> str:
    lines = ["# Python reference", "The classes and functions of the package `rukun`. "
             "[The Python client](../clients/python.md) shows how to use them."]
    for module in PYTHON_MODULES:
        lines += [f"## {module}", *(f"::: {module}.{name}" for name in exports(module))]
    lines += ["## Inherited by Client, Queue and Job", *(f"::: {name}" for name in PYTHON_BASES)]
    return "\n\n".join(lines) + "\n"


def typescript_reference() -> str:
    subprocess.run([ROOT / "tests/sdk/build-typescript"], check=True)
    return subprocess.check_output(
        ["node", HERE / "typescript_reference.js", ROOT / "clients/typescript/dist/index.d.ts"],
        env=os.environ | {"NODE_PATH": "/usr/share/nodejs"}, text=True)


def cli_reference(cli: str) -> str:
    text = subprocess.check_output([cli, "man", "--markdown"], text=True)
    return pages.convert(text, "docs/reference/cli.md", place_of)


def navigation(index: str, references: dict[str, str]) -> list[object]:
    """The sections of the index page, each with the pages in its list."""
    sections: list[object] = [{"Home": "README.md"}, {"Quick start": ROOT_PAGES["README.md"]},
                              {"Tutorial": "tutorial.md"}]
    for section in index.split("\n## ")[1:]:
        rows = re.findall(r"^- \[(.*?)\]\((.*?)\)$", section, re.MULTILINE)
        sections.append({section.partition("\n")[0]: [{title: page} for title, page in rows]})
    sections.insert(-1, {"SDK and CLI references": [{title: page}
                                                    for title, page in references.items()]})
    return sections


def write_sources(docs: pathlib.Path, cli: str) -> list[object]:
    """Returns the navigation."""
    shutil.copytree(ROOT / "docs", docs,
                    ignore=shutil.ignore_patterns("__pycache__", HERE.name))
    for asset in ("manual.css", "tabs.js"):
        shutil.copy(HERE / asset, docs)
    sources = [str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md")]
    for source in (*ROOT_PAGES, *sources):
        (docs / str(place_of(source))).write_text(
            pages.convert((ROOT / source).read_text(), source, place_of))
    for directory in (docs / "examples").iterdir():
        if not (directory / "README.md").exists():
            (directory / "README.md").write_text(example_page(directory))
    (docs / VALUES_PAGE).write_text(
        f"# Helm chart values\n\n```yaml\n{(ROOT / VALUES).read_text()}```\n")
    references = {}
    for title, text in (("Python", python_reference()),
                        ("Go", go_reference.page(ROOT / "clients/go")),
                        ("TypeScript", typescript_reference()),
                        ("C", c_reference.page(ROOT / "clients/c/include")),
                        ("Lua", lua_reference.page(ROOT / "bindings/lua/rukun")),
                        ("CLI", cli_reference(cli))):
        references[title] = f"reference/{title.lower()}.md"
        (docs / references[title]).write_text(text)
    return navigation((docs / "README.md").read_text(), references)


def main() -> int:
    shutil.rmtree(WORK, ignore_errors=True)
    nav = write_sources(WORK / "docs", sys.argv[1])
    settings = {"site_dir": str(ROOT / "build/site"), "nav": nav}
    (WORK / "mkdocs.yml").write_text((HERE / "mkdocs.yml").read_text() + "".join(
        f"{name}: {json.dumps(value)}\n" for name, value in settings.items()))
    done = subprocess.run([sys.executable, "-m", "mkdocs", "build"], cwd=WORK, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        print(done.stdout, file=sys.stderr)
        return 1
    print("Built build/site. To read it at http://127.0.0.1:8000, run:\n"
          "    python3 -m http.server --bind 127.0.0.1 --directory build/site")
    return 0


if __name__ == "__main__":
    sys.exit(main())
