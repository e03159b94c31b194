"""The connection state, hooks, token function and fallback of the Lua SDK."""

import socket
import subprocess

import pytest
from fake_node import SILENCE, Problem, delivery
from harness.roles import Roles
from harness.rukun_cluster import Cluster


def lua(script, *arguments):
    done = subprocess.run(["lua5.4", "-W", "-", *arguments], text=True, capture_output=True,
                          input='local rukun = require "rukun"\n' + script, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines()


def test_check_calls_on_lost_before_the_library_has_counted_the_loss(cluster):
    assert lua("""
        require("rukun._rukun").losses_use(function() end)
        local client <close> = assert(rukun.connect({ endpoints = arg[1] }))
        local lock = assert(client:lock("taken", { on_lost = function() print("on_lost") end }))
        assert(client:call("lock.break", { resource = "taken" }))
        while lock:state() ~= "lost" do os.execute("sleep 0.05") end
        print("state")
        print((select(3, lock:check())))
    """, cluster["n1"].rpc) == ["state", "on_lost", "lost"]


def test_a_fallback_does_not_wait_while_the_cluster_is_down():
    assert lua("""
        local client = assert(rukun.connect({ endpoints = "127.0.0.1:1", lazy = true,
            deadline = 600, on_state = function(connection) print(connection.state) end }))
        print(client:connection().state)
        local cached = client:cache():memoize(function() return 42 end,
            { name = "f", ttl = 1, on_error = function(_, code) print(code) end })
        print(cached())
        client:close()
    """) == ["connecting", "unavailable", "connect", "42", "closed"]


@pytest.mark.parametrize("start", ["work()", "loop:spawn(work); loop:run()"])
def test_the_call_hook(node, start):
    node.answers["queue.publish"] = {"id": "m1"}
    assert lua("""
        local client = assert(rukun.connect({ endpoints = arg[1], on_call = function(call)
            print(call.operation, call.code, call.outcome, call.duration > 0)
        end }))
        local loop = require("rukun.async").loop()
        local function work()
            assert(client:queue("t"):publish(1))
            assert(not client:queue("t"):info())
        end
    """ + start, node.address) == ["queue.publish\tnil\tdone\ttrue",
                                   "queue.info\tnot_found\tnot_done\ttrue"]


def test_a_worker_repeats_its_ack(node):
    def ack(_):
        if len(node.asked("queue.ack")) < 4:
            raise Problem("full", 507)
        return {"ok": True}
    node.answers |= {"queue.consume": {"messages": [delivery(1)]}, "queue.ack": ack,
                     "queue.extend": SILENCE}
    lua("""assert(assert(rukun.connect({ endpoints = arg[1] })):queue("t")
        :run(function() return false end, { visibility = 30 }))""", node.address)
    assert len(node.asked("queue.ack")) == 4


def test_a_token_function_is_called_again_after_a_rejection():
    with Cluster(1) as cluster, Roles(cluster.wait_ready()["n1"].rpc) as roles:
        tokens = [roles.token("queue.* t") for _ in range(2)]
        assert lua("""
            local count = 0
            local client = assert(rukun.connect({ endpoints = arg[1], token = function()
                count = count + 1
                return arg[1 + count]
            end }))
            local admin = assert(rukun.connect({ endpoints = arg[1], token = arg[4] }))
            assert(admin:call("token.revoke", { name = arg[2]:match("^[^.]+") }))
            -- The node learns of the revocation by itself, and no write fails meanwhile.
            repeat assert(client:queue("t"):publish(1)) until count > 1
            print(count)
        """, roles.address, *tokens, roles.admin._options["token"]) == ["2"]


@pytest.mark.parametrize("start", ["work()", "loop:spawn(work); loop:run()"])
def test_a_write_that_a_revocation_cuts_off_is_repeated_under_its_id(node, start):
    def answer(operation, fields, usual=node.answer):
        if operation == "hello" and fields["token"] == "old" and node.asked("queue.publish"):
            raise Problem("unauthorized", 401)
        return usual(operation, fields)

    def publish(_):
        if len(node.asked("queue.publish")) > 1:
            return {"id": "m2"}
        node.streams[-1].shutdown(socket.SHUT_RDWR)
        return SILENCE
    node.answer, node.answers["queue.publish"] = answer, publish
    assert lua("""
        local tokens = { "new", "old" }
        local client = assert(rukun.connect({ endpoints = arg[1],
            token = function() return table.remove(tokens) end }))
        local loop = require("rukun.async").loop()
        local function work() print(client:queue("t"):publish(1)) end
    """ + start, node.address) == ["m2"]
    first, second = node.asked("queue.publish")
    assert first["seq"] == second["seq"]
