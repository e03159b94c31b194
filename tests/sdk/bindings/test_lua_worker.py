"""How the Lua worker ends its jobs and its process, and what `memoize` keeps."""

import contextlib
import signal
import subprocess
from collections.abc import Iterator

import pytest
import rukun
from harness.hangs import must_return
from harness.rukun_cluster import Cluster, wait_until

PRELUDE = """
io.stdout:setvbuf("line")
local client <close> = assert(require("rukun").connect({ endpoints = arg[1] }))
local queue, cache = client:queue(arg[2]), client:cache(arg[2])
local loop = require("rukun.async").loop()
"""
STARTS = {"blocking": "work()", "task": "loop:spawn(work); loop:run()"}


@pytest.fixture
def queue(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[rukun.Queue]:
    with rukun.Client(cluster["n1"].rpc) as client:
        made = client.queue(request.node.name)
        made.configure(keep_ms=600_000, deliveries_max=1)
        yield made


@contextlib.contextmanager
def lua(cluster: Cluster, queue: rukun.Queue, script: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(["lua5.4", "-", cluster["n1"].rpc, queue.topic], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process:
        try:
            process.stdin.write(PRELUDE + script)
            process.stdin.close()
            yield process
        finally:
            process.kill()


def outcome(process: subprocess.Popen[str]) -> tuple[str, str, int]:
    return must_return(process.stdout.read), process.stderr.read(), process.wait()


@pytest.mark.parametrize("options", ["{}", "{ timeout = 600 }"])
def test_nil_and_a_message_fail_the_job(cluster: Cluster, queue: rukun.Queue, options: str) -> None:
    failing, plain, _ = queue.publish_many(["fail", "nil", "stop"])
    with lua(cluster, queue, f"""assert(queue:run(function(job)
        if job.data == "fail" then return nil, "no paper" end
        if job.data == "stop" then return false end
    end, {options}))""") as process:
        _, errors, status = outcome(process)
    assert status == 0 and f"{failing}: no paper" in errors
    assert (queue.status(failing).state, queue.status(failing).reason) == ("dead", "no paper")
    assert queue.status(plain).state == "done"


@pytest.mark.parametrize("start", STARTS)
def test_each_job_of_a_backlog_starts_after_the_previous_ack(cluster: Cluster, queue: rukun.Queue,
                                                             start: str) -> None:
    ids = queue.publish_many(list(range(20)))
    with lua(cluster, queue, """local previous
    local function work() print(queue:run(function(job)
        assert(not previous or previous.is_settled)
        previous = job
        return job.data < 19
    end)) end
    """ + STARTS[start]) as process:
        assert outcome(process) == ("true\n", "", 0)
    assert {queue.status(id).state for id in ids} == {"done"}


@pytest.mark.parametrize("start", STARTS)
def test_sigterm_lets_the_job_finish(cluster: Cluster, queue: rukun.Queue, start: str) -> None:
    running, waiting = queue.publish_many([1, 2])
    with lua(cluster, queue, """local function work() print(queue:run(function(job)
        print("began")
        repeat until job:is_stopping()
        assert(client:lock(arg[2])):release()
    end)) end
    """ + STARTS[start]) as process:
        assert must_return(process.stdout.readline) == "began\n"
        process.terminate()
        assert outcome(process) == ("true\n", "", 0)
    assert (queue.status(running).state, queue.status(waiting).attempts) == ("done", 0)


@pytest.mark.parametrize("start", STARTS)
@pytest.mark.parametrize("runs, status", [(1, 0), (2, -signal.SIGTERM)])
def test_sigterm_ends_an_idle_worker(cluster: Cluster, queue: rukun.Queue, start: str, runs: int,
                                     status: int) -> None:
    with lua(cluster, queue, f"local function work() for _ = 1, {runs} do "
                             "print(queue:run(print)) end end\n" + STARTS[start]) as process:
        wait_until(lambda: any(line["waiting"] for line in queue.consumers()))
        process.terminate()
        assert outcome(process) == ("true\n", "", status)


@pytest.mark.parametrize("script", [
    """print("ready"); io.stdout:flush()
       queue:run(print); client:queue(arg[2] .. '/next'):run(print)""",
    """queue:publish(1)
       coroutine.wrap(function() queue:run(function(job) job:ack() coroutine.yield() end) end)()
       collectgarbage()
       print("ready"); io.stdout:flush()
       queue:take({ wait = 600 })"""], ids=["next_topic", "abandoned_run"])
def test_one_sigterm_is_enough(cluster: Cluster, queue: rukun.Queue, script: str) -> None:
    with lua(cluster, queue, script) as process:
        assert must_return(process.stdout.readline) == "ready\n"
        wait_until(lambda: any(line["waiting"] for line in queue.consumers()))
        process.terminate()
        assert outcome(process)[2] == -signal.SIGTERM


@pytest.mark.parametrize("goes_on, output, status", [
    ("true", "true\ttrue\n", -signal.SIGTERM),
    ("not require('rukun').has_stopped()", "true\ttrue\nended\n", 0)], ids=["endless", "polite"])
def test_sigterm_ends_the_other_tasks(cluster: Cluster, queue: rukun.Queue, goes_on: str,
                                      output: str, status: int) -> None:
    script = f"""
        loop:spawn(function() print(queue:run(print), require("rukun").has_stopped()) end)
        loop:spawn(function()
            while {goes_on} do client:queue(arg[2] .. "/plans"):take({{ wait = 1 }}) end
        end)
        loop:run()
        print("ended")"""
    with lua(cluster, queue, script) as process:
        wait_until(lambda: any(line["waiting"] for line in queue.consumers()))
        process.terminate()
        assert outcome(process) == (output, "", status)


@pytest.mark.parametrize("script", [
    "loop:spawn(function() queue:run(print) clean_up() end); loop:run()",
    "loop:spawn(function() queue:run(print) end); loop:run(); loop:spawn(clean_up); loop:run()",
], ids=["same_task", "later_task"])
def test_cleanup_may_outlast_the_limit_of_other_tasks(cluster: Cluster, queue: rukun.Queue,
                                                      script: str) -> None:
    """Each reading of the clock is a minute later than the last."""
    cleanup = """
        local calls, now = require("rukun.calls"), 0
        local function clean_up()
            calls.clock_now = function() now = now + 60 return now end
            for _ = 1, 5 do assert(cache:put("state", "saved")) end
            print("cleaned")
        end
        """
    with lua(cluster, queue, cleanup + script) as process:
        wait_until(lambda: any(line["waiting"] for line in queue.consumers()))
        process.terminate()
        assert outcome(process) == ("cleaned\n", "", 0)


def test_a_later_sigterm_ends_a_handler_that_hangs(cluster: Cluster, queue: rukun.Queue) -> None:
    queue.publish(1)
    with lua(cluster, queue, """queue:run(function()
        print("began")
        client:queue(arg[2] .. "/empty"):take({ wait = 600 })
    end)""") as process:
        assert must_return(process.stdout.readline) == "began\n"
        assert wait_until(lambda: process.terminate() or process.poll()) == -signal.SIGTERM


@pytest.mark.nightly
@pytest.mark.parametrize("start", STARTS)
def test_a_stopping_handler_gives_up_its_own_ack(start: str) -> None:
    with Cluster(1) as cluster, rukun.Client(cluster.wait_ready()["n1"].rpc) as client:
        queue = client.queue("t")
        queue.publish(1)
        with lua(cluster, queue, """local function work() print(queue:run(function(job)
            print("began")
            repeat until job:is_stopping()
            return job:ack()
        end)) end
        """ + STARTS[start]) as process:
            assert must_return(process.stdout.readline) == "began\n"
            cluster["n1"].kill()
            process.terminate()
            assert process.wait(60) == 0


def test_ctrl_c_is_no_failure_of_a_cached_function(cluster: Cluster, queue: rukun.Queue) -> None:
    with lua(cluster, queue, """
        local hangs
        local read = cache:memoize(function()
            if hangs then print("began") repeat until false end
            return 1
        end, { name = "row", ttl = 0.001, stale_if_error = 600 })
        assert(read())
        hangs = true
        repeat until select(3, assert(cache:get("row/[]")))
        print(read())
    """) as process:
        assert must_return(process.stdout.readline) == "began\n"
        process.send_signal(signal.SIGINT)
        output, errors, status = outcome(process)
    assert (output, status) == ("", 1) and "interrupted!" in errors


def test_an_ignored_sigterm_stays_ignored(cluster: Cluster, queue: rukun.Queue) -> None:
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)  # which the child inherits
    try:
        with lua(cluster, queue, "queue:run(function(job) print(job.data) return false end)") as it:
            signal.signal(signal.SIGTERM, before)
            wait_until(lambda: any(line["waiting"] for line in queue.consumers()))
            it.terminate()
            queue.publish(7)
            assert outcome(it) == ("7\n", "", 0)
    finally:
        signal.signal(signal.SIGTERM, before)


@pytest.mark.parametrize("options", ["{}", "{ timeout = 600 }"])
def test_ctrl_c_requeues_the_job(cluster: Cluster, queue: rukun.Queue, options: str) -> None:
    id = queue.publish(1)
    with lua(cluster, queue,
             f'queue:run(function() print("began") repeat until false end, {options})') as process:
        assert must_return(process.stdout.readline) == "began\n"
        process.send_signal(signal.SIGINT)
        _, errors, status = outcome(process)
    assert status == 1 and "interrupted!" in errors
    assert (queue.status(id).state, queue.status(id).failures) == ("ready", 0)


def test_memoize_keeps_binary_strings_and_no_deleted_row(cluster: Cluster,
                                                         queue: rukun.Queue) -> None:
    with lua(cluster, queue, r"""
        local row, problem = "\0\255\1\254", nil
        local read = cache:memoize(function() return row, problem end,
            { name = "row", ttl = 0.001, stale_if_error = 600, on_error = function() end })
        local function expire() repeat until select(3, assert(cache:get("row/[]"))) end
        assert(read() == row)
        expire()
        local old = row
        row, problem = nil, "no database"
        assert(read() == old)
        problem = nil
        repeat until read() == nil
        problem = "no database"
        print(read())
    """) as process:
        assert outcome(process) == ("nil\tno database\n", "", 0)
