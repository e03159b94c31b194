"""Documentation links lead to existing files and headings, and the index leads to every page."""

import posixpath
import re
from collections.abc import Iterator

from tree import Finding, Tree

INDEX = "docs/README.md"
LINK = re.compile(r"\]\(([^()\s]+)\)")
CODE = re.compile(r"^```.*?^```", re.DOTALL | re.MULTILINE)


def anchors(text: str) -> set[str]:
    """As browsers of Markdown name the headings of a page."""
    found = set()
    for heading in re.findall(r"^#+ +(.*)$", CODE.sub("", text), re.MULTILINE):
        plain = re.sub(r"[^\w\- ]", "", heading.strip().lower())
        found.add(plain.replace(" ", "-"))
    return found


def resolve(page: str, link: str) -> str:
    name = link.partition("#")[0]
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), name)) if name else page


def problem(tree: Tree, page: str, link: str) -> str | None:
    target, anchor = resolve(page, link), link.partition("#")[2]
    if target in tree.paths:
        is_page = target.endswith(".md")
        if anchor and is_page and anchor not in anchors(tree.text(target)):
            return f"{target} has no heading #{anchor}"
        return None
    is_folder = any(path.startswith(target + "/") for path in tree.paths)
    return None if is_folder else f"there is no {target}"


def unreachable(tree: Tree) -> set[str]:
    """The pages under docs/ to which no chain of links within docs/ leads from the index."""
    pages = set(tree.select(".md", under=("docs/",)))
    if INDEX not in pages:
        return set()
    pages.remove(INDEX)
    pending = [INDEX]
    while pending:
        page = pending.pop()
        targets = {resolve(page, link) for link in LINK.findall(CODE.sub("", tree.text(page)))}
        found = pages & (targets | {f"{directory}/README.md" for directory in targets})
        pages -= found
        pending += found
    return pages


def check_links(tree: Tree) -> Iterator[Finding]:
    for page in unreachable(tree):
        yield Finding(page, 1, f"not reachable from {INDEX}; add a link to this page")
    for page in tree.select(".md"):
        # Code has no links, although a Go call such as Get[int](key) looks like one.
        text = CODE.sub(lambda block: "\n" * block[0].count("\n"), tree.text(page))
        for match in LINK.finditer(text):
            if re.match(r"[a-z]+:", match.group(1)):
                continue
            wrong = problem(tree, page, match.group(1))
            if wrong is not None:
                yield Finding(page, text.count("\n", 0, match.start()) + 1, wrong)
