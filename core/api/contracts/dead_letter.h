/* dead_letter.h - what a dead letter carries besides its message, on both engines.
 *
 * From machine version 13 on, this is in hidden headers. Their names start with a NUL, so
 * clients cannot use them, and responses never show them. In an outbox entry, a hidden
 * header is the last one.
 *
 * A job's ID must work although a dead_topic is in another group or slot. Its record
 * therefore stays in the source for RK_DEAD_JOB_MS, and the dead letter gets a hidden
 * unique key: a NUL and the job's ID. A late ack or a delete ends the job, and appends a
 * retraction to the outbox that carried the dead letter. A dead letter that returns gets
 * the job's ID back from the record.
 *
 * From version 17 on, newer jobs do not displace that record. When the dead letter ends
 * without returning, its topic sends a notice to the source, which releases the record.
 *
 * From version 18 on, the dead letter also carries what the record knows, so the record is
 * the first thing to go when memory is short. The source then keeps one forwarding for each
 * dead_topic, with the highest evicted number. The broker follows it for queue.job,
 * queue.delete and queue.ack, and a returning dead letter gets the ID back by itself.
 *
 * From version 20 on, a purge or drop of a dead_topic delivers the dead letters that wait
 * for it in outboxes with RK_OUTBOX_TTL_EXPIRED. The topic only sends their notices.
 *
 * Before machine version 16, the record stays only for keep_ms, or for RK_LATE_ACK_MS after
 * a timeout, and the returning message gets a new ID.
 *
 * A message that times out for the last time behind an older one of its group is overdue.
 * It stays delayed until it is the oldest, and then becomes a dead letter. */
#ifndef RK_API_DEAD_LETTER_H
#define RK_API_DEAD_LETTER_H

#include "api/contracts/debounce.h"
#include "api/contracts/waiting.h"

enum {
    RK_LATE_ACK_MS = 3600000,
    RK_OVERDUE_CHECK_MS = 60000, /* the timer of an overdue message */
    /* A topic's newest records are not spare, nor are those of letters in its outboxes. */
    RK_DEAD_JOBS_KEPT = 128,
    RK_DISCARDED_LETTERS_VERSION = 20,
};

#define RK_DEAD_JOB_MS UINT64_C(2592000000) /* 30 days */

/* The RK_HEADER_REASON of a dead letter whose last delivery timed out. */
#define RK_REASON_TIMEOUT RK_SLICE_LITERAL("visibility timeout expired")

/* "<failed_at><identity> <unique key>". The key is the one that the message held, or empty.
 * In a dead_topic, the identity is ",<attempts>,<failures>,<published_at>" from version 18
 * on. Otherwise it is empty. */
#define RK_HEADER_LETTER RK_SLICE_LITERAL("\0letter")

/* An outbox entry with this header is no message. It removes the dead letter whose hidden
 * key is the value. */
#define RK_HEADER_RETRACT RK_SLICE_LITERAL("\0retract")

/* Precedes RK_HEADER_RETRACT if the dead letter is to be redriven instead of removed. */
#define RK_HEADER_RECALL RK_SLICE_LITERAL("\0recall")

/* Precedes RK_HEADER_RETRACT, whose key is then a single NUL, in a notice. Its data has a
 * u64 number for each job whose dead letter has ended in the way that the value names, and
 * for each next step that has ended: see RK_NOTICE_STEP_BIT. */
#define RK_HEADER_NOTICE  RK_SLICE_LITERAL("\0notice")
#define RK_NOTICE_REMOVED RK_SLICE_LITERAL("removed") /* deleted, purged or expired */
#define RK_NOTICE_HANDLED RK_SLICE_LITERAL("handled") /* acked, copied or moved on */

/* Of a job that has returned from a dead_topic: its attempts until then, in decimal. Its
 * delivery IDs continue from there, but `attempt` starts again at 1. A job that was
 * replaced before machine version 26 can have it too, followed by a comma and a time. */
#define RK_HEADER_ATTEMPTS RK_SLICE_LITERAL("\0attempts")

/* Marks a dead letter on the way back to its source, with its original ID and the
 * identity of RK_HEADER_LETTER. The source drops it if it has accepted a late ack, and
 * otherwise rejects later ones. The message is stored without this header, and without its
 * unique key if that is taken. */
#define RK_HEADER_RETURN RK_SLICE_LITERAL("\0return")

struct rk_letter {
    uint64_t failed_at; /* ms since 1970 */
    struct rk_slice unique_key;
    struct rk_slice identity; /* the text of the following, or empty */
    uint32_t attempts, failures;
    uint64_t published_at;
};

/* Splits "<text><identity>". It fills in the identity, and returns the text. */
static inline struct rk_slice rk_identity_take(struct rk_letter *out, struct rk_slice value)
{
    uint64_t numbers[3] = {0};
    size_t size = 0;
    while (size < value.size && value.data[size] != ',')
        size++;
    if (size == value.size) return value;
    for (size_t at = size + 1, i = 0; at < value.size && i < 3; at++) {
        if (value.data[at] == ',')
            i++;
        else
            numbers[i] = numbers[i] * 10 + (uint8_t)(value.data[at] - '0');
    }
    out->identity = rk_slice_of(value.data + size, value.size - size);
    out->attempts = (uint32_t)numbers[0];
    out->failures = (uint32_t)numbers[1];
    out->published_at = numbers[2];
    return rk_slice_of(value.data, size);
}

/* The result borrows from the value of RK_HEADER_LETTER. It is zeroed if that is empty. */
static inline struct rk_letter rk_letter_parse(struct rk_slice value)
{
    struct rk_letter letter = {0, {NULL, 0}, {NULL, 0}, 0, 0, 0};
    size_t at = 0;
    while (at < value.size && value.data[at] != ' ')
        at++;
    const struct rk_slice digits = rk_identity_take(&letter, rk_slice_of(value.data, at));
    for (size_t i = 0; i < digits.size; i++)
        letter.failed_at = letter.failed_at * 10 + (uint8_t)(digits.data[i] - '0');
    if (at < value.size && value.size - at - 1 <= RK_NAME_MAX)
        letter.unique_key = rk_slice_of(value.data + at + 1, value.size - at - 1);
    return letter;
}

/* Removes a header in place, and returns its value or an empty slice. */
static inline struct rk_slice rk_headers_take(struct rk_headers *headers,
                                              struct rk_slice name)
{
    struct rk_slice value = RK_SLICE_EMPTY;
    uint32_t count = 0;
    for (uint32_t i = 0; i < headers->count; i++) {
        if (rk_slice_is_equal(headers->items[i].name, name))
            value = headers->items[i].value;
        else
            headers->items[count++] = headers->items[i];
    }
    headers->count = count;
    return value;
}

/* The value of the last header if it has this name, or else an empty slice. */
static inline struct rk_slice rk_headers_last(struct rk_headers headers,
                                              struct rk_slice name)
{
    bool has_it = headers.count != 0 &&
                  rk_slice_is_equal(headers.items[headers.count - 1].name, name);
    return has_it ? headers.items[headers.count - 1].value : RK_SLICE_EMPTY;
}

struct rk_restart {
    uint64_t attempts;
    uint64_t at; /* ms since 1970, or 0 */
};

/* Parses the value of RK_HEADER_ATTEMPTS, which may be empty. */
static inline struct rk_restart rk_restart_parse(struct rk_slice value)
{
    uint64_t numbers[2] = {0, 0};
    for (size_t at = 0, i = 0; at < value.size; at++) {
        if (value.data[at] == ',')
            i = 1;
        else
            numbers[i] = numbers[i] * 10 + (uint8_t)(value.data[at] - '0');
    }
    return (struct rk_restart){numbers[0], numbers[1]};
}

/* Replaces the hidden headers of a response's line with the values that they stand for.
 * RK_ENOMEM. */
RK_MUST_CHECK static inline enum rk_status
rk_line_reveal(struct rk_delivery_out *line, bool is_delivery, struct rk_arena *arena)
{
    if (rk_group_is_hidden(line->group)) {
        if (!is_delivery) line->unique_key = rk_hidden_group_key(line->group);
        line->group = RK_SLICE_EMPTY;
    }
    if (line->headers.count == 0) return RK_OK;
    if (rk_slice_is_equal(line->headers.items[0].name, RK_HEADER_JOBSET)) {
        line->jobset = rk_jobset_tag_parse(line->headers.items[0].value).name;
        line->headers.items++;
        line->headers.count--;
    }
    (void)rk_headers_take(&line->headers, RK_HEADER_STEP);
    (void)rk_headers_take(&line->headers, RK_HEADER_PUBLISHED);
    const struct rk_slice waiting = rk_headers_take(&line->headers, RK_HEADER_WAITING);
    const struct rk_slice letter = rk_headers_take(&line->headers, RK_HEADER_LETTER);
    uint64_t earlier =
        rk_restart_parse(rk_headers_take(&line->headers, RK_HEADER_ATTEMPTS)).attempts;
    if (earlier <= line->attempt) line->attempt -= (uint32_t)earlier;
    if (is_delivery) return RK_OK;
    const struct rk_letter parsed = rk_letter_parse(letter);
    line->failed_at = parsed.failed_at;
    if (line->unique_key.size == 0) line->unique_key = parsed.unique_key;
    return rk_waiting_show(&line->waiting_for, waiting, arena);
}

/* The tag of a next step, or a zeroed one. */
static inline struct rk_jobset_tag rk_step_tag(struct rk_headers headers)
{
    bool is_step =
        headers.count != 0 && rk_slice_is_equal(headers.items[0].name, RK_HEADER_STEP);
    return rk_jobset_tag_parse(is_step ? headers.items[0].value : RK_SLICE_EMPTY);
}

static inline bool rk_is_recall(const struct rk_message_in *message)
{
    return message->headers.count == 2 &&
           rk_slice_is_equal(message->headers.items[0].name, RK_HEADER_RECALL);
}

static inline bool rk_is_notice(const struct rk_message_in *message)
{
    return message->headers.count == 2 &&
           rk_slice_is_equal(message->headers.items[0].name, RK_HEADER_NOTICE);
}

static inline bool rk_is_retraction(const struct rk_message_in *message)
{
    return rk_headers_last(message->headers, RK_HEADER_RETRACT).size != 0;
}
#endif
