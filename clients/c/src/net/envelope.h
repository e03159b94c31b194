/* envelope.h - the little msgpack that stands around calls and their answers. */
#ifndef RUKUN_ENVELOPE_H
#define RUKUN_ENVELOPE_H

#include "base/bytes.h"

void rk_pack_text(struct rk_buf *out, const char *text, size_t size); /* below 64 KiB */
void rk_pack_key(struct rk_buf *out, const char *key);
void rk_pack_uint(struct rk_buf *out, uint64_t value);
void rk_pack_map(struct rk_buf *out, uint32_t count); /* below 65536 */
/* [0, id, method, [ - the one parameter follows. */
void rk_pack_request(struct rk_buf *out, uint64_t id, const char *method);

/* An unsigned integer at *at; false: it is none. */
bool rk_take_uint(struct rk_slice *at, uint64_t *out);
/* Any object at *at. */
bool rk_take_object(struct rk_slice *at, struct rk_slice *out);
/* The text that the object is, lent; empty if it is none. */
struct rk_slice rk_text_of(struct rk_slice object);
/* The value of a key of a map; false: it is not there. */
bool rk_envelope_find(struct rk_slice map, const char *name, struct rk_slice *out);
struct rk_slice rk_map_text(struct rk_slice map, const char *name); /* or empty */
uint64_t rk_map_uint(struct rk_slice map, const char *name);        /* or 0 */
/* Whether a map has the key with `true`. */
bool rk_map_has_true(struct rk_slice map, const char *name);
#endif
