#include "state/command.h"

#include "state/machine.h"

enum { FLAG_KEPT = 1, FLAG_HELD = 2 };

static uint8_t version_of(uint8_t flags, const struct rk_command *command)
{
    if (command->fingerprint != 0) return 4;
    if (command->owner.size != 0) return 3;
    return flags != 0 ? 2 : 1;
}

void rk_command_encode(struct rk_buf *out, const struct rk_command *command)
{
    uint8_t flags =
        (uint8_t)((command->is_kept ? FLAG_KEPT : 0) | (command->is_held ? FLAG_HELD : 0));
    uint8_t version = version_of(flags, command);
    rk_buf_u8(out, version);
    rk_buf_blob(out, command->client);
    rk_buf_varint(out, command->seq);
    rk_buf_varint(out, command->first_unanswered);
    rk_buf_varint(out, command->stamp_ms);
    rk_buf_varint(out, command->deadline_ms);
    rk_buf_varint(out, command->home);
    if (version >= 2) rk_buf_u8(out, flags);
    if (version >= 3) rk_buf_blob(out, command->owner);
    if (version >= 4) rk_buf_u32(out, command->fingerprint);
    rk_buf_blob(out, command->request);
}

/* Inlining everything keeps the reader in registers. */
__attribute__((flatten)) enum rk_status rk_command_decode(struct rk_command *out,
                                                          struct rk_slice bytes)
{
    struct rk_reader reader;
    rk_reader_init(&reader, bytes);
    uint8_t version = rk_read_u8(&reader);
    if (reader.is_failed || version == 0) return RK_EPROTO;
    if (version > RK_COMMAND_VERSION) return RK_EUNSUPPORTED;
    out->client = rk_read_blob(&reader);
    out->seq = rk_read_varint(&reader);
    out->first_unanswered = rk_read_varint(&reader);
    out->stamp_ms = rk_read_varint(&reader);
    out->deadline_ms = rk_read_varint(&reader);
    out->home = rk_read_varint(&reader);
    uint8_t flags = version >= 2 ? rk_read_u8(&reader) : 0;
    out->is_kept = (flags & FLAG_KEPT) != 0;
    out->is_held = (flags & FLAG_HELD) != 0;
    out->owner = version >= 3 ? rk_read_blob(&reader) : RK_SLICE_EMPTY;
    out->fingerprint = version >= 4 ? rk_read_u32(&reader) : 0;
    out->request = rk_read_blob(&reader);
    if (out->client.size > RK_CLIENT_NAME_MAX || out->owner.size > RK_OWNER_SIZE_MAX ||
        version != version_of(flags, out) || flags > (FLAG_KEPT | FLAG_HELD))
        return RK_EPROTO;
    return rk_reader_check(&reader, true);
}
