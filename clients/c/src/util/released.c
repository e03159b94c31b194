/* released.c - option structs for programs that were built with version 0.1.0.
 *
 * The header of those has no inline `_init`: they call these, and have allotted room for
 * just what stands here. Nothing in this file ever changes, so rukun.h is not included. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define EXPORTED __attribute__((visibility("default")))

struct error {
    uint32_t struct_size;
    int code, retryable, outcome;
    uint64_t request_id, retry_after_ms;
    char node[64], field[64], message[256];
};

struct options {
    uint32_t struct_size;
    const char *endpoints, *name, *token;
    uint64_t session_ttl_ms, deadline_ms;
    int values, forward;
    int (*interrupted)(void *context);
    void *context;
};

struct lock_opts {
    uint32_t struct_size;
    int mode;
    uint64_t wait_ms, lease_ms;
    const char *owner;
    int priority;
    uint64_t min_hold_ms, max_hold_ms, lock_delay_ms;
};

struct publish_opts {
    uint32_t struct_size;
    const char *publish_id, *group;
    uint64_t delay_ms, ttl_ms;
    int priority;
};

struct consume_opts {
    uint32_t struct_size;
    const char *consumer;
    uint32_t max;
    uint64_t wait_ms, visibility_ms;
};

struct put_opts {
    uint32_t struct_size;
    uint64_t ttl_ms, soft_ttl_ms, if_version;
    int if_absent;
    uint64_t fence;
    const char *fence_name;
};

EXPORTED void rukun_error_init(struct error *err);
EXPORTED void rukun_options_init(struct options *opts);
EXPORTED void rukun_lock_opts_init(struct lock_opts *opts);
EXPORTED void rukun_publish_opts_init(struct publish_opts *opts);
EXPORTED void rukun_consume_opts_init(struct consume_opts *opts);
EXPORTED void rukun_put_opts_init(struct put_opts *opts);

void rukun_error_init(struct error *err)
{
    if (err != NULL) *err = (struct error){.struct_size = sizeof(*err)};
}

void rukun_options_init(struct options *opts)
{
    if (opts == NULL) return;
    *opts = (struct options){.struct_size = sizeof(*opts),
                             .session_ttl_ms = 10000,
                             .deadline_ms = 10000,
                             .values = 1, /* JSON */
                             .forward = 1};
}

void rukun_lock_opts_init(struct lock_opts *opts)
{
    if (opts == NULL) return;
    *opts = (struct lock_opts){.struct_size = sizeof(*opts), .wait_ms = UINT64_MAX};
}

void rukun_publish_opts_init(struct publish_opts *opts)
{
    if (opts != NULL) *opts = (struct publish_opts){.struct_size = sizeof(*opts)};
}

void rukun_consume_opts_init(struct consume_opts *opts)
{
    if (opts != NULL) *opts = (struct consume_opts){.struct_size = sizeof(*opts), .max = 1};
}

void rukun_put_opts_init(struct put_opts *opts)
{
    if (opts != NULL) *opts = (struct put_opts){.struct_size = sizeof(*opts)};
}
