/* Chooses the next topic to consume from, and its share of the batch.
 *
 * In strict order, the first topic with messages fills the batch. Otherwise, each list of
 * topics has a cursor, so that the next request continues where this one stopped. The
 * topics of one Raft group have consecutive turns, so a batch and its acks involve few
 * groups. */
#include "broker/multi_topic/consume.h"

#include "base/hash.h"

/* A list that displaces another starts anywhere, so that collisions favor no topic. */
static struct cursor *cursor_of(const struct consume *consume)
{
    struct topics *topics = consume->topics;
    struct cursor *cursor = &topics->cursors[consume->list_hash % CURSORS];
    if (cursor->list_hash != consume->list_hash && cursor->list_hash != 0)
        cursor->next = (uint32_t)rk_hash_mix(consume->list_hash, topics->started);
    cursor->list_hash = consume->list_hash;
    return cursor;
}

void rk_multi_topic_assign_turns(struct consume *consume)
{
    uint8_t next[RK_HOST_GROUPS_MAX + 2] = {0};
    bool is_grouped = is_round_robin(consume);
    for (uint32_t i = 0; is_grouped && i < consume->source_count; i++)
        next[consume->sources[i].group + 1]++;
    for (uint32_t group = 1; is_grouped && group <= RK_HOST_GROUPS_MAX; group++)
        next[group] += next[group - 1];
    for (uint32_t i = 0; i < consume->source_count; i++) {
        struct source *source = &consume->sources[i];
        source->turn = next[is_grouped ? source->group : 0]++;
        consume->turns[source->turn] = (uint8_t)i;
    }
}

static struct source *source_at(struct consume *consume, uint32_t turn)
{
    return &consume
                ->sources[consume->turns[(consume->first + turn) % consume->source_count]];
}

static void cursor_pass(struct consume *consume, const struct source *source)
{
    cursor_of(consume)->next = source->turn + 1;
}

void rk_multi_topic_pass_batch(struct consume *consume)
{
    const struct source *last = source_at(consume, 0);
    for (uint32_t turn = 1; turn < consume->source_count; turn++)
        if (source_at(consume, turn)->taken >= last->taken) last = source_at(consume, turn);
    cursor_pass(consume, last);
}

/* How many messages the other topics would give in a number of turns. It stops at `enough`.
 */
static uint64_t others_give(const struct source *source, uint64_t turns, uint64_t enough)
{
    const struct consume *consume = source->consume;
    uint64_t sum = 0;
    for (const struct source *other = consume->sources;
         sum < enough && other < consume->sources + consume->source_count; other++)
        if (other != source) sum += other->ready < turns ? other->ready : turns;
    return sum;
}

/* The number of turns that the first topic gets before the batch is full. */
static uint64_t share_of(const struct source *source, uint64_t wanted)
{
    uint64_t low = 1, high = wanted;
    while (low < high) {
        uint64_t turns = (low + high) / 2;
        if (turns + others_give(source, turns, wanted) >= wanted)
            high = turns;
        else
            low = turns + 1;
    }
    return low;
}

/* A topic of known size is asked for no more than it has, so that the next one need not
 * wait for the response. With group_batch, it has more than it reports. */
static uint64_t turns_of(struct source *source, uint64_t wanted)
{
    uint64_t share = share_of(source, wanted);
    if (source->consume->request.group_batch) source->size = 0;
    return source->size != 0 && share > source->ready && others_give(source, 1, 1) > 0
               ? source->ready
               : share;
}

struct source *rk_multi_topic_choose(struct consume *consume, uint64_t *out_count)
{
    uint64_t max = consume->request.max, used = consume->taken + consume->asked;
    if (consume->error.status != RK_OK || consume->takes_open == TAKES_MAX) return NULL;
    for (uint32_t i = 0; consume->takes_open == 0 && i < consume->source_count; i++) {
        if (!consume->sources[i].is_replay) continue;
        *out_count = max > used ? max - used : 1;
        return &consume->sources[i];
    }
    if (used >= max || consume->taken_bytes + consume->asked_bytes >= BATCH_BYTES)
        return NULL;
    bool starts_round = takes_turns(consume) && used == 0;
    if (starts_round) consume->first = cursor_of(consume)->next % consume->source_count;
    for (uint32_t turn = 0; turn < consume->source_count; turn++) {
        struct source *source = source_at(consume, turn);
        if (source->ready == 0) continue;
        /* Moving the cursor now spreads concurrent requests over the topics. */
        if (starts_round || consume->request.order == RK_ORDER_ROTATE)
            cursor_pass(consume, source);
        *out_count = is_round_robin(consume) ? turns_of(source, max - used) : max - used;
        return source;
    }
    return NULL;
}
