#include "api/contracts/selection.h"

#include "api/reply.h"
#include "base/assert.h"

#include <inttypes.h>
#include <stdio.h>

/* With 16 digits, a number is exact in a Redis script too. */
enum { DIGITS_MAX = 16 };

_Static_assert(RK_CONTROL_NAME_MAX == sizeof(RK_CONTROL_TENANT) - 1 + RK_NAME_MAX,
               "the longest name of a control");

struct rk_slice rk_control_name(uint8_t out[RK_CONTROL_NAME_MAX],
                                const struct rk_request *request)
{
    if (!rk_request_has_selector(request)) return RK_SLICE_EMPTY;
    bool is_tenant = request->tenant.size != 0;
    struct rk_slice prefix =
        rk_slice_of_string(is_tenant ? RK_CONTROL_TENANT : RK_CONTROL_GROUP);
    struct rk_slice selector = is_tenant ? request->tenant : request->group;
    RK_ASSERT(selector.size <= RK_NAME_MAX);
    memcpy(out, prefix.data, prefix.size);
    memcpy(out + prefix.size, selector.data, selector.size);
    return rk_slice_of(out, prefix.size + selector.size);
}

static bool take_selector(struct rk_slice *out, struct rk_slice name,
                          struct rk_slice prefix)
{
    if (!rk_slice_has_prefix(name, prefix)) return false;
    *out = rk_slice_of(name.data + prefix.size, name.size - prefix.size);
    return out->size != 0 && out->size <= RK_NAME_MAX;
}

bool rk_control_name_parse(struct rk_control_line *out, struct rk_slice name)
{
    return take_selector(&out->tenant, name, RK_SLICE_LITERAL(RK_CONTROL_TENANT)) ||
           take_selector(&out->group, name, RK_SLICE_LITERAL(RK_CONTROL_GROUP));
}

static bool take_number(uint64_t *out, struct rk_slice text, size_t *at, uint8_t lead)
{
    if (*at == text.size || text.data[*at] != lead) return false;
    size_t first = ++*at;
    for (*out = 0; *at < text.size && text.data[*at] >= '0' && text.data[*at] <= '9'; ++*at)
        *out = *out * 10 + (uint64_t)(text.data[*at] - '0');
    return *at > first && *at - first <= DIGITS_MAX;
}

bool rk_selection_position_parse(struct rk_selection_position *out, struct rk_slice text)
{
    size_t at = 0;
    return take_number(&out->stretches[0].after, text, &at, 's') &&
           take_number(&out->stretches[0].end, text, &at, '.') &&
           take_number(&out->stretches[1].after, text, &at, '.') &&
           take_number(&out->stretches[1].end, text, &at, '.') && at == text.size;
}

struct rk_slice rk_selection_position_text(const struct rk_selection_position *position,
                                           struct rk_arena *arena)
{
    const struct rk_stretch *stretches = position->stretches;
    char text[4 * 21 + 1];
    (void)snprintf(text, sizeof(text), "s%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64,
                   stretches[0].after, stretches[0].end, stretches[1].after,
                   stretches[1].end);
    return rk_arena_copy(arena, rk_slice_of_string(text));
}
