-- What all topics hold, as nodes note it of those that changed: nobody has to look at them all.
-- KEYS: 1 name -> line, '' -> the sums of all; 2 names by their messages; 3 those through which
-- most has passed, by that; 4 the list of topics; 5 its names in order; 6 one that never exists,
-- for want of which a Cluster runs no script while the slot moves; 7 names by their finished jobs;
-- 8 names by the bytes of their job sets.
-- A line: time in us, ready, delayed, in flight, dead, bytes, published, delivered, acked, failed,
-- expired, whether paused, since when the oldest could have been handed out in ms; '-' of a name
-- whose topic was never made. The sums: topics, then ready to expired. Outbox entries, their bytes
-- and unrouted messages follow in both, unless they are 0. The bytes of finished jobs follow those
-- in a line, unless they are 0 too. The open and the running job sets follow in both, and
-- a line goes on with the bytes of all sets, of the spare ones and of the shrunk ones. Plans and
-- pauses are last in both.
-- ARGV: note and pairs of name and line, which may start with the topic's number and a colon;
-- top and how many; find, prefix, after and how many; jobs
-- or sets, and how many, whose response is SIZES in replies.def.
-- Answers: time in us, how many of the listed topics have no line, the sums, and of top and find
-- names and lines, of find one more than asked for if there are more; dead letters, which count
-- for their topic, have '-' there, too. After note, the names are those that the index lacks or
-- lists under another number. Their lines are not stored.
--
-- Statistics and jobs:
--
-- No request scans all topics. Once per second, a node updates `{q:topics}:lines` for the topics
-- that it has changed or checked. With many busy topics, `/metrics` therefore lags by up to a
-- second per 64 topics.
--
-- A topic retains at most 64 MiB of finished jobs. The record of a job in a `dead_topic` is
-- outside that limit, but spare (docs/internals/dead-letters.md) ones are evicted down to 1/256 of
-- `maxmemory`, and entirely above 75% of it. A notice in the outbox, whose data has the IDs
-- between spaces, releases such records.
--- @include "lib/clock.lua"
--- @include "index/lines.lua"
local RANKINGS = {jobs = {key = KEYS[7], at = JOBS_AT},
    sets = {key = KEYS[8], at = JOBS_AT + SETS + 1}}
local TRAFFIC_MAX = 1000

-- Whether it holds the dead letters of a topic that is listed.
local function is_part(name)
    local base = base_of(name)
    return base and call('HEXISTS', KEYS[4], base) == 1
end

local function rank_by(ranking, name, before, n)
    if (n[ranking.at] or 0) ~= 0 then
        call('ZADD', ranking.key, format('%.0f', n[ranking.at]), name)
    elseif before[ranking.at] then
        call('ZREM', ranking.key, name)
    end
end

local function rank(name, old, line)
    local before, n = numbers(old), numbers(line)
    rank_by(RANKINGS.jobs, name, before, n)
    rank_by(RANKINGS.sets, name, before, n)
    if is_part(name) then n = {} end
    local size = (n[2] or 0) + (n[3] or 0) + (n[4] or 0) + (n[5] or 0) + (n[14] or 0)
    if size > 0 then
        call('ZADD', KEYS[2], format('%.0f', size), name)
    else
        call('ZREM', KEYS[2], name)
    end
    if n[7] then call('ZADD', KEYS[3], format('%.0f', n[7]), name) end
end

-- One that says nothing new changes nothing, and so costs Redis's disk and replicas nothing.
local function is_news(old, line)
    if not old then return true end
    local at, rest = old:match('^(%d+)(.*)$')
    local new_at, new_rest = line:match('^(%d+)(.*)$')
    if not at or not new_at then return old ~= line end
    return rest ~= new_rest and new_at + 0 >= at + 0
end

local function note()
    local unlisted, sums = {}, nil
    for i = RK_INDEX_END + 1, #ARGV, 2 do
        local name, number = ARGV[i], ARGV[i + 1]:match('^(%d+):')
        local line = ARGV[i + 1]:sub(number and #number + 2 or 1)
        if is_part(name) then line = line:gsub('^(%d+ %d+ %d+ %d+) %d+', '%1 0') end
        local old = call('HGET', KEYS[1], name)
        if number and number ~= call('HGET', KEYS[4], name) then
            unlisted[#unlisted + 1] = name
        elseif is_news(old, line) then
            -- The first write decides whether a full Redis takes the others, too.
            if not sums then
                call('UNLINK', KEYS[6])
                sums = numbers(call('HGET', KEYS[1], ''))
            end
            local less, more = share(name, old), share(name, line)
            for k = 1, #more do sums[k] = (sums[k] or 0) + more[k] - less[k] end
            call('HSET', KEYS[1], name, line)
            rank(name, old, line)
        end
    end
    if not sums then return unlisted end
    sums_save(sums)
    call('ZREMRANGEBYRANK', KEYS[3], 0, -TRAFFIC_MAX - 1)
    return unlisted
end

local function answer(names)
    local missing = call('HLEN', KEYS[4]) - call('HLEN', KEYS[1]) + 1
    local out = {[RK_FIGURES_TIME_US] = now_us, [RK_FIGURES_MISSING] = math.max(missing, 0),
        [RK_FIGURES_SUMS] = call('HGET', KEYS[1], '') or ''}
    local lines = #names > 0 and call('HMGET', KEYS[1], unpack(names)) or {}
    for i, name in ipairs(names) do
        out[RK_FIGURES_END - 1 + 2 * i] = name
        out[RK_FIGURES_END + 2 * i] = is_part(name) and '-' or lines[i] or ''
    end
    return out
end

local function top(most)
    local names, is_in = call('ZREVRANGE', KEYS[2], 0, most - 1), {}
    if #names == most then return names end
    for _, name in ipairs(names) do is_in[name] = true end
    for _, name in ipairs(call('ZREVRANGE', KEYS[3], 0, most - 1)) do
        if #names < most and not is_in[name] then names[#names + 1] = name end
    end
    return names
end

local function find(prefix, after, most)
    local from = (after ~= '' and after >= prefix) and '(' .. after or '[' .. prefix
    local to = prefix ~= '' and '[' .. prefix .. string.rep('\255', 8) or '+'
    return call('ZRANGEBYLEX', KEYS[5], from, to, 'LIMIT', 0, most + 1)
end

-- A node of an earlier release replaces lines without updating the ranking, so the lines decide.
local function sizes(ranking, most)
    local names = call('ZREVRANGE', ranking.key, 0, most - 1)
    local out = {[RK_SIZES_UNREAD] = call('ZCARD', ranking.key) - #names}
    local pattern = '^' .. ('%d+ '):rep(ranking.at - 1) .. '(%d+) ?(%d*) ?(%d*)'
    for i, line in ipairs(#names > 0 and call('HMGET', KEYS[1], unpack(names)) or {}) do
        local at, bytes, spare, shrunk = #out, (line or ''):match(pattern)
        if bytes then
            -- A line of an earlier release ends with the bytes of all sets, which count as spare.
            local is_split = ranking == RANKINGS.sets and shrunk ~= ''
            out[at + RK_SIZED_TOPIC] = names[i]
            out[at + RK_SIZED_BYTES] = (is_split and spare or bytes) + 0
            out[at + RK_SIZED_SHRUNK_BYTES] = is_split and shrunk + 0 or 0
            out[at + RK_SIZED_LIVE_BYTES] = is_split and bytes - spare - shrunk or 0
        else
            call('ZREM', ranking.key, names[i])
        end
    end
    return out
end

local ranking = RANKINGS[ARGV[RK_INDEX_OP]]
if ranking then return sizes(ranking, ARGV[RK_TOP_LIMIT] + 0) end
if ARGV[RK_INDEX_OP] == 'note' then return answer(note()) end
if ARGV[RK_INDEX_OP] == 'top' then return answer(top(ARGV[RK_TOP_LIMIT] + 0)) end
return answer(find(ARGV[RK_PAGE_PREFIX], ARGV[RK_PAGE_AFTER], ARGV[RK_PAGE_LIMIT] + 0))
