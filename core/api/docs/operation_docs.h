/* operation_docs.h - the descriptions and examples of operations. Private to core/api.
 *
 * The files in docs/ hold them as rows. RK_DOC starts an operation, and the rows after it
 * belong to that operation only:
 *
 *   RK_DOC(OP, "summary", "description")     OP is NONE for the common request fields
 *   RK_IN(FIELD, "description")              a request field, by its name in fields.def
 *   RK_IN_DEFAULT(FIELD, "default", "...")   the same, if the schema states no default
 *   RK_OUT("holders[].owner", "description") a response field, by its path
 *   RK_REQUEST({JSON}), RK_RESPONSE({JSON})  the example
 *
 * documents.def describes the responses that are not printed from struct rk_reply.
 * tests/unit/api/test_docs.c fails if a field has no row or a row has no field, and
 * tests/api/protocols/test_api_examples.py runs the examples. */
#ifndef RK_API_OPERATION_DOCS_H
#define RK_API_OPERATION_DOCS_H

#include "api/api.h"

enum rk_doc_kind {
    RK_DOC_END,
    RK_DOC_OPERATION,
    RK_DOC_IN,
    RK_DOC_OUT,
    RK_DOC_REQUEST,
    RK_DOC_RESPONSE,
};

struct rk_doc {
    enum rk_doc_kind kind;
    int id; /* OPERATION: enum rk_op. IN: enum rk_field */
    const char *text;
    union {
        const char *summary;      /* OPERATION */
        const char *default_text; /* IN; may be NULL */
        const char *path;         /* OUT */
    };
};

/* All rows, followed by one of the kind RK_DOC_END. */
extern const struct rk_doc rk_docs[];

/* These never return NULL: a missing row has the kind RK_DOC_END and an empty text. */
const struct rk_doc *rk_doc_of_operation(enum rk_op op);
const struct rk_doc *rk_doc_of_request_field(enum rk_op op, enum rk_field field);
const struct rk_doc *rk_doc_of_response_field(enum rk_op op, const char *path);
/* kind is RK_DOC_REQUEST or RK_DOC_RESPONSE. */
const struct rk_doc *rk_doc_of_example(enum rk_op op, enum rk_doc_kind kind);

/* Appends a sentence that names the rules and built-in roles that allow the operation. */
void rk_doc_print_permission(struct rk_buf *out, const struct rk_op_info *info);

/* Sentences about the rule's `needs` and `excludes`, each with a leading space. */
struct rk_doc_relations {
    char text[128];
};
struct rk_doc_relations rk_doc_relations(const struct rk_field_rule *rule);
#endif
