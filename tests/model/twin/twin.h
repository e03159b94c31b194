/* twin.h - what twin*.c share. */
#ifndef RK_TESTS_TWIN_H
#define RK_TESTS_TWIN_H

#include "../../unit/state/data_bench.h"

/* Records that the two IDs name the same message, and fails if one of them named another.
 */
void twin_learn(struct rk_slice machine, struct rk_slice store);

/* The response of Redis to the last request. */
const struct rk_reply *twin_store_reply(void);
/* Checks all topics, as the nodes do in the background. */
void twin_sweep(struct bench *bench);
/* Runs a script on the store's Redis, and returns its number. */
int64_t twin_eval(const char *script);
/* The number of strings, fields and members in keys without a TTL. */
uint64_t twin_lasting_items(void);
/* Makes the store believe that the topic has this number. */
void twin_remember(const char *topic, uint64_t number);
/* Makes the store read and raise the format with its next request. */
void twin_reconnect(void);

/* Gives Redis the time of the machine. */
void twin_set_time(const struct bench *bench);
/* Runs the event loop once. */
void twin_run_once(void);
/* Compares the store's response to a write with that of the machine. */
void twin_check(struct bench *bench, const struct rk_reply *expected,
                const struct rk_reply *seen);

/* The writes between these two calls reach Redis together, so the store merges those that
 * it can. They may name only IDs from before, and no time may pass. */
void twin_burst_begin(const struct bench *bench);
void twin_burst_end(struct bench *bench);
bool twin_is_in_burst(void);
/* The responses of the machine and of the store to the call with that number. */
void twin_burst_expect(uint64_t number, const struct rk_reply *reply);
void twin_burst_receive(uint64_t number, const struct rk_reply *reply);

void twin_outbox_reset(void);
/* Replaces the machine's seq in a request with that of the store. */
void twin_outbox_request(struct rk_request *request);
/* Rewrites what has to differ in a response of the store: IDs of relayed messages, seqs,
 * streams, and the sizes of dead letters. */
void twin_outbox_reply(const struct rk_reply *expected, struct rk_reply *reply,
                       struct rk_arena *arena);

void twin_sets_reset(void);
/* The store's incarnation for that of the machine. */
uint64_t twin_incarnation(uint64_t machine);
/* The same in the header of a member, which is changed in place. */
/* Appends the store's form of a step in a notice. False: the number is that of a job. */
bool twin_step_token(struct rk_buf *out, uint64_t number);
void twin_tag_across(struct rk_headers headers, struct rk_arena *arena);
/* Rewrites the incarnations and the IDs of members in a response of the store. */
void twin_sets_reply(const struct rk_reply *expected, struct rk_reply *reply,
                     struct rk_arena *arena);
#endif
