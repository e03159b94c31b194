/* cell.h - the values of a response as text for tables. */
#ifndef RUKUN_CLI_CELL_H
#define RUKUN_CLI_CELL_H

#include <jansson.h>
#include <stdint.h>

#include "base/bytes.h"

enum cell_kind {
    CELL_TEXT,
    CELL_COUNT,
    CELL_COUNT_LIMIT, /* the _LIMIT kinds show 0 as "none" */
    CELL_BYTES,
    CELL_BYTES_LIMIT,
    CELL_DURATION, /* milliseconds */
    CELL_DURATION_LIMIT,
    CELL_TIME, /* milliseconds since 1970, shown as local time */
    CELL_NEAR, /* the time of day for today, and CELL_MINUTE for other days */
    CELL_MINUTE,
    CELL_DATE,
    CELL_ALARM,   /* a boolean whose column is left out unless a row has true */
    CELL_LIST,    /* an array of strings, or a comma-separated string */
    CELL_PREVIEW, /* any JSON value; may be cut */
    CELL_EXACT,   /* any JSON value; never cut */
};

/* Parses JSON and keeps the digits of every number. Read the values of the result only with
 * the functions below. NULL: invalid JSON. */
json_t *cell_load(struct rk_slice json);
/* 0 if the value is not a number. */
double cell_number(const json_t *value);
/* "-" for NULL. The caller frees the result, which is NULL if memory ran out. */
char *cell_text(const json_t *value, enum cell_kind kind);
#endif
