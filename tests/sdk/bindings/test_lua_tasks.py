"""Generated tasks of rukun.async get their own responses. See generated_tasks.lua."""

import os

import pytest
from test_lua_layer import lua


@pytest.mark.parametrize("seed", range(8 * int(os.environ.get("RUKUN_TEST_SCALE", "1"))))
def test_each_task_gets_its_own_responses(cluster, seed):
    assert lua("generated_tasks.lua", cluster.nodes[0].rpc, str(seed)) == "ok\n"
