/* middleware.c - the behaviors of a worker's `middleware`. */
#include "driver.h"

#include <stdio.h>
#include <string.h>

static _Thread_local char scope[LAYERS_MAX + 1];

const char *middleware_scope(void)
{
    return scope;
}

static bool is(const struct layer *layer, const char *behavior)
{
    return strcmp(layer->behavior, behavior) == 0;
}

static rukun_status fail(const struct layer *layer, rukun_error *err)
{
    (void)snprintf(err->message, sizeof(err->message), "middleware %d failed",
                   layer->number);
    return RUKUN_EIO;
}

static rukun_status before(rukun_work *work, void *context, void **state, rukun_error *err)
{
    const struct layer *layer = context;
    send_event(layer->command, json_pack("{s:i}", "enters", layer->number));
    if (is(layer, "fail_before")) return fail(layer, err);
    if (is(layer, "ack_before")) return rukun_work_ack(work, NULL, NULL, 0, err);
    char *digit = *state = scope + strlen(scope);
    *digit = (char)('0' + layer->number);
    return RUKUN_OK;
}

static rukun_status after(rukun_work *work, void *context, void *state, rukun_status status,
                          rukun_error *err)
{
    const struct layer *layer = context;
    *(char *)state = '\0';
    send_event(layer->command, json_pack("{s:i,s:b}", "leaves", layer->number, "failed",
                                         status != RUKUN_OK));
    if (is(layer, "fail_after")) return fail(layer, err);
    if (is(layer, "ack_after")) return rukun_work_ack(work, NULL, NULL, 0, err);
    return is(layer, "swallow") ? RUKUN_OK : status;
}

void middleware_of(rukun_run_opts *opts, struct layers *layers,
                   const struct command *command)
{
    const json_t *behaviors = field_of(command, "middleware");
    opts->middleware_count = json_array_size(behaviors);
    if (opts->middleware_count > LAYERS_MAX) die("too many", "middleware");
    for (size_t i = 0; i < opts->middleware_count; i++) {
        layers->contexts[i] = (struct layer){
            command, (int)i, json_string_value(json_array_get(behaviors, i))};
        layers->items[i] = (rukun_middleware){before, after, &layers->contexts[i]};
        opts->middleware = layers->items;
    }
}
