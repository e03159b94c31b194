/* What every handler needs: rejections, events and the defaults of request fields. */
#include "state/kernel/object.h"

#include <stdarg.h>
#include <stdio.h>

enum rk_status rk_refuse(struct rk_reply *reply, enum rk_status status, const char *field,
                         const char *format, ...)
{
    reply->status = status;
    reply->outcome = RK_OUTCOME_NOT_DONE;
    reply->field = field != NULL ? rk_slice_of_string(field) : RK_SLICE_EMPTY;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reply->text, sizeof(reply->text), format, arguments);
    va_end(arguments);
    return RK_OK;
}

void rk_event_emit(struct rk_apply *apply, struct rk_event *event)
{
    event->index = apply->index;
    event->ordinal = apply->ordinal++;
    const struct rk_machine_output *output = apply->output;
    if (output != NULL && output->event != NULL) output->event(output->context, event);
}

struct rk_slice rk_cache_name_of(const struct rk_request *request)
{
    return request->cache.size != 0 ? request->cache : RK_SLICE_LITERAL("default");
}

uint64_t rk_list_limit(const struct rk_request *request)
{
    return request->limit != 0 ? request->limit : 100;
}

enum rk_status rk_list_page(struct rk_reply *out, const struct rk_request *request,
                            struct rk_arena *arena, const struct rk_names *names,
                            uint64_t max,
                            struct rk_listed (*line_of)(const struct rk_name_node *))
{
    uint64_t limit = rk_list_limit(request) < max ? rk_list_limit(request) : max;
    out->listed = rk_arena_calloc(arena, limit + 1, sizeof(*out->listed));
    if (out->listed == NULL) return RK_ENOMEM;
    struct rk_slice after = request->after;
    struct rk_name_node *node;
    while ((node = rk_names_next(names, request->prefix, after)) != NULL) {
        if (out->listed_count == limit) {
            out->after = after;
            break;
        }
        out->listed[out->listed_count++] = line_of(node);
        after = node->name;
    }
    return RK_OK;
}
