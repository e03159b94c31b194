/* api.h - the table of operations and the codecs that it drives.
 *
 * One table (operations.def, fields.def) names every operation, path, field, bound,
 * default, alias and reply field; decoding, validation, JSON, msgpack, the log payload,
 * client stubs, /openapi.json and the generated reference all come from it. */
#ifndef RK_API_API_H
#define RK_API_API_H

#include "api/fields.h"
#include "api/reply.h"
#include "api/request.h"
#include "base/containers/arena.h"

/* The machine version that is needed to apply the request: its operation's, or a field's.
 */
uint32_t rk_request_version(const struct rk_request *request);

/* Zeroes it, and forward is true: how a request built in C begins. */
void rk_request_init(struct rk_request *request, enum rk_op op);

/* What went wrong with one input, for the problem document. */
struct rk_api_error {
    enum rk_status status;
    char field[64];
    char text[256];
};

/* Decode a body into *out and check every field against the table: unknown fields,
 * missing ones, types and bounds are errors that name the field. Memory comes from arena;
 * slices may point into body. RK_EINVAL malformed, RK_ERANGE bound, RK_ESIZE, RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_request_from_json(struct rk_request *out, enum rk_op op,
                                                  struct rk_slice body,
                                                  struct rk_arena *arena,
                                                  struct rk_api_error *error);
RK_MUST_CHECK enum rk_status rk_request_from_msgpack(struct rk_request *out, enum rk_op op,
                                                     struct rk_slice body,
                                                     struct rk_arena *arena,
                                                     struct rk_api_error *error);
/* For requests built in C (raw paths, client) after rk_request_init: fills defaults, checks
 * bounds. A field counts as given if it is not zero (a slice: not NULL) or RK_SET. Of id,
 * key and resource the plural form is made to point into *request, which must then stay
 * where it is; messages are the caller's in both forms. error may be NULL. RK_EINVAL,
 * RK_ERANGE, RK_ESIZE as above. */
RK_MUST_CHECK enum rk_status rk_request_check(struct rk_request *request,
                                              struct rk_api_error *error);
/* Client side, after rk_request_check: what is given and is not the default, as a map. A
 * value that has no such form marks out as failed. */
void rk_request_to_msgpack(struct rk_buf *out, const struct rk_request *request);
/* The same, where the reader knows "<name>_json": so go JSON values with numbers that
 * msgpack would round. False: there is none. */
bool rk_request_to_msgpack_exact(struct rk_buf *out, const struct rk_request *request);
void rk_request_to_json(struct rk_buf *out, const struct rk_request *request);

/* Compact binary form for the log and peer links, of a request that was checked; see
 * request_log.c and reply_log.c. The call fields (client, seq ...) are not in it. Decoding
 * trusts nothing: RK_EPROTO malformed, or a required field is not there, RK_EUNSUPPORTED
 * another version or an operation or field that is not known, RK_ENOMEM. */
enum { RK_REQUEST_LOG_VERSION = 3 };
void rk_request_encode(struct rk_buf *out, const struct rk_request *request);
enum rk_op rk_request_op(struct rk_slice bytes); /* of an encoded one, unchecked */
RK_MUST_CHECK enum rk_status
rk_request_decode(struct rk_request *out, struct rk_slice bytes, struct rk_arena *arena);
void rk_reply_encode(struct rk_buf *out, const struct rk_reply *reply);
RK_MUST_CHECK enum rk_status rk_reply_decode(struct rk_reply *out, struct rk_slice bytes,
                                             struct rk_arena *arena);

/* Appends a reply: the fields that the operation shows, or the problem document if status
 * is not RK_OK. Values are converted to the encoding. RK_ECONVERT: one could not be, and a
 * problem document that names the place stands in out instead of the answer: its HTTP
 * status is RK_ECONVERT's. RK_ENOMEM: out is not to be used. */
RK_MUST_CHECK enum rk_status
rk_reply_to_json(struct rk_buf *out, const struct rk_reply *reply, struct rk_arena *arena);
RK_MUST_CHECK enum rk_status rk_reply_to_msgpack(struct rk_buf *out,
                                                 const struct rk_reply *reply,
                                                 struct rk_arena *arena);
/* For readers that know "<name>_json", as above. */
RK_MUST_CHECK enum rk_status rk_reply_to_msgpack_exact(struct rk_buf *out,
                                                       const struct rk_reply *reply,
                                                       struct rk_arena *arena);
/* An answer with users' values, in parts, as it may be too much for one go: first all but
 * its lines, which belong at *lines_at, then one line after the other. Of a single entry or
 * message the value is the only line. Statuses as above. */
enum rk_reply_form { RK_REPLY_JSON, RK_REPLY_MSGPACK, RK_REPLY_MSGPACK_EXACT };
uint32_t rk_reply_line_count(const struct rk_reply *reply); /* 0: it has no such lines */
struct rk_value rk_reply_line_value(const struct rk_reply *reply, uint32_t line);
RK_MUST_CHECK enum rk_status rk_reply_frame_write(struct rk_buf *out, size_t *lines_at,
                                                  const struct rk_reply *reply,
                                                  enum rk_reply_form form);
RK_MUST_CHECK enum rk_status rk_reply_line_write(struct rk_buf *out,
                                                 const struct rk_reply *reply,
                                                 uint32_t line, enum rk_reply_form form);

/* Client side: is_problem says which of the two the body is. What the table does not know
 * is skipped: a newer node may say more. RK_EPROTO: no such reply. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_reply_from_msgpack(struct rk_reply *out, enum rk_op op,
                                                   bool is_problem, struct rk_slice body,
                                                   struct rk_arena *arena);
RK_MUST_CHECK enum rk_status rk_reply_from_json(struct rk_reply *out, enum rk_op op,
                                                bool is_problem, struct rk_slice body,
                                                struct rk_arena *arena);

/* Converts a value; out points into arena or at the input. Raw bytes as JSON are a base64
 * text, as msgpack binary; the raw form of a msgpack text or binary is its content, of
 * anything else its bytes. RK_ECONVERT: no such form. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_value_convert(struct rk_value *out, struct rk_value in,
                                              enum rk_encoding to, struct rk_arena *arena);

/* Whether it is what its encoding says. RK_EINVAL, with line and column in *error where it
 * is no JSON. RK_ESIZE: above RK_VALUE_MAX. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_value_check(struct rk_value value,
                                            struct rk_api_error *error);

/* Bounds before any unpacking: headers against the bytes left, depth, total. The size of
 * the first object goes to *size. RK_EINVAL: malformed or larger than RK_ANSWER_MAX.
 * RK_ERANGE: deeper than RK_DEPTH_MAX + RK_FRAME_DEPTH. RK_EBUSY: not complete yet. */
RK_MUST_CHECK enum rk_status rk_msgpack_measure(struct rk_slice bytes, size_t *size);
/* How far the first object of an input was looked at. Zeroed before each object. */
struct rk_msgpack_scan {
    size_t at;      /* whole items up to here; once complete, the object's size */
    uint64_t items; /* that are still to come; 0 before the first look */
    uint32_t seen;  /* items up to `at` */
};

/* Looks on from where the last call stopped, so that an object that comes in small pieces
 * costs no more than its size. RK_OK: complete, also when asked again. RK_EBUSY: more bytes
 * are needed. RK_ESIZE: it has more than max bytes, as headers tell before the bytes are
 * there. RK_EINVAL. */
RK_MUST_CHECK enum rk_status rk_msgpack_scan(struct rk_msgpack_scan *scan,
                                             struct rk_slice in, size_t max);

/* Levels of lists and maps in what is exactly one object; UINT32_MAX: it is not, or breaks
 * a bound above. */
uint32_t rk_msgpack_depth(struct rk_slice bytes);

/* "<history hex>:<g>=<i>,..." both ways. */
RK_MUST_CHECK enum rk_status
rk_position_parse(struct rk_position *out, struct rk_slice text, struct rk_arena *arena);
void rk_position_print(struct rk_buf *out, const struct rk_position *position);

/* /openapi.json (OpenAPI 3.1) and docs/api_spec.yaml and the Markdown reference. */
void rk_api_print_openapi(struct rk_buf *out);
void rk_api_print_yaml(struct rk_buf *out);
void rk_api_print_reference(struct rk_buf *out);
/* docs/reference/errors.md. */
void rk_api_print_errors(struct rk_buf *out);

/* Why the redis engine refuses the request, and the field that it may not have; NULL if it
 * does not. Both texts are static. */
const char *rk_redis_refusal(const struct rk_request *request, const char **field);
/* docs/reference/engines.md: what both engines offer. */
void rk_api_print_engines(struct rk_buf *out);
#endif
