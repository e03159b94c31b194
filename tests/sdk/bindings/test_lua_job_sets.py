"""Job sets in Lua, outside a worker."""

from test_lua_worker import lua, outcome, queue  # noqa: F401


def test_a_set_inherits_the_tenant_of_a_taken_job(cluster, queue):  # noqa: F811
    queue.publish(1, tenant="acme")
    script = """
        local job = assert(queue:take())[1]
        for _, name in ipairs({ "parts of " .. job.message_id, "shared" }) do
            collectgarbage()
            print(assert(queue:jobset(name):submit({ 1 })).tenant)
        end"""
    with lua(cluster, queue, script) as process:
        assert outcome(process) == ("acme\nnil\n", "", 0)


def test_a_table_with_string_keys_is_no_list_of_jobs(cluster, queue):  # noqa: F811
    script = """
        local set = queue:jobset("pages")
        print(pcall(set.submit, set, { intro = "a" }))
        print(assert(set:submit({})).total)"""
    with lua(cluster, queue, script) as process:
        output = outcome(process)[0]
    assert output.endswith("jobs: expected a list, got a table with the key intro\n0\n"), output
