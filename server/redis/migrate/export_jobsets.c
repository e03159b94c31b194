/* The job sets of a topic, each followed by its rows. */
#include "redis/migrate/export_internal.h"
#include "redis/queues/queues_internal.h"

static void set_fail(struct rk_export *export, enum rk_status status)
{
    (void)rk_offline_fail(export->offline, status,
                          "cannot read a job set of topic \"%.*s\": %s",
                          (int)export->topic->name.size,
                          (const char *)export->topic->name.data, rk_status_text(status));
}

/* `line` has the arguments FOLLOW_UP of arguments.def, or nothing. */
static enum rk_status step_encode(struct rk_slice *out, const struct redisReply *line,
                                  struct rk_buf *scratch, struct rk_arena *arena)
{
    if (line->elements <= RK_FOLLOW_UP_TOPIC) return RK_OK;
    struct rk_message_in step = {
        .priority = (uint8_t)rk_answer_number(line, RK_MSG_PRIORITY),
        .group = rk_answer_text_at(line, RK_MSG_GROUP),
        .delay_ms = rk_answer_number(line, RK_MSG_DELAY_MS),
        .deliver_at = rk_answer_number(line, RK_MSG_DELIVER_AT),
        .ttl_ms = rk_answer_number(line, RK_MSG_TTL_MS),
        .publish_id = rk_answer_text_at(line, RK_MSG_PUBLISH_ID),
        .unique_scope = (uint8_t)rk_answer_number(line, RK_MSG_SCOPE),
        .unique_key = rk_answer_text_at(line, RK_MSG_UNIQUE),
        .tenant = rk_answer_text_at(line, RK_MSG_TENANT),
        .topic = rk_answer_text_at(line, RK_FOLLOW_UP_TOPIC)};
    enum rk_status status = rk_body_decode(&step.data, &step.headers,
                                           rk_answer_text_at(line, RK_MSG_BODY), arena);
    if (status != RK_OK) return status;
    rk_buf_reset(scratch);
    rk_message_encode(scratch, &step);
    *out = rk_arena_copy(arena, rk_buf_slice(scratch));
    return scratch->is_failed || out->size == 0 ? RK_ENOMEM : RK_OK;
}

static enum rk_status set_give(struct rk_export *export, const struct redisReply *reply,
                               const struct rk_jobset_line *line)
{
    const struct redisReply *numbers = reply->element[RK_SET_PAGE_SET];
    struct rk_content content = {
        .kind = RK_CONTENT_JOBSET,
        .name = export->topic->name,
        .key = line->name,
        .jobset = {.tenant = line->tenant,
                   .incarnation = line->incarnation,
                   .fingerprint = rk_answer_number(numbers, RK_SET_OUT_FINGERPRINT),
                   .added = line->added,
                   .checksum = line->checksum,
                   .digest = line->digest,
                   .is_shrunk = line->shrunk,
                   .shrunk_total = line->shrunk ? line->total : 0,
                   .ttl_ms = rk_answer_number(numbers, RK_SET_OUT_TTL_MS),
                   .keep_ms = rk_answer_number(numbers, RK_SET_OUT_KEEP_MS),
                   .created_at = line->created_at,
                   .ended_at = line->ended_at,
                   .expires_at = line->expires_at,
                   .state = (uint8_t)rk_answer_number(numbers, RK_SET_OUT_STATE)}};
    enum rk_status status = RK_OK;
    struct rk_arena arena;
    rk_arena_init(&arena);
    for (int i = 0; status == RK_OK && i < RK_JOBSET_STEPS; i++)
        status =
            step_encode(&content.jobset.steps[i],
                        reply->element[RK_SET_PAGE_ON_COMPLETE + i], &export->text, &arena);
    if (status == RK_OK) rk_export_give(export, &content, RK_SLICE_EMPTY);
    rk_arena_fini(&arena);
    return status;
}

static enum rk_status row_give(struct rk_export *export, const struct redisReply *line,
                               struct rk_slice name)
{
    struct rk_member_line member;
    struct rk_delivery_id id;
    if (!rk_member_line_read(&member, line) ||
        rk_delivery_id_parse(&id, member.id) != RK_OK)
        return RK_ECORRUPT;
    if (member.reason.size != 0)
        member.result = (struct rk_value){member.reason, RK_ENCODING_RAW};
    const struct rk_content content = {
        .kind = RK_CONTENT_JOBSET_ROW,
        .name = export->topic->name,
        .key = name,
        .value = member.result.bytes,
        .encoding = member.result.encoding,
        .row = {.number = id.message % (UINT64_C(1) << RK_NUMBER_BITS),
                .index = member.index,
                .ending = (uint8_t)rk_answer_number(line, RK_ROW_OUT_ENDING)}};
    rk_export_give(export, &content, member.id);
    return RK_OK;
}

/* After the last set, the reply is empty and the cursor becomes 0. */
static void on_page(void *context, const struct redisReply *reply)
{
    struct rk_export *export = context;
    struct rk_jobset_line line;
    bool is_first = export->cursor % RK_JOBS_RANK == 0;
    export->cursor = rk_answer_number(reply, RK_SET_PAGE_NEXT);
    if (reply->elements < RK_SET_PAGE_END) return;
    enum rk_status status =
        rk_jobset_line_read(&line, reply->element[RK_SET_PAGE_SET]) ? RK_OK : RK_ECORRUPT;
    if (status == RK_OK && is_first) status = set_give(export, reply, &line);
    for (size_t at = RK_SET_PAGE_END; status == RK_OK && at < reply->elements; at++)
        status = row_give(export, reply->element[at], line.name);
    if (status != RK_OK) set_fail(export, status);
}

enum rk_status rk_export_jobsets(struct rk_export *export)
{
    return rk_export_pages(export, "jobsets", on_page);
}
