/* selection.h - requests for the messages of one tenant or one ordering group, on both
 * engines.
 *
 * A request examines a bounded stretch of a topic in publish order. It returns a position
 * if it stops at that bound, or before a further match. The position also holds the last
 * order at the time of the first request, so a sequence of requests ends although publishes
 * go on.
 */
#ifndef RK_API_SELECTION_H
#define RK_API_SELECTION_H

#include "api/request.h"
#include "base/containers/arena.h"

/* A control is the plan and the pause of a tenant, or the pause of a group. Its name is one
 * of these prefixes and the selector, and is the cursor of queue.controls. */
#define RK_CONTROL_TENANT "tenant:"
#define RK_CONTROL_GROUP  "group:"

enum {
    RK_CONTROL_BYTES = 448,      /* logical, without the name */
    RK_GROUP_COUNTED_MAX = 1000, /* messages of a group in queue.groups */
};

/* With more pauses or controls than these, queue.groups examines every message. */
enum { RK_INDEXED_PAUSES_MAX = 32, RK_INDEXED_CONTROLS_MAX = 1024 };

/* The name of the control that the request selects. It is empty for the whole topic. */
struct rk_slice rk_control_name(uint8_t out[RK_CONTROL_NAME_MAX],
                                const struct rk_request *request);
/* Sets the line's tenant or group, which borrows from the name. False: it is no such name.
 */
struct rk_control_line;
bool rk_control_name_parse(struct rk_control_line *out, struct rk_slice name);

/* The orders above `after`, up to `end`, are left to examine. */
struct rk_stretch {
    uint64_t after, end;
};

/* A redrive has two stretches: one of `<topic>/dead`, and one of the topic itself. */
struct rk_selection_position {
    struct rk_stretch stretches[2];
};

bool rk_selection_position_parse(struct rk_selection_position *out, struct rk_slice text);
/* Empty without memory. */
struct rk_slice rk_selection_position_text(const struct rk_selection_position *position,
                                           struct rk_arena *arena);
#endif
