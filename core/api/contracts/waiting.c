#include "api/contracts/waiting.h"

enum rk_status rk_waiting_show(struct rk_headers *out, struct rk_slice value,
                               struct rk_arena *arena)
{
    const uint8_t *separator =
        value.size != 0 ? memchr(value.data, RK_JOBSET_SEPARATOR, value.size) : NULL;
    *out = (struct rk_headers){NULL, 0};
    if (separator == NULL) return RK_OK;
    struct rk_header *items = rk_arena_calloc(arena, 2, sizeof(*items));
    if (items == NULL) return RK_ENOMEM;
    size_t size = (size_t)(separator - value.data);
    items[0] = (struct rk_header){RK_SLICE_LITERAL("topic"), rk_slice_of(value.data, size)};
    items[1] = (struct rk_header){RK_SLICE_LITERAL("name"),
                                  rk_slice_of(separator + 1, value.size - size - 1)};
    *out = (struct rk_headers){items, 2};
    return RK_OK;
}
