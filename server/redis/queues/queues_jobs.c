/* The reads of jobs. One that has only an ID asks the topic that created the message, whose
 * number is in the ID. */
#include "redis/queues/queues_internal.h"

#include "api/contracts/waiting.h"

enum { FINISHED_PAGE_SIZE = 4 << 20 }; /* a page ends after this many bytes of records */

static void job_read(const struct redisReply *reply, struct rk_job_out *out)
{
    *out = (struct rk_job_out){
        .topic = rk_answer_text(reply->element[RK_JOB_OUT_TOPIC]),
        .state = rk_answer_text(reply->element[RK_JOB_OUT_STATE]),
        .attempts = (uint32_t)rk_answer_number(reply, RK_JOB_OUT_ATTEMPTS),
        .failures = (uint32_t)rk_answer_number(reply, RK_JOB_OUT_FAILURES),
        .published_at = rk_answer_number(reply, RK_JOB_OUT_PUBLISHED),
        .reason = rk_answer_text(reply->element[RK_JOB_OUT_REASON]),
        .consumer = rk_answer_text(reply->element[RK_JOB_OUT_CONSUMER]),
        .taken_at = rk_answer_number(reply, RK_JOB_OUT_TAKEN),
        .ended_at = rk_answer_number(reply, RK_JOB_OUT_ENDED),
        .tenant = rk_answer_text(reply->element[RK_JOB_OUT_TENANT]),
        .replaced_by = rk_answer_text(reply->element[RK_JOB_OUT_REPLACED_BY]),
        .progress = rk_answer_value(reply->element[RK_JOB_OUT_PROGRESS]),
        .result = rk_answer_value(reply->element[RK_JOB_OUT_RESULT]),
    };
}

static enum rk_status tries_read(struct rk_store *store, const struct redisReply *reply,
                                 struct rk_reply *out)
{
    size_t count = reply->elements - RK_JOB_OUT_END;
    out->tries = rk_arena_calloc(&store->replies, count + 1, sizeof(*out->tries));
    if (out->tries == NULL) return RK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        const struct redisReply *one = reply->element[RK_JOB_OUT_END + i];
        if (one->type != REDIS_REPLY_ARRAY || one->elements != RK_TRY_END) return RK_EPROTO;
        out->tries[out->try_count++] = (struct rk_try_out){
            .taken_at = rk_answer_number(one, RK_TRY_TAKEN),
            .ended_at = rk_answer_number(one, RK_TRY_ENDED),
            .end = rk_answer_text(one->element[RK_TRY_HOW]),
            .consumer = rk_answer_text(one->element[RK_TRY_CONSUMER]),
            .reason = rk_answer_text(one->element[RK_TRY_REASON]),
        };
    }
    return RK_OK;
}

static void answered(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_slice asked = call->request.topic;
    struct rk_job_out job;
    struct rk_reply out = {0};
    if (rk_answer_is(reply, RK_ENOENT) && call->request.unique_key.size == 0 &&
        rk_index_doubt(call))
        return;
    if (!rk_script_ok(call, reply)) return;
    enum rk_status status = reply->elements >= RK_JOB_OUT_END
                                ? tries_read(call->store, reply, &out)
                                : RK_EPROTO;
    if (status == RK_OK) {
        job_read(reply, &job);
        status = rk_waiting_show(&job.waiting_for,
                                 rk_answer_text_at(reply, RK_JOB_OUT_WAITING_FOR),
                                 &call->store->replies);
    }
    if (status != RK_OK) {
        rk_ask_unreadable(call, status);
        return;
    }
    /* Whoever may ask about some topics only has to name one, and hears of no other. */
    if (asked.size != 0 &&
        !rk_slice_is_equal(rk_topic_base(job.topic), rk_topic_base(asked))) {
        rk_ask_fail(call, RK_ENOENT, "id", "there is no such job of that topic");
        return;
    }
    out.job = &job;
    out.id = rk_answer_text_at(reply, RK_JOB_OUT_ID);
    rk_ask_answer(call, &out);
}

static void usage_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    if (!rk_script_ok(call, reply)) return;
    out.found = reply->elements >= RK_COST_END;
    if (!out.found && rk_index_doubt(call)) return;
    out.topic = rk_answer_text_at(reply, RK_COST_TOPIC);
    out.version = rk_answer_number(reply, RK_COST_SET_BYTES);
    out.ok = out.version != 0;
    out.count = rk_answer_number(reply, RK_COST_BYTES);
    rk_ask_answer(call, &out);
}

static void forwardings_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    if (!rk_script_ok(call, reply)) return;
    out.found = rk_answer_number(reply, RK_FORWARDS_HAS_ANY) != 0;
    out.ids.count = (uint32_t)rk_answer_rest(reply, RK_FORWARDS_END);
    out.ids.items =
        rk_arena_calloc(&call->store->replies, out.ids.count + 1, sizeof(*out.ids.items));
    if (out.ids.items == NULL) {
        rk_ask_unreadable(call, RK_ENOMEM);
        return;
    }
    for (uint32_t i = 0; i < out.ids.count; i++)
        out.ids.items[i] = rk_answer_text_at(reply, RK_FORWARDS_END + i);
    rk_ask_answer(call, &out);
}

static void letter_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_job_out job;
    struct rk_reply out = {0};
    if (!rk_script_ok(call, reply)) return;
    if (reply->elements >= RK_JOB_OUT_END) {
        job_read(reply, &job);
        out.job = &job;
        out.id = rk_answer_text_at(reply, RK_JOB_OUT_ID);
    }
    rk_ask_answer(call, &out);
}

void rk_letter_find_start(struct rk_ask *call)
{
    struct rk_delivery_id id;
    struct rk_args args;
    if (rk_delivery_id_parse(&id, call->request.id) != RK_OK) {
        rk_ask_answer(call, &(struct rk_reply){.status = RK_OK});
        return;
    }
    id.attempt = 0;
    rk_args_begin(&args, call, "letter_find", RK_LOOKUP_END, 0);
    rk_args_id(&args, RK_LOOKUP_ID, &id);
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL, letter_read);
}

static void set_wait(struct rk_args *args, const struct rk_request *request)
{
    rk_args_number(args, RK_LOOKUP_WAIT,
                   request->after_revision.size != 0 ? 2 : request->wait_ms != 0);
}

void rk_job_by_key_start(struct rk_ask *call)
{
    struct rk_args args;
    rk_args_begin(&args, call, "job", RK_LOOKUP_END, 0);
    rk_args_key(&args, RK_LOOKUP_KEY, &call->request);
    set_wait(&args, &call->request);
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL, answered);
}

static void ask_topic(struct rk_ask *call, struct rk_slice name)
{
    struct rk_delivery_id id;
    struct rk_args args;
    enum rk_op op = call->request.op;
    if (name.size == 0 && op != RK_OP_QUEUE_JOB) {
        rk_ask_answer(call, &(struct rk_reply){.found = false});
        return;
    }
    if (name.size == 0) {
        rk_ask_fail(call, RK_ENOENT, "id",
                    "there is no such job, or it is not kept any more");
        return;
    }
    enum rk_status status = rk_delivery_id_parse(&id, call->request.id);
    RK_ASSERT(status == RK_OK); /* see rk_job_start */
    if (rk_topic_hold(call, name) == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    id.attempt = 0;
    rk_args_begin(&args, call, rk_op_info(call->request.op)->verb, RK_LOOKUP_END, 0);
    rk_args_id(&args, RK_LOOKUP_ID, &id);
    set_wait(&args, &call->request);
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL,
                 op == RK_OP_MESSAGE_USAGE ? usage_read
                 : op == RK_OP_FORWARDINGS ? forwardings_read
                                           : answered);
}

/* The formats are in lua/lib/queue_base.lua. */
bool rk_jobs_announced(struct rk_store *store, struct rk_slice payload)
{
    enum { ENDED = 1, EMPTIED = 2 };
    const struct rk_store_io *io = &store->io;
    if (payload.size == 0 || io->job_ended == NULL) return false;
    if (payload.data[0] == EMPTIED)
        io->emptied(io->context, rk_slice_of(payload.data + 1, payload.size - 1));
    if (payload.data[0] != ENDED) return payload.data[0] == EMPTIED;
    enum rk_ending ending = RK_ENDING_NONE; /* older scripts do not name it */
    bool is_revoked = rk_slice_has_prefix(payload, RK_SLICE_LITERAL("\1revoked "));
    if (is_revoked) ending = RK_ENDING_REMOVED;
    for (size_t start = 1, end = 1; end <= payload.size; end++) {
        struct rk_delivery_id id;
        if (end < payload.size && payload.data[end] != ' ') continue;
        const struct rk_slice word = rk_slice_of(payload.data + start, end - start);
        for (enum rk_ending i = RK_ENDING_DONE; start == 1 && i <= RK_ENDING_PENDING; i++)
            if (rk_slice_is_equal(word, rk_ending_text(i))) ending = i;
        start = end + 1;
        if (rk_delivery_id_parse(&id, word) != RK_OK) continue;
        id.attempt = is_revoked;
        io->job_ended(io->context, &id, ending);
    }
    return true;
}

void rk_job_start(struct rk_ask *call)
{
    struct rk_store *store = call->store;
    struct rk_delivery_id id;
    if (rk_delivery_id_parse(&id, call->request.id) != RK_OK) {
        rk_ask_fail(call, RK_ERANGE, "id", "this is no message or delivery id");
        return;
    }
    /* Of a history that may have begun since this node asked: see queues_ids.c. */
    if ((id.history | RK_HISTORY_BY_TOPIC) != store->history && rk_ask_doubt(call)) {
        rk_ask_begin(call);
        return;
    }
    rk_index_find(call, rk_topic_identity(id.slot, id.message >> RK_NUMBER_BITS),
                  ask_topic);
}

static bool finished_line_read(struct rk_job_out *out, const struct redisReply *line)
{
    if (line->type != REDIS_REPLY_ARRAY || line->elements != RK_ENDED_OUT_END) return false;
    *out = (struct rk_job_out){
        .id = rk_answer_text_at(line, RK_ENDED_OUT_ID),
        .state = rk_answer_text_at(line, RK_ENDED_OUT_STATE),
        .attempts = (uint32_t)rk_answer_number(line, RK_ENDED_OUT_ATTEMPTS),
        .published_at = rk_answer_number(line, RK_ENDED_OUT_PUBLISHED),
        .consumer = rk_answer_text_at(line, RK_ENDED_OUT_CONSUMER),
        .taken_at = rk_answer_number(line, RK_ENDED_OUT_TAKEN),
        .ended_at = rk_answer_number(line, RK_ENDED_OUT_AT),
        .tenant = rk_answer_text_at(line, RK_ENDED_OUT_TENANT),
        .result = rk_answer_value(line->element[RK_ENDED_OUT_RESULT]),
    };
    return true;
}

static void finished_read(struct rk_ask *call, const struct redisReply *reply)
{
    struct rk_reply out = {0};
    if (!rk_script_ok(call, reply)) return;
    out.after = rk_answer_text_at(reply, RK_RESULT_VALUE);
    out.finished_count = (uint32_t)rk_answer_rest(reply, RK_RESULT_END);
    out.finished = rk_arena_calloc(&call->store->replies, out.finished_count + 1,
                                   sizeof(*out.finished));
    enum rk_status status = out.finished != NULL ? RK_OK : RK_ENOMEM;
    for (uint32_t i = 0; status == RK_OK && i < out.finished_count; i++)
        if (!finished_line_read(&out.finished[i], reply->element[RK_RESULT_END + i]))
            status = RK_EPROTO;
    if (status == RK_OK)
        rk_ask_answer(call, &out);
    else
        rk_ask_unreadable(call, status);
}

void rk_finished_start(struct rk_ask *call)
{
    struct rk_args args;
    uint32_t limit = call->request.limit != 0 ? (uint32_t)call->request.limit : 100;
    rk_args_begin(&args, call, "finished", RK_ENDED_END, 0);
    rk_args_number(&args, RK_ENDED_LIMIT, limit);
    rk_args_set(&args, RK_ENDED_AFTER, call->request.after);
    rk_args_number(&args, RK_ENDED_EXAMINED, RK_FINISHED_EXAMINED_MAX);
    rk_args_number(&args, RK_ENDED_BYTES, FINISHED_PAGE_SIZE);
    rk_args_number(&args, RK_ENDED_RESULT_BYTES, RK_FINISHED_RESULT_MAX);
    call->reply_size = limit * (RK_FINISHED_RESULT_MAX + 2 * RK_NAME_MAX);
    rk_args_eval(&args, call, RK_SCRIPT_READ, NULL, finished_read);
}
