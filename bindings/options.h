/* options.h - the option structs of rukun.h as tables, for both languages.
 *
 * A binding hands options over as one dictionary or table, and each language fills the C
 * struct from it by these tables; a name that is in none of them is an error. */
#ifndef RUKUN_BINDINGS_OPTIONS_H
#define RUKUN_BINDINGS_OPTIONS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "hooks.h"
#include "rukun_private.h"

enum option_kind {
    OPTION_TEXT,    /* const char *: borrowed from the dictionary for the call */
    OPTION_UINT64,  /* uint64_t */
    OPTION_WAIT,    /* uint64_t; None in Python, false in Lua is RUKUN_WAIT_FOREVER */
    OPTION_UINT32,  /* uint32_t */
    OPTION_INT,     /* int */
    OPTION_BOOLEAN, /* int, 0 or 1 */
    OPTION_MODE,    /* rukun_mode: true is shared */
    OPTION_LOST,    /* on_lost: true is loss_note */
    OPTION_HOOK,    /* a callback of the client: true is that of hooks.h */
    OPTION_HEADERS, /* names and texts, in this thread's own array */
    OPTION_SCOPE,   /* rukun_unique_scope: its word on the wire */
    OPTION_TOPICS,  /* a list of names, in this thread's own array */
    OPTION_ORDER    /* rukun_topic_order: its word on the wire */
};

struct option {
    const char *name;
    enum option_kind kind;
    size_t offset;
};

#define OPTION(owner, member, kind_)                                                       \
    {                                                                                      \
        .name = #member, .kind = OPTION_##kind_, .offset = offsetof(owner, member)         \
    }
#define OPTION_END                                                                         \
    {                                                                                      \
        .name = NULL                                                                       \
    }

static const struct option client_options[] = {
    OPTION(rukun_options, endpoints, TEXT),
    OPTION(rukun_options, cluster, TEXT),
    OPTION(rukun_options, name, TEXT),
    OPTION(rukun_options, token, TEXT),
    {.name = "forward", .kind = OPTION_BOOLEAN, .offset = RUKUN_PRIVATE_FORWARD_OFFSET},
    OPTION(rukun_options, session_ttl_ms, UINT64),
    OPTION(rukun_options, deadline_ms, UINT64),
    OPTION(rukun_options, ca, TEXT),
    OPTION(rukun_options, cert, TEXT),
    OPTION(rukun_options, key, TEXT),
    OPTION(rukun_options, token_file, TEXT),
    OPTION(rukun_options, stale_reads, BOOLEAN),
    OPTION(rukun_options, lazy, BOOLEAN),
    OPTION(rukun_options, must_connect, BOOLEAN),
    OPTION(rukun_options, on_state, HOOK),
    OPTION(rukun_options, on_token_needed, HOOK),
    OPTION(rukun_options, on_call, HOOK),
    OPTION_END,
};

static const struct option lock_options[] = {
    {"shared", OPTION_MODE, offsetof(rukun_lock_opts, mode)},
    OPTION(rukun_lock_opts, wait_ms, WAIT),
    OPTION(rukun_lock_opts, lease_ms, UINT64),
    OPTION(rukun_lock_opts, owner, TEXT),
    OPTION(rukun_lock_opts, priority, INT),
    OPTION(rukun_lock_opts, min_hold_ms, UINT64),
    OPTION(rukun_lock_opts, max_hold_ms, UINT64),
    OPTION(rukun_lock_opts, lock_delay_ms, UINT64),
    OPTION(rukun_lock_opts, limit, UINT64),
    OPTION(rukun_lock_opts, reentrant, BOOLEAN),
    OPTION(rukun_lock_opts, on_lost, LOST),
    OPTION(rukun_lock_opts, holder, UINT64),
    OPTION_END,
};

static const struct option publish_options[] = {
    OPTION(rukun_publish_opts, publish_id, TEXT),
    OPTION(rukun_publish_opts, group, TEXT),
    OPTION(rukun_publish_opts, delay_ms, UINT64),
    OPTION(rukun_publish_opts, ttl_ms, UINT64),
    OPTION(rukun_publish_opts, priority, INT),
    OPTION(rukun_publish_opts, headers, HEADERS),
    OPTION(rukun_publish_opts, unique, TEXT),
    OPTION(rukun_publish_opts, unique_scope, SCOPE),
    OPTION(rukun_publish_opts, deliver_at_ms, UINT64),
    OPTION(rukun_publish_opts, fence, UINT64),
    OPTION(rukun_publish_opts, fence_name, TEXT),
    OPTION(rukun_publish_opts, tenant, TEXT),
    OPTION(rukun_publish_opts, jobset, TEXT),
    OPTION(rukun_publish_opts, replace, BOOLEAN),
    OPTION(rukun_publish_opts, delay_max_ms, UINT64),
    OPTION_END,
};

static const struct option consume_options[] = {
    OPTION(rukun_consume_opts, consumer, TEXT),
    OPTION(rukun_consume_opts, max, UINT32),
    OPTION(rukun_consume_opts, wait_ms, WAIT),
    OPTION(rukun_consume_opts, visibility_ms, UINT64),
    OPTION(rukun_consume_opts, keepalive, BOOLEAN),
    OPTION(rukun_consume_opts, topics, TOPICS),
    OPTION(rukun_consume_opts, order, ORDER),
    OPTION_END,
};

static const struct option put_options[] = {
    OPTION(rukun_put_opts, ttl_ms, UINT64),     OPTION(rukun_put_opts, soft_ttl_ms, UINT64),
    OPTION(rukun_put_opts, if_version, UINT64), OPTION(rukun_put_opts, if_absent, BOOLEAN),
    OPTION(rukun_put_opts, fence, UINT64),      OPTION(rukun_put_opts, fence_name, TEXT),
    OPTION(rukun_put_opts, tags, TOPICS),       OPTION_END,
};

static const struct option near_options[] = {
    OPTION(rukun_near_opts, bytes_max, UINT64),
    OPTION(rukun_near_opts, stale_ms, UINT64),
    OPTION_END,
};

/* One more than a message can have: librukun then refuses them. */
static _Thread_local rukun_header headers_given[66];
static _Thread_local const char *topics_given[66]; /* likewise */

/* The options of one follow-up message. */
struct follow_up_opts {
    rukun_publish_opts opts;
    rukun_header headers[sizeof(headers_given) / sizeof(headers_given[0])];
};

/* Moves the headers out of the thread's array, which the next message overwrites. */
static const rukun_publish_opts *follow_up_opts_keep(struct follow_up_opts *own)
{
    if (own->opts.headers != NULL)
        own->opts.headers = memcpy(own->headers, headers_given, sizeof(own->headers));
    return &own->opts;
}

/* -1: there is no such word. */
static int order_find(const char *word)
{
    if (word != NULL && strcmp(word, "strict") == 0) return RUKUN_ORDER_STRICT;
    if (word != NULL && strcmp(word, "rotate") == 0) return RUKUN_ORDER_ROTATE;
    return word != NULL && strcmp(word, "round_robin") == 0 ? RUKUN_ORDER_ROUND_ROBIN : -1;
}

/* -1: there is no such word. */
static int scope_find(const char *word)
{
    static const char *const words[] = {"acked", "queued", "window"};
    for (int i = 0; i < 3; i++)
        if (word != NULL && strcmp(words[i], word) == 0) return i;
    return -1;
}

typedef void (*lost_function)(void *context, const rukun_lock *lock);

static const struct option *option_find(const struct option *options, const char *name)
{
    for (; options->name != NULL; options++)
        if (strcmp(options->name, name) == 0) return options;
    return NULL;
}

#endif
