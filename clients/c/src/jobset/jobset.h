/* jobset.h - what the calls of job sets share. */
#ifndef RUKUN_JOBSET_JOBSET_H
#define RUKUN_JOBSET_JOBSET_H

#include "jobs/jobs.h"

/* The state of a set, copied from a response. */
struct rk_set_state {
    rukun_jobset_info info;
    uint64_t added, checksum, incarnation, digest;
    bool is_keyed;
};

/* jobset.c */
void rk_set_request(struct rk_request *out, enum rk_op op, const char *topic,
                    const char *name);
/* Sends a request whose response describes a set. An error leaves *out as it is. */
enum rk_status rk_set_call(struct rk_set_state *out, rukun_client *client,
                           struct rk_request *request, rukun_error *err);

/* keys.c: all SDKs compute the same; see docs/internals/sdk-formats.md. */
/* Fills out[0] to out[count - 1] with the keys of key_by_data, which are in the arena. */
enum rk_status rk_keys_by_data(struct rk_slice *out, const rukun_message *jobs,
                               size_t count, struct rk_arena *arena, rukun_error *err);
/* Identifies the keys in any order. */
enum rk_status rk_keys_digest(uint64_t *out, const struct rk_slice *keys, size_t count,
                              rukun_error *err);
#endif
