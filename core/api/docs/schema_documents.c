/* The schemas of documents.def. */
#include "api/docs/schema.h"

enum type {
    TYPE_DOCUMENT, /* not a member: the next document begins */
    TYPE_STRING,
    TYPE_INTEGER,
    TYPE_BOOLEAN,
    TYPE_TUPLES, /* lists of integers in a list */
    TYPE_OBJECT,
    TYPE_LIST
};
enum presence { ALWAYS, OPTIONAL };

static const struct row {
    const char *name;
    enum type type;
    enum presence presence;
    const char *nested;
    const char *doc;
} rows[] = {
#define RK_DOCUMENT(name)                    {name, TYPE_DOCUMENT, ALWAYS, NULL, NULL},
#define RK_MEMBER(name, type, presence, doc) {name, TYPE_##type, presence, NULL, doc},
#define RK_NESTED(name, type, presence, nested, doc)                                       \
    {name, TYPE_##type, presence, nested, doc},
#include "api/docs/documents.def"
};

static json_t *list_of(json_t *items)
{
    return json_pack("{s:s, s:o}", "type", "array", "items", items);
}

static json_t *member_schema(const struct row *row)
{
    switch (row->type) {
    case TYPE_STRING: return json_pack("{s:s}", "type", "string");
    case TYPE_BOOLEAN: return json_pack("{s:s}", "type", "boolean");
    case TYPE_TUPLES: return list_of(list_of(json_pack("{s:s}", "type", "integer")));
    case TYPE_OBJECT: return rk_schema_reference("schemas", row->nested);
    case TYPE_LIST: return list_of(rk_schema_reference("schemas", row->nested));
    default: return json_pack("{s:s, s:s}", "type", "integer", "format", "int64");
    }
}

void rk_schema_add_documents(json_t *schemas)
{
    const json_t *document = NULL;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct row *row = &rows[i];
        if (row->type == TYPE_DOCUMENT) {
            json_object_set_new(
                schemas, row->name,
                json_pack("{s:s, s:{}, s:[]}", "type", "object", "properties", "required"));
            document = json_object_get(schemas, row->name);
            continue;
        }
        json_t *schema = member_schema(row);
        json_object_set_new(schema, "description", json_string(row->doc));
        json_object_set_new(json_object_get(document, "properties"), row->name, schema);
        if (row->presence == ALWAYS)
            json_array_append_new(json_object_get(document, "required"),
                                  json_string(row->name));
    }
}
