/* caches.c - caches and counters. */
#include "driver.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static rukun_status cache_put(struct command *command)
{
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.ttl_ms = number_of(command, "ttl_ms", 0);
    opts.if_version = number_of(command, "if_version", 0);
    if (number_of(command, "if_version", 1) == 0)
        opts.if_version = rukun_value_version(NULL);
    opts.if_absent = flag_of(command, "if_absent");
    opts.fence = number_of(command, "fence", 0);
    const char *tags[LIST_MAX + 1];
    opts.tags = texts_of(tags, command, "tags");
    rukun_message value = message_of(field_of(command, "value"));
    uint64_t version = 0;
    rukun_status status =
        rukun_cache_put(command->client, text_of(command, "cache"), text_of(command, "key"),
                        &value, &opts, &version, &command->err);
    result_set(command, "version", json_integer(version));
    return status;
}

static rukun_status cache_put_many(struct command *command)
{
    const char *keys[LIST_MAX + 1], *tags[LIST_MAX + 1];
    rukun_message values[LIST_MAX];
    uint64_t versions[LIST_MAX];
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.ttl_ms = number_of(command, "ttl_ms", 0);
    opts.tags = texts_of(tags, command, "tags");
    json_t *items = items_of(command, "items"), *result = json_object();
    size_t count = json_array_size(items);
    for (size_t i = 0; i < count; i++)
        values[i] = message_of(json_array_get(items, i));
    rukun_status status = rukun_cache_put_many(command->client, text_of(command, "cache"),
                                               texts_of(keys, command, "keys"), values,
                                               count, &opts, versions, &command->err);
    for (size_t i = 0; i < count; i++)
        json_object_set_new(result, keys[i], json_integer(versions[i]));
    result_set(command, "versions", result);
    return status;
}

static rukun_status cache_invalidate_tags(struct command *command)
{
    const char *tags[LIST_MAX + 1];
    return rukun_cache_invalidate_tags(command->client, text_of(command, "cache"),
                                       texts_of(tags, command, "tags"), &command->err);
}

/* The near cache of the command's client and cache. It stays open until the driver exits.
 */
static rukun_near *near_of(struct command *command)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static json_t *opened;
    char key[600];
    const char *cache = text_of(command, "cache");
    (void)snprintf(key, sizeof(key), "%p/%s", (void *)command->client, cache);
    pthread_mutex_lock(&mutex);
    if (opened == NULL) opened = json_object();
    rukun_near *near = NULL;
    const char *known = json_string_value(json_object_get(opened, key));
    if (known != NULL)
        memcpy(&near, known, sizeof(void *));
    else if (rukun_near_open(&near, command->client, cache, NULL, &command->err) ==
             RUKUN_OK)
        json_object_set_new(opened, key,
                            json_stringn_nocheck((char *)&near, sizeof(void *)));
    else
        die("cannot open a near cache", command->err.message);
    pthread_mutex_unlock(&mutex);
    return near;
}

static rukun_status cache_get(struct command *command)
{
    rukun_value *value = NULL;
    rukun_status status =
        flag_of(command, "near")
            ? rukun_near_get(&value, near_of(command), text_of(command, "key"),
                             &command->err)
            : rukun_cache_get(&value, command->client, text_of(command, "cache"),
                              text_of(command, "key"), &command->err);
    result_set(command, "found", json_boolean(value != NULL));
    if (value == NULL) return status;
    size_t size = 0;
    const void *data = rukun_value_data(value, &size);
    result_set(command, "value", value_new(data, size, rukun_value_encoding(value)));
    result_set(command, "version", json_integer(rukun_value_version(value)));
    json_t *tags = json_array();
    for (size_t i = 0; rukun_value_tag(value, i) != NULL; i++)
        json_array_append_new(tags, json_string(rukun_value_tag(value, i)));
    result_set(command, "tags", tags);
    rukun_value_free(value);
    return status;
}

static rukun_status cache_delete(struct command *command)
{
    int deleted = 0;
    rukun_status status =
        rukun_cache_delete(command->client, text_of(command, "cache"),
                           text_of(command, "key"), 0, &deleted, &command->err);
    result_set(command, "deleted", json_boolean(deleted));
    return status;
}

static rukun_status cache_add(struct command *command)
{
    int64_t delta = strtoll(message_of(field_of(command, "delta")).data, NULL, 10), sum = 0;
    rukun_status status =
        rukun_cache_add(command->client, text_of(command, "cache"), text_of(command, "key"),
                        delta, 0, 0, &sum, &command->err);
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRId64, sum);
    result_set(command, "value", value_new(text, strlen(text), RUKUN_JSON));
    return status;
}

const struct operation cache_operations[] = {
    {"cache.put", cache_put},
    {"cache.put_many", cache_put_many},
    {"cache.invalidate_tags", cache_invalidate_tags},
    {"cache.get", cache_get},
    {"cache.delete", cache_delete},
    {"cache.add", cache_add},
    {NULL, NULL},
};
