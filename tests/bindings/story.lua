-- The same story as story.py and story.c, line for line. Arguments: endpoints, a suffix for
-- names. Where it prints "now ..." it waits for a line on stdin: the test has done that.

local rukun = require "rukun"

local endpoints, suffix = arg[1], arg[2]
local client = assert(rukun.connect { endpoints = endpoints, name = "story", session_ttl = 20 })
local _, code

local function until_done(what)
    print("now " .. what)
    io.stdout:flush()
    io.read()
end

-- A semaphore: two have it together, a third when one of them gives it back.
local permit = assert(client:semaphore("permits/" .. suffix, 2, { wait = 5 }))
local other = assert(client:semaphore("permits/" .. suffix, 2, { wait = 5 }))
_, _, code = client:semaphore("permits/" .. suffix, 2, { wait = 0 })
print("third permit: " .. code)
assert(permit:release())
permit = assert(client:semaphore("permits/" .. suffix, 2, { wait = 5 }))
print("after a release: " .. permit:state())

-- Several locks at once, one of them shared, under one fence.
local both = assert(client:locks({ "b/" .. suffix, "a/" .. suffix },
                                 { shared = { "c/" .. suffix }, wait = 5 }))
_, _, code = client:lock("a/" .. suffix, { wait = 0 })
print("one of them: " .. code)
local reader = assert(client:lock("c/" .. suffix, { wait = 0, shared = true }))
print("the shared one: " .. reader:state())
assert(both:release())
print("all are free: " .. assert(client:lock("a/" .. suffix, { wait = 0 })):state())

-- A thread takes again what it holds.
local outer = assert(client:lock("again/" .. suffix, { wait = 5, reentrant = true }))
local inner = assert(client:lock("again/" .. suffix, { wait = 5, reentrant = true }))
assert(outer:release())
_, _, code = client:lock("again/" .. suffix, { wait = 0 })
print("released once: " .. code)
assert(inner:release())
print("released twice: " .. assert(client:lock("again/" .. suffix, { wait = 0 })):state())

-- A lease of its own is longer when that is asked for.
local leased = assert(client:lock("leased/" .. suffix, { wait = 5, lease = 2 }))
assert(leased:extend(60))
print("extended: " .. (leased:left() > 30 and "yes" or "no"))

-- The holder hears that its lock was taken away.
local heard = "not told"
local lock = assert(client:lock("broken/" .. suffix, {
    wait = 5, on_lost = function() heard = "told" end,
}))
assert(client:call("lock.break", { resource = "broken/" .. suffix }))
for _ = 1, 100 do
    if not lock:check() and heard == "told" then break end
    client:queue("none"):take({ wait = 0.1 })
end
print("lost: " .. heard .. " " .. lock:state())

-- A shared lock becomes exclusive when the other reader is gone; of two who want it so one fails.
local first = assert(client:lock("up/" .. suffix, { wait = 5, shared = true }))
local second = assert(client:lock("up/" .. suffix, { wait = 5, shared = true }))
local before = first.fence
_, _, code = first:upgrade(0.1)
print("two readers: " .. code .. " " .. first:state())
assert(second:release())
assert(first:upgrade(5))
print("alone: " .. (first.fence > before and "a new fence" or "the old fence"))
assert(first:release())

-- A message with headers, a unique key and a fence; it is released, and rejected with a reason.
local queue = client:queue("jobs/" .. suffix)
local first_id = assert(queue:publish(1, { headers = { trace = "ab" }, unique = "one",
                                           fence = before }))
print("unique: " .. (queue:publish(2, { unique = "one" }) == first_id and "same" or "other"))
_, _, code = queue:publish(3, { fence = before - 1 })
print("old fence: " .. code)
local job = assert(queue:take { wait = 5 })[1]
assert(job:release())
job = assert(queue:take { wait = 5 })[1]
print("headers: " .. job.headers.trace)
assert(job:reject("no such address"))
local stats = assert(client:call("queue.stats", { topic = "jobs/" .. suffix }))
print("delivered: " .. stats.dead .. " dead")

-- An election, and a hand-over to one who came late.
local election = client:election("boss/" .. suffix)
local lead = assert(election:campaign("one", { wait = 5 }))
print("leader: " .. assert(election:leader()))
_, _, code = lead:resign("nobody")
print("no heir: " .. code .. " " .. lead:state())
assert(lead:resign())
print("resigned: " .. lead:state())

-- The leader stands still: the others go on without it.
until_done("freeze the leader")
local elsewhere = assert(client:lock("else/" .. suffix, { wait = 5 }))
print("while it stands still: " .. elsewhere:state())
until_done("let it go on")

-- The leader is killed: who holds a lock keeps it, under the same fence.
lock = assert(client:lock("kept/" .. suffix, { wait = 5 }))
until_done("kill the leader")
_, _, code = client:lock("kept/" .. suffix, { wait = 0 })
print("after the leader's end: " .. code .. " " .. lock:state())
assert(lock:release())
print("released: " .. lock:state())
assert(other:release())
client:close()
