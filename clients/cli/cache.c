/* cache.c - rukun cache ... */
#include "cli.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/terminal/screen.h"

static int cache_get(struct cli *cli)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_value *value = NULL;
    if (rukun_cache_get(&value, client, cli->cache, cli->arguments[0], &err) != RUKUN_OK)
        return cli_fail(&err);
    if (value == NULL) {
        fprintf(rk_stderr(), "rukun: cache key \"%s\" not found\n", cli->arguments[0]);
        return EXIT_ERROR;
    }
    size_t size = 0;
    const void *data = rukun_value_data(value, &size);
    if (cli->is_json && !cli->is_raw && rukun_value_encoding(value) != RUKUN_JSON) {
        printf("{\"value_base64\":\"");
        cli_print_base64(data, size);
        printf("\"}\n");
        rukun_value_free(value);
        return EXIT_DONE;
    }
    json_t *text = NULL;
    if (cli->is_text && rukun_value_encoding(value) == RUKUN_JSON)
        text = cli_unquote(&data, &size);
    screen_write(data, size);
    if (!cli->is_raw) printf("\n");
    json_decref(text);
    rukun_value_free(value);
    return EXIT_DONE;
}

static int cache_put(struct cli *cli)
{
    struct rk_buf data;
    rukun_encoding encoding = RUKUN_JSON;
    rk_buf_init(&data);
    int code = cli_value(&data, &encoding, cli, 1);
    rukun_client *client = code == EXIT_DONE ? cli_client(cli, &code) : NULL;
    if (client == NULL) {
        rk_buf_fini(&data);
        return code;
    }
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.ttl_ms = cli->ttl_ms;
    opts.tags = cli->tags.items;
    rukun_message message = {data.data, data.size, encoding};
    uint64_t version = 0;
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_cache_put(client, cli->cache, cli->arguments[0], &message, &opts, &version,
                        &err) != RUKUN_OK)
        code = cli_fail(&err);
    else
        printf(cli->is_json ? "{\"version\":%llu}\n" : "version %llu\n",
               (unsigned long long)version);
    rk_buf_fini(&data);
    return code;
}

/* The arguments of rukun_cache_put_many. */
struct entries {
    const char **keys;
    rukun_message *values;
    size_t count;
};

/* Uses 15 digits where they suffice, so that 0.1 does not become 0.10000000000000001. */
static char *text_of(const json_t *value)
{
    const size_t flags = JSON_ENCODE_ANY | JSON_COMPACT;
    char *text = json_dumps(value, flags | JSON_REAL_PRECISION(15));
    json_t *parsed = json_loads(text, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool is_exact = json_equal(parsed, value);
    json_decref(parsed);
    if (is_exact) return text;
    free(text);
    return json_dumps(value, flags);
}

static bool entries_take(struct entries *out, json_t *object)
{
    const char *key;
    json_t *value;
    out->keys = calloc(json_object_size(object) + 1, sizeof(*out->keys));
    out->values = calloc(json_object_size(object) + 1, sizeof(*out->values));
    if (out->keys == NULL || out->values == NULL) return false;
    json_object_foreach(object, key, value)
    {
        char *text = text_of(value);
        if (text == NULL) return false;
        out->keys[out->count] = key;
        out->values[out->count++] = rukun_message_json(text);
    }
    return true;
}

static int put_object(struct cli *cli, json_t *object)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    struct entries entries = {0};
    rukun_put_opts opts;
    rukun_put_opts_init(&opts);
    opts.ttl_ms = cli->ttl_ms;
    opts.tags = cli->tags.items;
    rukun_error err;
    rukun_error_init(&err);
    if (!entries_take(&entries, object)) {
        fprintf(rk_stderr(), "rukun: out of memory\n");
        code = EXIT_ERROR;
    } else if (rukun_cache_put_many(client, cli->cache, entries.keys, entries.values,
                                    entries.count, &opts, NULL, &err) != RUKUN_OK) {
        code = cli_fail(&err);
    } else if (cli->is_json) {
        printf("{\"count\":%zu}\n", entries.count);
    } else {
        printf("Stored %zu %s.\n", entries.count, entries.count == 1 ? "entry" : "entries");
    }
    for (size_t i = 0; i < entries.count; i++)
        free((void *)(uintptr_t)entries.values[i].data);
    free(entries.values);
    free(entries.keys);
    return code;
}

static int cache_put_many(struct cli *cli)
{
    struct rk_buf data;
    rukun_encoding encoding = RUKUN_JSON;
    json_error_t error;
    rk_buf_init(&data);
    int code = cli_value(&data, &encoding, cli, 0);
    json_t *object = code != EXIT_DONE
                         ? NULL
                         : json_loadb((const char *)data.data, data.size,
                                      JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (json_is_object(object)) {
        code = put_object(cli, object);
    } else if (code == EXIT_DONE) {
        fprintf(rk_stderr(), "rukun: invalid entries: %s\n",
                object == NULL ? error.text : "expected a JSON object of keys and values");
        code = EXIT_USAGE;
    }
    json_decref(object);
    rk_buf_fini(&data);
    return code;
}

static int cache_invalidate(struct cli *cli)
{
    bool has_prefix = cli->prefix != NULL && cli->prefix[0] != '\0';
    if ((cli->tags.count != 0) == cli_has_option(cli->given, CLI_PREFIX) ||
        (cli->tags.count == 0 && !has_prefix)) {
        fprintf(rk_stderr(), "rukun: give either --tag or a --prefix that is not empty\n");
        return EXIT_USAGE;
    }
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    uint64_t count = 0;
    if ((has_prefix ? rukun_cache_invalidate(client, cli->cache, cli->prefix, &count, &err)
                    : rukun_cache_invalidate_tags(client, cli->cache, cli->tags.items,
                                                  &err)) != RUKUN_OK)
        return cli_fail(&err);
    if (!has_prefix)
        printf("%s\n", cli->is_json ? "{\"ok\":true}" : "Deleted the tagged entries.");
    else if (cli->is_json)
        printf("{\"ok\":true,\"count\":%llu}\n", (unsigned long long)count);
    else
        printf("Deleted %llu %s.\n", (unsigned long long)count,
               count == 1 ? "entry" : "entries");
    return EXIT_DONE;
}

static int cache_delete(struct cli *cli)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    int deleted = 0;
    if (rukun_cache_delete(client, cli->cache, cli->arguments[0], 0, &deleted, &err) !=
        RUKUN_OK)
        return cli_fail(&err);
    printf(cli->is_json ? "{\"deleted\":%s}\n" : "%s\n",
           deleted ? (cli->is_json ? "true" : "deleted")
                   : (cli->is_json ? "false" : "absent"));
    return EXIT_DONE;
}

static int cache_add(struct cli *cli)
{
    char *end = NULL;
    errno = 0;
    long long delta = strtoll(cli->arguments[1], &end, 10);
    if (end == cli->arguments[1] || *end != '\0' || errno != 0) {
        fprintf(rk_stderr(), "rukun: invalid number: expected a 64-bit integer\n");
        return EXIT_USAGE;
    }
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    int64_t value = 0;
    if (rukun_cache_add(client, cli->cache, cli->arguments[0], delta, 0, cli->ttl_ms,
                        &value, &err) != RUKUN_OK)
        return cli_fail(&err);
    printf("%lld\n", (long long)value);
    return EXIT_DONE;
}

static int cache_drop(struct cli *cli)
{
    struct cli_field fields[] = {{"cache", cli->arguments[0], 0, false}};
    char *request = cli_object(fields, 1);
    int code = request != NULL ? cli_call(cli, "cache.drop", request) : EXIT_ERROR;
    free(request);
    return code;
}

static int cache_stats(struct cli *cli)
{
    struct cli_field fields[] = {{"cache", cli->cache, 0, false}};
    char *request = cli_object(fields, 1);
    int code = request != NULL ? cli_call(cli, "cache.stats", request) : EXIT_ERROR;
    free(request);
    return code;
}

const struct cli_command cli_cache_commands[] = {
    {"cache", "get", "KEY", "print the value of a key",
     CLI_BIT(CACHE) | CLI_BIT(TEXT) | CLI_BIT(RAW), 1, 1, false, cache_get},
    {"cache", "put", "KEY [VALUE]", "store a value",
     CLI_BIT(CACHE) | CLI_BIT(FILE) | CLI_BIT(TEXT) | CLI_BIT(RAW) | CLI_BIT(TTL_MS) |
         CLI_BIT(TAG),
     1, 2, false, cache_put},
    {"cache", "put-many", "[ENTRIES]", "store the keys and values of a JSON object",
     CLI_BIT(CACHE) | CLI_BIT(FILE) | CLI_BIT(TTL_MS) | CLI_BIT(TAG), 0, 1, false,
     cache_put_many},
    {"cache", "delete", "KEY", "delete a key", CLI_BIT(CACHE), 1, 1, false, cache_delete},
    {"cache", "invalidate", "", "delete the entries with a tag or a key prefix",
     CLI_BIT(CACHE) | CLI_BIT(TAG) | CLI_BIT(PREFIX), 0, 0, false, cache_invalidate},
    {"cache", "add", "KEY NUMBER", "increment or decrement a counter",
     CLI_BIT(CACHE) | CLI_BIT(TTL_MS), 2, 2, false, cache_add},
    {"cache", "drop", "CACHE", "delete a cache with its entries and settings", 0, 1, 1,
     false, cache_drop},
    {"cache", "stats", "", "show cache statistics", CLI_BIT(CACHE), 0, 0, false,
     cache_stats},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
