/* command.h - what stands in a log entry: who asked, when, and the request.
 *
 * Version 1: u8 version, blob client, varint seq, first_unanswered, stamp_ms,
 * deadline_ms, home, blob request (rk_request_encode). Version 2, which stands only in the
 * logs of groups whose machine has version 2 or later: u8 flags behind home; 1: is_kept,
 * 2: is_held. Version 3, from machine version 11 on: blob owner behind the flags.
 * Version 4, from machine version 23 on: u32 fingerprint behind the owner. */
#ifndef RK_STATE_COMMAND_H
#define RK_STATE_COMMAND_H

#include "base/bytes.h"

enum { RK_COMMAND_VERSION = 4 };

/* An owner is one of these letters, followed by a quota's prefix or a token's name. */
enum { RK_OWNER_PREFIX = 'p', RK_OWNER_TOKEN = 't', RK_OWNER_SIZE_MAX = 1 + 512 };

struct rk_command {
    struct rk_slice client;    /* at most 64 bytes; empty for the leader's own entries */
    uint64_t seq;              /* of the client, from 1; 0 for the leader's own entries */
    uint64_t first_unanswered; /* replies of this client below it may be forgotten */
    uint64_t stamp_ms;         /* group time at append; never below the last one */
    uint64_t deadline_ms;      /* group time after which it is dropped; 0: none */
    uint64_t home;             /* node number that holds the client's connection; 0: none */
    struct rk_slice request;   /* rk_request_encode form */
    struct rk_slice owner;     /* is charged for its response or session; may be empty */
    uint32_t
        fingerprint; /* is stored with its response; 0: none. See api/log/fingerprint.h */
    bool is_kept;    /* its answer is for somebody who may ask much later again */
    bool is_held;    /* the request's fence is that of a lock held right now */
};

/* Uses the lowest version that can express it. */
void rk_command_encode(struct rk_buf *out, const struct rk_command *command);
/* RK_EPROTO malformed, RK_EUNSUPPORTED a newer version. Slices point into bytes. */
RK_MUST_CHECK enum rk_status rk_command_decode(struct rk_command *out,
                                               struct rk_slice bytes);
#endif
