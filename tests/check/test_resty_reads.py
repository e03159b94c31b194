"""rukun.resty lists the operations that change nothing. A write in that list would be reported as
not done after a lost response."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
OPERATION = re.compile(r'^RK_OPERATION\(\w+, \d+, "(\w+)", "(\w+)", SINCE\(\d+\),\s+(\w+)', re.M)
READS_ON_THE_LEADER = {"queue.consumers"}


def test_the_list_agrees_with_the_operations_table() -> None:
    table = OPERATION.findall((ROOT / "core/api/operations.def").read_text())
    reads = {f"{area}.{verb}" for area, verb, effect in table
             if effect == "READ" and area != "internal"}
    source = (ROOT / "bindings/lua/rukun/resty_calls.lua").read_text()
    (listed,) = re.findall(r"for operation in \(\[\[(.*?)\]\]", source, re.S)
    assert set(listed.split()) == reads | READS_ON_THE_LEADER
