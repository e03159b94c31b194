/* Translates between the job sets of the two engines. Each has its own incarnations. */
#include "twin.h"

#include "api/jobset.h"
#include "base/assert.h"

enum { SETS_MAX = 4096 };

static struct {
    struct {
        uint64_t machine, store;
    } sets[SETS_MAX];
    uint32_t count;
} known;

void twin_sets_reset(void)
{
    known.count = 0;
}

uint64_t twin_incarnation(uint64_t machine)
{
    for (uint32_t i = 0; i < known.count; i++)
        if (known.sets[i].machine == machine) return known.sets[i].store;
    return machine;
}

bool twin_step_token(struct rk_buf *out, uint64_t number)
{
    if ((number & RK_NOTICE_STEP_BIT) == 0) return false;
    rk_buf_printf(out, "s%u%llu", (unsigned)(number % 4),
                  (unsigned long long)twin_incarnation((number & ~RK_NOTICE_STEP_BIT) / 4));
    return true;
}

void twin_tag_across(struct rk_headers headers, struct rk_arena *arena)
{
    if (headers.count == 0 ||
        (!rk_slice_is_equal(headers.items[0].name, RK_HEADER_JOBSET) &&
         !rk_slice_is_equal(headers.items[0].name, RK_HEADER_STEP)))
        return;
    struct rk_jobset_tag tag = rk_jobset_tag_parse(headers.items[0].value);
    tag.incarnation = twin_incarnation(tag.incarnation);
    headers.items[0].value =
        rk_jobset_tag_print(rk_arena_alloc(arena, RK_JOBSET_TAG_MAX), tag);
}

static void line_across(const struct rk_jobset_line *expected, struct rk_jobset_line *line)
{
    line->bytes = expected->bytes; /* each engine has its own layout */
    if (line->incarnation == twin_incarnation(expected->incarnation))
        line->incarnation = expected->incarnation;
}

void twin_sets_reply(const struct rk_reply *expected, struct rk_reply *reply,
                     struct rk_arena *arena)
{
    for (uint32_t i = 0; i < reply->jobset_count && i < expected->jobset_count; i++)
        line_across(&expected->jobsets[i], &reply->jobsets[i]);
    for (uint32_t i = 0; i < reply->member_count && i < expected->member_count; i++) {
        twin_learn(expected->members[i].id, reply->members[i].id);
        reply->members[i].id = expected->members[i].id;
    }
    if (expected->jobset == NULL || reply->jobset == NULL) return;
    struct rk_jobset_line *line = rk_arena_alloc(arena, sizeof(*line));
    *line = *reply->jobset;
    if (expected->created) {
        RK_ASSERT(known.count < SETS_MAX);
        known.sets[known.count].machine = expected->jobset->incarnation;
        known.sets[known.count++].store = line->incarnation;
    }
    line_across(expected->jobset, line);
    reply->jobset = line;
}
