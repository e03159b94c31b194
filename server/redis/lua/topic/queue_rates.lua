-- Part of all topic scripts: token buckets. core/state/queues/tenants/bucket.h has the rules.
--
-- A bucket is {used, at, period, fill}, and a rate is {max, period}. A period of a second is 0.
--   table `rate`   tenant -> "<used> <at> <next token>[ <period> <fill>]", until the bucket is full
--   :tenants:used  the tenants with a longer period, by the time at which their bucket is full
-- The topic's own bucket is in its fields rate_used, rate_at, rate_used_period and rate_fill.
--- @include "topic/queue.lua"

local function period_ms(stored) return stored ~= 0 and stored or 1000 end

local function bucket_full_at(bucket)
    return bucket.used ~= 0 and bucket.at + (bucket.period ~= 0 and bucket.fill or 1000) or 0
end

-- The units of the rate that are missing at that time.
local function bucket_debt(bucket, rate, at)
    if at >= bucket_full_at(bucket) then return 0 end
    local from, to, used = period_ms(bucket.period), period_ms(rate.period), bucket.used
    if from ~= to then
        used = (used - used % from) / from * to + math.ceil(used % from * to / from)
    end
    return math.max(math.min(used, rate.max * to) - math.max(at - bucket.at, 0) * rate.max, 0)
end

local function bucket_tokens(bucket, rate)
    return rate.max - math.ceil(bucket_debt(bucket, rate, now) / period_ms(rate.period))
end

-- The bucket after a delivery.
local function bucket_take(bucket, rate)
    local used = bucket_debt(bucket, rate, now) + period_ms(rate.period)
    return {used = used, at = now, period = rate.period,
        fill = rate.period ~= 0 and math.ceil(used / rate.max) or 0}
end

-- When to look again at a bucket that is empty at that time; or 0.
local function bucket_wake_at(bucket, rate, at)
    local WAIT_MIN_MS = 20
    if rate.max == 0 then return 0 end
    local missing = bucket_debt(bucket, rate, at) - (rate.max - 1) * period_ms(rate.period)
    if missing <= 0 then return 0 end
    return at + math.max(math.min(math.ceil(missing / rate.max), bucket_full_at(bucket) - at),
        WAIT_MIN_MS)
end

local function topic_rate(topic) return {max = topic.rate_max, period = topic.rate_period_ms} end

local function topic_bucket(topic)
    return {used = topic.rate_used or 0, at = topic.rate_at or 0,
        period = topic.rate_used_period or 0, fill = topic.rate_fill or 0}
end

local function topic_bucket_save(topic, bucket)
    set(topic, 'rate_used', bucket.used)
    set(topic, 'rate_at', bucket.at)
    if bucket.period + (topic.rate_used_period or 0) == 0 then return end
    set(topic, 'rate_used_period', bucket.period)
    set(topic, 'rate_fill', bucket.fill)
end

local function tenant_bucket(topic, name)
    local value = tables().get(topic.base, 'rate', name) or '0 0 0'
    local used, at, period, fill = value:match('^(%d+) (%d+) %d+ ?(%d*) ?(%d*)$')
    return {used = used + 0, at = at + 0, period = tonumber(period) or 0, fill = tonumber(fill) or 0}
end

-- wake_at is for the scripts of earlier formats.
local function tenant_bucket_save(topic, name, bucket, wake_at)
    local value = format('%.0f %.0f %.0f', bucket.used, bucket.at, wake_at)
    if bucket.period == 0 then return tables().set(topic.base, 'rate', name, value, 2000) end
    local key, full_at = topic.base .. ':tenants:used', bucket_full_at(bucket)
    local ttl_ms = math.max(full_at - now, 0) + 1000
    tables().set(topic.base, 'rate', name,
        value .. format(' %.0f %.0f', bucket.period, bucket.fill), ttl_ms)
    if call('ZADD', key, text(full_at), name) == 1 then
        local old = call('ZRANGEBYSCORE', key, '-inf', now_text, 'LIMIT', 0, 8)
        if old[1] then call('ZREM', key, unpack(old)) end
    end
    if call('PTTL', key) < keep_ms(ttl_ms) + 0 then call('PEXPIRE', key, keep_ms(ttl_ms)) end
end

-- How many tenants have a bucket with a longer period that is not full.
local function buckets_used(topic)
    return topic.is_extended and
        call('ZCOUNT', topic.base .. ':tenants:used', '(' .. now_text, '+inf') or 0
end
