/* internal.outbox_list: queue.outbox for each topic of a group on a page of the watch list.
 *
 * A cursor is the size of a topic's name, a colon and that name. If the page ended within
 * the topic's outboxes, the last destination follows. */
#include "redis/queues/queues_internal.h"

#include "api/encoding/found.h"

enum { PAGE_TOPICS = 64, TOPIC_OUTBOXES = 64 };

struct listed_topic {
    struct rk_slice name;
    struct rk_outbox_line *lines;
    uint32_t count;
    bool has_more;
};

/* In the call's arena. */
struct listing {
    struct rk_slice first, after; /* the two names of the request's cursor */
    struct listed_topic topics[PAGE_TOPICS];
    uint32_t count;
    enum rk_status status; /* of a part that failed */
};

static void respond(struct rk_ask *call)
{
    const struct listing *listing = call->gathered;
    struct rk_reply out = {.is_bulk = true};
    struct rk_buf *cursor = &call->store->scratch;
    size_t total = 1;
    for (uint32_t i = 0; i < listing->count; i++)
        total += listing->topics[i].count;
    out.outboxes = rk_arena_calloc(&call->arena, total, sizeof(*out.outboxes));
    rk_buf_reset(cursor);
    for (uint32_t i = 0; out.outboxes != NULL && i < listing->count; i++) {
        const struct listed_topic *topic = &listing->topics[i];
        for (uint32_t j = 0; j < topic->count; j++)
            out.outboxes[out.outbox_count++] = topic->lines[j];
        if (!topic->has_more && i + 1 < PAGE_TOPICS) continue;
        rk_buf_printf(cursor, "%zu:", topic->name.size);
        rk_buf_append_slice(cursor, topic->name);
        if (topic->has_more) rk_buf_append_slice(cursor, topic->lines[topic->count - 1].to);
        break;
    }
    out.after = rk_arena_copy(&call->arena, rk_buf_slice(cursor));
    if (listing->status != RK_OK)
        rk_ask_fail(call, listing->status, NULL, "cannot list the outboxes in Redis: %s",
                    rk_status_text(listing->status));
    else if (out.outboxes == NULL || cursor->is_failed || out.after.size != cursor->size)
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
    else
        rk_ask_answer(call, &out);
}

static enum rk_status lines_copy(struct listed_topic *out, const struct rk_reply *reply,
                                 struct rk_arena *arena)
{
    out->lines = rk_arena_calloc(arena, reply->outbox_count + 1, sizeof(*out->lines));
    if (out->lines == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < reply->outbox_count; i++) {
        out->lines[i] = reply->outboxes[i];
        out->lines[i].topic = out->name;
        out->lines[i].to = rk_arena_copy(arena, reply->outboxes[i].to);
        if (out->lines[i].to.size == 0) return RK_ENOMEM;
    }
    out->count = reply->outbox_count;
    out->has_more = reply->after.size != 0;
    return RK_OK;
}

static void part_done(struct rk_ask *whole, struct rk_ask *part,
                      const struct rk_reply *reply, bool is_last)
{
    struct listing *listing = whole->gathered;
    enum rk_status status = reply->status;
    if (status == RK_OK)
        status = lines_copy(&listing->topics[part->part], reply, &whole->arena);
    if (status != RK_OK && status != RK_ENOENT) listing->status = status;
    if (is_last) respond(whole);
}

static enum rk_status part_start(struct rk_ask *whole, struct rk_slice name)
{
    struct listing *listing = whole->gathered;
    const struct rk_store_io *io = &whole->store->io;
    struct rk_request request;
    uint32_t part = listing->count++;
    listing->topics[part].name = rk_arena_copy(&whole->arena, name);
    if (listing->topics[part].name.size == 0) return RK_ENOMEM;
    if (io->group_of(io->context, rk_slot_of_topic(name)) != whole->request.group_id)
        return RK_OK;
    rk_request_init(&request, RK_OP_QUEUE_OUTBOX);
    request.topic = name;
    request.limit = TOPIC_OUTBOXES;
    RK_SET(&request, TOPIC);
    RK_SET(&request, LIMIT);
    if (rk_slice_is_equal(name, listing->first)) {
        request.after = listing->after;
        RK_SET(&request, AFTER);
    }
    struct rk_ask *call = rk_ask_part_new(whole, &request, part);
    if (call == NULL) return RK_EBUSY;
    rk_ask_begin(call);
    return RK_OK;
}

static void paged(struct rk_ask *call, const struct redisReply *reply)
{
    struct listing *listing = call->gathered;
    call->part_done = part_done;
    call->open_parts++; /* so that no part is the last one before all have started */
    for (size_t i = 0; i < PAGE_TOPICS && 2 * i < reply->elements; i++) {
        enum rk_status status = part_start(call, rk_answer_text(reply->element[2 * i]));
        if (status != RK_OK) listing->status = status;
    }
    if (--call->open_parts == 0) respond(call);
}

void rk_outbox_list_start(struct rk_ask *call)
{
    struct listing *listing = rk_arena_calloc(&call->arena, 1, sizeof(*listing));
    struct rk_slice names = RK_SLICE_EMPTY;
    uint8_t from[1 + RK_NAME_MAX * 2] = {'-'};
    uint64_t size = 0;
    if (listing == NULL) {
        rk_ask_fail(call, RK_ENOMEM, NULL, "out of memory");
        return;
    }
    if (call->request.after.size != 0 &&
        (!rk_place_read(call->request.after, &size, &names) || size > names.size ||
         size >= sizeof(from))) {
        rk_ask_fail(call, RK_EINVAL, "after",
                    "invalid cursor: pass \"after\" exactly as the previous response "
                    "returned it");
        return;
    }
    if (size != 0) {
        listing->first = rk_slice_of(names.data, size);
        listing->after = rk_slice_of(names.data + size, names.size - size);
        from[0] = listing->after.size != 0 ? '[' : '(';
        memcpy(from + 1, names.data, size);
    }
    call->gathered = listing;
    rk_watch_page(call, rk_slice_of(from, 1 + size), PAGE_TOPICS, paged);
}
