#include "api/jobset.h"

#include "api/table.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/slot.h"

#include <stdlib.h>

struct rk_slice rk_jobset_tag_print(uint8_t out[RK_JOBSET_TAG_MAX],
                                    struct rk_jobset_tag tag)
{
    RK_ASSERT(tag.name.size != 0 && tag.name.size <= RK_NAME_MAX);
    rk_put_u64(out, tag.incarnation);
    rk_put_u32(out + sizeof(uint64_t), tag.ordinal);
    memcpy(out + RK_JOBSET_TAG_HEAD, tag.name.data, tag.name.size);
    return rk_slice_of(out, RK_JOBSET_TAG_HEAD + tag.name.size);
}

struct rk_slice rk_jobset_key(uint8_t out[RK_JOBSET_KEY_MAX], struct rk_slice topic,
                              struct rk_slice name)
{
    /* No set has longer names, nor an empty topic. */
    if (topic.size > RK_NAME_MAX || name.size > RK_NAME_MAX) topic = name = RK_SLICE_EMPTY;
    if (topic.size != 0) memcpy(out, topic.data, topic.size);
    out[topic.size] = RK_JOBSET_SEPARATOR;
    if (name.size != 0) memcpy(out + topic.size + 1, name.data, name.size);
    return rk_slice_of(out, topic.size + 1 + name.size);
}

bool rk_jobset_topic_is_valid(struct rk_slice topic)
{
    return topic.size != 0 && topic.size <= RK_NAME_MAX &&
           rk_topic_base(topic).size == topic.size &&
           memchr(topic.data, RK_JOBSET_SEPARATOR, topic.size) == NULL;
}

struct rk_slice rk_jobset_state_text(enum rk_jobset_state state)
{
    static const char *const texts[] = {"open", "running", "complete", "cancelled",
                                        "expired"};
    RK_ASSERT(state <= RK_JOBSET_EXPIRED);
    return rk_slice_of_string(texts[state]);
}

const struct rk_message_in *rk_jobset_step_of(const struct rk_request *request, int step)
{
    return step == RK_ON_COMPLETE  ? request->on_complete
           : step == RK_ON_SUCCESS ? request->on_success
                                   : request->on_abort;
}

const char *rk_jobset_event(int step)
{
    static const char *const events[RK_JOBSET_STEPS] = {"complete", "success", "abort"};
    RK_ASSERT(step >= 0 && step < RK_JOBSET_STEPS);
    return events[step];
}

struct rk_slice rk_step_state_text(enum rk_step_state state)
{
    static const char *const texts[] = {"", "published", "finished", "skipped", "waiting"};
    RK_ASSERT(state <= RK_STEP_WAITING);
    return rk_slice_of_string(texts[state]);
}

struct rk_member_key rk_member_key_of(struct rk_slice key)
{
    return (struct rk_member_key){rk_hash_seeded(key, 1), rk_hash_seeded(key, 2)};
}

uint64_t rk_member_hash_parse(struct rk_slice text)
{
    uint64_t hash = 0;
    if (text.size != RK_JOBSET_HASH_DIGITS) return 0;
    for (size_t at = 0; at < text.size; at++) {
        uint8_t digit = text.data[at];
        bool is_letter = digit >= 'a' && digit <= 'f';
        if (!is_letter && (digit < '0' || digit > '9')) return 0;
        hash = hash << 4 | (uint64_t)(is_letter ? digit - 'a' + 10 : digit - '0');
    }
    return hash;
}

struct rk_slice rk_member_state_text(enum rk_ending ending)
{
    return rk_ending_text(ending == RK_ENDING_NONE ? RK_ENDING_PENDING : ending);
}

/* SDKs add these by themselves, with other values in each run. */
static bool is_trace_header(struct rk_slice name)
{
    return rk_slice_is_equal(name, RK_SLICE_LITERAL("traceparent")) ||
           rk_slice_is_equal(name, RK_SLICE_LITERAL("tracestate")) ||
           rk_slice_is_equal(name, RK_SLICE_LITERAL("baggage"));
}

static uint64_t step_hash(const struct rk_message_in *step, bool with_tenant)
{
    if (step == NULL) return 0;
    const struct rk_slice texts[] = {step->topic, step->data.bytes, step->unique_key,
                                     step->group,
                                     with_tenant ? step->tenant : RK_SLICE_EMPTY};
    const uint64_t numbers[] = {step->data.encoding, step->unique_scope, step->priority,
                                step->delay_ms,      step->deliver_at,   step->ttl_ms};
    uint64_t hash = 0;
    for (uint32_t i = 0; i < step->headers.count; i++) {
        const struct rk_header *header = &step->headers.items[i];
        if (!is_trace_header(header->name))
            hash += rk_hash_seeded(header->value, rk_hash_seeded(header->name, 0));
    }
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        hash = rk_hash_seeded(texts[i], hash);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        hash = rk_hash_mix(hash, numbers[i]);
    return hash;
}

void rk_jobset_fingerprints(uint64_t out[RK_FINGERPRINTS], const struct rk_request *request)
{
    uint64_t hashes[RK_JOBSET_STEPS][2];
    bool has_steps = false;
    for (int i = 0; i < RK_JOBSET_STEPS; i++) {
        const struct rk_message_in *step = rk_jobset_step_of(request, i);
        has_steps |= step != NULL;
        hashes[i][0] = hashes[i][1] = step_hash(step, false);
        if (step != NULL && step->tenant.size != 0) hashes[i][1] = step_hash(step, true);
    }
    for (unsigned mask = 0; mask < RK_FINGERPRINTS; mask++) {
        uint64_t hash = rk_hash_mix(hashes[RK_ON_COMPLETE][mask & 1], 1);
        hash = rk_hash_mix(hash, hashes[RK_ON_SUCCESS][mask >> 1 & 1]);
        if (request->on_abort != NULL)
            hash = rk_hash_mix(hash, hashes[RK_ON_ABORT][mask >> 2]);
        out[mask] = has_steps ? (hash & RK_EXACT_MAX) | 1 : 0;
    }
}

uint32_t rk_jobset_retainer(struct rk_slice owner)
{
    if (rk_slice_is_equal(owner, RK_SLICE_LITERAL("*"))) return RK_RETAINER_ANY;
    return (uint32_t)rk_hash_seeded(owner, 0) | 2;
}

bool rk_jobset_owner_is_job(struct rk_slice owner)
{
    struct rk_delivery_id id;
    return owner.size < RK_DELIVERY_ID_SIZE && rk_delivery_id_parse(&id, owner) == RK_OK;
}

enum rk_status rk_jobset_owners_split(struct rk_strings *out, struct rk_slice list,
                                      struct rk_arena *arena)
{
    if (list.size == 0) return RK_OK;
    struct rk_slice *ids = rk_arena_calloc(arena, RK_JOBSET_OWNERS_MAX, sizeof(*ids));
    if (ids == NULL) return RK_ENOMEM;
    uint32_t count = 0;
    for (size_t from = 0, at = 0; at < list.size && count < RK_JOBSET_OWNERS_MAX; at++) {
        if (list.data[at] != ' ') continue;
        if (at != from) ids[count++] = rk_slice_of(list.data + from, at - from);
        from = at + 1;
    }
    *out = (struct rk_strings){ids, count};
    return RK_OK;
}

struct rk_delivery_id rk_jobset_event_id(struct rk_slice topic, struct rk_slice name)
{
    /* No message has a number with this bit. */
    uint64_t number = rk_hash_seeded(name, rk_hash_seeded(topic, 0)) | UINT64_C(1) << 63;
    return (struct rk_delivery_id){(uint16_t)rk_slot_of_topic(topic), 1, number, 0};
}

static int by_key(const void *a, const void *b)
{
    const struct rk_jobset_line *left = a, *right = b;
    uint8_t keys[2][RK_JOBSET_KEY_MAX];
    return rk_slice_compare(rk_jobset_key(keys[0], left->topic, left->name),
                            rk_jobset_key(keys[1], right->topic, right->name));
}

static struct rk_slice key_at(uint8_t out[RK_JOBSET_KEY_MAX], const struct rk_reply *page,
                              uint32_t at)
{
    return rk_jobset_key(out, page->jobsets[at].topic, page->jobsets[at].name);
}

void rk_jobset_pages_merge(struct rk_reply *whole, uint64_t limit,
                           uint8_t cursor[RK_JOBSET_KEY_MAX])
{
    uint32_t *count = &whole->jobset_count;
    if (*count == 0) return;
    qsort(whole->jobsets, *count, sizeof(*whole->jobsets), by_key);
    /* Some group has not looked beyond the cursor. */
    while (*count != 0 && whole->after.size != 0 &&
           rk_slice_compare(key_at(cursor, whole, *count - 1), whole->after) > 0)
        --*count;
    if (limit == 0 || *count <= limit) return;
    *count = (uint32_t)limit;
    whole->after = key_at(cursor, whole, *count - 1);
}
