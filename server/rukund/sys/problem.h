/* problem.h - error responses that the node makes itself. */
#ifndef RK_RUKUND_PROBLEM_H
#define RK_RUKUND_PROBLEM_H

#include "api/api.h"

/* Clears the reply, then sets its status, text and, unless NULL, the borrowed field name.
 */
__attribute__((format(printf, 5, 6))) void
rk_reply_problem(struct rk_reply *reply, enum rk_op op, enum rk_status status,
                 const char *field, const char *format, ...);
#endif
