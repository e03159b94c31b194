/* hide.h - passwords stay out of what people and other processes see. */
#ifndef RK_RUKUND_HIDE_H
#define RK_RUKUND_HIDE_H

#include <stdbool.h>

/* Puts stars over the passwords of a URL, byte for byte: what stands between ':' and '@'
 * before the host, and parameters whose name ends with "password". False: it has none. */
bool rk_hide_url(char *text);
/* The arguments for this program, which others do not see any more: in the list of
 * processes those with a password have stars. Kept until the program ends. */
char **rk_hide_arguments(int argc, char **argv);
/* Whether a URL has a password. */
bool rk_hide_is_needed(const char *url);
/* What is written to standard output next has secrets. True: it is a file of its own, which
 * nobody but its owner can read from now on. */
bool rk_hide_output(void);
/* From now on, what looks like the secret of a token is masked on stderr. */
void rk_hide_errors(void);
/* From now on this process has secrets in its memory: it leaves no core. */
void rk_hide_memory(void);
#endif
