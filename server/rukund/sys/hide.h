/* hide.h - passwords stay out of what people and other processes see. */
#ifndef RK_RUKUND_HIDE_H
#define RK_RUKUND_HIDE_H

#include "base/secrets/secrets.h"

/* From now on, a URL password or PEM key in this value is masked in the log and on stderr.
 * Call it before any thread starts. */
void rk_hide_value(const char *value);
/* Masks those secrets, and whatever looks like the secret of a token. */
void rk_hide_text(void *text, size_t size);
/* The arguments for this program, which others do not see any more: in the list of
 * processes those with a password have stars. Kept until the program ends. */
char **rk_hide_arguments(int argc, char **argv);
/* Whether a URL has a password. */
bool rk_hide_is_needed(const char *url);
/* What is written to standard output next has secrets. True: it is a file of its own, which
 * nobody but its owner can read from now on. */
bool rk_hide_output(void);
/* From now on, rk_hide_text is applied to stderr. */
void rk_hide_errors(void);
/* From now on this process has secrets in its memory: it leaves no core. */
void rk_hide_memory(void);
#endif
