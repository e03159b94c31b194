/* Batches: consecutive calls of one script that leave as one command.
 *
 * A batch exists only on the wire. Each call keeps its own deadline, and is redirected,
 * repeated or reported as unknown by itself. A repeated call may join another batch.
 *
 * Calls that differ only in their items also share an argument: see rk_redis_merging. The
 * merged call runs in the place of the first one. None of them has been answered, so that
 * order is as valid as any other. */
#include "redis/client/redis_internal.h"

/* These bound how long one script blocks Redis, and how far it can exceed maxmemory. */
enum { BATCH_CALLS_MAX = 64, BATCH_BYTES_MAX = 128 << 10 };
enum { SHARE_MAX = 64 }; /* elements of a reply that is part of a shared one */

static struct rk_slice argument_of(const struct rk_redis_call *call)
{
    return rk_slice_of(call->bytes.data + call->args_at, call->bytes.size - call->args_at);
}

static bool fits(const struct rk_redis_link *link, const struct rk_redis_call *call)
{
    const struct rk_redis_call *first = link->batch.first;
    return call->batch_reply_size != 0 && call->script == first->script &&
           call->slot == first->slot && !call->has_text && !call->is_asking &&
           !first->is_asking && first->batch_count < BATCH_CALLS_MAX &&
           link->batch.size + argument_of(call).size <= BATCH_BYTES_MAX &&
           link->batch.reply_size + call->batch_reply_size <= RK_REDIS_REPLY_MAX;
}

bool rk_redis_batch_join(struct rk_redis_link *link, const struct rk_redis_call *call)
{
    if (link->batch.first == NULL) return false;
    size_t size = link->batch.size + argument_of(call).size;
    if (!fits(link, call) || rk_buf_reserve(&link->out, size) != RK_OK) {
        rk_redis_batch_close(link);
        return false;
    }
    link->batch.first->batch_count++;
    link->batch.size = size;
    link->batch.reply_size += call->batch_reply_size;
    return true;
}

void rk_redis_batch_open(struct rk_redis_link *link, struct rk_redis_call *call)
{
    call->batch_count = 1;
    link->batch.first = call;
    link->batch.size = rk_redis_call_size(call);
    link->batch.reply_size = call->batch_reply_size;
}

enum part { ITEMS, TAIL, SHARED_HEAD, MEMBER };

static struct rk_slice part_of(const struct rk_redis_call *call, enum part part)
{
    const struct rk_redis_merging *merging = &call->merging;
    const size_t cuts[] = {merging->items_at, merging->tail_at, merging->shared_at,
                           merging->member_at, call->argument.size};
    return rk_slice_of(call->argument.data + cuts[part], cuts[part + 1] - cuts[part]);
}

static bool may_merge(const struct rk_redis_call *a, const struct rk_redis_call *b)
{
    return a->merging.member_at != 0 && b->merging.member_at != 0 &&
           rk_slice_is_equal(part_of(a, TAIL), part_of(b, TAIL)) &&
           rk_slice_is_equal(part_of(a, SHARED_HEAD), part_of(b, SHARED_HEAD));
}

struct plan {
    struct rk_redis_call *calls[BATCH_CALLS_MAX];
    uint32_t leaders[BATCH_CALLS_MAX]; /* for each call, the first one of its argument */
    uint32_t count, argument_count;
    uint32_t reply_count; /* of the calls that are written */
};

static void plan_add(struct plan *plan, struct rk_redis_call *call)
{
    uint32_t own = plan->count++, leader = 0;
    for (uint32_t i = 0; i < own; i++)
        if (plan->calls[i]->merging.line == call->merging.line) leader = plan->leaders[i];
    while (leader < own &&
           (plan->leaders[leader] != leader || !may_merge(plan->calls[leader], call)))
        leader++;
    plan->calls[own] = call;
    plan->leaders[own] = leader;
    plan->argument_count += leader == own;
}

static void write_argument(struct rk_buf *out, struct plan *plan, uint32_t leader)
{
    struct rk_redis_call *first = plan->calls[leader], *calls[BATCH_CALLS_MAX];
    size_t size = part_of(first, SHARED_HEAD).size + part_of(first, TAIL).size;
    uint32_t count = 0;
    for (uint32_t i = leader; i < plan->count; i++) {
        if (plan->leaders[i] != leader) continue;
        struct rk_redis_call *call = calls[count++] = plan->calls[i];
        call->batch_place = plan->reply_count++;
        size += part_of(call, ITEMS).size + part_of(call, MEMBER).size;
    }
    if (count == 1) {
        size =
            first->merging.member_at != 0 ? first->merging.shared_at : first->argument.size;
        rk_redis_write_arg(out, rk_slice_of(first->argument.data, size));
        return;
    }
    rk_redis_write_arg_size(out, size);
    rk_buf_append_slice(out, part_of(first, SHARED_HEAD));
    for (uint32_t i = 0; i < count; i++)
        rk_buf_append_slice(out, part_of(calls[i], ITEMS));
    rk_buf_append_slice(out, part_of(first, TAIL));
    for (uint32_t i = 0; i < count; i++)
        rk_buf_append_slice(out, part_of(calls[i], MEMBER));
    rk_buf_append(out, "\r\n", 2);
}

void rk_redis_batch_close(struct rk_redis_link *link)
{
    struct rk_redis_call *first = link->batch.first;
    if (first == NULL) return;
    link->batch.first = NULL;
    struct plan plan = {0};
    for (struct rk_list *at = &first->link_in; at != &link->sent; at = at->next)
        plan_add(&plan, RK_CONTAINER(at, struct rk_redis_call, link_in));
    rk_redis_write_script(&link->out, first, first->arg_count - 1 + plan.argument_count);
    rk_buf_append(&link->out, first->bytes.data, first->args_at);
    for (uint32_t i = 0; i < plan.count; i++)
        if (plan.leaders[i] == i) write_argument(&link->out, &plan, i);
}

static struct rk_redis_call *oldest_sent(struct rk_redis_link *link)
{
    return RK_CONTAINER(rk_list_first(&link->sent), struct rk_redis_call, link_in);
}

/* A call's part of a shared array. */
struct share {
    const struct redisReply *whole; /* NULL: the call has its own reply */
    size_t head, from, count;
};

/* False: the reply is malformed. */
static bool shares_find(struct share *out, const struct redisReply *reply, uint32_t count)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < count) return false;
    struct share last = {0};
    size_t next = count;
    for (uint32_t place = 0; place < count; place++) {
        const struct redisReply *own = reply->element[place];
        if (own->type != REDIS_REPLY_INTEGER) continue;
        last.from += last.count;
        if (last.whole == NULL || last.from == last.whole->elements) {
            if (next + 2 > reply->elements) return false;
            last.head = last.from = (size_t)reply->element[next++]->integer;
            last.whole = reply->element[next++];
        }
        last.count = (size_t)own->integer;
        if (last.whole->type != REDIS_REPLY_ARRAY || last.head > SHARE_MAX ||
            last.count > SHARE_MAX - last.head ||
            last.from + last.count > last.whole->elements)
            return false;
        out[place] = last;
    }
    return next == reply->elements;
}

static void answer_share(struct rk_redis_link *link, struct rk_redis_call *call,
                         const struct share *share)
{
    struct redisReply *elements[SHARE_MAX], **all = share->whole->element;
    for (size_t i = 0; i < share->head + share->count; i++)
        elements[i] = all[i < share->head ? i : share->from + i - share->head];
    rk_redis_answer(link, call,
                    &(struct redisReply){.type = REDIS_REPLY_ARRAY,
                                         .elements = share->head + share->count,
                                         .element = elements});
}

void rk_redis_batch_answer(struct rk_redis_link *link, const struct redisReply *reply)
{
    uint32_t count = oldest_sent(link)->batch_count;
    uint64_t epoch = link->epoch;
    bool is_error = reply->type == REDIS_REPLY_ERROR;
    struct share shares[BATCH_CALLS_MAX];
    memset(shares, 0, count * sizeof(*shares));
    if (oldest_sent(link) == link->batch.first ||
        (!is_error && !shares_find(shares, reply, count))) {
        rk_redis_link_fail(link, "unexpected response to a batch of requests");
        return;
    }
    for (uint32_t i = 0; i < count && link->epoch == epoch; i++) {
        struct rk_redis_call *call = oldest_sent(link);
        uint32_t place = call->batch_place;
        rk_redis_call_unlink(link->redis, call);
        if (call->is_over)
            rk_redis_call_put(link->redis, call);
        else if (shares[place].whole != NULL)
            answer_share(link, call, &shares[place]);
        else
            rk_redis_answer(link, call, is_error ? reply : reply->element[place]);
    }
}
