-- Part of all topic scripts: rates. core/state/queues/tenants/bucket.h has the rules.
--
-- A bucket is {used, at, period, fill, count, age}, and a rate is {max, period}. A period of a
-- second is 0.
--   table `rate`   tenant -> "<used> <at> <next token>[ <period> <fill>[ <count> <age>]]", until
--                  the bucket is full
--   :tenants:used  the tenants with a longer period, by the time at which their bucket is full
-- The topic's own bucket is in its fields rate_used, rate_at, rate_used_period, rate_fill,
-- rate_count and rate_age.
--- @include "topic/queue.lua"

local function period_ms(stored) return stored ~= 0 and stored or 1000 end

local function bucket_refilled_at(bucket)
    return bucket.used ~= 0 and bucket.at + (bucket.period ~= 0 and bucket.fill or 1000) or 0
end

local function bucket_period_end(bucket, period)
    if bucket.count == 0 then return 0 end
    return bucket.at - bucket.age + math.min(period_ms(bucket.period), period_ms(period))
end

local function bucket_full_at(bucket)
    return math.max(bucket_refilled_at(bucket), bucket_period_end(bucket, bucket.period))
end

-- The deliveries of the period that runs at that time.
local function bucket_count(bucket, rate, at)
    return at < bucket_period_end(bucket, rate.period) and bucket.count or 0
end

-- The units of the rate that are missing at that time.
local function bucket_debt(bucket, rate, at)
    if at >= bucket_refilled_at(bucket) then return 0 end
    local from, to, used = period_ms(bucket.period), period_ms(rate.period), bucket.used
    if from ~= to then
        used = (used - used % from) / from * to + math.ceil(used % from * to / from)
    end
    return math.max(math.min(used, rate.max * to) - math.max(at - bucket.at, 0) * rate.max, 0)
end

local function bucket_tokens(bucket, rate)
    local missing = math.ceil(bucket_debt(bucket, rate, now) / period_ms(rate.period))
    return rate.max - math.max(missing, math.min(bucket_count(bucket, rate, now), rate.max))
end

-- The bucket after a delivery.
local function bucket_take(bucket, rate)
    local used = bucket_debt(bucket, rate, now) + period_ms(rate.period)
    local count = bucket_count(bucket, rate, now)
    return {used = used, at = now, period = rate.period,
        fill = rate.period ~= 0 and math.ceil(used / rate.max) or 0,
        count = has_old_nodes(ARGV) and 0 or count + 1,
        age = count ~= 0 and math.max(now - bucket.at + bucket.age, 0) or 0}
end

-- Takes back one delivery.
local function bucket_refund(bucket)
    bucket.used = math.max(bucket.used - period_ms(bucket.period), 0)
    bucket.count = math.max(bucket.count - 1, 0)
    if bucket.count == 0 then bucket.age = 0 end
end

-- When to look again at a bucket that is empty at that time; or 0.
local function bucket_wake_at(bucket, rate, at)
    local WAIT_MIN_MS = 20
    if rate.max == 0 then return 0 end
    local missing = bucket_debt(bucket, rate, at) - (rate.max - 1) * period_ms(rate.period)
    local wake_at = bucket_count(bucket, rate, at) >= rate.max and
        bucket_period_end(bucket, rate.period) or 0
    if missing > 0 then
        wake_at = math.max(wake_at,
            math.min(at + math.ceil(missing / rate.max), bucket_refilled_at(bucket)))
    end
    return wake_at ~= 0 and math.max(wake_at, at + WAIT_MIN_MS) or 0
end

local function topic_rate(topic) return {max = topic.rate_max, period = topic.rate_period_ms} end

local function topic_bucket(topic)
    return {used = topic.rate_used or 0, at = topic.rate_at or 0,
        period = topic.rate_used_period or 0, fill = topic.rate_fill or 0,
        count = topic.rate_count or 0, age = topic.rate_age or 0}
end

local function topic_bucket_save(topic, bucket)
    set(topic, 'rate_used', bucket.used)
    set(topic, 'rate_at', bucket.at)
    if bucket.count + (topic.rate_count or 0) ~= 0 then
        set(topic, 'rate_count', bucket.count)
        set(topic, 'rate_age', bucket.age)
    end
    if bucket.period + (topic.rate_used_period or 0) == 0 then return end
    set(topic, 'rate_used_period', bucket.period)
    set(topic, 'rate_fill', bucket.fill)
end

local function tenant_bucket(topic, name)
    local value = tables().get(topic.base, 'rate', name) or '0 0 0'
    local used, at, period, fill, count, age =
        value:match('^(%d+) (%d+) %d+ ?(%d*) ?(%d*) ?(%d*) ?(%d*)$')
    return {used = used + 0, at = at + 0, period = tonumber(period) or 0,
        fill = tonumber(fill) or 0, count = tonumber(count) or 0, age = tonumber(age) or 0}
end

-- wake_at is for the scripts of earlier formats.
local function tenant_bucket_save(topic, name, bucket, wake_at)
    local value = format('%.0f %.0f %.0f', bucket.used, bucket.at, wake_at)
    if bucket.period + bucket.count ~= 0 then
        value = value .. format(' %.0f %.0f', bucket.period, bucket.fill)
    end
    if bucket.count ~= 0 then value = value .. format(' %.0f %.0f', bucket.count, bucket.age) end
    if bucket.period == 0 then return tables().set(topic.base, 'rate', name, value, 2000) end
    local key, full_at = topic.base .. ':tenants:used', bucket_full_at(bucket)
    local ttl_ms = math.max(full_at - now, 0) + 1000
    tables().set(topic.base, 'rate', name, value, ttl_ms)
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
