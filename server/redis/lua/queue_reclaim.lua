-- Part of the admin and read scripts: frees memory in steps, when a topic is checked. Each function
-- returns whether another step should follow soon.
local JOBS_SHARE = 0.85        -- of maxmemory; cache writes are rejected from 0.9
local JOBS_KEPT_MIN = 2 ^ 16   -- bytes of a topic's finished jobs that are never evicted

-- Finished jobs give way to other writes, except those of a topic that has few.
local function jobs_reclaim(home)
    if home.jobs_bytes <= JOBS_KEPT_MIN then return false end
    local used, limit = memory_read()
    if not used then return lacks_memory() and jobs_evict(home, SMALL_BYTES, SMALL_BYTES) end
    if limit == 0 then return false end
    local kept = used > limit and math.min(limit / 256, SMALL_BYTES) or limit / 256
    return jobs_evict(home, used - JOBS_SHARE * limit, math.max(kept, JOBS_KEPT_MIN))
end
