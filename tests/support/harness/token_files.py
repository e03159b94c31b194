"""Token files as people save them. Every SDK, the CLI and rukund must treat them alike."""

NOT_ALONE = "must contain exactly one token"
NOT_ASCII = "control or non-ASCII character"

#: By name: the text around the token, its encoding, and the cause in the error, if any.
FORMS: dict[str, tuple[str, str, str | None]] = {
    "bare": ("{}", "utf-8", None),
    "crlf": ("{}\r\n", "utf-8", None),
    "byte-order-mark": ("{}\r\n", "utf-8-sig", None),
    "blank-lines": ("\n \t{} \n\n\r\n", "utf-8", None),
    "empty": ("", "utf-8", "is empty"),
    "only-spaces": (" \r\n", "utf-8-sig", "is empty"),
    "utf-16": ("\ufeff{}\r\n", "utf-16-le", "is UTF-16; save it as UTF-8"),
    "utf-16-big-endian": ("\ufeff{}\r\n", "utf-16-be", "is UTF-16; save it as UTF-8"),
    "utf-16-without-mark": ("{}\r\n", "utf-16-le", NOT_ASCII),
    "no-break-space": ("{}\u00a0\n", "utf-8", NOT_ASCII),
    "latin-1": ("{}\u00a0\n", "latin-1", NOT_ASCII),
    "comment": ("# the shop\n{}\n", "utf-8", NOT_ALONE),
    "commented-out": ("#{}\n", "utf-8", NOT_ALONE),
    "two-tokens": ("{0}\n{0}\n", "utf-8", NOT_ALONE),
    "quotes": ('"{}"\n', "utf-8", NOT_ALONE),
    "bearer": ("Bearer {}\n", "utf-8", NOT_ALONE),
    "variable": ("RUKUN_TOKEN={}\n", "utf-8", NOT_ALONE),
    "too-long": ("{}" + "x" * 255, "utf-8", "255 bytes"),
    "too-large": ("{0}" + "\n" * 4096 + "{0}", "utf-8", "is larger than 4096 bytes"),
}


def content(form: str, token: str) -> bytes:
    text, encoding, _ = FORMS[form]
    return text.format(token).encode(encoding)


def assert_names_the_cause(message: str, form: str, file_name: str, token: str) -> None:
    cause = FORMS[form][2]
    assert cause is not None and cause in message and file_name in message, (form, message)
    assert token.split(".")[-1][:12] not in message, (form, message)
