/* readiness.h - reports to systemd that the node listens. See sd_notify(3). */
#ifndef RK_RUKUND_READINESS_H
#define RK_RUKUND_READINESS_H

#include "rukund/sys/log.h"

/* Does nothing unless NOTIFY_SOCKET is set. Logs a failure. */
void rk_readiness_report(struct rk_log *log);
#endif
