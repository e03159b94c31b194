#include "rukund/sys/problem.h"

#include <stdarg.h>
#include <stdio.h>

void rk_reply_problem(struct rk_reply *reply, enum rk_op op, enum rk_status status,
                      const char *field, const char *format, ...)
{
    va_list arguments;
    memset(reply, 0, sizeof(*reply));
    reply->op = op;
    reply->status = status;
    if (field != NULL) reply->field = rk_slice_of_string(field);
    va_start(arguments, format);
    (void)vsnprintf(reply->text, sizeof(reply->text), format, arguments);
    va_end(arguments);
}
