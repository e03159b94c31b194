#include "cli/terminal/table.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/terminal/screen.h"

enum {
    GAP = 2,
    FLEXIBLE_MIN = 20, /* reserved for a preview or a list */
    SHRINK_ABOVE = 16, /* narrower columns keep their width */
};

int table_width(void)
{
    struct winsize size = {0};
    bool is_known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
    return is_known ? size.ws_col : TABLE_WIDTH;
}

void table_add(json_t *row, const char *text)
{
    char *shown = screen_one_line(text);
    (void)json_array_append_new(row, json_string_nocheck(shown != NULL ? shown : "?"));
    free(shown);
}

static const char *cell_at(const json_t *row, size_t column)
{
    const char *text = json_string_value(json_array_get(row, column));
    return text != NULL ? text : "-";
}

/* The widest cell that is narrower than `below`, but at least the heading. */
static int widest(const struct table_column *columns, size_t column, const json_t *rows,
                  int below)
{
    int width = screen_width(columns[column].heading);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        int cell = screen_width(cell_at(json_array_get(rows, i), column));
        if (cell > width && cell < below) width = cell;
    }
    return width;
}

/* Narrows the widest column until the table fits, so that one long name affects only its
 * own row. */
static void lay_out(int *widths, const struct table_column *columns, size_t count,
                    const json_t *rows)
{
    bool is_fixed[TABLE_COLUMNS_MAX];
    int total = -GAP, limit = table_width();
    for (size_t i = 0; i < count; i++) {
        widths[i] = widest(columns, i, rows, INT32_MAX);
        is_fixed[i] = columns[i].fit != TABLE_WHOLE;
        if (columns[i].fit >= TABLE_PREVIEW && widths[i] > FLEXIBLE_MIN)
            widths[i] = FLEXIBLE_MIN;
        total += widths[i] + GAP;
    }
    while (total > limit) {
        size_t wide = count;
        for (size_t i = 0; i < count; i++)
            if (!is_fixed[i] && widths[i] > (wide < count ? widths[wide] : SHRINK_ABOVE))
                wide = i;
        if (wide == count) return;
        int narrower = widest(columns, wide, rows, widths[wide]);
        is_fixed[wide] = narrower == widths[wide];
        total -= widths[wide] - narrower;
        widths[wide] = narrower;
    }
}

static void print_preview(const char *text, int space)
{
    size_t size = screen_prefix(text, space);
    if (text[size] != '\0') size = screen_prefix(text, space - 1);
    printf("%.*s%s", (int)size, text, text[size] != '\0' ? "…" : "");
}

static void print_list(const char *text, int start, int limit)
{
    for (int column = start; *text != '\0';) {
        size_t size = strcspn(text, ",");
        size += text[size] == ',';
        if (column > start && column + (int)size > limit) {
            size_t spaces = strspn(text, " ");
            printf("\n%*s", start, "");
            text += spaces;
            size -= spaces;
            column = start;
        }
        column += printf("%.*s", (int)size, text);
        text += size;
    }
}

static void print_cell(const char *text, enum table_fit fit, int start, int limit)
{
    if (fit == TABLE_PREVIEW)
        print_preview(text, limit - start > FLEXIBLE_MIN ? limit - start : FLEXIBLE_MIN);
    else if (fit == TABLE_LIST)
        print_list(text, start, limit);
    else
        (void)fputs(text, stdout);
}

static void print_row(const struct table_column *columns, const int *widths, size_t count,
                      const json_t *row)
{
    int limit = table_width(), cursor = 0, edge = 0;
    for (size_t i = 0; i < count; edge += widths[i++] + GAP) {
        const char *text = row != NULL ? cell_at(row, i) : columns[i].heading;
        int width = screen_width(text);
        int aligned = columns[i].fit == TABLE_NUMBER ? edge + widths[i] - width : edge;
        int start = i > 0 && aligned < cursor + GAP ? cursor + GAP : aligned;
        int needed = columns[i].fit >= TABLE_PREVIEW ? widths[i] : width;
        if (i > 0 && start + needed > limit && isatty(STDOUT_FILENO)) {
            printf("\n");
            cursor = 0;
            start = aligned + needed <= limit ? aligned : GAP;
        }
        printf("%*s", start - cursor, "");
        print_cell(text, columns[i].fit, start, limit);
        cursor = start + width;
    }
    printf("\n");
}

void table_print(const struct table_column *columns, size_t count, const json_t *rows)
{
    int widths[TABLE_COLUMNS_MAX];
    lay_out(widths, columns, count, rows);
    print_row(columns, widths, count, NULL);
    for (size_t i = 0; i < json_array_size(rows); i++)
        print_row(columns, widths, count, json_array_get(rows, i));
}

void table_print_field(const char *label, int label_width, const char *text,
                       enum table_fit fit)
{
    json_t *cells = json_array();
    table_add(cells, label);
    table_add(cells, text);
    int start = printf("%-*s ", label_width, cell_at(cells, 0));
    print_cell(cell_at(cells, 1), fit, start, table_width());
    printf("\n");
    json_decref(cells);
}

void table_wrap(FILE *out, const char *text, int column, int indent)
{
    for (bool is_first = true; *text != '\0'; is_first = false) {
        int size = (int)strcspn(text, " ");
        if (!is_first && column + 1 + size > TABLE_WIDTH)
            column = fprintf(out, "\n%*s", indent, "") - 1;
        else if (!is_first)
            column += fprintf(out, " ");
        column += fprintf(out, "%.*s", size, text);
        text += size + (text[size] == ' ');
    }
    fprintf(out, "\n");
}
