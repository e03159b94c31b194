"""The Go reference: each exported declaration with its comment, as `go doc -all` prints them."""

import html
import pathlib
import re
import subprocess
import textwrap
from collections.abc import Iterator

#: The package `api` is left out, because the API reference has the same fields.
PACKAGES = (".", "./rukuntest")
SECTION = re.compile(r"^(?:CONSTANTS|VARIABLES|FUNCTIONS|TYPES)\n", re.MULTILINE)
DECLARATION = re.compile(r"^(?=(?:const|var|func|type) )", re.MULTILINE)
COMMENT = re.compile(r"^(?= {4})", re.MULTILINE)


def paragraphs(comment: str) -> Iterator[str]:
    """A comment is plain text, in which an indented block is code."""
    for block in re.split(r"(?m)((?:^ .*\n+)+)", textwrap.dedent(comment)):
        if block.startswith(" "):
            yield f"```go\n{textwrap.dedent(block).strip()}\n```"
        elif block.strip():
            yield re.sub(r"[*_\[\]]", r"\\\g<0>", html.escape(block.strip(), quote=False))


def heading(code: str) -> str:
    """A method is listed under its type, and a group of constants under its first name."""
    if method := re.match(r"func \(\w+ \*?(\w+)[^)]*\) (\w+)", code):
        return f"#### {method[1]}.{method[2]}"
    name = re.sub(r"//.*", "", code).replace("(", " ").replace("[", " ").split()[1]
    return f"### {name}, ..." if re.match(r"\w+ \(", code) else f"### {name}"


def package(text: str) -> Iterator[str]:
    introduction, *sections = SECTION.split(text)
    clause, _, comment = introduction.partition("\n")
    yield f"## Package {clause.split()[1]}"
    yield f"```go\n{clause.partition('// ')[2]}\n```"
    yield from paragraphs(comment)
    for declaration in DECLARATION.split("".join(sections))[1:]:
        code, *comments = COMMENT.split(declaration, maxsplit=1)
        yield heading(code)
        yield f"```go\n{code.strip()}\n```"
        yield from paragraphs("".join(comments))


def page(module: pathlib.Path) -> str:
    blocks = ["# Go reference",
              "The exports of the Go module. [The Go client](../clients/go.md) shows how to use "
              "them. The package `api` has a type for each request and response in the "
              "[API reference](api.md)."]
    for name in PACKAGES:
        text = subprocess.check_output(["go", "doc", "-all", name], cwd=module, text=True)
        blocks += package(text)
    return "\n\n".join(blocks) + "\n"
