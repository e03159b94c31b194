/* The plans and pauses of a topic, and its token buckets with a period above a second. */
#include "redis/migrate/export_internal.h"
#include "redis/queues/queues_internal.h"

static uint64_t number_of(const struct redisReply *info, const char *name)
{
    return rk_export_number(rk_export_field(info, name));
}

static void bucket_give(struct rk_export *export, struct rk_slice tenant,
                        struct rk_content_bucket bucket)
{
    const struct rk_content content = {.kind = RK_CONTENT_BUCKET,
                                       .name = export->topic->name,
                                       .key = tenant,
                                       .bucket = bucket};
    if (bucket.period_ms != 0) rk_export_give(export, &content, RK_SLICE_EMPTY);
}

void rk_export_topic_limits(struct rk_export *export, const struct redisReply *info)
{
    const struct rk_content pause = {
        .kind = RK_CONTENT_CONTROL,
        .name = export->topic->name,
        .control = {.is_paused = true, .resume_at = number_of(info, "resume_at")}};
    if (pause.control.resume_at != 0) rk_export_give(export, &pause, RK_SLICE_EMPTY);
    bucket_give(export, RK_SLICE_EMPTY,
                (struct rk_content_bucket){.used = number_of(info, "rate_used"),
                                           .at = number_of(info, "rate_at"),
                                           .period_ms = number_of(info, "rate_used_period"),
                                           .fill_ms = number_of(info, "rate_fill"),
                                           .count = number_of(info, "rate_count"),
                                           .age_ms = number_of(info, "rate_age")});
}

static void turn_page(struct rk_export *export, const struct redisReply *page)
{
    export->cursor = page->elements != 0 ? export->cursor + page->elements : 0;
}

static void on_controls(void *context, const struct redisReply *page)
{
    struct rk_export *export = context;
    for (size_t i = 0; i < page->elements; i++) {
        const struct redisReply *line = page->element[i];
        const struct rk_content content = {
            .kind = RK_CONTENT_CONTROL,
            .name = export->topic->name,
            .key = rk_answer_text_at(line, RK_CONTROL_OUT_NAME),
            .control = {.in_flight_max =
                            rk_answer_number(line, RK_CONTROL_OUT_IN_FLIGHT_MAX),
                        .rate_max = rk_answer_number(line, RK_CONTROL_OUT_RATE_MAX),
                        .rate_period_ms = rk_answer_number(line, RK_CONTROL_OUT_PERIOD_MS),
                        .resume_at = rk_answer_number(line, RK_CONTROL_OUT_RESUME_AT),
                        .is_paused = rk_answer_number(line, RK_CONTROL_OUT_PAUSED) != 0}};
        rk_export_give(export, &content, RK_SLICE_EMPTY);
    }
    turn_page(export, page);
}

static void on_buckets(void *context, const struct redisReply *page)
{
    struct rk_export *export = context;
    for (size_t i = 0; i < page->elements; i++) {
        const struct redisReply *line = page->element[i];
        bucket_give(export, rk_answer_text_at(line, RK_BUCKET_OUT_TENANT),
                    (struct rk_content_bucket){
                        .used = rk_answer_number(line, RK_BUCKET_OUT_USED),
                        .at = rk_answer_number(line, RK_BUCKET_OUT_AT),
                        .period_ms = rk_answer_number(line, RK_BUCKET_OUT_PERIOD_MS),
                        .fill_ms = rk_answer_number(line, RK_BUCKET_OUT_FILL_MS),
                        .count = rk_answer_number(line, RK_BUCKET_OUT_COUNT),
                        .age_ms = rk_answer_number(line, RK_BUCKET_OUT_AGE_MS),
                        .is_tenant = true});
    }
    turn_page(export, page);
}

enum rk_status rk_export_controls(struct rk_export *export)
{
    enum rk_status status = rk_export_pages(export, "controls", on_controls);
    return status == RK_OK ? rk_export_pages(export, "buckets", on_buckets) : status;
}
