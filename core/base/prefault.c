#include "base/prefault.h"

#include "base/alloc.h"

enum {
    PAGE_MIN = 4096,
    PIECE_SIZE = 64 << 10,
    SLACK_SHARE = 24, /* for what stands around the bytes in a buffer */
};

struct rk_prefault_block {
    struct rk_prefault_block *next;
    size_t size;
};

static void touch(volatile uint8_t *bytes, size_t *at, size_t end)
{
    if (end > *at + PIECE_SIZE) end = *at + PIECE_SIZE;
    for (; *at < end; *at += PAGE_MIN)
        bytes[*at] = 0;
}

static bool add_block(struct rk_prefault *prefault, struct rk_prefault_need need)
{
    size_t size = need.size + need.size / SLACK_SHARE;
    size_t parts = need.has_parts ? size / PIECE_SIZE : 0;
    if (prefault->block_count >= need.count + parts) return false;
    if (prefault->block_count >= need.count) size = PIECE_SIZE;
    struct rk_prefault_block *block = rk_malloc_spare(size);
    if (block == NULL) return false;
    *block = (struct rk_prefault_block){prefault->blocks, size};
    prefault->blocks = block;
    prefault->block_count++;
    prefault->touched = sizeof(*block);
    return true;
}

/* From where it ends now: others may append meanwhile. */
static bool step_behind(struct rk_prefault *prefault, struct rk_buf *buf, size_t size)
{
    if (prefault->behind != buf) prefault->behind_touched = 0;
    prefault->behind = buf;
    if (prefault->behind_touched >= size || rk_buf_reserve(buf, size) != RK_OK)
        return false;
    touch(buf->data + buf->size, &prefault->behind_touched, size);
    return true;
}

bool rk_prefault_step(struct rk_prefault *prefault, struct rk_prefault_need need)
{
    if (need.size < RK_PREFAULT_LEAST) return false;
    bool is_touched =
        prefault->blocks == NULL || prefault->touched >= prefault->blocks->size;
    if (is_touched && !add_block(prefault, need))
        return need.behind != NULL && step_behind(prefault, need.behind, need.size);
    touch((uint8_t *)prefault->blocks, &prefault->touched, prefault->blocks->size);
    return true;
}

void rk_prefault_end(struct rk_prefault *prefault)
{
    while (prefault->blocks != NULL) {
        struct rk_prefault_block *block = prefault->blocks;
        prefault->blocks = block->next;
        rk_free(block);
    }
    *prefault = (struct rk_prefault){0};
}
