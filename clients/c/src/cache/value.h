/* value.h - a value of a cache, as callers have it: with the answer that holds its bytes,
 * or a copy that several callers share. */
#ifndef RUKUN_VALUE_H
#define RUKUN_VALUE_H

#include "call/call.h"

struct rukun_value {
    atomic_uint references;
    struct rk_call *call; /* holds the bytes; NULL: they stand behind the value */
    struct rk_arena arena;
    struct rk_slice data;
    struct rk_slice tags; /* each is followed by a NUL */
    rukun_encoding encoding;
    uint64_t version;
    uint64_t ttl_ms;
    int is_stale;
    uint64_t until_ms; /* boot time at which that, or its end, comes by itself */
};
#endif
