"""The checks `examples/GROUP`: the examples of the release's manual work with the build.

The release's own tests find and run them. They are unpacked from manual.tar.xz into a tree whose
other entries are links to the sources under test."""

import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable
from xml.etree import ElementTree

from checks.context import Context
from recording import manual

#: The tests of each group, by their path in the release.
GROUPS = {
    "python": ["tests/api/docs/test_concept_examples.py", "tests/api/docs/test_readme.py",
               "tests/sdk/bindings/test_client_guide.py::test_python",
               "tests/sdk/bindings/test_recipes.py::test_example",
               "tests/sdk/bindings/test_recipes.py::test_testing_example",
               "tests/sdk/bindings/test_python_job_sets.py::test_the_example",
               "tests/sdk/bindings/test_python_worker.py::test_the_example_in_the_docs"],
    "applications": ["tests/sdk/applications/test_documented.py"],
    "c-lua": ["tests/sdk/bindings/test_client_guide.py::test_c",
              "tests/sdk/bindings/test_client_guide.py::test_lua",
              "tests/api/protocols/test_invoices_example.py::test_it_prints_the_total[lua]"],
    "go": ["tests/sdk/native/test_go.py::test_example"],
    "typescript": ["tests/sdk/native/test_typescript.py::test_example"],
    "http-cli": ["tests/api/docs/test_doc_transcripts.py", "tests/api/docs/test_dead_letter_commands.py",
                 "tests/api/cli/test_guide.py::test_the_examples_run",
                 "tests/api/protocols/test_rpc_page.py",
                 "tests/api/sqs/test_guide.py::test_boto3_receives_what_sns_publishes"],
    "tutorial": ["tests/api/docs/test_tutorial.py::test_the_chapters_without_kills"],
}


def link(folder: pathlib.Path, entries: Iterable[pathlib.Path]) -> None:
    """Links the entries that the folder lacks."""
    folder.mkdir(exist_ok=True)
    for entry in entries:
        if not os.path.lexists(folder / entry.name):
            (folder / entry.name).symlink_to(entry)


def make_tree(context: Context, tree: pathlib.Path) -> None:
    target, source = context.target, pathlib.Path(context.target.source)
    with tarfile.open(manual.archive(context.commit)) as archive:
        archive.extractall(tree)
    link(tree, [source / "node_modules", *source.iterdir()])
    link(tree / "tests/sdk", [source / "tests/sdk/build-typescript"])
    # The nodes can be those of another build than the SDKs.
    link(tree / "programs", [pathlib.Path(target.rukund).parents[1], *pathlib.Path(target.build).iterdir()])


def examples(context: Context, group: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        tree = pathlib.Path(folder)
        make_tree(context, tree)
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith("RUKUN_TEST_") or name == "RUKUN_TEST_DATA"}
        done = subprocess.run(
            [sys.executable, "-m", "pytest", "-q", "--junitxml=report.xml", f"--basetemp={tree}/tmp",
             *GROUPS[group]], cwd=tree, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env=inherited | {"RUKUN_BUILD": f"{tree}/programs",
                             "PYTHONPATH": f"{context.target.build}/bindings/python"})
        if done.returncode not in (0, 1):
            raise RuntimeError(done.stdout[-550:])
        for test in ElementTree.parse(tree / "report.xml").iter("testcase"):
            problems = [one.get("message") for one in test if one.tag in ("failure", "error", "skipped")]
            context.check(f"{test.get('classname').rpartition('.')[2]}::{test.get('name')}",
                          not problems, problems)
        if done.returncode != 0 and not context.check.broken:
            raise RuntimeError(done.stdout[-550:])
