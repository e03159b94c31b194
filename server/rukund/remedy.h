/* remedy.h - what an operator should do about a node that exits with corrupt data. */
#ifndef RK_RUKUND_REMEDY_H
#define RK_RUKUND_REMEDY_H

#include "rukund/config/config.h"
#include "rukund/sys/log.h"

/* Logs an error with the command to run. */
void rk_remedy_log(struct rk_log *log, const struct rk_config *config);
#endif
