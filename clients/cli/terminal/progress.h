/* progress.h - what takes longer than a second says so, where somebody watches.
 *
 * The line stands on standard error, only if that is a terminal, and is gone afterwards. */
#ifndef RUKUN_CLI_PROGRESS_H
#define RUKUN_CLI_PROGRESS_H

#include <stdint.h>

/* what: as in "rukun: purging mail, 3 s"; copied. One at a time: a later one takes its
 * place.
 */
void progress_begin(const char *what);
/* So far; all: 0 if nobody knows. unit: as in "120 of 400 lines"; lives on. */
void progress_at(uint64_t done, uint64_t all, const char *unit);
/* Before anything else is printed. Without a beginning nothing happens. */
void progress_end(void);
#endif
