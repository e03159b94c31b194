"""The TypeScript SDK: its own tests, and its tarball installed outside the checkout."""

import json
import pathlib
import re
from collections.abc import Callable

import pytest

from commands import VERSION, assert_reports_empty_variable, copy_sdk, run
from examples import (PROGRAMS, TABBED, UNTIL_STOPPED, Example, assert_first_program_ran,
                      examples_of, run_example)
from harness.rukun_cluster import ROOT, Node

SDK = ROOT / "clients/typescript"
BUILD_TYPESCRIPT = ROOT / "tests/sdk/build-typescript"
NODE_TYPES = ROOT / "node_modules/@types"
PAGES = [PROGRAMS, "clients/typescript/README.md", "docs/clients/typescript.md",
         *TABBED]
EXAMPLES = examples_of("ts", *PAGES)
IMPORT = re.compile(r'^import [^;]*?"([^"]+)";', re.MULTILINE)
TSC = ["tsc", "--strict", "--target", "es2022", "--pretty", "false"]
BEFORE_FRAGMENT = (
    'const stopping = new AbortController(); const signal = stopping.signal; '
    'process.once("SIGTERM", () => stopping.abort()); const client = await connect(); try { ')
ALLOW_ABORT = "catch (e) { if (!signal.aborted || !/abort|cancel/i.test(`${e}`)) throw e; }"


def module_of(example: Example, exports: set[str]) -> str:
    """The example as an ES module, with the line numbers of its page."""
    code = "\n" * (example.line - 1) + example.code
    if any(source.startswith("rukun") for source in IMPORT.findall(code)):
        return code
    names = ", ".join(sorted(exports & set(re.findall(r"\w+", code)) | {"connect"}))
    imports = "".join(found[0].replace("\n", " ") for found in IMPORT.finditer(code))
    body = IMPORT.sub(lambda found: "\n" * found[0].count("\n"), code)
    catch = ALLOW_ABORT if example.mode == UNTIL_STOPPED else ""
    return (f'import {{ {names} }} from "rukun"; {imports}{BEFORE_FRAGMENT}{body}'
            f"}} {catch} finally {{ await client.close(); }}\n")


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A new project that has installed the tarball from npm pack, and nothing else."""
    directory, work = tmp_path_factory.mktemp("project"), tmp_path_factory.mktemp("pack")
    run(BUILD_TYPESCRIPT, cwd=ROOT)
    sdk = copy_sdk("typescript", work)
    (sdk / "node_modules").mkdir()  # With a registry, npm install fills this directory.
    (sdk / "node_modules/@types").symlink_to(NODE_TYPES)
    run("npm", "pack", "--cache", work / "cache", cwd=sdk)
    (directory / "package.json").write_text('{"private": true}')
    run("npm", "install", "--no-audit", "--cache", work / "cache", sdk / f"rukun-{VERSION}.tgz",
        cwd=directory)
    return directory


@pytest.fixture(scope="module")
def compiled(project: pathlib.Path) -> pathlib.Path:
    declarations = (project / "node_modules/rukun/dist/index.d.ts").read_text()
    exports = set(re.findall(r"\w+", " ".join(re.findall(r"{(.*?)}", declarations))))
    for example in EXAMPLES:
        (project / f"{example.name}.mts").write_text(module_of(example, exports))
    run(*TSC, "--module", "node16", "--lib", "es2022", "--skipLibCheck", "--typeRoots", NODE_TYPES,
        "--types", "node", *(f"{example.name}.mts" for example in EXAMPLES), cwd=project)
    return project


@pytest.mark.parametrize("short", ["1", pytest.param("0", marks=pytest.mark.slow)])
def test_unit_tests(short: str) -> None:
    run(BUILD_TYPESCRIPT, SDK / "test", cwd=ROOT)
    # The build directory can still have the output of deleted tests.
    files = [SDK / "build" / path.relative_to(SDK).with_suffix(".js")
             for path in sorted((SDK / "test").rglob("*.test.ts"))]
    output = run("node", "--test", "--test-reporter=tap", *files, cwd=SDK, SHORT_TESTS=short)
    assert re.search(r"^# pass [1-9]", output, re.MULTILINE), output


@pytest.mark.parametrize("example", EXAMPLES, ids=str)
def test_example(example: Example, compiled: pathlib.Path, node_for: Callable[[str], Node]) -> None:
    run_example(example, ["node", compiled / f"{example.name}.mjs"], node_for(example.page))
    if example is EXAMPLES[0]:
        assert_first_program_ran(node_for(example.page))


def test_each_page_has_examples() -> None:
    assert {example.page for example in EXAMPLES} == set(PAGES)


def test_the_package_has_only_its_own_compiled_code(project: pathlib.Path) -> None:
    modules = project / "node_modules"
    assert [path.name for path in modules.glob("[!.]*")] == ["rukun"]
    assert sorted(path.name for path in (modules / "rukun").iterdir()) == [
        "LICENSE", "README.md", "dist", "package.json"]
    assert (modules / "rukun/LICENSE").read_text() == (ROOT / "LICENSE").read_text()
    assert {path.suffix for path in modules.glob("rukun/dist/**/*") if path.is_file()} == {
        ".js", ".ts"}


def test_the_version_is_the_project_version() -> None:
    assert json.loads((SDK / "package.json").read_text())["version"] == VERSION


@pytest.mark.parametrize("name, function", [("rukun", "connect"), ("rukun/testing", "startNode")])
def test_import_and_require_give_the_same_objects(project: pathlib.Path, name: str,
                                                  function: str) -> None:
    """Otherwise instanceof would fail in a program that uses both."""
    shared, required = json.loads(run("node", "-e", f"""
        const required = require("{name}"), names = Object.keys(required);
        import("{name}").then((imported) => console.log(JSON.stringify(
            [names.filter((name) => imported[name] === required[name]), names])));
        """, cwd=project))
    assert function in shared and shared == required


BUNDLED = """
import rukun, { Client, connect } from "rukun";
import testing, { startNode } from "rukun/testing";
import required from "./required.cjs";

async function main() {
    const node = await startNode();
    const client = await connect({ endpoints: [node.endpoint] });
    await client.cache().put("bundled", 7);
    console.log(await client.cache().get("bundled"), required.Client === Client,
                rukun.connect === connect, testing.startNode === startNode);
    await client.close();
    await node.stop();
}
main();
"""


@pytest.mark.parametrize("module_format, suffix", [("esm", "mjs"), ("cjs", "cjs")])
def test_a_bundle_works_and_has_one_copy_of_the_package(
        project: pathlib.Path, tmp_path: pathlib.Path, module_format: str, suffix: str) -> None:
    (project / "bundled.mjs").write_text(BUNDLED)
    (project / "required.cjs").write_text('exports.Client = require("rukun").Client;')
    bundle = tmp_path / f"bundle.{suffix}"
    run("esbuild", "bundled.mjs", "--bundle", "--platform=node", f"--format={module_format}",
        f"--outfile={bundle}", cwd=project)
    assert run("node", bundle, cwd=tmp_path) == "7 true true true\n"


@pytest.mark.parametrize("resolution, files", [
    ("node16", ["types.mts", "types.cts"]),
    pytest.param("commonjs", ["types.ts"], marks=pytest.mark.slow)])
def test_the_declarations_need_no_node_types(project: pathlib.Path, resolution: str,
                                             files: list[str]) -> None:
    for name in files:
        (project / name).write_text("""
            import { connect } from "rukun";
            import { startNode } from "rukun/testing";

            export async function main(): Promise<string> {
                const client = await connect();
                // @ts-expect-error: the resource is a string
                await client.call("lock.info", { resource: 42 });
                return (await startNode()).endpoint;
            }
            """)
    run(*TSC, "--module", resolution, "--noEmit", "--skipDefaultLibCheck", *files, cwd=project)


def test_an_error_mentions_an_empty_variable(project: pathlib.Path) -> None:
    program = 'require("rukun").connect({deadlineMs: 200}).catch((e) => console.log(e.message))'
    assert_reports_empty_variable("node", "-e", program, cwd=project)
