"""The Lua SDK acks no failed job, and reports the errors that it cannot return."""

import pytest
from test_lua_worker import lua, outcome, queue  # noqa: F401


@pytest.mark.parametrize("options", ["{}", "{ timeout = 600 }"])
@pytest.mark.parametrize("problem", [
    '"no database"', 'setmetatable({}, { __tostring = function() return "no database" end })'],
    ids=["string", "table"])
def test_a_failed_pcall_fails_the_job_and_the_run(cluster, queue, options, problem):  # noqa: F811
    message = queue.publish(1)
    with lua(cluster, queue, f"""print(queue:run(function()
        return pcall(error, {problem})
    end, {options}))""") as process:
        output, errors, _ = outcome(process)
    assert output.startswith("nil\tno database") and f"{message}: no database" in errors
    assert (queue.status(message).state, queue.status(message).reason) == ("dead", "no database")


def test_any_reason_rejects_the_job(cluster, queue):  # noqa: F811
    queue.configure(deliveries_max=5)
    message = queue.publish(1)
    with lua(cluster, queue, r"""assert(queue:run(function(job)
        assert(job:reject("bad\0\255" .. ("é"):rep(2000)))
        return false
    end))""") as process:
        assert outcome(process)[2] == 0
    status = queue.status(message)
    assert (status.state, status.attempts) == ("dead", 1) and status.reason.startswith("bad")


def test_a_failing_callback_is_reported_once(cluster, queue):  # noqa: F811
    script = """
        local own = assert(require("rukun").connect({
            endpoints = arg[1], on_call = function() error("a typo", 0) end }))
        for _ = 1, 3 do assert(own:cache(arg[2]):put("k", 1)) end"""
    with lua(cluster, queue, script) as process:
        assert outcome(process) == ("", "rukun: on_call failed: a typo\n", 0)


def test_a_dropped_progress_report_is_reported_once(cluster, queue):  # noqa: F811
    queue.publish(1)
    script = """
        local call = client.call
        function client.call(self, operation, fields)
            if operation == "queue.progress" then return nil, "no space", "full" end
            return call(self, operation, fields)
        end
        assert(queue:run(function(job)
            assert(job:progress(1) and job:progress(2))
            return false
        end))"""
    with lua(cluster, queue, script) as process:
        _, errors, status = outcome(process)
    assert status == 0 and errors.count("dropping the progress reports") == 1
