/* jobsets.c - job sets. */
#include "driver.h"

#include <stdlib.h>

static rukun_status info_describe(struct command *command, rukun_status status,
                                  const rukun_jobset_info *info)
{
    if (status == RUKUN_OK) result_set(command, "state", json_string(info->state));
    return status;
}

static rukun_status jobset_submit(struct command *command)
{
    const json_t *items = field_of(command, "items");
    const char *key_field = text_of(command, "key_field");
    size_t count = json_array_size(items);
    rukun_message *jobs = calloc(count + 1, sizeof(*jobs));
    const char **keys = calloc(count + 1, sizeof(*keys));
    if (jobs == NULL || keys == NULL) die("out of memory", "items");
    for (size_t i = 0; i < count; i++) {
        jobs[i] = message_of(json_array_get(items, i));
        if (key_field == NULL) continue;
        json_t *item = json_loads(jobs[i].data, 0, NULL);
        json_t *key = json_object_get(item, key_field);
        keys[i] = json_is_string(key) ? strdup(json_string_value(key))
                                      : json_dumps(key, JSON_ENCODE_ANY);
        json_decref(item);
    }
    const rukun_follow_up next = {text_of(command, "to"),
                                  message_of(field_of(command, "data")), NULL};
    const rukun_follow_up aborted = {
        text_of(command, "abort_to"), {"null", 4, RUKUN_JSON}, NULL};
    rukun_submit_opts opts;
    rukun_submit_opts_init(&opts);
    opts.on_complete = &next;
    opts.on_abort = aborted.topic != NULL ? &aborted : NULL;
    opts.keys = key_field != NULL ? keys : NULL;
    opts.key_by_data = flag_of(command, "key_by_data");
    opts.verify = !json_is_false(field_of(command, "verify"));
    rukun_publish_opts each;
    rukun_publish_opts_init(&each);
    each.unique = text_of(command, "unique");
    each.tenant = tenant_of(command);
    opts.jobs = each.unique != NULL || each.tenant != NULL ? &each : NULL;
    if (flag_of(command, "bad_options")) opts.struct_size = 0;
    rukun_jobset_info info = {0};
    rukun_status status = rukun_jobset_submit(command->client, text_of(command, "topic"),
                                              text_of(command, "name"), jobs, count, &opts,
                                              &info, &command->err);
    for (size_t i = 0; i < count; i++)
        free((void *)keys[i]);
    free((void *)keys);
    free(jobs);
    result_set(command, "total", json_integer((json_int_t)info.total));
    result_set(command, "created", json_boolean(info.created));
    return info_describe(command, status, &info);
}

static rukun_status jobset_wait(struct command *command)
{
    rukun_jobset_info info;
    rukun_status status = rukun_jobset_wait(
        command->client, text_of(command, "topic"), text_of(command, "name"),
        number_of(command, "wait_ms", RUKUN_WAIT_FOREVER), &info, &command->err);
    return info_describe(command, status, &info);
}

static rukun_status jobset_cancel(struct command *command)
{
    rukun_jobset_info info;
    rukun_status status = rukun_jobset_cancel(
        command->client, text_of(command, "topic"), text_of(command, "name"),
        number_of(command, "ttl_ms", 0), &info, &command->err);
    return info_describe(command, status, &info);
}

static json_t *row_describe(const rukun_jobset_result *row)
{
    const rukun_message result =
        row->result.data != NULL ? row->result : (rukun_message){"null", 4, RUKUN_JSON};
    return json_pack("{s:I,s:s,s:s,s:o}", "index", (json_int_t)row->index, "state",
                     row->state, "reason", row->reason != NULL ? row->reason : "", "result",
                     value_new(result.data, result.size, result.encoding));
}

static rukun_status jobset_results(struct command *command)
{
    bool is_pending = strcmp(text_of(command, "op"), "jobset.pending") == 0;
    json_t *rows = json_array();
    result_set(command, is_pending ? "indexes" : "rows", rows);
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    rukun_list *page = NULL;
    do {
        rukun_list *previous = page; /* it owns opts.after */
        rukun_status status = rukun_jobset_results(
            &page, command->client, text_of(command, "topic"), text_of(command, "name"),
            is_pending ? "pending" : NULL, &opts, &command->err);
        rukun_list_free(previous);
        if (status != RUKUN_OK) return status;
        for (size_t i = 0; i < rukun_list_count(page); i++) {
            const rukun_jobset_result *row = rukun_list_jobset_result(page, i);
            (void)json_array_append_new(rows, is_pending ? json_integer(row->index)
                                                         : row_describe(row));
        }
        opts.after = rukun_list_after(page);
    } while (opts.after != NULL);
    rukun_list_free(page);
    return RUKUN_OK;
}

static rukun_status jobset_redrive(struct command *command)
{
    uint64_t moved = 0;
    rukun_status status =
        rukun_jobset_redrive(command->client, text_of(command, "topic"),
                             text_of(command, "name"), &moved, &command->err);
    result_set(command, "moved", json_integer((json_int_t)moved));
    return status;
}

/* A C program repairs a job and lists sets with rukun_call. NULL: the call has failed. */
static json_t *call(struct command *command, const char *operation, json_t *fields)
{
    char *request = json_dumps(fields, 0);
    rukun_text *text = NULL;
    rukun_status status =
        rukun_call(&text, command->client, operation, request, &command->err);
    json_t *response =
        status == RUKUN_OK ? json_loads(rukun_text_data(text), 0, NULL) : NULL;
    rukun_text_free(text);
    free(request);
    return response;
}

static json_t *base64_of(rukun_message bytes)
{
    static const char digits[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const unsigned char *data = bytes.data;
    char text[LIST_MAX];
    size_t size = 0;
    if (bytes.size > LIST_MAX / 2) die("too many bytes", "data");
    for (size_t bit = 0; bit < 8 * bytes.size; bit += 6) {
        unsigned pair =
            data[bit / 8] << 8 | (bit / 8 + 1 < bytes.size ? data[bit / 8 + 1] : 0);
        text[size++] = digits[pair >> (10 - bit % 8) & 63];
    }
    while (size % 4 != 0)
        text[size++] = '=';
    return json_stringn(text, size);
}

static rukun_status jobset_repair(struct command *command)
{
    rukun_message data = message_of(field_of(command, "data"));
    bool is_raw = data.encoding == RUKUN_RAW;
    json_t *response = call(
        command, "queue.redrive",
        json_pack("{s:s,s:[s],s:o}", "topic", text_of(command, "topic"), "ids",
                  text_of(command, "message_id"), is_raw ? "data_base64" : "data",
                  is_raw ? base64_of(data) : json_loads(data.data, JSON_DECODE_ANY, NULL)));
    if (response != NULL) result_set(command, "moved", json_object_get(response, "count"));
    return command->err.code;
}

static rukun_status jobset_list(struct command *command)
{
    json_t *response = call(command, "jobset.list",
                            json_pack("{s:s,s:s*}", "prefix", text_of(command, "topic"),
                                      "state", text_of(command, "state")));
    json_t *names = json_array(), *sets = json_object_get(response, "jobsets");
    for (size_t i = 0; i < json_array_size(sets); i++)
        (void)json_array_append(names, json_object_get(json_array_get(sets, i), "name"));
    result_set(command, "names", names);
    return command->err.code;
}

const struct operation jobset_operations[] = {
    {"jobset.submit", jobset_submit},
    {"jobset.wait", jobset_wait},
    {"jobset.cancel", jobset_cancel},
    {"jobset.results", jobset_results},
    {"jobset.pending", jobset_results},
    {"jobset.redrive", jobset_redrive},
    {"jobset.repair", jobset_repair},
    {"jobset.list", jobset_list},
    {NULL, NULL},
};
