/* Translates between the outboxes of the two engines. Each has its own seqs, streams and
 * message IDs. */
#include "twin.h"

#include "api/contracts/dead_letter.h"
#include "api/contracts/outbox.h"
#include "base/assert.h"
#include "base/hash.h"

#include <stdio.h>

enum {
    SEQS_MAX = 1 << 16,
    ID_GROWTH_MAX = 48, /* bytes that the store's longer IDs add to a dead letter's cost */
    NOTICE_GROWTH_MAX = 512, /* and to the notices of an outbox */
};

struct seq_pair {
    uint64_t lane, machine, store;
};

static struct {
    struct seq_pair seqs[SEQS_MAX];
    uint32_t count;
    uint64_t lane; /* of the current request */
    bool has_delivered, has_notices;
} known;

void twin_outbox_reset(void)
{
    known.count = 0;
    known.has_delivered = known.has_notices = false;
}

void twin_outbox_request(struct rk_request *request)
{
    known.has_delivered |= request->op == RK_OP_DELIVER || request->op == RK_OP_JOBSET_OPEN;
    /* The end of a step sends a notice too, which is longer in the store. */
    known.has_notices |= request->op == RK_OP_JOBSET_OPEN;
    known.has_notices |= request->op == RK_OP_ROUTES && request->value.bytes.size != 0 &&
                         request->value.bytes.data[0] != 0;
    if (request->op != RK_OP_OUTBOX_READ && request->op != RK_OP_OUTBOX_TRIM) return;
    known.lane = rk_hash_seeded(request->to, rk_hash(request->topic));
    for (uint32_t i = 0; i < known.count; i++) {
        if (known.seqs[i].lane != known.lane || known.seqs[i].machine != request->number)
            continue;
        request->number = known.seqs[i].store;
        return;
    }
}

/* The ID differs, and the store's time of the publish can be a little later. */
static void check_origin(struct rk_slice expected, struct rk_slice seen)
{
    char texts[2][4 * RK_DELIVERY_ID_SIZE];
    const char *words[2][4];
    for (int i = 0; i < 2; i++) {
        struct rk_slice value = i == 0 ? expected : seen;
        char *rest = NULL;
        (void)snprintf(texts[i], sizeof(texts[i]), "%.*s", (int)value.size,
                       (const char *)value.data);
        for (int word = 0; word < 4; word++) {
            words[i][word] = strtok_r(word == 0 ? texts[i] : NULL, " ", &rest);
            RK_ASSERT(words[i][word] != NULL);
        }
    }
    RK_ASSERT(strcmp(words[0][0], words[1][0]) == 0 &&
              strcmp(words[0][3], words[1][3]) == 0);
    RK_ASSERT(strcmp(words[0][2], words[1][2]) <= 0 &&
              strcmp(words[1][2], words[1][3]) <= 0);
}

static void hidden_key_across(struct rk_slice expected, struct rk_slice *seen)
{
    RK_ASSERT(expected.size > 1 && expected.data[0] == '\0');
    twin_learn(rk_slice_of(expected.data + 1, expected.size - 1),
               rk_slice_of(seen->data + 1, seen->size - 1));
    *seen = expected;
}

/* The store got the machine's dead letters, so its notices have the machine's IDs. */
static void notice_across(struct rk_slice numbers, struct rk_slice *ids)
{
    uint64_t sum = 0;
    for (size_t at = 0; at < numbers.size; at += sizeof(uint64_t)) {
        uint64_t number = rk_take_u64(numbers.data + at);
        struct rk_buf token = {0};
        sum += twin_step_token(&token, number) ? rk_hash(rk_buf_slice(&token))
                                               : rk_hash_mix(number, 1);
        rk_buf_fini(&token);
    }
    for (size_t start = 0, end = 0; end <= ids->size; end++) {
        struct rk_delivery_id id;
        if (end < ids->size && ids->data[end] != ' ') continue;
        const struct rk_slice text = rk_slice_of(ids->data + start, end - start);
        bool is_job = rk_delivery_id_parse(&id, text) == RK_OK;
        sum -= is_job ? rk_hash_mix(id.message, 1) : rk_hash(text);
        start = end + 1;
    }
    if (sum == 0) *ids = numbers;
}

static void entry_across(const struct rk_message_in *expected, struct rk_message_in *entry,
                         struct rk_arena *arena)
{
    RK_ASSERT(known.count < SEQS_MAX);
    known.seqs[known.count++] =
        (struct seq_pair){known.lane, expected->origin.seq, entry->origin.seq};
    entry->origin.seq = expected->origin.seq;
    entry->origin.stream = expected->origin.stream;
    uint32_t count = entry->headers.count;
    if (entry->unique_key.size != 0 && entry->unique_key.data[0] == '\0')
        hidden_key_across(expected->unique_key, &entry->unique_key);
    if (count != 0 && expected->headers.count != 0) {
        struct rk_header first = expected->headers.items[0];
        twin_tag_across((struct rk_headers){&first, 1}, arena);
        if (rk_slice_is_equal(first.value, entry->headers.items[0].value))
            entry->headers.items[0].value = expected->headers.items[0].value;
    }
    if (rk_is_notice(entry) && rk_is_notice(expected))
        notice_across(expected->data.bytes, &entry->data.bytes);
    else if (rk_is_retraction(entry))
        hidden_key_across(rk_headers_last(expected->headers, RK_HEADER_RETRACT),
                          &entry->headers.items[count - 1].value);
    if (!entry->origin.is_dead_letter || count != expected->headers.count) return;
    for (uint32_t i = 0; i < count; i++) {
        struct rk_header *header = &entry->headers.items[i];
        struct rk_slice value = expected->headers.items[i].value;
        if (rk_slice_is_equal(header->name, RK_SLICE_LITERAL("rukun-source-id")))
            twin_learn(value, header->value);
        else if (rk_slice_is_equal(header->name, RK_HEADER_ORIGIN))
            check_origin(value, header->value);
        else
            continue;
        header->value = value;
    }
}

static void entries_across(const struct rk_reply *expected, struct rk_reply *reply,
                           struct rk_arena *arena)
{
    struct rk_reader machine, store;
    struct rk_buf out;
    uint64_t last = 0;
    if (reply->count != expected->count) return;
    rk_reader_init(&machine, expected->value.bytes);
    rk_reader_init(&store, reply->value.bytes);
    rk_buf_init(&out);
    for (uint64_t i = 0; i < reply->count; i++) {
        struct rk_message_in entries[2];
        RK_ASSERT(rk_message_decode(&entries[0], &machine, arena) == RK_OK);
        RK_ASSERT(rk_message_decode(&entries[1], &store, arena) == RK_OK);
        RK_ASSERT(entries[1].origin.seq > last && entries[1].origin.stream != 0);
        last = entries[1].origin.seq;
        entry_across(&entries[0], &entries[1], arena);
        rk_message_encode(&out, &entries[1]);
    }
    RK_ASSERT(rk_reader_left(&store) == 0);
    reply->value.bytes = rk_arena_copy(arena, rk_buf_slice(&out));
    rk_buf_fini(&out);
}

static void forgive_bytes(uint64_t expected, uint64_t *bytes, uint64_t count)
{
    if (known.has_notices && *bytes >= expected &&
        *bytes <= expected + count * ID_GROWTH_MAX + (count != 0) * NOTICE_GROWTH_MAX)
        *bytes = expected;
}

void twin_outbox_reply(const struct rk_reply *expected, struct rk_reply *reply,
                       struct rk_arena *arena)
{
    if (reply->op == RK_OP_OUTBOX_READ) entries_across(expected, reply, arena);
    if (known.has_delivered && reply->message_count == expected->message_count) {
        for (uint32_t i = 0; i < reply->message_count; i++)
            twin_learn(expected->messages[i].message_id, reply->messages[i].message_id);
        struct rk_delivery_id id;
        if (reply->op == RK_OP_QUEUE_PEEK && reply->after.size != 0 &&
            rk_delivery_id_parse(&id, expected->after) == RK_OK)
            twin_learn(expected->after, reply->after);
    }
    for (uint32_t i = 0; i < reply->outbox_count && i < expected->outbox_count; i++)
        forgive_bytes(expected->outboxes[i].bytes, &reply->outboxes[i].bytes,
                      reply->outboxes[i].count);
    if (reply->topic_stats == NULL || expected->topic_stats == NULL) return;
    struct rk_topic_stats *stats = rk_arena_calloc(arena, 1, sizeof(*stats));
    *stats = *reply->topic_stats;
    forgive_bytes(expected->topic_stats->outbox_bytes, &stats->outbox_bytes, stats->outbox);
    reply->topic_stats = stats;
}
