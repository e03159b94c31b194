/* W3C Trace Context: a message published over HTTP carries the traceparent and tracestate
 * of its request, so that the consumer can continue the trace. Invalid trace headers are
 * dropped. They never fail the request. */
#include "rukund/http/http_internal.h"

#include <strings.h>

enum {
    HEADERS_MAX = 64,      /* per message */
    VALUE_MAX = 512,       /* the size that the standard asks to propagate */
    PARENT_SIZE = 55,      /* of version 00 */
    MEMBERS_MAX = 32,      /* list members in a tracestate */
    MEMBER_PART_MAX = 256, /* key or value of a list member */
    MEMBER_LONG = 128      /* longer members are the first to be truncated */
};

static const char parent_name[] = "traceparent", state_name[] = "tracestate";

struct members {
    struct rk_slice items[MEMBERS_MAX];
    uint32_t count;
};

static bool is_printable(struct rk_slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < 0x20 || text.data[i] > 0x7e) return false;
    return true;
}

static struct rk_slice trim(const char *text, size_t size)
{
    while (size > 0 && (text[size - 1] == ' ' || text[size - 1] == '\t'))
        size--;
    while (size > 0 && (text[0] == ' ' || text[0] == '\t')) {
        text++;
        size--;
    }
    return rk_slice_of(text, size);
}

/* version-traceid-parentid-flags. A later version may append fields after a dash. */
static bool is_parent(struct rk_slice value)
{
    const char *text = (const char *)value.data;
    static const struct {
        uint8_t at, size;
        bool is_id;
    } fields[] = {{0, 2, false}, {3, 32, true}, {36, 16, true}, {53, 2, false}};
    if (value.size < PARENT_SIZE || value.size > VALUE_MAX || !is_printable(value))
        return false;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        size_t at = fields[i].at, end = at + fields[i].size;
        if (strspn(text + at, "0123456789abcdef") != fields[i].size) return false;
        if (fields[i].is_id && strspn(text + at, "0") == fields[i].size) return false;
        if (end < value.size && text[end] != '-') return false;
    }
    if (memcmp(text, "00", 2) == 0) return value.size == PARENT_SIZE;
    return memcmp(text, "ff", 2) != 0;
}

/* Empty unless the request has exactly one traceparent, and that one is valid. */
static struct rk_slice parent_read(const struct http_request *in)
{
    const struct rk_http_header *header =
        rk_http_parser_find(in->parser, parent_name, NULL);
    if (header == NULL || rk_http_parser_find(in->parser, parent_name, header) != NULL)
        return RK_SLICE_EMPTY;
    struct rk_slice parent = rk_slice_of(header->value, header->value_size);
    return is_parent(parent) ? parent : RK_SLICE_EMPTY;
}

/* Adds key=value. Of a repeated key the first member stays: it is the most recent one.
 * False: the member is invalid, or there are too many. */
static bool member_add(struct members *members, struct rk_slice member)
{
    const char *text = (const char *)member.data;
    size_t key_size = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_-*/@");
    if (key_size == 0 || key_size > MEMBER_PART_MAX || key_size + 1 >= member.size ||
        text[key_size] != '=' || strchr("_-*/@", text[0]) != NULL)
        return false;
    struct rk_slice key = rk_slice_of(text, key_size + 1);
    struct rk_slice value = rk_slice_of(text + key.size, member.size - key.size);
    if (value.size > MEMBER_PART_MAX || !is_printable(value) ||
        memchr(value.data, '=', value.size) != NULL)
        return false;
    for (uint32_t i = 0; i < members->count; i++)
        if (rk_slice_has_prefix(members->items[i], key)) return true;
    if (members->count == MEMBERS_MAX) return false;
    members->items[members->count++] = member;
    return true;
}

/* All tracestate lines form one list. False: the list is invalid. */
static bool members_read(struct members *out, const struct http_request *in)
{
    rk_http_each_named (header, in, state_name) {
        for (const char *at = header->value; *at != '\0'; at += *at == ',') {
            size_t size = strcspn(at, ",");
            struct rk_slice member = trim(at, size);
            if (member.size > 0 && !member_add(out, member)) return false;
            at += size;
        }
    }
    return true;
}

/* Removes whole members until the list fits: long ones first, then from the end. */
static void members_truncate(struct members *members)
{
    size_t size = 0; /* with a comma after each member */
    for (uint32_t i = 0; i < members->count; i++)
        size += members->items[i].size + 1;
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t i = members->count; i-- > 0 && size > VALUE_MAX + 1;) {
            if (members->items[i].size <= (pass == 0 ? MEMBER_LONG : 0)) continue;
            size -= members->items[i].size + 1;
            members->items[i].size = 0;
        }
    }
}

/* Empty if the request has no valid tracestate. */
static struct rk_slice state_read(struct rk_arena *arena, const struct http_request *in)
{
    struct members members = {.count = 0};
    if (!members_read(&members, in) || members.count == 0) return RK_SLICE_EMPTY;
    members_truncate(&members);
    uint8_t *text = rk_arena_alloc(arena, VALUE_MAX);
    size_t size = 0;
    for (uint32_t i = 0; text != NULL && i < members.count; i++) {
        if (members.items[i].size == 0) continue;
        if (size > 0) text[size++] = ',';
        memcpy(text + size, members.items[i].data, members.items[i].size);
        size += members.items[i].size;
    }
    return rk_slice_of(text, size);
}

/* HTTP clients change the case of Rukun-Header-traceparent. */
static bool has_header(struct rk_headers headers, const char *name)
{
    for (uint32_t i = 0; i < headers.count; i++)
        if (rk_header_name_is(headers.items[i].name, rk_slice_of_string(name))) return true;
    return false;
}

/* The message's own headers take precedence, also where the header limit is reached. */
static void message_trace(struct rk_arena *arena, struct rk_message_in *message,
                          struct rk_slice parent, struct rk_slice state)
{
    struct rk_headers own = message->headers;
    if (own.count >= HEADERS_MAX || has_header(own, parent_name)) return;
    struct rk_headers all = {rk_arena_calloc(arena, own.count + 2, sizeof(*all.items)),
                             own.count};
    if (all.items == NULL) return;
    if (own.count != 0) memcpy(all.items, own.items, own.count * sizeof(*all.items));
    all.items[all.count++] = (struct rk_header){rk_slice_of_string(parent_name), parent};
    if (state.size > 0 && all.count < HEADERS_MAX && !has_header(own, state_name))
        all.items[all.count++] = (struct rk_header){rk_slice_of_string(state_name), state};
    message->headers = all;
}

const char *rk_http_trace_parent(struct http_request *in)
{
    struct rk_slice parent = parent_read(in);
    return parent.size > 0 ? (const char *)parent.data : NULL;
}

void rk_http_trace(struct http_request *in, struct rk_request *request)
{
    if (request->op != RK_OP_QUEUE_PUBLISH) return;
    struct rk_arena *arena = in->http->services->arena;
    struct rk_slice parent = parent_read(in);
    if (parent.size == 0) return;
    struct rk_slice state = state_read(arena, in);
    for (uint32_t i = 0; i < request->message_count; i++)
        message_trace(arena, &request->messages[i], parent, state);
}
