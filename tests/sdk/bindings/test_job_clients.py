"""The job features through the typed functions of C and Lua. test_resty.py covers nginx."""

import subprocess

import pytest
from harness.paths import BUILD
from fake_node import Problem
from harness.rukun_cluster import SLOW, Cluster
from test_lua_layer import ENVIRONMENT, HERE

CONNECT = 'local client = assert(require("rukun").connect())\n'


def run(endpoints, *command):
    done = subprocess.run(command, env=ENVIRONMENT | {"RUKUN_ENDPOINTS": endpoints}, cwd=HERE,
                          text=True, capture_output=True, timeout=120 * SLOW, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def lua(endpoints, script):
    run(endpoints, "lua5.4", "-e", CONNECT + script)


def endpoints_of(cluster):
    return ",".join(node.rpc for node in cluster)


def test_c(cluster):
    run(endpoints_of(cluster), BUILD / "tests/sdk/client/client_jobs")


def test_lua(cluster):
    lua(endpoints_of(cluster), 'require("job_features")(client, "lua/")')


def test_lua_tasks(cluster):
    """The other tasks make progress while one waits for a rate limiter."""
    lua(endpoints_of(cluster), """
        local loop, code = assert(require("rukun.async").loop())
        local limiter = client:limiter("task/hourly", { rate = 1, per = 3600 })
        assert(limiter:take())
        local waiting = loop:spawn(function()
            code = select(3, limiter:take({ wait = math.huge }))
        end)
        loop:spawn(function()
            require("job_features")(client, "task/")
            waiting:cancel()
        end)
        loop:run()
        assert(code == "cancelled", code)
    """)


def test_an_unknown_order_is_rejected_at_once(node):
    lua(node.address, """
        local options = { order = "round-robin" }
        for _, make in ipairs({ function() client:queues({ "a" }, options) end,
                                function() client:worker(options) end }) do
            local ok, message = pcall(make)
            assert(not ok and message:find("order: .*round_robin.*got round%-robin"), message)
        end
    """)


def test_a_job_is_kept_alive_with_the_timeout_of_its_own_topic(cluster):
    lua(endpoints_of(cluster), """
        local long = client:queue("own/long")
        assert(long:configure({ visibility_ms = 3600000 }) and long:publish(1))
        assert(client:queues({ "own/default", "own/long" }):run(function(job)
            local line = assert(long:peek())[1]
            due_ms = job.topic == "own/long" and line.due_at - line.published_at
            return false
        end))
        assert(due_ms >= 3600000, due_ms)
        assert(#long:peek() == 0)
    """)


@pytest.mark.full
def test_a_timeout_ends_a_lua_handler(cluster):
    """The first handler loops. The second one blocks until its keepalive has ended."""
    lua(endpoints_of(cluster), """
        local queue, problems = client:queue("lua/timeout"), {}
        assert(queue:configure({ deliveries_max = 1, keep_ms = 600000 }))
        local ids = assert(queue:publish_many({ "loop", "block" }))
        pcall(queue.run, queue, function(job)
            while job.data == "loop" do end
            job:extend(0.2)
            queue:wait(job.id, 60)
        end, { timeout = 0.5, on_error = function(problem, job)
            problems[#problems + 1] = problem
            if #problems == 2 then error("stop") end
        end })
        local reason = "the handler exceeded its timeout of 0.5 s"
        assert(problems[1] == reason and problems[2] == reason, problems[1])
        assert(queue:status(ids[1]).reason:sub(1, #reason) == reason and debug.gethook() == nil)
        assert(queue:status(ids[2]).tries[1]["end"] == "timed_out")
    """)


def test_a_retried_take_keeps_its_request_id_and_a_denied_one_does_not(node):
    seen = []

    def take(fields):
        seen.append(fields["seq"])
        if len(seen) == 1:
            raise Problem("unavailable", 503)
        return {"allowed": len(seen) == 3, "remaining": 0, "retry_after_ms": 1}

    node.answers["limit.take"] = take
    lua(node.address, 'assert(client:limiter("l", { rate = 1 }):take({ wait = 30 }))')
    assert len(seen) == 3 and seen[0] == seen[1] < seen[2]


@pytest.mark.slow
def test_waits_survive_the_loss_of_each_node():
    with Cluster() as nodes:
        endpoints = endpoints_of(nodes.wait_ready())
        worker = subprocess.Popen(["lua5.4", "-e", CONNECT + """
            local limiter = client:limiter("l", { rate = 1000 })
            for job, message in client:queues({ "a", "b", "c", "d" }):consume({ wait = 60 }) do
                assert(assert(job, message):ack() and limiter:take({ wait = 60 }))
                print(job.topic)
                io.stdout:flush()
            end
        """], env=ENVIRONMENT | {"RUKUN_ENDPOINTS": endpoints}, text=True, stdout=subprocess.PIPE)
        try:
            for node, topic in zip(nodes, "bcd"):
                lua(endpoints, 'assert(client:queue("a"):publish(1))')
                assert worker.stdout.readline() == "a\n"
                node.kill()
                lua(endpoints, f'assert(client:queue("{topic}"):publish(1))')
                assert worker.stdout.readline() == f"{topic}\n"
                node.start()
                nodes.wait_ready()
        finally:
            worker.kill()
            worker.communicate()
