/* Keeps the topic index in step with topics that end. lua/topic/queue_end.lua deletes a
 * topic, and the node that ran that script then removes its name. If it fails to, the sweep
 * finds a name without a topic and removes it.
 *
 * Another node may create the topic again meanwhile. On a server without slots, each of the
 * two scripts checks the other's keys. With slots they cannot, so a live topic can lose its
 * entry. Both nodes therefore check the topic afterwards, and every check compares the
 * topic's number with the index and restores the entry. */
#include "redis/queues/queues_internal.h"

#include <stdlib.h>

/* Empty without memory. Lent until the store's scratch buffer is used again. */
static struct rk_slice info_key(const struct rk_ask *job)
{
    struct rk_buf *key = &job->store->scratch;
    rk_buf_reset(key);
    rk_buf_append_slice(key, job->topic->key);
    rk_buf_append_string(key, ":info");
    return key->is_failed ? RK_SLICE_EMPTY : rk_buf_slice(key);
}

static void unlisted(struct rk_ask *job, const struct redisReply *reply)
{
    if (reply->integer != 0 && rk_redis_has_slots(job->store->redis))
        rk_topic_changed(job->store, job->topic);
    job->store->queues->ended_count += reply->integer != 0;
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

void rk_topic_unlist(struct rk_ask *job, uint64_t time_us, struct rk_slice counters)
{
    struct rk_store *store = job->store;
    struct rk_slice keys[RK_FIGURES_KEYS + 2];
    uint32_t key_count = RK_FIGURES_KEYS;
    struct rk_args args;
    memcpy(keys, store->queues->figures_keys, sizeof(store->queues->figures_keys));
    keys[key_count++] = store->queues->topics_keys[1];
    if (!rk_redis_has_slots(store->redis)) keys[key_count++] = info_key(job);
    rk_arena_reset(&store->args);
    rk_args_init(&args, &store->args, RK_UNLIST_END, 0);
    rk_args_set(&args, RK_UNLIST_TOPIC, job->topic->name);
    rk_args_number(&args, RK_UNLIST_SLOT, job->topic->slot);
    rk_args_number(&args, RK_UNLIST_TIME_US, time_us);
    rk_args_set(&args, RK_UNLIST_COUNTERS, counters);
    job->patience_ms =
        rk_redis_has_slots(store->redis) ? rk_redis_patience_ms(store->redis) : 0;
    if (args.items == NULL || keys[key_count - 1].size == 0)
        rk_ask_fail(job, RK_ENOMEM, NULL, "out of memory");
    else
        rk_ask_eval(job, RK_SCRIPT_UNLIST, keys, key_count, args.items, args.count,
                    unlisted);
}

void rk_topics_dropped(struct rk_store *store, const struct redisReply *reply)
{
    for (size_t at = RK_RESULT_END; at < reply->elements; at += RK_FREED_END) {
        struct rk_ask *job =
            rk_topic_job(store, rk_answer_text_at(reply, at + RK_FREED_TOPIC), NULL);
        if (job == NULL) continue;
        rk_list_remove(&job->topic->changed);
        rk_topic_unlist(job, rk_answer_number(reply, RK_REPLY_TIME_US),
                        rk_answer_text_at(reply, at + RK_FREED_COUNTERS));
    }
}

static void restored(struct rk_ask *job, const struct redisReply *reply)
{
    (void)reply;
    rk_topic_changed(job->store, job->topic);
    rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

static void number_read(struct rk_ask *job, const struct redisReply *reply)
{
    uint64_t number = rk_answer_text(reply).size != 0 ? strtoull(reply->str, NULL, 10) : 0;
    if (number != 0)
        rk_index_restore(job, number, restored);
    else
        rk_ask_answer(job, &(struct rk_reply){.status = RK_OK});
}

/* The check may be older than a drop, so the number is read again. */
void rk_topic_relist(struct rk_store *store, struct rk_slice name)
{
    struct rk_ask *job = rk_topic_job(store, name, NULL);
    if (job == NULL) return;
    const struct rk_slice args[] = {RK_SLICE_LITERAL("HGET"), info_key(job),
                                    RK_SLICE_LITERAL("number")};
    if (args[1].size == 0)
        rk_ask_fail(job, RK_ENOMEM, NULL, "out of memory");
    else
        rk_ask_command(job, args, 3, number_read);
}
