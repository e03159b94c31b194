"""Converts a page from GitHub's Markdown, in which docs/ is written, for MkDocs."""

import posixpath
import re
import textwrap
from collections.abc import Callable, Iterator

LINK = re.compile(r"\[((?:[^\[\]]|\[[^\]]*\])*)\]\((?![a-z]+:)([^)#\s]+)(#[^)\s]*)?\)")
ITEM = re.compile(r"( *)([-*]|\d+\.) +")
FENCE = re.compile(r" *(```+)")
ROW = re.compile(r"(?m)^ *\|.*")
CODE = re.compile(r"`[^`]*`")
DETAILS = re.compile(r"(?ms)^<details(?: open)?>\n<summary>([^\n]*)</summary>\n(.*?)^</details>$")


def indent_lists(lines: list[str]) -> Iterator[str]:
    """MkDocs needs four spaces for each level of a list, and an empty line before a list."""
    depths: list[int] = []  # the columns at which the text of the open items starts
    fence, previous, has_blocks = "", "", False
    for line in lines:
        indent = len(line) - len(line.lstrip(" "))
        item = None if fence else ITEM.match(line)
        open_count = len(depths)
        if item and previous and not depths and item[2] not in ("-", "*", "1."):
            item = None  # a wrapped sentence that ends with a number
        while not fence and line and depths and indent < depths[-1]:
            depths.pop()
        if item and previous and (has_blocks or not open_count):
            yield ""
        has_blocks = not item and (has_blocks or not line) and bool(depths)
        yield line and "    " * len(depths) + line[min(indent, depths[-1] if depths else 0):]
        if item:
            depths.append(item.end())
        elif (found := FENCE.match(line)) and found[1].startswith(fence):
            fence = "" if fence else found[1]
        previous = line


def unescape_pipes(text: str) -> str:
    """In a table, GitHub needs a backslash before a pipe in code. MkDocs would show it."""
    def unescape_row(row: re.Match[str]) -> str:
        return CODE.sub(lambda code: code[0].replace(r"\|", "|"), row[0])

    return ROW.sub(unescape_row, text)


def make_tabs(text: str) -> str:
    """GitHub has no tabs, so a page has a <details> element for each. Adjacent ones form a set."""
    return DETAILS.sub(lambda tab: f'=== "{tab[1]}"\n{textwrap.indent(tab[2], "    ")}', text)


def convert(text: str, source: str, place_of: Callable[[str], str | None]) -> str:
    """`source` is the page's path in the repository. `place_of` maps such a path to the one in
    the site, or to None. A link to a file that is not in the site becomes plain text."""
    here = place_of(source)
    assert here is not None
    directory = posixpath.dirname(here)

    def relink(link: re.Match[str]) -> str:
        target = place_of(posixpath.normpath(posixpath.join(posixpath.dirname(source), link[2])))
        if target is None:
            return link[1]
        return f"[{link[1]}]({posixpath.relpath(target, directory)}{link[3] or ''})"

    parts = re.split(r"(?ms)(^ *```.*?^ *```$)", "\n".join(indent_lists(text.splitlines())))
    parts[::2] = [LINK.sub(relink, unescape_pipes(prose)).replace("- [ ] ", "- ☐ ")
                  for prose in parts[::2]]
    return make_tabs("".join(parts)) + "\n"
