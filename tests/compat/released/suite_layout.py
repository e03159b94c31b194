"""Maps the paths of tests between the two layouts of tests/.

Part names, suite_exceptions.py and fingerprints use the layout of the releases before 0.6.0."""

import pathlib

#: Where those releases have a directory, and where the later ones have it.
MOVED = {"frameworks": "deploy/frameworks", "bindings": "sdk/bindings", "sdk": "sdk/native",
         "conformance": "sdk/conformance", "client": "sdk/client", "cluster": "api/protocols",
         "harness": "support/harness"}


def has_later_layout(tree: pathlib.Path) -> bool:
    return (tree / "tests/deploy").is_dir()


def path_in(tree: pathlib.Path, name: str) -> str:
    """Returns the path of `name`, such as bindings/test_bounds.py, relative to the tree's root."""
    folder, slash, rest = name.partition("/")
    return f"tests/{MOVED.get(folder, folder) if has_later_layout(tree) else folder}{slash}{rest}"


def name_of(path: str) -> str:
    """The inverse of path_in. It also accepts a test's ID."""
    name = path.removeprefix("tests/")
    for earlier, later in MOVED.items():
        if name.startswith(f"{later}/"):
            return earlier + name.removeprefix(later)
    return name
