/* layout.h - the positions and flags that C shares with the Lua scripts. */
#ifndef RK_REDIS_LUA_LAYOUT_H
#define RK_REDIS_LUA_LAYOUT_H

#define RK_OR_0
#define RK_LAYOUT(ROW, first, ...)                                                         \
    RK_##ROW##_BEFORE_FIRST = (first)-1, __VA_ARGS__, RK_##ROW##_END,
enum {
#include "redis/lua/arguments.def"
#include "redis/lua/replies.def"
};

/* --- Arguments and replies
 *
 * `arguments.def` names each argument and flag of the scripts, and `replies.def` the
 * positions in their replies. C includes both as an enum, and sets an argument with
 * `rk_args_set` or `rk_args_number`. The build replaces these `RK_` names in the
 * scripts, and fails on any other:
 *
 * Name | Replaced with:
 * - A name in a row, or a flag | Its position from 1, or its letter
 * - `RK_OK`, `RK_NEEDS_*`, errors, `RK_JOBS_*` | The constant
 * - `RK_SETTINGS`, `RK_BASIC_DEFAULTS`, `RK_LATER_DEFAULTS`, `RK_SET_RULES` | The topic
 *   settings, their defaults and the rules of eviction
 * - `RK_FLAGS_BUT(...)`, `RK_ONLY(...)` | A test for any other flag or argument
 *
 * Each fast path lists the arguments that it handles in `RK_ONLY`, so a request with a
 * new argument takes the general path.
 *
 * --- Slot migration
 *
 * During a migration, Redis would start a script whose declared keys are present, and
 * fail it midway at the first key that has moved. Each script therefore declares a key
 * that never exists, so Redis responds with `TRYAGAIN` or `ASK`, and the request waits. */

#endif
