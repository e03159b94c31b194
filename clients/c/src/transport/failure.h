/* failure.h - why the client could not connect, for error messages. */
#ifndef RUKUN_TRANSPORT_FAILURE_H
#define RUKUN_TRANSPORT_FAILURE_H

#include "shared/client.h"

struct rk_failure { /* written by the I/O thread (lock) */
    char text[256];
    /* The rest matters only until the client has reached its cluster for the first time. */
    bool has_cluster;
    enum rk_status status;    /* of a rejected handshake, or RK_OK */
    bool has_mismatch;        /* the text describes a TLS mismatch, see mismatch.h */
    bool has_empty_variable;  /* RUKUN_ENDPOINTS is "", so the endpoints are the default */
    bool has_only_mismatches; /* every endpoint has one */
    uint64_t final_ms;        /* when a node last confirmed a cause that needs the user */
};

/* Records that an attempt failed, unless that would hide a cause that the user must fix. */
void rk_failure_note(struct rukun_client *client, const char *address, const char *why);
/* Records that a node rejected the handshake or the token. */
void rk_failure_note_rejection(struct rukun_client *client, const char *address,
                               enum rk_status status, const char *why);
/* (io or lock) Whether an attempt after since_ms has shown that retrying is pointless. */
bool rk_failure_is_final(const struct rk_failure *failure, uint64_t since_ms);
/* (io or lock) The error of a client that has not reached its cluster in waited_ms. */
enum rk_status rk_failure_report(const struct rk_failure *failure, uint64_t waited_ms,
                                 rukun_error *err);
#endif
