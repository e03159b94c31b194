/* unpack.h - reads msgpack with msgpack-c: handshakes, subscriptions and events.
 *
 * Requests, responses and users' values are read in place instead (in.h). The reasons are
 * in docs/internals/decisions/code.md. */
#ifndef RK_API_UNPACK_H
#define RK_API_UNPACK_H

#include "base/bytes.h"

#include <msgpack.h>

enum {
    RK_UNPACK_DEPTH_MAX = 32,      /* the size of msgpack-c's stack */
    RK_UNPACK_ITEMS_MAX = 1 << 18, /* each takes 24 bytes of memory */
};

/* Unpacks exactly one object into out->data, whose strings point into the bytes. Call
 * msgpack_unpacked_destroy in any case. After an error, out->data is nil.
 * RK_EINVAL: malformed, or above a limit. RK_ENOMEM. */
enum rk_status rk_unpack(msgpack_unpacked *out, struct rk_slice bytes);

/* The first value with that key. NULL if there is none, or if the object is not a map. */
const msgpack_object *rk_unpack_find(const msgpack_object *map, const char *key);
/* These return false and keep *out if the object is NULL or has another type. Binary data
 * counts as text. */
bool rk_unpack_text(struct rk_slice *out, const msgpack_object *object);
bool rk_unpack_uint(uint64_t *out, const msgpack_object *object);

/* An optional field of a map: empty, 0 or false unless it is there with the right type. */
struct rk_slice rk_unpack_text_at(const msgpack_object *map, const char *key);
uint64_t rk_unpack_uint_at(const msgpack_object *map, const char *key);
bool rk_unpack_is_true_at(const msgpack_object *map, const char *key);
#endif
