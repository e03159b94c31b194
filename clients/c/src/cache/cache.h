/* cache.h - builds the calls of caches and reads their responses, for both the blocking and
 * the non-blocking interface. */
#ifndef RUKUN_CACHE_CACHE_H
#define RUKUN_CACHE_CACHE_H

#include "call/call.h"

/* cache.c */
/* Sets the fields of a put. tag_names: as for rk_tags_take. */
enum rk_status rk_put_opts_take(struct rk_request *request, struct rk_slice *tag_names,
                                const rukun_put_opts *opts, rukun_error *err);
enum rk_status rk_put_value_take(struct rk_value *out, const rukun_message *value,
                                 rukun_error *err);
enum rk_status rk_put_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, const rukun_message *value,
                           const rukun_put_opts *opts, rukun_error *err);
enum rk_status rk_get_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, rukun_error *err);
/* must_confirm: a majority is asked, however much this client has seen. */
enum rk_status rk_get_call_as(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, bool must_confirm,
                              rukun_error *err);
enum rk_status rk_delete_call(struct rk_call **out, struct rukun_client *client,
                              const char *cache, const char *key, uint64_t if_version,
                              rukun_error *err);
enum rk_status rk_add_call(struct rk_call **out, struct rukun_client *client,
                           const char *cache, const char *key, int64_t delta,
                           int64_t initial, uint64_t ttl_ms, rukun_error *err);
/* Of an answer that found one; on RK_OK the call and the arena are the value's. */
enum rk_status rk_value_take(rukun_value **out, struct rk_call *call,
                             struct rk_arena *arena, struct rk_reply *reply,
                             rukun_error *err);

/* *value in the form that the client's cache reads return. RK_ENOMEM. */
enum rk_status rk_cache_value(const struct rukun_client *client, struct rk_value *value,
                              struct rk_arena *arena);

/* batch.c */
enum rk_status rk_get_many_call(struct rk_call **out, struct rukun_client *client,
                                const char *cache, const char *const *keys, size_t count,
                                bool must_confirm, rukun_error *err);
/* On RK_OK, the result owns the call and the arena. */
enum rk_status rk_values_take(rukun_values **out, struct rk_call *call,
                              struct rk_arena *arena, struct rk_reply *reply,
                              rukun_error *err);

/* put_many.c */
/* The requests of rukun_cache_put_many_start. All are submitted at once, so that later
 * writes to the same keys wait for them. */
struct rk_puts {
    size_t count;
    uint64_t *versions; /* of each entry */
    size_t call_count;
    struct rk_call **calls; /* each for the entries that follow those of the one before */
    uint32_t *sizes;        /* the number of entries in each call */
};

/* Free *out with rk_puts_free, also after an error. */
enum rk_status rk_puts_new(struct rk_puts **out, rukun_client *client, const char *cache,
                           const char *const *keys, const rukun_message *values,
                           size_t count, const rukun_put_opts *opts, rukun_error *err);
/* Reads the versions from the calls, which have ended. Returns the first error. */
enum rk_status rk_puts_finish(struct rk_puts *puts, rukun_error *err);
void rk_puts_free(struct rk_puts *puts);

/* tags.c */
/* Sets the request's tags to a list that ends with NULL. `names` has space for RK_TAGS_MAX,
 * and must outlive the request. RK_ERANGE. */
enum rk_status rk_tags_take(struct rk_request *request, struct rk_slice *names,
                            const char *const *tags, rukun_error *err);
struct rk_steps;
enum rk_status rk_invalidate_tags_begin(struct rk_steps *steps, const char *cache,
                                        const char *const *tags);
/* Copies the tags of a response into the arena. RK_ENOMEM. */
enum rk_status rk_tags_join(struct rk_slice *out, struct rk_strings tags,
                            struct rk_arena *arena);

/* fills.c */
struct rk_fills { /* (io) */
    struct rk_list abandoned;
    uint32_t count;
};

/* (io) Remembers a cancelled fill that has no response yet. Without memory, or after too
 * many others, it is forgotten and its token expires. */
void rk_fills_abandon(const struct rk_call *call);
/* Releases the token of a cancelled fill that already has its response. */
void rk_fills_release(const struct rk_call *call);
/* Handles a response whose call has ended. */
void rk_fills_respond(struct rukun_client *client, uint64_t rpc_id, bool is_problem,
                      struct rk_slice body);
void rk_fills_fini(struct rukun_client *client);
#endif
