"""The rule `manual` finds long pages, long guides and examples without a tab."""

import pathlib
import re

import manual
from tree import Tree


def findings(root: pathlib.Path, files: dict[str, str]) -> list[str]:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return [f"{found.path}:{found.line}" for found in sorted(manual.check_manual(Tree(root)))]


def test_a_long_page(tmp_path: pathlib.Path) -> None:
    full = "word " * manual.PAGE_WORDS_MAX
    assert findings(tmp_path, {
        "CONTRIBUTING.md": full + "more", "docs/concepts/long.md": full + "more",
        "docs/concepts/full.md": full, "docs/operations/long.md": full + "more",
    }) == ["CONTRIBUTING.md:1", "docs/concepts/long.md:1"]


def test_long_guides(tmp_path: pathlib.Path) -> None:
    assert not findings(tmp_path, {"docs/clients/a.md": "word " * manual.GUIDE_WORDS_MAX,
                                   "docs/reference/a.md": "more"})
    assert findings(tmp_path, {"docs/tutorial.md": "more"}) == ["docs/README.md:1"]


def test_an_example_without_a_tab(tmp_path: pathlib.Path) -> None:
    tab = "<details>\n<summary>Go</summary>\n\n```go\n```\n</details>\n"
    assert findings(tmp_path, {"docs/concepts/a.md": tab + "```sh\n```\n```python\n```\n",
                               "docs/clients/a.md": "```go\n```\n"}) == ["docs/concepts/a.md:9"]


def test_sizing_has_the_memory_levels_of_the_code() -> None:
    root = pathlib.Path(__file__).parents[2]
    header = (root / "core/policy/thresholds.h").read_text()
    level = {name: int(value) for name, value in re.findall(r"RK_(\w+) = (\d+),", header)}
    rows = re.findall(r"^\| (From \d+%.*?) \|", (root / "docs/operations/sizing.md").read_text(),
                      re.MULTILINE)
    assert rows == [f"From {level['EVICTING']}%"] + [
        f"From {level[name]}%, until below {level[name] - level['HYSTERESIS']}%"
        for name in ("HIGH", "FULL")]
