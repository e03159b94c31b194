"""Redis's glob patterns: `*`, `?`, `[abc]`, `[^abc]`, `[a-c]`, and a backslash to escape."""

from __future__ import annotations

import itertools
import re

_TOKEN = re.compile(r"\\.|\[(?:\\.|[^\]])*\]?|.", re.DOTALL)
_MEMBER = re.compile(r"\\(.)|([^\]])-([^\]])|([^\]])", re.DOTALL)


def escape(text: str) -> str:
    return re.sub(r"[\\*?\[]", r"\\\g<0>", text)


def _is_literal(token: str) -> bool:
    return token[0] not in "*?["


def _regex(token: str) -> str:
    """Returns an expression for the one character that the token matches."""
    if _is_literal(token):
        return re.escape(token[-1])
    if token == "?":
        return "."
    is_negated = token.startswith("[^")
    members = "".join("-".join(map(re.escape, sorted(filter(None, member))))
                      for member in _MEMBER.findall(token[1 + is_negated:]))
    if not members:
        return "." if is_negated else "(?!)"
    return f"[{'^' * is_negated}{members}]"


class Pattern:
    """prefix: the text with which every match starts."""

    def __init__(self, pattern: str) -> None:
        tokens = _TOKEN.findall(pattern)
        self.prefix = "".join(token[-1] for token in itertools.takewhile(_is_literal, tokens))
        parts = [""]
        for token in tokens:
            if token == "*":
                parts.append("")
            else:
                parts[-1] += _regex(token)
        # The first occurrence of an inner part is always the best. The lookahead commits to it,
        # which keeps a pattern with many stars from taking exponential time.
        inner = "".join(f"(?=(?P<p{index}>.*?{part}))(?P=p{index})"
                        for index, part in enumerate(parts[1:-1]))
        last = f".*{parts[-1]}" if len(parts) > 1 else ""
        self._expression = re.compile(parts[0] + inner + last, re.DOTALL)

    def matches(self, text: str) -> bool:
        return self._expression.fullmatch(text) is not None
