/* The output of `rukun call`: any response, with the API's field names and units. */
#include "view.h"

#include <stdlib.h>
#include <string.h>

#include "cli/terminal/table.h"

enum {
    LABEL_WIDTH = 16,
    LINE_ITEMS_MAX = 16,
    COLUMNS_MAX = 9, /* objects with more fields are printed one below the other */
};

static enum cell_kind kind_of(const char *key)
{
    size_t size = strlen(key);
    bool is_time =
        strcmp(key, "at") == 0 || (size > 3 && strcmp(key + size - 3, "_at") == 0);
    return is_time ? CELL_TIME : CELL_EXACT;
}

static bool is_table(const json_t *value)
{
    return json_is_object(json_array_get(value, 0));
}

static void print_fields(json_t *object, bool has_tables_below)
{
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value)
    {
        char count[64], *text = NULL;
        if (has_tables_below && is_table(value)) continue;
        (void)snprintf(count, sizeof(count), "%zu items; use -o json to see them",
                       json_array_size(value));
        if (json_array_size(value) <= LINE_ITEMS_MAX) text = cell_text(value, kind_of(key));
        table_print_field(key, LABEL_WIDTH, text != NULL ? text : count, TABLE_WHOLE);
        free(text);
    }
}

static void print_table(const json_t *objects)
{
    struct view_field fields[COLUMNS_MAX + 1] = {{NULL, NULL, CELL_TEXT}};
    json_t *keys = json_object(), *value;
    const char *key;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(objects); i++)
        (void)json_object_update_missing(keys, json_array_get(objects, i));
    if (json_object_size(keys) <= COLUMNS_MAX) {
        json_object_foreach(keys, key, value)
        {
            fields[count++] = (struct view_field){key, key, kind_of(key)};
        }
        view_print_table(fields, objects);
    }
    for (size_t i = 0; count == 0 && i < json_array_size(objects); i++) {
        if (i > 0) printf("\n");
        print_fields(json_array_get(objects, i), false);
    }
    json_decref(keys);
}

void view_print_generic(json_t *response)
{
    const char *key;
    json_t *value;
    print_fields(response, true);
    json_object_foreach(response, key, value)
    {
        if (!is_table(value)) continue;
        printf("\n%s\n", key);
        print_table(value);
    }
}
