-- The nodes whose consumers wait for a topic, and the notifications that wake them. queues_wake.c
-- describes the protocol.
--
-- `:awaited` exists while a node waits. Its value, `waiters` below, is '1', and then a space and a
-- tag of four characters for each node that takes turns.
--
-- Turns:
--
-- The nodes that wait for a topic take turns, so that a job costs one consume.
--
-- 1. A consume that finds nothing adds its node's tag to `q:{<t>}:awaited`.
-- 2. If that lists several nodes, the notification of n new messages names the next n of them.
-- 3. Those nodes consume. One without a waiting consumer passes: it leaves the list, and Redis
--    names the next.
-- 4. The consume that takes the last message announces that the topic is empty, with its next
--    timer.
-- 5. The other nodes consume after 100 ms, unless that announcement has arrived.
--
-- Every node receives every notification, so no message depends on the list. A dead node delays
-- the messages of its turns by 100 ms, until the list is rebuilt within a minute.
--
-- All waiting nodes still consume for a timer, for a topic with tenants or limits on delivery, and
-- in a Cluster that broadcasts.
--
-- Timers and waiting consumers:
--
-- Timers use the clock of Redis. Each operation on a topic first runs up to 256 of its due timers.
-- The leader of the topic's group also checks 64 topics per second.
--
-- A consumer that finds no message waits on the node that received its request. A message on
-- `q:wake`, or the topic's next timer, makes the first waiter retry. Nodes take turns, so waiters
-- on different nodes have no FIFO order.
--- @include "lib/queue_base.lua"

-- Has the topic's new messages announced. Only a node that joins, and one poll per half of the TTL,
-- write. That poll also drops the other tags, so the tag of a dead node does not stay.
local function await_renew(base, none, ttl_ms, tag, waiters)
    local is_fresh = call('PTTL', base .. ':awaited') > ttl_ms / 2
    if is_fresh and (tag == '' or waiters:find(tag, 1, true)) then return end
    call('UNLINK', none) -- a full Redis checks only the first write
    if is_fresh then return call('APPEND', base .. ':awaited', tag) end
    call('SET', base .. ':awaited', '1' .. tag, 'PX', ttl_ms)
end

local function takes_turns(waiters) return #waiters > #'1 abcd' end

-- Wakes `count` nodes from position `turn` on, or reports with a count of 0 that the topic is empty
-- until due_ms. False, without an effect, unless several nodes take turns.
local function turns_announce(a, base, waiters, turn, count, due_ms)
    if not takes_turns(waiters) then return false end
    notify(a[RK_ARG_CHANNEL],
        format('\3%d %d %d', turn % ((#waiters - 1) / 5), count, math.min(due_ms, 2 ^ 30)) ..
        waiters:sub(2) .. '\0' .. base)
    return true
end
