/* rukun_private.h - what only the bindings and tests use. It is not installed, and can
 * change in any release. */
#ifndef RUKUN_PRIVATE_H
#define RUKUN_PRIVATE_H

#include "rukun.h"

/* rukun_options.reserved is 1 if nodes may forward the client's requests. */
#define RUKUN_PRIVATE_FORWARD_OFFSET offsetof(rukun_options, reserved)

/* --- near caches
 *
 * A binding that keeps decoded values uses the board to serve a hit without any call. The
 * first number of the board is the time up to which hits are served, in milliseconds of
 * CLOCK_BOOTTIME, or of CLOCK_MONOTONIC on systems without it. The number at a key's place
 * rises with each change of the key. Read it before rukun_near_get. The result is then
 * valid while that number stays the same, and until rukun_value_until. Numbers can change
 * at any time, so a hit must read the first number before the key's. The board lives as
 * long as `near`. */
RUKUN_API const uint64_t *rukun_near_board(const rukun_near *near, size_t *count);
RUKUN_API size_t rukun_near_place(const rukun_near *near, const char *key);
/* When the value expires or becomes stale, by that clock; UINT64_MAX: never. */
RUKUN_API uint64_t rukun_value_until(const rukun_value *value);
#endif
