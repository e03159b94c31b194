/* named.h - any operation by its name, as JSON both ways. */
#ifndef RUKUN_OPERATION_NAMED_H
#define RUKUN_OPERATION_NAMED_H

#include "call/call.h"

enum rk_status rk_named_call(struct rk_call **out, struct rukun_client *client,
                             const char *operation, const char *json, rukun_error *err);
enum rk_status rk_text_take(rukun_text **out, const struct rk_call *call,
                            struct rk_arena *arena, const struct rk_reply *reply,
                            rukun_error *err);
#endif
