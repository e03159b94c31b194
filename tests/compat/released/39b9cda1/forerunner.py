"""Points the programs of the earlier releases at this folder's lists and data.

Import it before any module of their folders."""

import pathlib

from predecessor import previous

HERE = pathlib.Path(__file__).resolve().parent
LAST = HERE.parent / "b43979c4"

previous.HERE = previous.common.HERE = HERE
previous.common.RECORDED = HERE / "recorded"
previous.EARLIER_LISTS += (LAST / "recorded",)
