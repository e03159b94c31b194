-- The fast path of queue.publish, after fast/append.lua. queue_batch.lua describes its interface.
--
-- Batches and fast paths:
--
-- Publishes, consumes and requests by delivery ID use one script, `queue_batch.lua`. Up to 64
-- consecutive requests from one event loop iteration share a call, on Redis Cluster only within a
-- slot. A node never delays a request to fill a batch.
--
-- A fast path takes 6 commands per publish and 9 per consume or ack, however many messages they
-- have. Any other request runs the general script within the same call, which keeps the order.
--
-- Operation | Takes the general path if:
-- - All | The topic is new, holds dead letters, has a due timer, or has ever had routes, tenants,
--   job sets, their next steps or a later setting, such as a delivery limit. The request is a
--   retry. Redis is full.
-- - Publish | It has a fence or exceeds a limit. A message has an ordering group, delay, unique
--   key, known publish ID, or a priority that is new to the topic.
-- - Consume | The topic is paused or keeps jobs. The visibility timeout is 0. A grace period is in
--   progress. A message was delayed or delivered before, or has an ordering group or unique key.
-- - Ack | It publishes messages or a delivery is not in flight. The topic keeps jobs. A message
--   has an ordering group or unique key.
-- - Nack, extend, progress and delete | Always
--- @include "lib/waiters.lua"
--- @include "fast/append.lua"

-- The cost of the messages. nil if one has an option that append does not store, a priority that is
-- new to the topic, RK_HEADER_DESTINATIONS, or a publish ID that is known.
local function simple_cost(a, last, base, levels)
    local cost, seen = 0, nil
    for at = RK_ENTER_END, last - 1, RK_MSG_END do
        local priority, publish_id = a[at + RK_MSG_PRIORITY], a[at + RK_MSG_PUBLISH_ID]
        if not RK_ONLY(a, at, 'MSG', 'BODY COST SIZE PRIORITY TTL_MS PUBLISH_ID') or
            (priority ~= '0' and not levels:find(priority, 1, true)) or
            a[at + RK_MSG_BODY]:find('\0destinations', 1, true) then
            return nil
        end
        if publish_id ~= '' then
            seen = seen or {}
            if seen[publish_id] or window_read(base, 'id', publish_id, '') then return nil end
            seen[publish_id] = true
        end
        cost = cost + a[at + RK_MSG_COST]
    end
    return cost
end

return function(a, last, base, s, waiters)
    local cost = RK_ONLY(a, 0, 'ENTER', 'ID_HEAD ID_CRC ID_BITS ID_BIT_COUNT FENCE_MS IS_CHECKED')
        and s[RK_SUMMARY_HISTORY] == a[RK_MADE_HISTORY] and
        simple_cost(a, last, base, s[RK_SUMMARY_LEVELS])
    if not cost then return nil end
    local n = (last - RK_ENTER_END) / RK_MSG_END
    local count, bytes = s[RK_SUMMARY_COUNT] + n, s[RK_SUMMARY_BYTES] + cost
    local messages_max, bytes_max = s[RK_SUMMARY_MESSAGES_MAX], s[RK_SUMMARY_BYTES_MAX]
    if (messages_max ~= 0 and count > messages_max) or (bytes_max ~= 0 and bytes > bytes_max) then
        return nil
    end
    if s[RK_SUMMARY_POPPABLE] == 0 then s[RK_SUMMARY_TOP] = 0 end
    local response = append(a, RK_MSG_END, last, nil, base, s)
    s[RK_SUMMARY_COUNT], s[RK_SUMMARY_BYTES] = count, bytes
    s[RK_SUMMARY_POPPABLE] = s[RK_SUMMARY_POPPABLE] + n
    s[RK_SUMMARY_PUBLISHED] = s[RK_SUMMARY_PUBLISHED] + n
    local turn = s[RK_SUMMARY_DELIVERED] + s[RK_SUMMARY_POPPABLE] - n
    if waiters and s[RK_SUMMARY_IS_PAUSED] == 0 and
        not turns_announce(a, base, waiters, turn, n, -1) then
        notify(a[RK_ARG_CHANNEL], base)
    end
    return response, true
end
