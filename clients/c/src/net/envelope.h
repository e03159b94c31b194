/* envelope.h - the msgpack-rpc framing around requests and responses. */
#ifndef RUKUN_ENVELOPE_H
#define RUKUN_ENVELOPE_H

#include "api/encoding/in.h"
#include "api/encoding/pack.h"

/* [0, id, method, [ and [2, method, [. The one parameter follows. */
void rk_envelope_request(struct rk_buf *out, uint64_t id, const char *method);
void rk_envelope_notification(struct rk_buf *out, const char *method);
/* One byte below 128, otherwise nine. */
void rk_envelope_uint(struct rk_buf *out, uint64_t value);

/* These consume the front of *at in place. False: it is incomplete or has another type. */
bool rk_take_uint(struct rk_slice *at, uint64_t *out);
bool rk_take_header(struct rk_slice *at, enum rk_in_type type, uint32_t *count);
bool rk_take_object(struct rk_slice *at, struct rk_slice *out);
/* The content of a string object; empty for any other type. */
struct rk_slice rk_text_of(struct rk_slice object);
#endif
