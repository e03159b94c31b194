/* crash_loop.h - detects that the node keeps dying in the same log entry, and logs the
 * command that recovers its data.
 *
 * The entry is recorded in DATA/crash by whoever sees the death: a signal handler, or the
 * code that exits on a fatal error. Nobody sees SIGKILL, which the OOM killer sends, so a
 * thread also records any entry that takes long. The event loop itself never does I/O for
 * this. There is one instance per process, because signal handlers take no context. */
#ifndef RK_RUKUND_CRASH_LOOP_H
#define RK_RUKUND_CRASH_LOOP_H

#include "rukund/sys/log.h"

/* Call on the loop's thread, with the data directory locked. applying is rk_host_applying,
 * and must stay valid until rk_crash_loop_stop. Failures are logged and otherwise ignored.
 */
void rk_crash_loop_watch(struct rk_log *log, const char *data, const uint64_t *applying);
/* The process is about to exit on a fatal error. Async-signal-safe as far as logging is. */
void rk_crash_loop_dying(void);
void rk_crash_loop_stop(void); /* also fine without rk_crash_loop_watch */
#endif
