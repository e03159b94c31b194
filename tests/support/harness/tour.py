"""Records which operations succeed, in the file that RUKUN_TEST_TOUR names. tests/check/tour.py
compares them with those that exist."""

import os
import re
from collections.abc import Iterable

from harness.stores import ENGINE

FILE = os.environ.get("RUKUN_TEST_TOUR")
_SUCCESSES = {
    "api": re.compile(r'^rukun_requests_total\{protocol="\w+",op="([\w.]+)",code="ok"\}', re.M),
    "sqs": re.compile(r'^rukun_sqs_requests_total\{action="(\w+)",code="ok"\}', re.M)}


def record(interface: str, operations: Iterable[str]) -> None:
    """`interface` is "api", "sqs" or the name of a conformance driver."""
    if FILE:
        with open(FILE, "ab", buffering=0) as file:  # One write, because processes share the file.
            file.write("".join(f"{ENGINE} {interface} {name}\n" for name in operations).encode())


def record_metrics(text: str) -> None:
    for interface, pattern in _SUCCESSES.items():
        record(interface, pattern.findall(text))
