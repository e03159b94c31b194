/* The headers of a message: a varint count, then the name and value of each as blobs.
 *
 * The reason of the last failure counts as the last header but is stored apart, so that a
 * nack of many messages does not copy all their headers. */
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

void rk_headers_encode(struct rk_buf *out, struct rk_headers headers)
{
    if (headers.count != 0) rk_buf_varint(out, headers.count);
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

static struct rk_header reason_header(const struct rk_message *message)
{
    return (struct rk_header){RK_HEADER_REASON,
                              rk_slice_of(message->reason, message->reason_size)};
}

/* Returns the count that the stored headers begin with. */
static uint64_t read_begin(struct rk_reader *reader, const struct rk_message *message)
{
    rk_reader_init(reader, rk_message_stored_headers(message));
    return message->headers_size != 0 ? rk_read_varint(reader) : 0;
}

/* The next stored header that the reason does not replace. */
static bool read_next(struct rk_reader *reader, const struct rk_message *message,
                      struct rk_header *out)
{
    while (rk_reader_left(reader) != 0 && !reader->is_failed) {
        out->name = rk_read_blob(reader);
        out->value = rk_read_blob(reader);
        if (message->reason == NULL || !rk_slice_is_equal(out->name, RK_HEADER_REASON))
            return !reader->is_failed;
    }
    return false;
}

enum rk_status rk_message_headers(struct rk_headers *out, const struct rk_message *message,
                                  struct rk_arena *arena)
{
    struct rk_reader reader;
    *out = (struct rk_headers){NULL, 0};
    if (message->headers_size == 0 && message->reason == NULL) return RK_OK;
    uint64_t count = read_begin(&reader, message);
    if (count > message->headers_size) return RK_EPROTO;
    out->items = rk_arena_calloc(arena, count + 1, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    struct rk_header header;
    while (out->count < count && read_next(&reader, message, &header))
        out->items[out->count++] = header;
    if (message->reason != NULL) out->items[out->count++] = reason_header(message);
    return reader.is_failed ? RK_EPROTO : RK_OK;
}

/* Of a message with a reason. */
static size_t measure(const struct rk_message *message, uint64_t *count)
{
    struct rk_reader reader;
    struct rk_header header;
    size_t size = header_size(reason_header(message));
    (void)read_begin(&reader, message);
    for (*count = 1; read_next(&reader, message, &header); (*count)++)
        size += header_size(header);
    return rk_varint_size(*count) + size;
}

size_t rk_message_headers_size(const struct rk_message *message)
{
    uint64_t count;
    return message->reason != NULL ? measure(message, &count) : message->headers_size;
}

void rk_message_headers_encode(const struct rk_machine *machine,
                               const struct rk_message *message, struct rk_buf *out)
{
    if (message->reason == NULL) {
        rk_record_bytes(machine, out, rk_message_stored_headers(message), message);
        return;
    }
    struct rk_reader reader;
    struct rk_header header;
    struct rk_slice run = RK_SLICE_EMPTY; /* of adjacent headers */
    const uint8_t *end = rk_message_stored_headers(message).data + message->headers_size;
    uint64_t count;
    (void)measure(message, &count);
    rk_buf_varint(out, count);
    (void)read_begin(&reader, message);
    while (read_next(&reader, message, &header)) {
        const uint8_t *start = end - rk_reader_left(&reader) - header_size(header);
        if (run.size == 0 || start != run.data + run.size) {
            rk_record_bytes(machine, out, run, message);
            run = rk_slice_of(start, 0);
        }
        run.size += header_size(header);
    }
    rk_record_bytes(machine, out, run, message);
    header_encode(out, reason_header(message));
}

enum rk_status rk_message_set_reason(struct rk_machine *machine, struct rk_message *message,
                                     struct rk_slice reason)
{
    if (reason.size > UINT16_MAX) reason.size = UINT16_MAX;
    uint8_t *copy = rk_memdup(reason.data, reason.size);
    if (copy == NULL) return RK_ENOMEM;
    rk_free(message->reason);
    message->reason = copy;
    message->reason_size = (uint16_t)reason.size;
    rk_message_recount(machine, message);
    return RK_OK;
}
