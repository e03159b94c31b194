"""The C reference: each declaration of librukun's public headers, with its comment."""

import pathlib
import re
from collections.abc import Iterator

COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
#: Include guards, includes, forward declarations and the C++ wrapper. Constants are kept.
BOILERPLATE = re.compile(
    r"^#if(?:def __cplusplus| defined\(SWIG\))\n.*?^#endif\n|^#(?:if|endif|include)[^\n]*\n"
    r"|^#define \w+_H\n|^struct \w+;\n", re.DOTALL | re.MULTILINE)


def declarations(text: str) -> Iterator[str]:
    """Each top-level declaration, after the comments that precede it."""
    pending = ""
    for line in BOILERPLATE.sub("", text).splitlines(keepends=True):
        pending += line
        code = COMMENT.sub("", pending).strip()
        is_closed = "/*" not in code and code.count("{") == code.count("}")
        if is_closed and (code.endswith((";", "}")) or code.startswith("#define")):
            yield pending.strip()
            pending = ""


def name_of(declaration: str) -> str:
    code = COMMENT.sub("", declaration).strip()
    patterns = (r"^#define (\w+)", r"^typedef [^{]*?\(\*?(\w+)\)\(", r"^typedef .*\b(\w+);$",
                r"(\w+)\(", r"\{\s*(\w+)")
    return next(found[1] for pattern in patterns if (found := re.search(pattern, code, re.DOTALL)))


def page(include: pathlib.Path) -> str:
    lines = ["# C reference", "",
             "The declarations of librukun. [The C client](../clients/c.md) shows how to use them."]
    for header in (include / "rukun.h", *sorted(include.glob("rukun/*.h"))):
        summary, _, body = header.read_text().partition("*/")
        lines += ["", f"## {header.relative_to(include)}", "", "```c", f"{summary}*/", "```"]
        for declaration in declarations(body):
            lines += ["", f"### {name_of(declaration)}", "", "```c", declaration, "```"]
    return "\n".join(lines) + "\n"
