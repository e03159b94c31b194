/* memory.c - the `memory` list of quota.list as a table. */
#include "cli/view.h"

#include <stdlib.h>
#include <string.h>

#include "cli/terminal/screen.h"
#include "cli/terminal/table.h"

enum { KINDS_MAX = 32, NAME_SIZE = 600 };

struct item {
    size_t index;
    const char *key;
    double size;
};

/* The list comes from cell_load or from a plain parser. */
static double size_of(const json_t *value)
{
    return json_is_number(value) ? json_number_value(value) : cell_number(value);
}

static int larger_first(const void *a, const void *b)
{
    const struct item *first = a, *second = b;
    return (first->size < second->size) - (first->size > second->size);
}

static void add_holder(json_t *row, const json_t *line)
{
    const char *kind = json_object_get(line, "prefix") != NULL ? "prefix" : "token";
    const json_t *name = json_object_get(line, kind);
    char text[NAME_SIZE] = "other";
    if (name != NULL)
        (void)snprintf(text, sizeof(text), "%s %s", kind, json_string_value(name));
    table_add(row, text);
}

/* Every other number of a line is a kind of data, so a newer node can add kinds. */
static void add_kinds(json_t *row, json_t *line)
{
    struct item kinds[KINDS_MAX];
    char text[KINDS_MAX * 64] = "-", size[SCREEN_BYTES_SIZE];
    size_t count = 0, at = 0;
    const char *key;
    json_t *value;
    json_object_foreach(line, key, value)
    {
        if (count < KINDS_MAX && strcmp(key, "bytes") != 0 && size_of(value) > 0)
            kinds[count++] = (struct item){0, key, size_of(value)};
    }
    qsort(kinds, count, sizeof(*kinds), larger_first);
    for (size_t i = 0; i < count && at < sizeof(text); i++) {
        screen_bytes(size, kinds[i].size);
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%s %s", i > 0 ? ", " : "",
                               kinds[i].key, size);
    }
    table_add(row, text);
}

void view_print_memory(const json_t *lines, size_t rows_max)
{
    static const struct table_column columns[] = {
        {"MEMORY HELD BY", TABLE_WHOLE}, {"SIZE", TABLE_NUMBER}, {"KINDS", TABLE_LIST}};
    size_t count = json_array_size(lines);
    struct item *items = calloc(count + 1, sizeof(*items));
    if (items == NULL) return;
    for (size_t i = 0; i < count; i++)
        items[i] = (struct item){
            i, NULL, size_of(json_object_get(json_array_get(lines, i), "bytes"))};
    qsort(items, count, sizeof(*items), larger_first);

    json_t *rows = json_array();
    for (size_t i = 0; i < count && i < rows_max; i++) {
        char size[SCREEN_BYTES_SIZE];
        json_t *row = json_array(), *line = json_array_get(lines, items[i].index);
        add_holder(row, line);
        screen_bytes(size, items[i].size);
        table_add(row, size);
        add_kinds(row, line);
        (void)json_array_append_new(rows, row);
    }
    table_print(columns, sizeof(columns) / sizeof(columns[0]), rows);
    json_decref(rows);
    free(items);
}
