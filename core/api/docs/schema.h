/* schema.h - the HTTP API as an OpenAPI tree, for the printers. Private to core/api.
 *
 * Functions that return a json_t give a new reference, or NULL without memory. */
#ifndef RK_API_SCHEMA_H
#define RK_API_SCHEMA_H

#include "api/table.h"

#include <jansson.h>

/* A row of field_notes.def. Zero and NULL mean that the rule holds. */
struct rk_field_note {
    uint8_t op;          /* enum rk_op */
    uint16_t field;      /* enum rk_field */
    bool has_no_default; /* no value is equivalent to omitting the field */
    uint64_t http_max;   /* a lower limit than RPC has */
    const char *pattern;
};

/* The whole document. */
json_t *rk_schema_openapi(void);

/* The note for a field of an operation. */
struct rk_field_note rk_field_note(enum rk_op op, const struct rk_field_rule *rule);
/* The value that is equivalent to omitting the field; NULL if there is none. */
json_t *rk_schema_default(enum rk_op op, const struct rk_field_rule *rule);
/* The schema of a field of an operation, with its description and default. */
json_t *rk_schema_field(enum rk_op op, enum rk_field field);
/* {"$ref": "#/components/<kind>/<name>"} */
json_t *rk_schema_reference(const char *kind, const char *name);
/* A "content" object: the named schema as JSON and as msgpack. */
json_t *rk_schema_content(const char *name);
/* Appends references to the request headers that any route to this operation accepts. */
void rk_schema_add_call_parameters(json_t *parameters, enum rk_op op);

/* The schema of a response, or of the items of one of its lists. prefix is the path to
 * them, such as "" or "holders[].". */
json_t *rk_schema_shape(const struct rk_shape *shape, enum rk_op op, const char *prefix);
/* schema_problem.c: the schema of an error response. */
json_t *rk_schema_problem(void);

/* schema_documents.c: adds the schemas of documents.def. */
void rk_schema_add_documents(json_t *schemas);
/* schema_routes.c: adds the routes that are not operations. */
void rk_schema_add_routes(json_t *paths);
#endif
