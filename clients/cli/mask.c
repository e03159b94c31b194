/* mask.c - keeps a secret that was typed in the wrong place out of error messages. */
#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/secrets/secrets.h"
#include "base/secrets/stderr.h"
#include "base/text/token.h"
#include "cli/terminal/screen.h"

enum { SECRET_MIN = 8 }; /* a shorter one would match ordinary words */

static struct rk_secrets misplaced;

/* The token in use may have a format that rk_token_mask does not know. */
static void mask_own(char *text, size_t size)
{
    const char *typed = getenv("RUKUN_TOKEN");
    struct rk_slice secret = rk_slice_trim(rk_slice_of_string(typed != NULL ? typed : ""));
    const uint8_t *dot = secret.size > 0 ? memrchr(secret.data, '.', secret.size) : NULL;
    if (dot != NULL)
        secret = rk_slice_of(dot + 1, secret.size - (size_t)(dot + 1 - secret.data));
    if (secret.size < SECRET_MIN) return;
    for (size_t at = 0; at + secret.size <= size; at++)
        if (memcmp(text + at, secret.data, secret.size) == 0)
            memset(text + at, '*', secret.size);
}

void cli_mask(char *text, size_t size)
{
    rk_secrets_mask(&misplaced, text, size);
    (void)rk_token_mask(text, size);
    mask_own(text, size);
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

/* A message is one line, so a line break before its end comes from a quoted name. */
static bool write_text(const char *text, size_t size)
{
    static const char prefix[] = "rukun: ";
    bool is_message = size > strlen(prefix) && memcmp(text, prefix, strlen(prefix)) == 0;
    struct rk_buf line;
    rk_buf_init(&line);
    for (size_t i = 0; i < size; i++) {
        if (is_message && i + 1 < size && (text[i] == '\n' || text[i] == '\r'))
            rk_buf_append_string(&line, text[i] == '\n' ? "\\u000a" : "\\u000d");
        else
            rk_buf_u8(&line, (uint8_t)text[i]);
    }
    size_t written = isatty(STDERR_FILENO)
                         ? write_escaped((const char *)line.data, line.size)
                         : write_all(line.data, line.size);
    bool is_written = written == line.size;
    rk_buf_fini(&line);
    return is_written;
}

static ssize_t write_masked(void *cookie, const char *data, size_t size)
{
    char *text = rk_memdup(data, size);
    (void)cookie;
    if (text == NULL) return 0;
    cli_mask(text, size);
    size_t at = write_text(text, size) ? size : 0;
    rk_free(text);
    return (ssize_t)at;
}

void cli_mask_errors(int argc, char **argv)
{
    static const char *const variables[] = {"RUKUN_ENDPOINTS", "RUKUN_TOKEN_FILE",
                                            "RUKUN_CA",        "RUKUN_CERT",
                                            "RUKUN_KEY",       "RUKUN_RUKUND"};
    for (int i = 1; i < argc; i++)
        rk_secrets_add(&misplaced, argv[i]);
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        const char *value = getenv(variables[i]);
        if (value != NULL) rk_secrets_add(&misplaced, value);
    }
    rk_stderr_replace(
        fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_masked}));
}
