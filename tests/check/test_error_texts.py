"""core/state/error_texts.def has a row for each error text of the state machine."""

import re
from pathlib import Path

STATE = Path(__file__).resolve().parents[2] / "core/state"
STRING = r'"(?:\\.|[^"\\\n])*"'
TOKEN = re.compile(rf"/\*.*?\*/|'(?:\\.|[^'\\])'|((?:{STRING}\s*)+)", re.S)

# Log messages only: nothing in this file is stored.
NOT_STORED = {"explain.c"}
# Strings that users never see as an error.
NOT_ERRORS = {"logical bytes follow memory", "it goes on, and nobody waits for it", "job drop",
              "outbox entry", "keyed archive", "outbox source", "flow control",
              "an account has 16 bits", " %.*s %"}
# Texts that the scan does not find as they are stored, with the literal in the source.
SPELLED_AS = {"waiting closes the cycle %s": "waiting closes the cycle "}


def literals(source):
    """The string literals of C source, with adjacent ones joined."""
    source = source.replace("NAME_FORMAT", '"%.*s"')
    runs = (match[1] for match in TOKEN.finditer(source) if match[1])
    return ["".join(part[1:-1] for part in re.findall(STRING, run)) for run in runs]


def stored_texts():
    table = (STATE / "error_texts.def").read_text()
    rows = re.split(r"^RK_ERROR_TEXT", table, flags=re.M)[1:]
    return {SPELLED_AS.get(text, text) for text in (literals(row)[-2] for row in rows)}


def source_texts():
    paths = [path for path in STATE.rglob("*.[ch]")
             if path.name not in NOT_STORED and path.stem != "error_texts"]
    return {text for path in paths for text in literals(path.read_text())}


def test_every_error_text_has_a_row():
    """A text that needs no rewording gets a row that repeats it."""
    sentences = {text for text in source_texts() if re.search(r"\S +[a-z%]", text)}
    assert sentences - NOT_ERRORS - stored_texts() == set()


def test_every_row_has_an_error_text():
    assert stored_texts() - source_texts() == set()
