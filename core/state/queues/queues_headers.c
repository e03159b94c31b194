/* The headers of a message: a varint count, then the name and value of each as blobs.
 *
 * Headers that change later, such as the reason of the last failure, are stored apart as
 * overrides, so that a nack of many messages does not copy them. An override hides the
 * stored header of its name, and counts as one of the last headers unless it is empty. */
#include "base/alloc.h"
#include "state/queues/queues.h"
#include "state/kernel/snapshot.h"

static size_t header_size(struct rk_header header)
{
    return rk_varint_size(header.name.size) + header.name.size +
           rk_varint_size(header.value.size) + header.value.size;
}

static void header_encode(struct rk_buf *out, struct rk_header header)
{
    rk_buf_blob(out, header.name);
    rk_buf_blob(out, header.value);
}

void rk_headers_encode(struct rk_buf *out, struct rk_slice tag, struct rk_headers headers)
{
    if (headers.count == 0 && tag.size == 0) return;
    rk_buf_varint(out, headers.count + (tag.size != 0));
    if (tag.size != 0) header_encode(out, (struct rk_header){RK_HEADER_JOBSET, tag});
    for (uint32_t i = 0; i < headers.count; i++)
        header_encode(out, headers.items[i]);
}

size_t rk_headers_size(struct rk_headers headers)
{
    size_t size = headers.count != 0 ? rk_varint_size(headers.count) : 0;
    for (uint32_t i = 0; i < headers.count; i++)
        size += header_size(headers.items[i]);
    return size;
}

/* Iterates over the current headers of a message. */
struct cursor {
    const struct rk_message *message;
    struct rk_reader stored, overrides;
    uint64_t stored_count;
};

static struct rk_slice overrides_of(const struct rk_message *message)
{
    return rk_slice_of(message->overrides, message->overrides_size);
}

static struct cursor cursor_of(const struct rk_message *message)
{
    struct cursor cursor = {.message = message};
    rk_reader_init(&cursor.stored, rk_message_stored_headers(message));
    rk_reader_init(&cursor.overrides, overrides_of(message));
    if (message->headers_size != 0) cursor.stored_count = rk_read_varint(&cursor.stored);
    return cursor;
}

static bool header_read(struct rk_header *out, struct rk_reader *reader)
{
    if (rk_reader_left(reader) == 0 || reader->is_failed) return false;
    out->name = rk_read_blob(reader);
    out->value = rk_read_blob(reader);
    return !reader->is_failed;
}

struct rk_slice rk_message_tag(const struct rk_message *message, struct rk_slice name)
{
    struct rk_reader reader;
    if (message->headers_size == 0) return RK_SLICE_EMPTY;
    rk_reader_init(&reader, rk_message_stored_headers(message));
    (void)rk_read_varint(&reader);
    return rk_slice_is_equal(rk_read_blob(&reader), name) ? rk_read_blob(&reader)
                                                          : RK_SLICE_EMPTY;
}

static bool is_overridden(const struct rk_message *message, struct rk_slice name)
{
    struct rk_reader reader;
    struct rk_header header;
    if (message->overrides == NULL) return false;
    rk_reader_init(&reader, overrides_of(message));
    while (header_read(&header, &reader))
        if (rk_slice_is_equal(header.name, name)) return true;
    return false;
}

static bool next_stored(struct rk_header *out, struct cursor *cursor)
{
    while (header_read(out, &cursor->stored))
        if (!is_overridden(cursor->message, out->name)) return true;
    return false;
}

static bool next_header(struct rk_header *out, struct cursor *cursor)
{
    if (next_stored(out, cursor)) return true;
    while (header_read(out, &cursor->overrides))
        if (out->value.size != 0) return true;
    return false;
}

enum rk_status rk_message_headers(struct rk_headers *out, const struct rk_message *message,
                                  struct rk_arena *arena)
{
    enum { OVERRIDES_MAX = 3 }; /* RK_HEADER_REASON, _LETTER and _WAITING */
    *out = (struct rk_headers){NULL, 0};
    if (message->headers_size == 0 && message->overrides == NULL) return RK_OK;
    struct cursor cursor = cursor_of(message);
    if (cursor.stored_count > message->headers_size) return RK_EPROTO;
    uint64_t count = cursor.stored_count + (message->overrides != NULL ? OVERRIDES_MAX : 0);
    out->items = rk_arena_calloc(arena, count + 1, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    struct rk_header header;
    while (out->count < count && next_header(&header, &cursor))
        out->items[out->count++] = header;
    return cursor.stored.is_failed ? RK_EPROTO : RK_OK;
}

struct rk_slice rk_message_header(const struct rk_message *message, struct rk_slice name)
{
    struct cursor cursor = cursor_of(message);
    struct rk_header header;
    while (next_header(&header, &cursor))
        if (rk_slice_is_equal(header.name, name)) return header.value;
    return RK_SLICE_EMPTY;
}

static size_t measure(const struct rk_message *message, uint64_t *count)
{
    struct cursor cursor = cursor_of(message);
    struct rk_header header;
    size_t size = 0;
    for (*count = 0; next_header(&header, &cursor); (*count)++)
        size += header_size(header);
    return *count != 0 ? rk_varint_size(*count) + size : 0;
}

size_t rk_message_headers_size(const struct rk_message *message)
{
    uint64_t count;
    return message->overrides != NULL ? measure(message, &count) : message->headers_size;
}

void rk_message_headers_encode(const struct rk_machine *machine,
                               const struct rk_message *message, struct rk_buf *out)
{
    if (message->overrides == NULL) {
        rk_record_bytes(machine, out, rk_message_stored_headers(message), message);
        return;
    }
    struct cursor cursor = cursor_of(message);
    struct rk_header header;
    struct rk_slice run = RK_SLICE_EMPTY; /* of adjacent headers */
    const uint8_t *end = rk_message_stored_headers(message).data + message->headers_size;
    uint64_t count;
    if (measure(message, &count) == 0) return;
    rk_buf_varint(out, count);
    while (next_stored(&header, &cursor)) {
        const uint8_t *start = end - rk_reader_left(&cursor.stored) - header_size(header);
        if (run.size == 0 || start != run.data + run.size) {
            rk_record_bytes(machine, out, run, message);
            run = rk_slice_of(start, 0);
        }
        run.size += header_size(header);
    }
    rk_record_bytes(machine, out, run, message);
    while (next_header(&header, &cursor))
        header_encode(out, header);
}

enum rk_status rk_message_set_header(struct rk_machine *machine, struct rk_message *message,
                                     struct rk_header header)
{
    struct rk_buf *all = &machine->scratch;
    struct rk_reader reader;
    struct rk_header other;
    if (header.value.size > UINT16_MAX) header.value.size = UINT16_MAX;
    rk_buf_reset(all);
    rk_reader_init(&reader, overrides_of(message));
    while (header_read(&other, &reader))
        if (!rk_slice_is_equal(other.name, header.name)) header_encode(all, other);
    header_encode(all, header);
    uint8_t *copy = all->is_failed ? NULL : rk_memdup(all->data, all->size);
    if (copy == NULL) return RK_ENOMEM;
    rk_free(message->overrides);
    message->overrides = copy;
    message->overrides_size = (uint32_t)all->size;
    rk_message_recount(machine, message);
    return RK_OK;
}
