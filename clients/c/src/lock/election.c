/* election.c - the leader is who holds a lock, and its value is a part of its owner's name:
 * so the two change together, and one question gives both. */
#include "lock/locks.h"
#include "shared/options.h"

#include <stdio.h>
#include <string.h>

enum { VALUE_MAX = 400 };

#define PREFIX RK_ELECTION_PREFIX

enum rk_status rk_election_resource(char out[RK_NAME_MAX + 1], rukun_client *client,
                                    const char *election, rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return status;
    if (election == NULL) return rk_error_set(err, RK_EINVAL, "election is NULL");
    int size = snprintf(out, RK_NAME_MAX + 1, PREFIX "%s", election);
    if (size > RK_NAME_MAX || election[0] == '\0')
        return rk_error_set(err, RK_ERANGE,
                            "election: the name must be 1 to %zu bytes long",
                            RK_NAME_MAX - strlen(PREFIX));
    return RK_OK;
}

enum rk_status rk_candidate_init(struct rk_candidate *out, rukun_client *client,
                                 const char *election, const char *value,
                                 const rukun_lock_opts *opts, rukun_error *err)
{
    enum rk_status status = rk_election_resource(out->resource, client, election, err);
    if (status != RK_OK) return status;
    if (value == NULL) value = "";
    if (strlen(value) > VALUE_MAX)
        return rk_error_set(err, RK_ERANGE, "value: longer than %d bytes", VALUE_MAX);
    rukun_lock_opts *own = &out->opts;
    rukun_lock_opts_init(own);
    status = RK_OPTIONS_TAKE(own, opts, "opts", err);
    if (status != RK_OK) return status;
    if (own->mode != RUKUN_EXCLUSIVE || own->lease_ms != 0 || own->owner != NULL ||
        own->limit != 0 || own->reentrant)
        return rk_error_set(err, RK_EINVAL,
                            "an election does not accept the options mode, "
                            "lease, owner, limit and reentrant");
    pthread_mutex_lock(&client->lock);
    uint64_t number = ++client->locks->owner_count;
    pthread_mutex_unlock(&client->lock);
    (void)snprintf(out->owner, sizeof(out->owner), "%s.%llu=%s", client->id,
                   (unsigned long long)number, value);
    own->owner = out->owner;
    return RK_OK;
}

rukun_status rukun_election_campaign(rukun_lock **out, rukun_client *client,
                                     const char *election, const char *value,
                                     const rukun_lock_opts *opts, rukun_error *err)
{
    if (out == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    *out = NULL;
    struct rk_candidate candidate;
    enum rk_status status =
        rk_candidate_init(&candidate, client, election, value, opts, err);
    if (status != RK_OK) return (rukun_status)status;
    return rukun_lock_acquire(out, client, candidate.resource, &candidate.opts, err);
}

struct rk_slice rk_election_value(struct rk_slice owner)
{
    const uint8_t *sign = owner.size != 0 ? memchr(owner.data, '=', owner.size) : NULL;
    if (sign == NULL) return RK_SLICE_EMPTY;
    return rk_slice_of(sign + 1, owner.size - (size_t)(sign + 1 - owner.data));
}

enum rk_status rk_election_info_call(struct rk_call **out, rukun_client *client,
                                     const char *resource, rukun_error *err)
{
    struct rk_request request;
    memset(&request, 0, sizeof(request));
    request.op = RK_OP_LOCK_INFO;
    request.resource = rk_slice_of_string(resource);
    RK_SET(&request, RESOURCE);
    request.consistency = RK_CONSISTENCY_LINEARIZABLE;
    request.forward = true;
    return rk_call_new(out, client, &request, 0, err);
}
