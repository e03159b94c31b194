/* stderr.h - the stream for error messages, which a program can replace to mask secrets.
 * The variable stderr cannot serve, because it is a constant in musl. */
#ifndef RK_BASE_SECRETS_STDERR_H
#define RK_BASE_SECRETS_STDERR_H

#include <stdio.h>

/* Standard error, or its replacement. */
FILE *rk_stderr(void);
/* Makes the stream unbuffered, so that no argument of an fprintf is split over two writes.
 * NULL changes nothing. Call it before any thread starts. */
void rk_stderr_replace(FILE *stream);
#endif
