/* mask.c - keeps a token that was typed in the wrong place out of error messages. */
#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/token.h"
#include "cli/terminal/screen.h"

enum { SECRET_MIN = 8 }; /* a shorter one would match ordinary words */

/* The token in use may have a format that rk_token_mask does not know. */
static void mask_own(char *text, size_t size)
{
    const char *typed = getenv("RUKUN_TOKEN");
    struct rk_slice secret = rk_token_trim(rk_slice_of_string(typed != NULL ? typed : ""));
    const uint8_t *dot = secret.size > 0 ? memrchr(secret.data, '.', secret.size) : NULL;
    if (dot != NULL)
        secret = rk_slice_of(dot + 1, secret.size - (size_t)(dot + 1 - secret.data));
    if (secret.size < SECRET_MIN) return;
    for (size_t at = 0; at + secret.size <= size; at++)
        if (memcmp(text + at, secret.data, secret.size) == 0)
            memset(text + at, '*', secret.size);
}

static size_t write_all(const void *data, size_t size)
{
    size_t at = 0;
    while (at < size) {
        ssize_t written = write(STDERR_FILENO, (const char *)data + at, size - at);
        if (written <= 0) break;
        at += (size_t)written;
    }
    return at;
}

/* Errors quote names, which may contain control characters. */
static size_t write_escaped(const char *text, size_t size)
{
    struct rk_buf shown;
    rk_buf_init(&shown);
    screen_escape(&shown, rk_slice_of(text, size));
    bool is_written = write_all(shown.data, shown.size) == shown.size;
    rk_buf_fini(&shown);
    return is_written ? size : 0;
}

static ssize_t write_masked(void *cookie, const char *data, size_t size)
{
    char *text = rk_memdup(data, size);
    (void)cookie;
    if (text == NULL) return 0;
    (void)rk_token_mask(text, size);
    mask_own(text, size);
    size_t at = isatty(STDERR_FILENO) ? write_escaped(text, size) : write_all(text, size);
    rk_free(text);
    return (ssize_t)at;
}

void cli_mask_errors(void)
{
    FILE *masked = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_masked});
    if (masked == NULL) return;
    (void)setvbuf(masked, NULL, _IONBF, 0); /* one write for each fprintf */
    stderr = masked;
}
