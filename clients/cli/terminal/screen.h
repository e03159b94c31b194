/* screen.h - lines for a terminal: columns that fit, whatever stands in them. */
#ifndef RUKUN_CLI_SCREEN_H
#define RUKUN_CLI_SCREEN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

/* The text with codes for what would act on a terminal, as \u001b; freed with free. NULL
 * without memory. */
char *screen_visible(const char *text);

/* Writes user data to standard output. For a terminal, control characters other than tabs
 * and line ends are escaped, as are invalid bytes. */
void screen_write(const void *data, size_t size);
/* Like screen_visible, but a pipe gets text without line breaks unchanged. */
char *screen_one_line(const char *text);
/* Writes that to standard output. */
void screen_write_name(const char *name);
/* Appends the data as screen_write shows it on a terminal. */
void screen_escape(struct rk_buf *out, struct rk_slice data);
/* The size in bytes of the longest prefix that fits into `columns`. */
size_t screen_prefix(const char *text, int columns);

/* How many columns it takes there. */
int screen_width(const char *text);
/* Whether somebody sits there, at a terminal that takes more than plain lines. */
bool screen_is_terminal(int fd);

struct screen {
    struct rk_buf text; /* of one look, written at once */
    int width;          /* columns; lines end there */
    int rows;
    bool is_live; /* a terminal that is drawn over */
    bool has_colours;
    int column; /* of the present line */
    int row;
    size_t end; /* of what a live terminal has rows for; 0: all of it */
};

enum screen_look { SCREEN_PLAIN, SCREEN_HEAD, SCREEN_BAD, SCREEN_SOFT };

/* To standard output. Live: the terminal is taken until screen_end. */
void screen_begin(struct screen *screen, bool is_live);
void screen_end(struct screen *screen);
/* Begins a look, as large as the terminal is by now. */
void screen_start(struct screen *screen);
/* Text in a column of so many places and one more: cut, or filled up; if width is negative,
 * on its right side, and whole or not at all: part of a number is another one. 0: as long
 * as it is. Control characters show as codes, so that no name
 * does anything to the terminal. */
void screen_put(struct screen *screen, enum screen_look look, int width, const char *text);
void screen_number(struct screen *screen, enum screen_look look, int width, double number);
/* "1.5 GiB" */
enum { SCREEN_BYTES_SIZE = 16 };
void screen_bytes(char out[SCREEN_BYTES_SIZE], double number);
void screen_line(struct screen *screen); /* ends the line */
/* Shows what was put since the last time. */
void screen_show(struct screen *screen);
/* Waits for so long. False: a key or a signal says that it is enough. */
bool screen_wait(const struct screen *screen, uint64_t ms);
#endif
