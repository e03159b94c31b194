#include "rukund/sys/hide.h"

#include "base/alloc.h"
#include "base/secrets/stderr.h"
#include "base/text/token.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Filled before any thread starts. */
static struct rk_secrets misplaced;

void rk_hide_value(const char *value)
{
    rk_secrets_add(&misplaced, value);
}

void rk_hide_text(void *text, size_t size)
{
    rk_secrets_mask(&misplaced, text, size);
    (void)rk_token_mask(text, size);
}

bool rk_hide_is_needed(const char *url)
{
    char *copy = rk_strdup(url);
    bool is_needed = copy == NULL || rk_secret_cover(copy);
    rk_free(copy);
    return is_needed;
}

char **rk_hide_arguments(int argc, char **argv)
{
    static char **own; /* never freed: settings may point into them */
    own = rk_calloc((size_t)argc + 1, sizeof(*own));
    for (int i = 0; own != NULL && i < argc; i++) {
        own[i] = rk_strdup(argv[i]);
        if (own[i] == NULL) abort();
        if (rk_hide_is_needed(argv[i])) rk_hide_memory();
        (void)rk_secret_cover(argv[i]);
        (void)rk_token_mask(argv[i], strlen(argv[i]));
    }
    return own != NULL ? own : argv;
}

/* A log that others write to as well is no such file, and has something in it already. */
bool rk_hide_output(void)
{
    const mode_t all = S_IRWXU | S_IRWXG | S_IRWXO;
    struct stat out;
    if (fstat(STDOUT_FILENO, &out) != 0 || !S_ISREG(out.st_mode) || out.st_size != 0)
        return false;
    /* One that is closed to strangers may be open to a group, as somebody wished. */
    return (out.st_mode & S_IRWXO) == 0 ||
           fchmod(STDOUT_FILENO, out.st_mode & all & ~(mode_t)(S_IRWXG | S_IRWXO)) == 0;
}

static ssize_t write_masked(void *cookie, const char *data, size_t size)
{
    char *text = rk_memdup(data, size);
    size_t at = 0;
    (void)cookie;
    if (text == NULL) return 0;
    rk_hide_text(text, size);
    while (at < size) {
        ssize_t written = write(STDERR_FILENO, text + at, size - at);
        if (written <= 0) break;
        at += (size_t)written;
    }
    rk_free(text);
    return (ssize_t)at;
}

void rk_hide_errors(void)
{
    rk_stderr_replace(
        fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_masked}));
}

void rk_hide_memory(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0);
}
