-- What a child can do with its parent's client, locks and loop. Run by test_forks.py.

local in_child = require "fork"
local rukun = require "rukun"

local client = assert(rukun.connect())
local is_reported = false
local lock = assert(client:lock("lua", { on_lost = function() is_reported = true end }))
local loop = assert(require("rukun.async").loop())
local taken
loop:spawn(function() taken = assert(client:queue("lua"):take({ wait = 50 }))[1] end)

assert(0 == in_child(function()
    assert(lock:state() == "lost" and lock:left() == 0)
    assert(select(3, lock:release()) == "forked")
    client:close()
    local own, code = assert(rukun.connect()), nil
    loop:spawn(function() code = select(3, own:lock("lua", { wait = 0 })) end)
    loop:run()
    assert(code == "held" and taken == nil)
    local is_lost = false
    local short = assert(own:lock("short", { lease = 0.3, on_lost = function() is_lost = true end }))
    repeat short:check() until is_lost
    assert(not is_reported)
    assert(own:queue("lua"):publish("from the child"))
end))

loop:run()
assert(taken.data == "from the child" and lock:release())
print("done")
