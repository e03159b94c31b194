"""Generated tasks of rukun.async get their own responses. See generated_tasks.lua."""

import os
import pathlib
import re
import uuid

import pytest
from test_lua_layer import lua

SCENARIOS = re.findall(r"^function scenarios\.(\w+)",
                       pathlib.Path(__file__).with_name("task_callbacks.lua").read_text(), re.M)


@pytest.mark.parametrize("seed", range(8 * int(os.environ.get("RUKUN_TEST_SCALE", "1"))))
def test_each_task_gets_its_own_responses(cluster, seed):
    assert lua("generated_tasks.lua", cluster.nodes[0].rpc, str(seed)) == "ok\n"


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_callbacks_timeouts_and_errors(cluster, scenario):
    assert lua("task_callbacks.lua", cluster.nodes[0].rpc, uuid.uuid4().hex, scenario) == "ok\n"
