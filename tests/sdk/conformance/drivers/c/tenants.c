/* tenants.c - plans, pauses, selections, and jobs by their unique key. */
#include "driver.h"

#include <string.h>

const char *tenant_of(const struct command *command)
{
    const char *tenant = text_of(command, "tenant");
    return tenant != NULL && strcmp(tenant, "-") == 0 ? RUKUN_NO_TENANT : tenant;
}

static rukun_selection selection_of(const struct command *command)
{
    bool is_tenant = strcmp(text_of(command, "by"), "tenant") == 0;
    return (rukun_selection){text_of(command, "topic"),
                             is_tenant ? RUKUN_BY_TENANT : RUKUN_BY_GROUP,
                             text_of(command, "name")};
}

static rukun_status queue_set_rates(struct command *command)
{
    rukun_topic_opts opts;
    rukun_topic_opts_init(&opts);
    opts.rate_max = opts.tenant_rate_max = number_of(command, "rate_max", 0);
    opts.rate_period_ms = opts.tenant_rate_period_ms =
        number_of(command, "rate_period_ms", 0);
    return rukun_queue_configure(command->client, text_of(command, "topic"), &opts,
                                 &command->err);
}

static rukun_status queue_pause(struct command *command)
{
    uint64_t for_ms = number_of(command, "for_ms", RUKUN_WAIT_FOREVER);
    if (field_of(command, "by") == NULL)
        return rukun_queue_pause(command->client, text_of(command, "topic"), for_ms,
                                 &command->err);
    rukun_selection selection = selection_of(command);
    return rukun_selection_pause(command->client, &selection, for_ms, &command->err);
}

static rukun_status queue_resume(struct command *command)
{
    if (field_of(command, "by") == NULL)
        return rukun_queue_resume(command->client, text_of(command, "topic"),
                                  &command->err);
    rukun_selection selection = selection_of(command);
    return rukun_selection_resume(command->client, &selection, &command->err);
}

static rukun_status selection_peek(struct command *command)
{
    rukun_selection selection = selection_of(command);
    rukun_peek_opts opts;
    rukun_peek_opts_init(&opts);
    opts.limit = (uint32_t)number_of(command, "count", 0);
    opts.dead = flag_of(command, "dead");
    rukun_list *page = NULL;
    rukun_status status =
        rukun_selection_peek(&page, command->client, &selection, &opts, &command->err);
    json_t *ids = json_array();
    for (size_t i = 0; i < rukun_list_count(page); i++)
        (void)json_array_append_new(ids,
                                    json_string(rukun_list_peeked(page, i)->message_id));
    result_set(command, "message_ids", ids);
    rukun_list_free(page);
    return status;
}

static rukun_status selection_redrive(struct command *command)
{
    rukun_selection selection = selection_of(command);
    uint64_t count = 0;
    rukun_status status = rukun_selection_redrive(
        command->client, &selection, text_of(command, "to"), &count, &command->err);
    result_set(command, "count", json_integer(count));
    return status;
}

static rukun_status selection_remove(struct command *command)
{
    rukun_selection selection = selection_of(command);
    rukun_remove_opts opts;
    rukun_remove_opts_init(&opts);
    if (field_of(command, "state") != NULL) opts.state = RUKUN_STATE_DELAYED;
    opts.finished = flag_of(command, "finished");
    opts.dead = flag_of(command, "dead");
    uint64_t count = 0;
    rukun_status status =
        rukun_selection_remove(command->client, &selection, &opts, &count, &command->err);
    result_set(command, "count", json_integer(count));
    return status;
}

static rukun_status tenant_set_plan(struct command *command)
{
    rukun_plan_opts opts;
    rukun_plan_opts_init(&opts);
    opts.in_flight_max = number_of(command, "in_flight_max", 0);
    opts.rate_max = number_of(command, "rate_max", 0);
    opts.rate_period_ms = number_of(command, "rate_period_ms", 0);
    return rukun_tenant_set_plan(command->client, text_of(command, "topic"),
                                 text_of(command, "name"), &opts, &command->err);
}

static rukun_status tenant_remove_plan(struct command *command)
{
    return rukun_tenant_remove_plan(command->client, text_of(command, "topic"),
                                    text_of(command, "name"), &command->err);
}

static rukun_status tenant_counts(struct command *command)
{
    rukun_list *list = NULL;
    rukun_status status =
        rukun_tenant_counts(&list, command->client, text_of(command, "topic"),
                            text_of(command, "name"), &command->err);
    const rukun_tenant *tenant = rukun_list_tenant(list, 0);
    result_set(command, "ready", json_integer(tenant != NULL ? tenant->ready : 0));
    result_set(command, "in_flight", json_integer(tenant != NULL ? tenant->in_flight : 0));
    rukun_list_free(list);
    return status;
}

static rukun_status queue_controls(struct command *command)
{
    rukun_list *page = NULL;
    rukun_status status = rukun_queue_controls(
        &page, command->client, text_of(command, "topic"), NULL, &command->err);
    json_t *items = json_array();
    for (size_t i = 0; i < rukun_list_count(page); i++) {
        const rukun_control *at = rukun_list_control(page, i);
        (void)json_array_append_new(
            items,
            json_pack("{s:s*,s:s*,s:I,s:I,s:I,s:b,s:I}", "tenant", at->tenant, "group",
                      at->group, "in_flight_max", (json_int_t)at->in_flight_max, "rate_max",
                      (json_int_t)at->rate_max, "rate_period_ms",
                      (json_int_t)at->rate_period_ms, "paused", at->paused, "resume_at",
                      (json_int_t)at->resume_at_ms));
    }
    result_set(command, "items", items);
    rukun_list_free(page);
    return status;
}

static rukun_status queue_blocked_groups(struct command *command)
{
    rukun_list *page = NULL;
    rukun_status status = rukun_queue_blocked_groups(
        &page, command->client, text_of(command, "topic"), NULL, &command->err);
    json_t *items = json_array();
    for (size_t i = 0; i < rukun_list_count(page); i++) {
        const rukun_blocked_group *at = rukun_list_blocked_group(page, i);
        (void)json_array_append_new(
            items, json_pack("{s:s,s:s,s:s,s:s*,s:s*,s:I}", "group", at->group, "id",
                             at->message_id, "state", at->state, "reason", at->reason,
                             "tenant", at->tenant, "messages", (json_int_t)at->messages));
    }
    result_set(command, "items", items);
    rukun_list_free(page);
    return status;
}

static rukun_status queue_status_by_key(struct command *command)
{
    rukun_list *list = NULL;
    const char *topic = text_of(command, "topic"), *key = text_of(command, "unique");
    const char *tenant = tenant_of(command);
    rukun_status status =
        tenant != NULL
            ? rukun_tenant_status_by_key(&list, command->client, topic, tenant, key,
                                         &command->err)
            : rukun_queue_status_by_key(&list, command->client, topic, key, &command->err);
    if (status != RUKUN_OK) return status;
    result_set(command, "message_id", json_string(rukun_list_job(list)->message_id));
    result_set(command, "state", json_string(rukun_list_job(list)->state));
    rukun_list_free(list);
    return status;
}

static rukun_status queue_cancel_by_key(struct command *command)
{
    int deleted = 0;
    const char *topic = text_of(command, "topic"), *key = text_of(command, "unique");
    const char *tenant = tenant_of(command);
    rukun_status status = tenant != NULL
                              ? rukun_tenant_cancel_by_key(command->client, topic, tenant,
                                                           key, &deleted, &command->err)
                              : rukun_queue_cancel_by_key(command->client, topic, key,
                                                          &deleted, &command->err);
    result_set(command, "existed", json_boolean(deleted));
    return status;
}

const struct operation tenant_operations[] = {
    {"queue.set_rates", queue_set_rates},
    {"queue.pause", queue_pause},
    {"queue.resume", queue_resume},
    {"selection.peek", selection_peek},
    {"selection.redrive", selection_redrive},
    {"selection.remove", selection_remove},
    {"tenant.set_plan", tenant_set_plan},
    {"tenant.remove_plan", tenant_remove_plan},
    {"tenant.counts", tenant_counts},
    {"queue.controls", queue_controls},
    {"queue.blocked_groups", queue_blocked_groups},
    {"queue.status_by_key", queue_status_by_key},
    {"queue.cancel_by_key", queue_cancel_by_key},
    {NULL, NULL},
};
