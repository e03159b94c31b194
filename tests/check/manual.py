"""The manual stays short, and the examples of its concept pages have a tab for each language."""

import re
from collections.abc import Iterator

from tree import Finding, Tree

CONCEPTS = "docs/concepts/"
GUIDES = (CONCEPTS, "docs/clients/", "docs/operations/", "docs/recipes/", "docs/tutorial.md")
PAGE_WORDS_MAX = 1200
GUIDE_WORDS_MAX = 73_999
TAB = re.compile(r"^<details.*?^</details>", re.DOTALL | re.MULTILINE)
EXAMPLE = re.compile(r"^```(python|go|ts|c|lua)$", re.MULTILINE)


def word_count(tree: Tree, page: str) -> int:
    """As `wc -w` counts them, with code and markup."""
    return len(tree.text(page).split())


def check_manual(tree: Tree) -> Iterator[Finding]:
    for page in tree.select(".md", under=(CONCEPTS, "CONTRIBUTING.md")):
        if (count := word_count(tree, page)) > PAGE_WORDS_MAX:
            yield Finding(page, 1, f"{count} words, more than {PAGE_WORDS_MAX}; split the page")
    for page in tree.select(".md", under=(CONCEPTS,)):
        text = TAB.sub(lambda tab: "\n" * tab[0].count("\n"), tree.text(page))
        for example in EXAMPLE.finditer(text):
            yield Finding(page, text.count("\n", 0, example.start()) + 1,
                          "an example needs a <details> element that names its language")
    total = sum(word_count(tree, page) for page in tree.select(".md", under=GUIDES))
    if total > GUIDE_WORDS_MAX:
        yield Finding("docs/README.md", 1, f"the guides have {total} words, more than "
                      f"{GUIDE_WORDS_MAX}; move rare rules to docs/reference")
