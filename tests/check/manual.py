"""The manual stays short, has one page for each feature, and shows its examples in tabs."""

import re
from collections.abc import Iterator

from tree import Finding, Tree

CONCEPTS = "docs/concepts/"
CHANGELOG, UPGRADES = "CHANGELOG.md", "docs/operations/upgrades.md"
PROSE_WORDS_MAX = 105_000
TAB = re.compile(r"^<details.*?^</details>", re.DOTALL | re.MULTILINE)
EXAMPLE = re.compile(r"^```(python|go|ts|c|lua)$", re.MULTILINE)
CODE = re.compile(r"^ *```.*?^ *```", re.DOTALL | re.MULTILINE)
GENERATED_PAGE = re.compile(r"^<!-- Generated", re.MULTILINE)
GENERATED_TABLE = re.compile(r"<!-- begin: .*?<!-- end: ", re.DOTALL)
TARGET = re.compile(r"\]\([^()\s]+\)")
MARKUP = re.compile(r"<!--.*?-->|^</?(?:details|summary).*?$", re.DOTALL | re.MULTILINE)


def prose_words(text: str) -> int:
    """The words that a person has written, without code blocks and markup such as table bars."""
    if GENERATED_PAGE.search(text):
        return 0
    text = MARKUP.sub("", GENERATED_TABLE.sub("<!-- ", CODE.sub("", text)))
    return sum(any(map(str.isalnum, word)) for word in text.split())


def upgrade_steps(text: str) -> list[str]:
    """The table rows of a page's first upgrade steps and removed names, without link targets."""
    section = re.split(r"\n(?:## |### (?:Added|Changed|Deprecated|Fixed)\n)",
                       text.partition("# Upgrade steps\n")[2])[0]
    return re.findall(r"^\| .*", TARGET.sub("]", section), re.MULTILINE)


def check_manual(tree: Tree) -> Iterator[Finding]:
    for page in tree.select(".md", under=(CONCEPTS,)):
        text = TAB.sub(lambda tab: "\n" * tab[0].count("\n"), tree.text(page))
        for example in EXAMPLE.finditer(text):
            yield Finding(page, text.count("\n", 0, example.start()) + 1,
                          "an example needs a <details> element that names its language")
    pages = tree.select(".md", under=("docs/",))
    for page in pages:
        if page.endswith("-rules.md"):
            yield Finding(page, 1, "put these rules at the end of their feature's page")
    if CHANGELOG in tree.paths and UPGRADES in tree.paths and (
            upgrade_steps(tree.text(CHANGELOG)) != upgrade_steps(tree.text(UPGRADES))):
        yield Finding(UPGRADES, 1, f"the upgrade steps differ from the newest in {CHANGELOG}")
    total = sum(prose_words(tree.text(page)) for page in pages)
    if total > PROSE_WORDS_MAX:
        yield Finding("docs/README.md", 1, f"the manual has {total} words of prose, more than "
                      f"{PROSE_WORDS_MAX}; remove what is repeated or no longer true")
