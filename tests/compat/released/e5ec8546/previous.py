"""Points the programs of ../2f6f8116 and ../bb09a4f at this folder's lists and data.

Import it before any module of those folders."""

import pathlib

from release import EARLIER, common

HERE = pathlib.Path(__file__).resolve().parent
PREVIOUS = HERE.parent / "2f6f8116"

common.HERE, common.RECORDED = HERE, HERE / "recorded"
EARLIER_LISTS = EARLIER / "recorded", PREVIOUS / "recorded"
