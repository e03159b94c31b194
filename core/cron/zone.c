#include "cron/zone.h"

#include "base/alloc.h"
#include "cron/zone_rule.h"

enum { RESERVED_SIZE = 15, TYPE_SIZE = 6 };

struct transition {
    int64_t time;
    int32_t offset;
};

struct rk_zone {
    int32_t first_offset; /* before the first transition */
    bool has_rule;
    struct rk_zone_rule rule;
    uint32_t count;
    struct transition transitions[];
};

/* A header and its data block, RFC 9636 sections 3.1 and 3.2. */
struct block {
    uint8_t version;
    size_t time_size;
    size_t leap_count;
    struct rk_slice times, indexes, types;
};

bool rk_zone_name_is_valid(struct rk_slice name)
{
    /* Every part of an IANA name starts with a capital. This also excludes "localtime" and
     * the other files whose meaning depends on the machine. */
    bool is_first = true;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_other = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
                        c == '-' || c == '+' || c == '/';
        if (!(c >= 'A' && c <= 'Z') && (is_first || !is_other)) return false;
        is_first = c == '/';
    }
    return !is_first;
}

/* A signed big-endian integer of 4 or 8 bytes. */
static int64_t integer_at(const uint8_t *data, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | data[i];
    return size == 4 ? (int32_t)value : (int64_t)value;
}

static size_t take_count(struct rk_reader *in)
{
    struct rk_slice bytes = rk_read_bytes(in, 4);
    int64_t count = integer_at(bytes.data, bytes.size);
    if (count >= 0 && count <= RK_ZONE_FILE_MAX) return (size_t)count;
    in->is_failed = true;
    return 0;
}

static struct block take_block(struct rk_reader *in, size_t time_size)
{
    struct block block = {.time_size = time_size};
    if (!rk_slice_is_equal(rk_read_bytes(in, 4), RK_SLICE_LITERAL("TZif")))
        in->is_failed = true;
    block.version = rk_read_u8(in);
    (void)rk_read_bytes(in, RESERVED_SIZE);
    size_t ut_count = take_count(in);
    size_t standard_count = take_count(in);
    block.leap_count = take_count(in);
    size_t time_count = take_count(in);
    size_t type_count = take_count(in);
    size_t name_size = take_count(in);
    block.times = rk_read_bytes(in, time_count * time_size);
    block.indexes = rk_read_bytes(in, time_count);
    block.types = rk_read_bytes(in, type_count * TYPE_SIZE);
    (void)rk_read_bytes(in, name_size + block.leap_count * (time_size + 4) +
                                standard_count + ut_count);
    return block;
}

static bool offset_of(int32_t *out, const struct block *block, size_t type)
{
    if (type >= block->types.size / TYPE_SIZE) return false;
    *out = (int32_t)integer_at(block->types.data + type * TYPE_SIZE, 4);
    return *out > -RK_ZONE_OFFSET_MAX && *out < RK_ZONE_OFFSET_MAX;
}

static bool read_transitions(struct rk_zone *zone, const struct block *block)
{
    for (uint32_t i = 0; i < zone->count; i++) {
        struct transition *next = &zone->transitions[i];
        next->time = integer_at(block->times.data + i * block->time_size, block->time_size);
        if (i > 0 && next->time <= next[-1].time) return false;
        if (!offset_of(&next->offset, block, block->indexes.data[i])) return false;
    }
    return offset_of(&zone->first_offset, block, 0);
}

/* Later versions of the format may add data after the footer. */
static bool read_footer(struct rk_zone *zone, struct rk_reader *in)
{
    if (rk_read_u8(in) != '\n') return false;
    const uint8_t *end = memchr(in->at, '\n', rk_reader_left(in));
    if (end == NULL) return false;
    zone->has_rule = end != in->at;
    return !zone->has_rule ||
           rk_zone_rule_parse(&zone->rule, rk_slice_of(in->at, (size_t)(end - in->at)));
}

enum rk_status rk_zone_new(struct rk_zone **out, struct rk_slice file)
{
    struct rk_reader in;
    rk_reader_init(&in, file);
    struct block block = take_block(&in, 4);
    bool has_footer = block.version != 0;
    if (has_footer) block = take_block(&in, 8);
    if (in.is_failed || file.size > RK_ZONE_FILE_MAX) return RK_EPROTO;
    if (block.leap_count != 0) return RK_EUNSUPPORTED;

    struct rk_zone *zone =
        rk_calloc(1, sizeof(*zone) + block.indexes.size * sizeof(struct transition));
    if (zone == NULL) return RK_ENOMEM;
    zone->count = (uint32_t)block.indexes.size;
    if (!read_transitions(zone, &block) || (has_footer && !read_footer(zone, &in))) {
        rk_free(zone);
        return RK_EPROTO;
    }
    *out = zone;
    return RK_OK;
}

void rk_zone_free(struct rk_zone *zone)
{
    rk_free(zone);
}

struct rk_zone_span rk_zone_span_at(const struct rk_zone *zone, int64_t time)
{
    if (zone == NULL) return (struct rk_zone_span){0, INT64_MAX};
    uint32_t past = 0; /* the number of transitions up to the time */
    for (uint32_t high = zone->count; past < high;) {
        uint32_t middle = past + (high - past) / 2;
        if (zone->transitions[middle].time <= time)
            past = middle + 1;
        else
            high = middle;
    }
    if (past == zone->count && zone->has_rule)
        return rk_zone_rule_span_at(&zone->rule, time);
    return (struct rk_zone_span){
        past == 0 ? zone->first_offset : zone->transitions[past - 1].offset,
        past == zone->count ? INT64_MAX : zone->transitions[past].time};
}
