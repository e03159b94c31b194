#include "state/error_texts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "state/queues/queues.h"

enum { CAPTURES_MAX = 3 };

struct row {
    enum rk_status status;
    const char *field, *stored, *shown;
};

static const struct row rows[] = {
#define RK_ERROR_ROW(name, status, field, stored, shown)                                   \
    {RK_##status, field, stored, shown},
#include "state/error_texts.def"
#undef RK_ERROR_ROW
};

/* --- values of the request ----------------------------------------------------------- */

static void keep_value(struct rk_error_value *out, struct rk_slice value)
{
    out->size = value.size <= sizeof(out->bytes) ? (uint8_t)value.size : 0;
    if (out->size > 0) memcpy(out->bytes, value.data, out->size);
}

/* A follow-up that names the only job set of an ack, or NULL. */
static const struct rk_message_in *joining_follow_up(const struct rk_request *request)
{
    const struct rk_message_in *found = NULL;
    for (uint32_t i = 0; request->op == RK_OP_QUEUE_ACK && i < request->message_count;
         i++) {
        const struct rk_message_in *in = &request->messages[i];
        if (in->jobset.size == 0) continue;
        if (found != NULL && !rk_slice_is_equal(found->jobset, in->jobset)) return NULL;
        found = in;
    }
    return found;
}

static uint32_t largest_cost(const struct rk_request *request)
{
    uint32_t largest = 0;
    for (uint32_t i = 0; request->op == RK_OP_QUEUE_PUBLISH && i < request->message_count;
         i++) {
        uint32_t cost = rk_publish_cost(&request->messages[i]);
        if (cost > largest) largest = cost;
    }
    return largest;
}

void rk_error_context_init(struct rk_error_context *context,
                           const struct rk_request *request)
{
    const struct rk_message_in *follow_up = joining_follow_up(request);
    context->message_cost = largest_cost(request);
    keep_value(&context->name, request->resource.size > 0 ? request->resource
                               : request->topic.size > 0  ? request->topic
                               : request->key.size > 0    ? request->key
                                                          : request->name);
    if (request->role.size > 0) {
        context->field = "role";
        keep_value(&context->value, request->role);
    } else if (request->to.size > 0) {
        context->field = "to";
        keep_value(&context->value, request->to);
    } else if (request->jobset.size > 0) {
        context->field = "jobset";
        keep_value(&context->value, request->jobset);
    } else if (follow_up != NULL) {
        context->field = "jobset";
        keep_value(&context->name, follow_up->topic);
        keep_value(&context->value, follow_up->jobset);
    } else if (request->name.size > 0 && request->topic.size > 0) {
        context->field = "name";
        keep_value(&context->value, request->name);
    } else if (request->policy.size > 0) {
        context->field = "policy";
        keep_value(&context->value, request->policy);
    } else if (request->op == RK_OP_CACHE_PUT || request->op == RK_OP_CACHE_ADD) {
        context->field = "cache";
        keep_value(&context->value,
                   request->cache.size > 0 ? request->cache : RK_SLICE_LITERAL("default"));
    } else {
        context->field = "id";
        keep_value(&context->value, request->id);
    }
}

/* --- matching ------------------------------------------------------------------------ */

/* Whether the whole text was printed with the format. A string conversion takes the longest
 * match, so a name that imitates the rest of the format stays a name. */
static bool matches(const char *format, const char *text, bool allows_string,
                    struct rk_slice *captures)
{
    for (; *format != '%'; format++, text++) {
        if (*format != *text) return false;
        if (*format == '\0') return true;
    }
    const char *conversion = format + strcspn(format, "dus");
    bool is_string = *conversion == 's';
    if (is_string && !allows_string) return false;
    size_t size = is_string ? strlen(text) : strspn(text, "0123456789");
    for (; size > 0; size--) {
        *captures = rk_slice_of(text, size);
        if (matches(conversion + 1, text + size, allows_string, captures + 1)) return true;
        if (!is_string) break;
    }
    return false;
}

static bool has_field(const struct rk_reply *reply, const char *field)
{
    return rk_slice_is_equal(reply->field, rk_slice_of_string(field != NULL ? field : ""));
}

static const struct row *find_row(const struct rk_reply *reply, struct rk_slice *captures)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct row *row = &rows[i];
        bool allows_string = row->status == reply->status && has_field(reply, row->field);
        if (matches(row->stored, reply->text, allows_string, captures)) return row;
    }
    return NULL;
}

/* --- output -------------------------------------------------------------------------- */

struct output {
    char text[sizeof(((struct rk_reply *)NULL)->text)];
    size_t size;
};

static void append(struct output *out, struct rk_slice part)
{
    size_t space = sizeof(out->text) - 1 - out->size;
    size_t size = part.size < space ? part.size : space;
    if (size > 0) memcpy(out->text + out->size, part.data, size);
    out->size += size;
}

/* Omits a value with control characters: the text must stay one printable line. */
static void append_quoted(struct output *out, const struct rk_error_value *value)
{
    if (value->size == 0) return;
    for (size_t i = 0; i < value->size; i++)
        if (value->bytes[i] < 0x20 || value->bytes[i] == 0x7f) return;
    append(out, RK_SLICE_LITERAL(" \""));
    append(out, rk_slice_of(value->bytes, value->size));
    append(out, RK_SLICE_LITERAL("\""));
}

/* `limit` is the topic's bytes_max within the stored text. Otherwise clients would retry.
 */
static bool reject_oversized(struct rk_reply *reply, const struct rk_error_context *context,
                             struct rk_slice limit)
{
    unsigned long long bytes_max = strtoull((const char *)limit.data, NULL, 10);
    if (context->message_cost <= bytes_max) return false;
    reply->status = RK_ESIZE;
    reply->field = RK_SLICE_LITERAL("data");
    reply->retry_after_ms = 0;
    (void)snprintf(reply->text, sizeof(reply->text),
                   "a message takes %lu bytes, and can never fit its topic (bytes_max is "
                   "%llu); send less, or raise bytes_max",
                   (unsigned long)context->message_cost, bytes_max);
    return true;
}

void rk_error_reword(struct rk_reply *reply, const struct rk_error_context *context)
{
    struct rk_slice captures[CAPTURES_MAX] = {0};
    const struct row *row = reply->status != RK_OK ? find_row(reply, captures) : NULL;
    if (row == NULL || row->shown == NULL) return;
    if (strcmp(row->stored, RK_ERROR_TEXT(TOPIC_BYTES)) == 0 &&
        reject_oversized(reply, context, captures[1]))
        return;
    struct output out = {.size = 0};
    for (const char *at = row->shown; *at != '\0'; at++) {
        if (*at != '$') {
            append(&out, rk_slice_of(at, 1));
            continue;
        }
        switch (*++at) {
        case 'f': append(&out, reply->field); break;
        case 'n': append_quoted(&out, &context->name); break;
        case 'v':
            if (has_field(reply, context->field)) append_quoted(&out, &context->value);
            break;
        default: append(&out, captures[*at - '1']); break;
        }
    }
    memcpy(reply->text, out.text, sizeof(reply->text));
}
