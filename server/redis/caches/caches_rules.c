/* Writes and removes the rules of invalidations, which caches_clear.c explains.
 *
 * On a Cluster that takes a script in each of 16,384 slots, so the calls of a node share
 * those scripts. The node cycles through the slots in rounds. The first call in the list
 * sends a round for all calls, and a call is finished when it has been in a whole cycle. */
#include "redis/caches/caches_internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SLOTS_PER_ROUND = 1024,
    RULES_PER_ROUND = 64,
    ARGS_MAX = RULES_PER_ROUND * RK_RULE_END
};

static uint32_t slot_count(const struct rk_redis_caches *caches)
{
    return rk_redis_has_slots(caches->redis) ? RK_REDIS_SLOTS : 1;
}

static uint32_t round_count(const struct rk_redis_caches *caches)
{
    return (slot_count(caches) + SLOTS_PER_ROUND - 1) / SLOTS_PER_ROUND;
}

static struct rk_slice rules_of_slot(char out[RK_REDIS_OWN_KEY_SIZE],
                                     const struct rk_redis_caches *caches, uint32_t slot)
{
    return rk_redis_slot_key(out, caches->redis,
                             slot_count(caches) > 1 ? slot : RK_REDIS_SLOTS, "cleared");
}

struct rk_slice rk_cache_rules_key(char out[RK_REDIS_OWN_KEY_SIZE],
                                   const struct rk_redis_caches *caches,
                                   struct rk_slice key)
{
    return rules_of_slot(out, caches, slot_count(caches) > 1 ? rk_redis_slot(key) : 0);
}

static struct rk_cache_call *writer_of(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_cache_call, link);
}

/* Through the timer, because a call may respond and end as soon as it runs. */
static void wake(struct rk_cache_call *call)
{
    if (call->clear.is_waiting) rk_cache_call_wake_at(call, 0);
}

static void on_rules(void *context, const struct rk_redis_result *result)
{
    struct rk_cache_part *part = context;
    struct rk_cache_call *call = part->call;
    if (rk_cache_part_came(part, result)) {
        uint64_t time_us = rk_cache_reply_number(result->reply, 0);
        if (time_us > call->clear.time_us) call->clear.time_us = time_us;
    }
    rk_cache_call_check(call);
}

/* False: out of memory. */
static bool rule_describe(struct rk_slice out[RK_RULE_END], struct rk_arena *arena,
                          struct rk_cache_call *call)
{
    char id[24];
    struct rk_cache_number number;
    const struct rk_slice until = rk_cache_attempt_until(&number, call);
    call->clear.round_until_us = call->attempt.until_us;
    (void)snprintf(id, sizeof(id), "%" PRIu64, call->clear.task_id);
    out[RK_RULE_OP] = rk_slice_of_string(rk_cache_is_sweep(call) ? "remove" : "add");
    out[RK_RULE_START] = rk_arena_copy(arena, rk_cache_clear_start(call));
    out[RK_RULE_ID] = rk_arena_copy(arena, rk_slice_of_string(id));
    out[RK_RULE_UNTIL_US] = rk_arena_copy(arena, until);
    return out[RK_RULE_START].size != 0 && out[RK_RULE_ID].size != 0 &&
           out[RK_RULE_UNTIL_US].size == until.size;
}

static void round_send(struct rk_cache_call *sender)
{
    struct rk_redis_caches *caches = sender->caches;
    struct rk_cache_clears *clears = &caches->clears;
    struct rk_slice args[ARGS_MAX];
    uint32_t arg_count = 0;
    clears->sender = sender;
    rk_arena_reset(&clears->args);
    rk_list_each_safe (link, &clears->writers) {
        struct rk_cache_call *call = writer_of(link);
        call->clear.is_in_round = call->clear.rounds_left > 0 && arg_count < ARGS_MAX &&
                                  rk_cache_attempt_may_write(call);
        if (!call->clear.is_in_round) continue;
        call->has_done = true;
        if (!rule_describe(args + arg_count, &clears->args, call))
            rk_cache_call_fail(sender, RK_ENOMEM, NULL, "out of memory");
        arg_count += RK_RULE_END;
    }
    uint32_t count = slot_count(caches) / round_count(caches);
    if (sender->failure.status != RK_OK || !rk_cache_parts_renew(sender, count)) return;
    for (uint32_t i = 0; i < count; i++) {
        char text[RK_REDIS_OWN_KEY_SIZE];
        /* An odd factor visits each slot once, and spreads a round over all masters. */
        uint32_t slot = (clears->round * count + i) * 4099 % RK_REDIS_SLOTS;
        struct rk_slice key = rules_of_slot(text, caches, slot);
        if (!rk_cache_script_eval(&sender->parts[i], &clears->rule, &key, 1, args,
                                  arg_count, on_rules))
            return;
    }
}

/* Every script of the round has succeeded. A call that was left out or late starts over,
 * because only consecutive rounds make a cycle. */
static void round_finish(struct rk_cache_call *sender)
{
    struct rk_cache_clears *clears = &sender->caches->clears;
    uint32_t rounds = round_count(sender->caches);
    clears->sender = NULL;
    clears->round = (clears->round + 1) % rounds;
    rk_list_each_safe (link, &clears->writers) {
        struct rk_cache_call *call = writer_of(link);
        struct rk_cache_clear *clear = &call->clear;
        if (clear->rounds_left == 0) continue;
        bool is_late = clear->is_in_round && clear->round_until_us != 0 &&
                       sender->clear.time_us > clear->round_until_us;
        if (is_late) rk_cache_attempt_expire(call);
        if (clear->is_in_round && sender->attempt.has_lost_command)
            call->attempt.has_lost_command = true;
        clear->rounds_left =
            clear->is_in_round && !is_late ? clear->rounds_left - 1 : rounds;
        if (sender->clear.time_us > clear->time_us) clear->time_us = sender->clear.time_us;
        if (clear->rounds_left == 0 || is_late) wake(call);
    }
}

void rk_cache_rules_join(struct rk_cache_call *call)
{
    struct rk_list *writers = &call->caches->clears.writers;
    struct rk_cache_call *last =
        rk_list_is_empty(writers) ? NULL : writer_of(writers->prev);
    call->clear.is_writer = true;
    call->clear.rounds_left = round_count(call->caches);
    rk_list_push_back(writers, &call->link);
    /* A sweep stays last, because its commands have a low priority. */
    if (last == NULL || !rk_cache_is_sweep(last)) return;
    rk_list_remove(&last->link);
    rk_list_push_back(writers, &last->link);
}

void rk_cache_rules_leave(struct rk_cache_call *call)
{
    struct rk_cache_clears *clears = &call->caches->clears;
    if (!call->clear.is_writer) return;
    call->clear.is_writer = false;
    rk_list_remove(&call->link);
    if (clears->sender == call) { /* the next one repeats its round */
        clears->sender = NULL;
        rk_list_each (link, &clears->writers)
            if (writer_of(link)->clear.is_in_round)
                writer_of(link)->attempt.has_lost_command = true;
    }
    if (clears->sender == NULL && !rk_list_is_empty(&clears->writers))
        wake(writer_of(clears->writers.next));
}

bool rk_cache_rules_continue(struct rk_cache_call *call)
{
    struct rk_cache_clears *clears = &call->caches->clears;
    RK_ASSERT(call->clear.is_writer && call->open_count == 0);
    if (clears->sender == call) round_finish(call);
    struct rk_cache_call *first = writer_of(clears->writers.next);
    /* After the deadline, a sweep may have passed entries before their rule arrived. */
    if (rk_redis_caches_now() >= call->deadline_ms) {
        call->has_done = true;
        rk_cache_call_fail(call, RK_EUNKNOWN, NULL,
                           "the deadline passed before the invalidation had reached "
                           "every slot; retry with a longer one");
    } else if (call->clear.rounds_left == 0) {
        rk_cache_rules_leave(call);
        return false;
    } else if (rk_cache_attempt_renew(call)) {
        return true;
    } else if (clears->sender == NULL && first == call) {
        round_send(call);
    } else {
        if (clears->sender == NULL) wake(first);
        rk_cache_call_sleep(call, rk_cache_attempt_wake_ms(call));
    }
    return true;
}
