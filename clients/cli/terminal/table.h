/* table.h - tables and wrapped text on standard output. */
#ifndef RUKUN_CLI_TABLE_H
#define RUKUN_CLI_TABLE_H

#include <jansson.h>
#include <stdio.h>

enum { TABLE_WIDTH = 100, TABLE_COLUMNS_MAX = 32 };

enum table_fit {
    TABLE_WHOLE,   /* never cut: scripts and people copy names */
    TABLE_NUMBER,  /* never cut, aligned right */
    TABLE_PREVIEW, /* the last column; cut with an ellipsis */
    TABLE_LIST,    /* the last column; wrapped after commas */
};

struct table_column {
    const char *heading;
    enum table_fit fit;
};

/* The terminal's width, or TABLE_WIDTH if standard output is not a terminal. */
int table_width(void);
/* Appends a cell to a row, which is a JSON array. See screen_one_line. */
void table_add(json_t *row, const char *text);
/* rows: an array of rows. A row that is too long continues on the next line of a terminal.
 * In a pipe it stays on one line, except for a TABLE_LIST column. */
void table_print(const struct table_column *columns, size_t count, const json_t *rows);
/* Prints one "label value" line. */
void table_print_field(const char *label, int label_width, const char *text,
                       enum table_fit fit);
/* Prints text and a newline, wrapped between words. The cursor is at `column`, and further
 * lines start at `indent`. */
void table_wrap(FILE *out, const char *text, int column, int indent);
#endif
