/* remedy.h - what an operator should do about a node that cannot use its data. */
#ifndef RK_RUKUND_REMEDY_H
#define RK_RUKUND_REMEDY_H

#include "rukund/config/config.h"
#include "rukund/sys/log.h"

/* For corrupt data. Logs an error with the command to run. */
void rk_remedy_log(struct rk_log *log, const struct rk_config *config);
/* For a denied access. If the cause is a file's owner, logs both users and the remedy. */
void rk_remedy_log_owner(struct rk_log *log, const char *data);
#endif
