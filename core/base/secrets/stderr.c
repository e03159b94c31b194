#include "base/secrets/stderr.h"

static FILE *replacement;

FILE *rk_stderr(void)
{
    return replacement != NULL ? replacement : stderr;
}

void rk_stderr_replace(FILE *stream)
{
    if (stream == NULL) return;
    (void)setvbuf(stream, NULL, _IONBF, 0);
    replacement = stream;
#ifdef __GLIBC__
    stderr = stream; /* for the warnings of libraries */
#endif
}
