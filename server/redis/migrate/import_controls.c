/* Plans, pauses and token buckets. Their topic was imported before. */
#include "redis/migrate/import_internal.h"

enum rk_status rk_import_control(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_control *control = &content->control;
    struct rk_args args;
    if (import->is_dry) return RK_OK;
    rk_import_topic_args(import, &args, "control", content->name, RK_SAVED_CONTROL_END, 0);
    rk_args_set(&args, RK_SAVED_CONTROL_NAME, content->key);
    rk_args_number(&args, RK_SAVED_CONTROL_IN_FLIGHT_MAX, control->in_flight_max);
    rk_args_number(&args, RK_SAVED_CONTROL_RATE_MAX, control->rate_max);
    rk_args_number(&args, RK_SAVED_CONTROL_PERIOD_MS, control->rate_period_ms);
    rk_args_number(&args, RK_SAVED_CONTROL_PAUSED, control->is_paused);
    rk_args_number(&args, RK_SAVED_CONTROL_RESUME_AT, control->resume_at);
    return rk_import_topic_run(import, &args, content->name);
}

enum rk_status rk_import_bucket(struct rk_import *import, const struct rk_content *content)
{
    const struct rk_content_bucket *bucket = &content->bucket;
    struct rk_args args;
    if (import->is_dry) return RK_OK;
    rk_import_topic_args(import, &args, "bucket", content->name, RK_SAVED_BUCKET_END, 0);
    rk_args_number(&args, RK_SAVED_BUCKET_IS_TENANT, bucket->is_tenant);
    rk_args_set(&args, RK_SAVED_BUCKET_TENANT, content->key);
    rk_args_number(&args, RK_SAVED_BUCKET_USED, bucket->used);
    rk_args_number(&args, RK_SAVED_BUCKET_AT, bucket->at);
    rk_args_number(&args, RK_SAVED_BUCKET_PERIOD_MS, bucket->period_ms);
    rk_args_number(&args, RK_SAVED_BUCKET_FILL_MS, bucket->fill_ms);
    rk_args_number(&args, RK_SAVED_BUCKET_COUNT, bucket->count);
    rk_args_number(&args, RK_SAVED_BUCKET_AGE_MS, bucket->age_ms);
    return rk_import_topic_run(import, &args, content->name);
}
