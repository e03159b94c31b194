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

/* --- Stored form of a command
 *
 * The data of a state machine entry is a command (`core/state/command.h`):
 *
 * Type | Field:
 * - u8 | Version: 4 with a fingerprint, 3 with an owner, 2 if any flag is set, otherwise
 *   1
 * - blob | Client ID
 * - varint | Sequence number of the request
 * - varint | First unanswered sequence number
 * - varint | Timestamp in group time
 * - varint | Deadline in group time (0: none)
 * - varint | Number of the node that holds the client's connection (`home`, 0: none)
 * - u8 | Flags, from version 2. 1: retain the response as for an `Idempotency-Key`. 2:
 *   the request's fencing token belonged to a held lock.
 * - blob | Owner (server/host/shard/resources/account.h), from version 3: `p` and a
 *   quota prefix, or `t` and a token name
 * - u32 | Fingerprint of a request with an `Idempotency-Key`
 *   (`core/api/log/fingerprint.h`), from version 4. Its stored response keeps it.
 * - blob | Request
 *
 * Version 2 appears only in groups at machine version 2 or later, version 3 from 11, and
 * version 4 from 23. From machine version 6, the field `number` of `lock.acquire` holds
 * the owner's scope. Only nodes can set it.
 *
 * --- Schedule firings
 *
 * The `value` of `internal.schedule_advance` is a sequence of `varint schedule ID,
 * varint revision, varint next firing time, varint count`, each followed by `count`
 * varint times that were delivered. From machine version 13, 256 can be added to
 * `count`. One byte per time then follows: 1 if `overlap` dropped the firing. A firing's
 * message has the origin source `0xff` plus the schedule's ID in decimal. Its stream is
 * the history in which the schedule was created, and its sequence number is the
 * scheduled time.
 *
 * --- Salvages
 *
 * The `value` of `internal.salvage` is `varint index of the affected entry` (0: none),
 * `varint thaws, u8 may diverge`, and 128 bytes with one bit for each lost page
 * (core/state/backlog.h). */

#endif
