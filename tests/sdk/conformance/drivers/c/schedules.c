/* schedules.c - schedules and rate limiters. */
#include "driver.h"

static rukun_status schedule_set(struct command *command)
{
    rukun_schedule_opts opts;
    rukun_schedule_opts_init(&opts);
    opts.cron = text_of(command, "cron");
    opts.every_ms = number_of(command, "every_ms", 0);
    opts.timezone = text_of(command, "timezone");
    rukun_message message = message_of(field_of(command, "data"));
    uint64_t next_at_ms = 0;
    rukun_status status = rukun_schedule_set(command->client, text_of(command, "name"),
                                             text_of(command, "topic"), &message, &opts,
                                             &next_at_ms, &command->err);
    result_set(command, "next_at_ms", json_integer(next_at_ms));
    return status;
}

static rukun_status schedule_pause(struct command *command)
{
    return rukun_schedule_pause(command->client, text_of(command, "name"), &command->err);
}

static rukun_status schedule_resume(struct command *command)
{
    return rukun_schedule_resume(command->client, text_of(command, "name"), &command->err);
}

static rukun_status schedule_run(struct command *command)
{
    return rukun_schedule_run(command->client, text_of(command, "name"), NULL,
                              &command->err);
}

static rukun_status schedule_delete(struct command *command)
{
    int deleted = 0;
    rukun_status status = rukun_schedule_delete(command->client, text_of(command, "name"),
                                                &deleted, &command->err);
    result_set(command, "deleted", json_boolean(deleted));
    return status;
}

static rukun_status schedule_list(struct command *command)
{
    json_t *schedules = json_array();
    result_set(command, "schedules", schedules);
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    rukun_list *page = NULL;
    do {
        rukun_list *previous = page; /* it owns opts.after */
        rukun_status status = rukun_schedule_list(
            &page, command->client, text_of(command, "prefix"), &opts, &command->err);
        rukun_list_free(previous);
        if (status != RUKUN_OK) return status;
        for (size_t i = 0; i < rukun_list_count(page); i++) {
            const rukun_schedule *item = rukun_list_schedule(page, i);
            (void)json_array_append_new(
                schedules,
                json_pack("{s:s,s:b}", "name", item->name, "paused", item->paused));
        }
        opts.after = rukun_list_after(page);
    } while (opts.after != NULL);
    rukun_list_free(page);
    return RUKUN_OK;
}

static rukun_status take_tokens(struct command *command, uint64_t wait_ms)
{
    rukun_limit_opts opts;
    rukun_limit_opts_init(&opts);
    opts.rate = number_of(command, "rate", 0);
    opts.per_ms = number_of(command, "per_ms", opts.per_ms);
    opts.burst = number_of(command, "burst", 0);
    opts.cost = number_of(command, "cost", opts.cost);
    opts.wait_ms = wait_ms;
    rukun_limit_result result;
    rukun_status status = rukun_limit_take(command->client, text_of(command, "name"), &opts,
                                           &result, &command->err);
    if (status != RUKUN_OK) return status;
    result_set(command, "allowed", json_boolean(result.allowed));
    result_set(command, "remaining", json_integer(result.remaining));
    result_set(command, "retry_after_ms", json_integer(result.retry_after_ms));
    return RUKUN_OK;
}

static rukun_status limit_take(struct command *command)
{
    return take_tokens(command, 0);
}

static rukun_status limit_wait(struct command *command)
{
    return take_tokens(command, number_of(command, "wait_ms", RUKUN_WAIT_FOREVER));
}

const struct operation schedule_operations[] = {
    {"schedule.set", schedule_set},
    {"schedule.pause", schedule_pause},
    {"schedule.resume", schedule_resume},
    {"schedule.run", schedule_run},
    {"schedule.delete", schedule_delete},
    {"schedule.list", schedule_list},
    {"limit.take", limit_take},
    {"limit.wait", limit_wait},
    {NULL, NULL},
};
