/* blob.h - bytes that several hold and nobody changes: a value or a message, and the
 * answers and snapshots in which it leaves. The last holder frees it. Holders may be of
 * several threads. */
#ifndef RK_BASE_BLOB_H
#define RK_BASE_BLOB_H

#include "base/bytes.h"

/* A copy, held by the caller; NULL without memory. */
uint8_t *rk_blob_new(struct rk_slice bytes);
/* The same, to be filled by the caller; aligned for pointers and 64-bit numbers. */
void *rk_blob_alloc(size_t size);
/* blob is what one of these returned. */
void rk_blob_hold(const void *blob);
void rk_blob_drop(const void *blob); /* NULL is fine */
/* The same by its owner: if others still hold it, it takes memory for them alone. */
void rk_blob_leave(const uint8_t *blob);
bool rk_blob_is_left(const uint8_t *blob);
#endif
