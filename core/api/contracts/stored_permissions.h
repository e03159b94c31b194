/* stored_permissions.h - what an external store reports about tokens and roles. */
#ifndef RK_API_CONTRACTS_STORED_PERMISSIONS_H
#define RK_API_CONTRACTS_STORED_PERMISSIONS_H

#include <stdbool.h>
#include <stdint.h>

/* Times are boot times, and indexes are those of group 0. */
struct rk_stored_permissions {
    bool has_tokens;    /* some node has reported that the cluster has a token */
    uint64_t newest;    /* the highest index of a change that any master has had */
    uint64_t published; /* the index that every master has */
    uint64_t asked_ms;  /* no master had a later change at this time; 0: unknown */
    uint64_t since_ms;  /* a master may have lost writes before this time */
};
#endif
