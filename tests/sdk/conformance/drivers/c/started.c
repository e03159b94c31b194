/* started.c - commands with the field `is_started`, which use the _start functions. They
 * are started in the order of their arrival, and their threads only wait for them. */
#include "driver.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

static bool is_op(const struct command *command, const char *op)
{
    return strcmp(text_of(command, "op"), op) == 0;
}

static rukun_status start_publish(struct command *command)
{
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.group = text_of(command, "group");
    opts.publish_id = text_of(command, "publish_id");
    opts.fence = number_of(command, "fence", 0);
    opts.unique = text_of(command, "unique");
    const rukun_message data = message_of(field_of(command, "data"));
    return rukun_queue_publish_detailed_start(&command->pending, command->client,
                                              text_of(command, "topic"), &data, &opts,
                                              command->completions, NULL, &command->err);
}

static rukun_status start_put_many(struct command *command)
{
    const char *keys[LIST_MAX + 1];
    rukun_message values[LIST_MAX];
    const json_t *items = items_of(command, "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        values[i] = message_of(json_array_get(items, i));
    return rukun_cache_put_many_start(
        &command->pending, command->client, text_of(command, "cache"),
        texts_of(keys, command, "keys"), values, json_array_size(items), NULL,
        command->completions, NULL, &command->err);
}

static rukun_status start(struct command *command)
{
    const char *cache = text_of(command, "cache"), *key = text_of(command, "key");
    rukun_pending **out = &command->pending;
    rukun_completions *to = command->completions;
    if (is_op(command, "queue.publish")) return start_publish(command);
    if (is_op(command, "cache.put_many")) return start_put_many(command);
    if (is_op(command, "cache.delete"))
        return rukun_cache_delete_start(out, command->client, cache, key, 0, to, NULL,
                                        &command->err);
    if (is_op(command, "cache.add"))
        return rukun_cache_add_start(
            out, command->client, cache, key,
            strtoll(message_of(field_of(command, "delta")).data, NULL, 10), 0, 0, to, NULL,
            &command->err);
    if (!is_op(command, "cache.put")) die("cannot start", text_of(command, "op"));
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.if_absent = flag_of(command, "if_absent");
    const rukun_message value = message_of(field_of(command, "value"));
    return rukun_cache_put_start(out, command->client, cache, key, &value, &opts, to, NULL,
                                 &command->err);
}

void started_begin(struct command *command)
{
    if (rukun_completions_new(&command->completions, &command->err) != RUKUN_OK ||
        start(command) != RUKUN_OK)
        die("cannot start", command->err.message);
}

/* Sets the fields of every operation. A scenario reads those of its own. */
static void results_set(struct command *command, const rukun_pending *ended)
{
    int64_t number = rukun_pending_number(ended);
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRId64, number);
    result_set(command, "message_id", json_string(rukun_pending_id(ended, 0)));
    result_set(command, "duplicate", json_boolean(number != 0));
    result_set(command, "deleted", json_boolean(number != 0));
    result_set(command, "version", json_integer(number));
    result_set(command, "value", value_new(text, strlen(text), RUKUN_JSON));
    json_t *versions = json_object();
    const json_t *keys = field_of(command, "keys");
    for (size_t i = 0; i < json_array_size(keys); i++)
        json_object_set_new(versions, json_string_value(json_array_get(keys, i)),
                            json_integer((json_int_t)rukun_pending_version(ended, i)));
    result_set(command, "versions", versions);
}

rukun_status started_wait(struct command *command)
{
    struct pollfd fd = {rukun_completions_fd(command->completions), POLLIN, 0};
    rukun_pending *ended;
    while ((ended = rukun_completions_next(command->completions)) == NULL) {
        if (command->is_cancelled) rukun_pending_cancel(command->pending);
        (void)poll(&fd, 1, 100);
    }
    rukun_status status = rukun_pending_result(ended, &command->err);
    results_set(command, ended);
    rukun_pending_free(ended);
    rukun_completions_free(command->completions);
    return status;
}
