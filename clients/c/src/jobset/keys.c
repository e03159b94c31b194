/* keys.c - the keys by which a repeated submit recognizes its jobs. */
#include "jobset/jobset.h"

#include <inttypes.h>
#include <jansson.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/jobset.h"
#include "api/table.h"

enum { HASH_SIZE = 12, DIGEST_SIZE = 6, KEY_SIZE = 2 * HASH_SIZE + 22 };
#define EXACT_MAX 9007199254740992.0 /* 2^53 */

static void write_string(struct rk_buf *out, const char *text, size_t size)
{
    rk_buf_u8(out, '"');
    rk_buf_append_json_escaped(out, rk_slice_of(text, size));
    rk_buf_u8(out, '"');
}

/* Languages print floats differently, and JavaScript does not tell 1.0 from 1. */
static void write_real(struct rk_buf *out, double real)
{
    uint64_t bits;
    memcpy(&bits, &real, sizeof(bits));
    if (real > -EXACT_MAX && real < EXACT_MAX && (double)(int64_t)real == real)
        rk_buf_printf(out, "%" PRId64, (int64_t)real);
    else
        rk_buf_printf(out, "\"\\u0000%016" PRIx64 "\"", bits);
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void write_value(struct rk_buf *out, json_t *value, struct rk_arena *arena);

static void write_object(struct rk_buf *out, json_t *object, struct rk_arena *arena)
{
    size_t count = 0;
    const char **names =
        rk_arena_calloc(arena, json_object_size(object) + 1, sizeof(*names));
    if (names == NULL) {
        out->is_failed = true;
        return;
    }
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at))
        names[count++] = json_object_iter_key(at);
    qsort((void *)names, count, sizeof(*names), name_compare);
    rk_buf_append_string(out, "{");
    for (size_t i = 0; i < count; i++) {
        if (i != 0) rk_buf_append_string(out, ",");
        write_string(out, names[i], strlen(names[i]));
        rk_buf_append_string(out, ":");
        write_value(out, json_object_get(object, names[i]), arena);
    }
    rk_buf_append_string(out, "}");
}

/* The caller has checked the value, which limits the recursion to RK_DEPTH_MAX. */
static void write_value(struct rk_buf *out, json_t *value, struct rk_arena *arena)
{
    switch (json_typeof(value)) {
    case JSON_OBJECT: write_object(out, value, arena); break;
    case JSON_ARRAY:
        rk_buf_append_string(out, "[");
        for (size_t i = 0; i < json_array_size(value); i++) {
            if (i != 0) rk_buf_append_string(out, ",");
            write_value(out, json_array_get(value, i), arena);
        }
        rk_buf_append_string(out, "]");
        break;
    case JSON_STRING:
        write_string(out, json_string_value(value), json_string_length(value));
        break;
    case JSON_INTEGER:
        rk_buf_printf(out, "%" PRId64, (int64_t)json_integer_value(value));
        break;
    case JSON_REAL: write_real(out, json_real_value(value)); break;
    case JSON_TRUE: rk_buf_append_string(out, "true"); break;
    case JSON_FALSE: rk_buf_append_string(out, "false"); break;
    case JSON_NULL: rk_buf_append_string(out, "null"); break;
    }
}

static enum rk_status write_canonical(struct rk_buf *out, const rukun_message *job)
{
    struct rk_value value = {rk_slice_of(job->data, job->size), (uint8_t)job->encoding};
    rk_buf_reset(out);
    rk_buf_append_string(out, job->encoding == RUKUN_RAW ? "b" : "j");
    if (job->encoding == RUKUN_RAW) {
        rk_buf_append_slice(out, value.bytes);
        return rk_buf_check(out);
    }
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_value text = value;
    enum rk_status status = job->encoding == RUKUN_JSON
                                ? RK_OK
                                : rk_value_convert(&text, value, RK_ENCODING_JSON, &arena);
    json_t *parsed = status == RK_OK
                         ? json_loadb((const char *)text.bytes.data, text.bytes.size,
                                      JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL)
                         : NULL;
    if (parsed != NULL) write_value(out, parsed, &arena);
    status = parsed != NULL ? rk_buf_check(out) : RK_ECONVERT;
    json_decref(parsed);
    rk_arena_fini(&arena);
    return status;
}

struct hashed {
    uint8_t hash[HASH_SIZE];
    size_t index;
};

static int hashed_compare(const void *left, const void *right)
{
    const struct hashed *a = left, *b = right;
    int order = memcmp(a->hash, b->hash, HASH_SIZE);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

static enum rk_status hash_all(struct hashed *out, const rukun_message *jobs, size_t count,
                               rukun_error *err)
{
    struct rk_buf text;
    rk_buf_init(&text);
    enum rk_status status = RK_OK;
    for (size_t i = 0; status == RK_OK && i < count; i++) {
        uint8_t hash[SHA256_DIGEST_LENGTH] = {0};
        status = write_canonical(&text, &jobs[i]);
        if (status == RK_ECONVERT)
            (void)rk_error_set(err, status,
                               "jobs[%zu]: key_by_data needs JSON whose integers fit 64 "
                               "signed bits; pass keys instead",
                               i);
        else if (status != RK_OK || SHA256(text.data, text.size, hash) == NULL)
            status = rk_error_set(err, RK_ENOMEM, "out of memory");
        memcpy(out[i].hash, hash, HASH_SIZE);
        out[i].index = i;
    }
    rk_buf_fini(&text);
    return status;
}

enum rk_status rk_keys_by_data(struct rk_slice *out, const rukun_message *jobs,
                               size_t count, struct rk_arena *arena, rukun_error *err)
{
    struct hashed *all = rk_arena_calloc(arena, count + 1, sizeof(*all));
    char *texts = rk_arena_calloc(arena, count + 1, KEY_SIZE);
    if (all == NULL || texts == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    enum rk_status status = hash_all(all, jobs, count, err);
    if (status != RK_OK) return status;
    qsort(all, count, sizeof(*all), hashed_compare);
    for (size_t i = 0, occurrence = 0; i < count; i++) {
        bool is_repeat = i != 0 && memcmp(all[i - 1].hash, all[i].hash, HASH_SIZE) == 0;
        occurrence = is_repeat ? occurrence + 1 : 1;
        char *text = texts + i * KEY_SIZE, *end = text;
        for (size_t at = 0; at < HASH_SIZE; at++)
            end += snprintf(end, 3, "%02x", all[i].hash[at]);
        (void)snprintf(end, KEY_SIZE - (size_t)(end - text), "-%zu", occurrence);
        out[all[i].index] = rk_slice_of_string(text);
    }
    return RK_OK;
}

enum rk_status rk_keys_hash(struct rk_slice *out, const struct rk_slice *keys, size_t count,
                            struct rk_arena *arena, rukun_error *err)
{
    char *text = rk_arena_calloc(arena, count + 1, RK_JOBSET_HASH_DIGITS);
    for (size_t i = 0; i < count; i++) {
        uint8_t hash[SHA256_DIGEST_LENGTH];
        if (text == NULL || SHA256(keys[i].data, keys[i].size, hash) == NULL)
            return rk_error_set(err, RK_ENOMEM, "out of memory");
        out[i] = rk_slice_of(text, RK_JOBSET_HASH_DIGITS);
        for (size_t at = 0; at < RK_JOBSET_HASH_DIGITS / 2; at++)
            text += snprintf(text, 3, "%02x", hash[at]);
    }
    return RK_OK;
}

enum rk_status rk_keys_digest(uint64_t *out, const struct rk_slice *keys, size_t count,
                              rukun_error *err)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t hash[SHA256_DIGEST_LENGTH];
        if (SHA256(keys[i].data, keys[i].size, hash) == NULL)
            return rk_error_set(err, RK_ENOMEM, "out of memory");
        uint64_t part = 0;
        for (size_t at = 0; at < DIGEST_SIZE; at++)
            part = part << 8 | hash[at];
        sum += part;
    }
    *out = sum % (UINT64_C(1) << 8 * DIGEST_SIZE) + 1;
    return RK_OK;
}
