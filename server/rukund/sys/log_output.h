/* log_output.h - writes log lines to standard error without waiting for its reader.
 *
 * Lines for a pipe, socket or terminal pass through a bounded buffer to a thread. A regular
 * file has no reader, so it is written directly and keeps the last lines before a SIGKILL.
 * Any thread may write and flush. */
#ifndef RK_RUKUND_LOG_OUTPUT_H
#define RK_RUKUND_LOG_OUTPUT_H

#include "base/bytes.h"

/* Call it once, before other threads start. Until then, lines are written directly. */
void rk_log_output_start(void);
/* Returns false if the buffer has no space, and drops the whole line. */
bool rk_log_output_write(struct rk_slice line);
/* Waits until the buffer is empty, but at most a second for its reader, and five in all.
 * Safe in a signal handler. */
void rk_log_output_flush(void);
#endif
