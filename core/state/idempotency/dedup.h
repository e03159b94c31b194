/* dedup.h - inside core/state: clients and the answers kept for them.
 *
 * A mutation is named (client, seq). Its answer is kept until the client says, by its
 * first unanswered seq, that it has it; until then the same request gets the same answer.
 * A waiting acquire has a pending answer, a cancelled request one that says so.
 *
 * Commands carry a deadline, after which they are not carried out. So a client and its
 * answers are needed as long as one of its requests can still come, and go then. What was
 * asked under a key (rk_command.is_kept) is kept for an hour from its last use; where room
 * is short the oldest of those go, after ten minutes at least. Machine version 1 keeps all
 * for an hour from the client's last request, and refuses more than so many clients.
 *
 * Since machine version 11, a response may also be in an archive (archive.h) or in a pack
 * (dedup_packs.c), and that of a consume names its deliveries without their contents. */
#ifndef RK_STATE_DEDUP_H
#define RK_STATE_DEDUP_H

#include "api/log/kept.h"
#include "state/kernel/object.h"
#include "state/kernel/tree.h"

enum {
    RK_FORGET_STEP = 16, /* answers of one client that go in one entry, or in one timer */
};

struct rk_client {
    struct rk_object object; /* its timer runs unless others' hold the client */
    struct rk_map_node node; /* machine->clients; key is the name */
    struct rk_tree answers;  /* struct rk_answer by seq */
    struct rk_tree packs;    /* struct rk_pack by its last seq */
    struct rk_payer *owner;
    uint64_t first_unanswered;
    uint64_t active_ms; /* group time of its last request under machine version 1 */
    uint64_t until_ms;  /* group time after which none of its requests can come */
    uint64_t bytes;     /* logical, of its answers and packs */
    uint32_t answer_count;
    uint32_t pending_count;
    uint32_t kept_count; /* given, and kept for their own time */
    uint8_t name[];      /* node.key.size bytes */
};

enum rk_answer_state { /* fixed: stands in records */
                       RK_ANSWER_GIVEN = 1,
                       RK_ANSWER_PENDING = 2,
                       RK_ANSWER_CANCELLED = 3, /* before the request was seen */
};

struct rk_answer {
    struct rk_object object;   /* its timer runs while it is in machine->kept */
    struct rk_tree_node order; /* in client->answers */
    uint64_t seq;
    struct rk_heap_node kept; /* in machine->kept: given, and is_kept */
    struct rk_client *client;
    struct rk_object *wait;     /* RK_ANSWER_PENDING: what waits */
    uint8_t *body;              /* RK_ANSWER_GIVEN: the encoded reply; `own`, or owned */
    struct rk_kept_reply *held; /* owned; in place of body, or NULL */
    uint64_t until_ms;    /* group time until which it is needed; 0: of machine version 1 */
    uint32_t body_size;   /* encoded, also of what is held */
    uint32_t fingerprint; /* RK_ANSWER_PENDING: for its reply, or 0 */
    uint8_t state;
    bool is_kept;
    uint8_t own[]; /* a body that was known from the beginning */
};

/* What an answer is to say: one of the two, or neither where it is not given. */
struct rk_answer_body {
    struct rk_slice bytes;      /* borrowed */
    struct rk_kept_reply *held; /* the answer takes it over, also when that fails */
};

struct rk_pack;

extern const struct rk_object_class rk_dedup_classes[], rk_pack_classes[];

/* --- dedup.c: what apply asks */

/* Whether the response goes into an archive, provided that its client has no record. */
bool rk_command_is_archived(const struct rk_machine *machine,
                            const struct rk_command *command);
/* Completes the stored response to a retry. Call it again to resume after rk_dedup_begin
 * has returned RK_PAGE_MISSING. */
RK_MUST_CHECK enum rk_status rk_dedup_replay(struct rk_machine *machine,
                                             struct rk_apply *apply);
/* Before the handler. *is_done: the entry was answered, re-attached or refused and there
 * is nothing to execute; else *client takes the answer, or is NULL if an archive will.
 * apply->reply may be filled. */
RK_MUST_CHECK enum rk_status rk_dedup_begin(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_client **client, bool *is_done);
/* After the handler: remembers the answer, or that it is pending. */
RK_MUST_CHECK enum rk_status rk_dedup_end(struct rk_machine *machine,
                                          struct rk_apply *apply, struct rk_client *client);
/* Answers a request that was pending: remembers the answer and calls output->reply. */
RK_MUST_CHECK enum rk_status rk_answer_pending(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_slice client, uint64_t seq,
                                               struct rk_reply *reply);
/* RK_OP_CALL_CANCEL and RK_OP_LOCK_CANCEL. */
RK_MUST_CHECK enum rk_status rk_dedup_cancel(struct rk_machine *machine,
                                             struct rk_apply *apply);
/* RK_OP_CALL_CLOSE. */
RK_MUST_CHECK enum rk_status rk_dedup_close(struct rk_machine *machine,
                                            struct rk_apply *apply);

/* --- dedup_table.c: clients, answers, and how long they stay */

struct rk_client *rk_client_find(const struct rk_machine *machine, struct rk_slice name);
struct rk_answer *rk_answer_find(const struct rk_client *client, uint64_t seq);
/* In the order of seq. NULL if there is none. */
struct rk_answer *rk_answer_first(const struct rk_client *client);
struct rk_answer *rk_answer_after(const struct rk_client *client, uint64_t seq);
/* Adds the bytes of answers or packs, modulo 2^64. */
void rk_client_count(struct rk_machine *machine, struct rk_client *client, uint64_t bytes);
/* NULL: no memory. id 0 unless restoring. */
struct rk_client *rk_client_enter(struct rk_machine *machine, struct rk_slice name,
                                  struct rk_slice owner, uint64_t id);
struct rk_answer *rk_answer_enter(struct rk_machine *machine, struct rk_client *client,
                                  uint64_t seq, enum rk_answer_state state,
                                  struct rk_answer_body body, uint64_t id);
/* Its memory only. */
void rk_answer_free(struct rk_answer *answer);
/* Replaces the body, if it has one. */
RK_MUST_CHECK enum rk_status rk_answer_give(struct rk_machine *machine,
                                            struct rk_answer *answer,
                                            struct rk_answer_body body);
/* Nothing may be pending there. */
RK_MUST_CHECK enum rk_status rk_answer_drop(struct rk_machine *machine,
                                            struct rk_answer *answer);
/* Answers below first_unanswered are not needed any more, and up to `max` of them go. A
 * wait among them was given up. */
RK_MUST_CHECK enum rk_status rk_client_forget(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_client *client,
                                              uint64_t first_unanswered, uint32_t max);
/* With all its answers. */
RK_MUST_CHECK enum rk_status rk_client_drop(struct rk_machine *machine,
                                            struct rk_apply *apply,
                                            struct rk_client *client);
/* Machine version 2: a request of the client that can come until then was seen. */
void rk_client_need(struct rk_client *client, uint64_t until_ms);
/* Machine version 2: the answer was just given or used; it is needed until until_ms, or for
 * its own time. The client's timer is set where nothing else holds the client. */
RK_MUST_CHECK enum rk_status rk_answer_need(struct rk_machine *machine,
                                            struct rk_answer *answer, uint64_t now,
                                            uint64_t until_ms);
/* Machine version 2: its timer runs if it has to. */
void rk_client_watch(struct rk_machine *machine, struct rk_client *client, uint64_t now);
/* Machine version 2: the oldest kept answers go until all answers take `room` bytes, at
 * most *steps of them, which is counted down; none that was used in the last ten minutes.
 */
RK_MUST_CHECK enum rk_status rk_answers_give(struct rk_machine *machine, uint64_t now,
                                             uint64_t room, uint32_t *steps);
bool rk_answers_can_give(const struct rk_machine *machine, uint64_t now);
bool rk_answer_is_before(const struct rk_heap_node *a, const struct rk_heap_node *b);
enum rk_status rk_client_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object);
enum rk_status rk_answer_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object);

/* --- dedup_packs.c; all can fail with RK_ENOMEM */

/* Packs some answers of a touched client, if it has very many. */
RK_MUST_CHECK enum rk_status rk_client_pack(struct rk_machine *machine,
                                            struct rk_client *client);
/* The pack with the response to a request, or NULL. client may be NULL. */
struct rk_pack *rk_pack_find(const struct rk_client *client, uint64_t seq,
                             struct rk_slice *response);
/* Keeps it at least until until_ms, which is not in the past. */
RK_MUST_CHECK enum rk_status rk_pack_use(struct rk_machine *machine, struct rk_pack *pack,
                                         uint64_t until_ms);
/* Removes up to `max` packs that are below the client's first_unanswered. */
RK_MUST_CHECK enum rk_status rk_packs_forget(struct rk_machine *machine,
                                             struct rk_client *client, uint32_t max);

/* --- dedup_body.c */

/* Completes the deliveries of a stored response, and removes those that have ended. For
 * protocol adapters, `found` is then set, and `count` is how many of their messages still
 * exist. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_response_refill(const struct rk_machine *machine,
                                                struct rk_reply *reply,
                                                struct rk_arena *arena);
/* Machine version 11 begins: stored responses let go of their messages. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_answers_strip(struct rk_machine *machine);

/* Its bytes lie in machine->scratch. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_answer_body_make(struct rk_machine *machine,
                                                 struct rk_answer_body *out,
                                                 const struct rk_reply *reply);
/* Of a record's bytes. RK_ENOMEM, RK_EPROTO. */
RK_MUST_CHECK enum rk_status rk_answer_body_restore(struct rk_machine *machine,
                                                    struct rk_answer_body *out,
                                                    struct rk_slice bytes);
void rk_answer_body_put(struct rk_buf *out,
                        const struct rk_answer *answer); /* for a record */
void rk_answer_held_free(struct rk_kept_reply *held);    /* NULL is fine */
/* Of one that is given; slices point into it. */
RK_MUST_CHECK enum rk_status rk_answer_show(struct rk_reply *out,
                                            const struct rk_answer *answer,
                                            struct rk_arena *arena);

/* --- dedup_record.c */

/* The history ends: clients of group 0 are forgotten, whose answers are grants and sessions
 * of that history; of others what they consumed. Nothing may be pending. */
RK_MUST_CHECK enum rk_status rk_dedup_retire(struct rk_machine *machine,
                                             struct rk_apply *apply);

/* Defragmentation: see rk_object_class.relocate. */
void rk_client_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_answer_relocate(struct rk_relocation *move, struct rk_object *object);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Client (kind 2), trailing fields | 2 | `varint until`: the group time after which
 *   none of its requests can arrive
 * - Idempotency record (kind 3), trailing fields | 2 | `varint until, u8 kept` (1:
 *   retained for an hour after its last use)
 * - Archive of responses; 5 for those with an `Idempotency-Key` (kind 4, 5) | 11 | `blob
 *   topic, u8 kind, blob owner, varint opened, varint until`, then for each response a
 *   16-byte digest of its request ID and `blob response`. `until` is 0 after the topic
 *   was dropped.
 * - Pack of a client's responses (kind 6) | 11 | `varint ID of the client, varint last
 *   seq, varint until, blob responses`. Each has `varint seq minus the previous one,
 *   blob response`.
 * - Client (kind 2), session, trailing fields | 11 | `blob owner`, if there is one. A
 *   session's `u8` then precedes it, and is 0 while it is open.
 * - Pending response | 23 | `u32 fingerprint` at the end
 *
 * Client and idempotency records that were created at machine version 1 have no trailing
 * fields, even in later snapshots. From machine version 11, a stored response lists
 * deliveries without their contents. */

#endif
