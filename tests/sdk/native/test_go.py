"""The Go SDK: its own tests, and its use from another module outside the checkout."""

import pathlib
import re
from collections.abc import Callable

import pytest

from commands import VERSION, assert_reports_empty_variable, copy_sdk, run
from examples import (PROGRAMS, TABBED, UNTIL_STOPPED, Example, assert_first_program_ran,
                      examples_of, run_example)
from harness.rukun_cluster import ROOT, Node
from harness.waiting import SCALE

SDK = ROOT / "clients/go"
MODULE = "rukun.invalid/rukun"
PAGES = [PROGRAMS, "docs/clients/go.md", *TABBED]
EXAMPLES = examples_of("go", *PAGES)
FUZZ_TARGETS = sorted((name, str(path.parent.relative_to(SDK))) for path in SDK.rglob("*_test.go")
                      for name in re.findall(r"^func (Fuzz\w+)", path.read_text(), re.MULTILINE))
#: The packages that an example can use without importing them.
PACKAGES = [MODULE, f"{MODULE}/api", f"{MODULE}/rukuntest", "bytes", "context", "crypto/tls",
            "encoding/json", "errors", "fmt", "io", "log", "math", "net/http", "os", "os/signal",
            "strconv", "strings", "sync", "sync/atomic", "syscall", "testing", "time"]
RUN_FRAGMENT = """
func RunExample(t *testing.T) {
    ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
    defer stop()
    client, err := rukun.Connect(ctx)
    if err != nil {
        t.Fatal(err)
    }
    defer client.Close()
    if err := fragment(ctx, client); err != nil && !(%s && errors.Is(err, context.Canceled)) {
        t.Fatal(err)
    }
}
"""


def go_file(package: str, code: str) -> str:
    """Adds the package clause and the imports that the code needs."""
    bare = re.sub(r'"(?:\\.|[^"\\\n])*"|`[^`]*`|//.*', "", code)
    imports = "".join(f'import "{path}"\n' for path in PACKAGES
                      if re.search(rf"(?<![\w.]){path.rpartition('/')[2]}\.[A-Z]", bare))
    return f"package {package}\n{imports}{code}"


def package_of(example: Example) -> dict[str, str]:
    """The files of a package whose function RunExample runs the example."""
    code = f"//line {example}\n{example.code}"
    entries = re.findall(r"^func (main|Test\w+)\(", code, re.MULTILINE)
    if entries:
        calls = "; ".join("main()" if name == "main" else f't.Run("{name}", {name})'
                          for name in entries)
        runner = f"func RunExample(t *testing.T) {{ {calls} }}\n"
    else:
        declared = ",".join(re.findall(r"^(\w+(?:, \w+)*) :=", code, re.MULTILINE))
        uses = "".join(f"_ = {name}\n" for name in re.findall(r"\w+", declared) if name != "_")
        code = ("func fragment(ctx context.Context, client *rukun.Client) (err error) {\n"
                f"{{\n{code}{uses}return err\n}}\n}}\n")
        runner = RUN_FRAGMENT % str(example.mode == UNTIL_STOPPED).lower()
    code, is_whole_file = re.subn(r"^package \w+", "package example", code, flags=re.MULTILINE)
    return {"example.go": code if is_whole_file else go_file("example", code),
            "run.go": go_file("example", runner)}


@pytest.fixture(scope="module")
def application(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A module that depends on a copy of the SDK. Each example is one of its tests."""
    directory = tmp_path_factory.mktemp("application")
    sdk = copy_sdk("go", tmp_path_factory.mktemp("sdk"))
    imports, tests = "", ""
    for example in EXAMPLES:
        (directory / example.name).mkdir()
        for name, text in package_of(example).items():
            (directory / example.name / name).write_text(text)
        imports += f'import {example.name} "application/{example.name}"\n'
        tests += f"func Test_{example.name}(t *testing.T) {{ {example.name}.RunExample(t) }}\n"
    (directory / "examples_test.go").write_text(go_file("application", imports + tests))
    run("go", "mod", "init", "application", cwd=directory)
    run("go", "mod", "edit", f"-replace={MODULE}={sdk}", cwd=directory)
    run("go", "mod", "tidy", cwd=directory)
    return directory


@pytest.fixture(scope="module")
def binary(application: pathlib.Path) -> pathlib.Path:
    run("go", "test", "-c", "-vet=off", "-o", "examples", cwd=application, CGO_ENABLED="0")
    return application / "examples"


def assert_unit_tests_pass(*options: str) -> None:
    output = run("go", "test", "-vet=off", "-count=1", *options, "./...", cwd=SDK)
    assert re.search(rf"^ok\s+{MODULE}\s", output, re.MULTILINE), output


def test_short_unit_tests() -> None:
    assert_unit_tests_pass("-short")


@pytest.mark.slow
def test_unit_tests_with_the_race_detector() -> None:
    assert_unit_tests_pass("-race")


@pytest.mark.parametrize("example", EXAMPLES, ids=str)
def test_example(example: Example, binary: pathlib.Path, node_for: Callable[[str], Node]) -> None:
    run_example(example, [binary, f"-test.run=^Test_{example.name}$"], node_for(example.page))
    if example is EXAMPLES[0]:
        assert_first_program_ran(node_for(example.page))


def test_each_page_has_examples() -> None:
    assert {example.page for example in EXAMPLES} == set(PAGES)


def test_the_module_has_no_dependencies(application: pathlib.Path) -> None:
    modules = run("go", "list", "-m", "-f", "{{.Path}}", "all", cwd=application)
    assert modules.split() == ["application", MODULE]


def test_the_version_is_the_project_version() -> None:
    assert f'Version = "{VERSION}"' in run("go", "doc", "Version", cwd=SDK)


@pytest.mark.slow
@pytest.mark.parametrize("platform", ["darwin/arm64", "windows/amd64", "linux/386"])
def test_cross_compilation(platform: str, application: pathlib.Path) -> None:
    system, architecture = platform.split("/")
    run("go", "test", "-c", "-o", f"examples-{system}", cwd=application, CGO_ENABLED="0",
        GOOS=system, GOARCH=architecture)


@pytest.mark.slow
@pytest.mark.parametrize("target, package", FUZZ_TARGETS)
def test_fuzz_target(target: str, package: str) -> None:
    """Go saves a failing input in the package's testdata directory."""
    output = run("go", "test", "-run=^$", f"-fuzz=^{target}$", f"-fuzztime={10 * SCALE}s",
                 cwd=SDK / package)
    assert "execs:" in output, output


def test_an_error_mentions_an_empty_variable(application: pathlib.Path) -> None:
    code = ("func main() { _, err := rukun.Connect(context.Background(), "
            "rukun.WithDeadline(200*time.Millisecond)); fmt.Println(err) }\n")
    (application / "connect").mkdir()
    (application / "connect/main.go").write_text(go_file("main", code))
    run("go", "build", "-o", "connect/main", "./connect", cwd=application, CGO_ENABLED="0")
    assert_reports_empty_variable("connect/main", cwd=application)
