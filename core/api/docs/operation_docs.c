#include "api/docs/operation_docs.h"

#include "api/rights.h"

#define RK_DOC(op, summary_, text)                                                         \
    {RK_DOC_OPERATION, RK_OP_##op, text, {.summary = (summary_)}},
#define RK_IN_DEFAULT(field, value, text)                                                  \
    {RK_DOC_IN, RK_FIELD_##field, text, {.default_text = (value)}},
#define RK_IN(field, text)  {RK_DOC_IN, RK_FIELD_##field, text, {NULL}},
#define RK_OUT(path_, text) {RK_DOC_OUT, 0, text, {.path = (path_)}},
#define RK_REQUEST(...)     {RK_DOC_REQUEST, 0, #__VA_ARGS__, {NULL}},
#define RK_RESPONSE(...)    {RK_DOC_RESPONSE, 0, #__VA_ARGS__, {NULL}},

/* In the order of the reference. */
const struct rk_doc rk_docs[] = {
#include "api/docs/common.def"

#include "api/docs/locks.def"

#include "api/docs/queues.def"

#include "api/docs/caches.def"

#include "api/docs/admin.def"
    {RK_DOC_END, 0, "", {""}},
};

static const struct rk_doc *const missing =
    &rk_docs[sizeof(rk_docs) / sizeof(rk_docs[0]) - 1];

const struct rk_doc *rk_doc_of_operation(enum rk_op op)
{
    const struct rk_doc *row = rk_docs;
    while (row != missing && (row->kind != RK_DOC_OPERATION || row->id != (int)op))
        row++;
    return row;
}

static const struct rk_doc *find(enum rk_op op, enum rk_doc_kind kind, int id,
                                 const char *path)
{
    const struct rk_doc *row = rk_doc_of_operation(op);
    if (row == missing) return missing;
    for (row++; row != missing && row->kind != RK_DOC_OPERATION; row++)
        if (row->kind == kind && row->id == id &&
            (path == NULL || strcmp(row->path, path) == 0))
            return row;
    return missing;
}

const struct rk_doc *rk_doc_of_request_field(enum rk_op op, enum rk_field field)
{
    return find(op, RK_DOC_IN, (int)field, NULL);
}

const struct rk_doc *rk_doc_of_response_field(enum rk_op op, const char *path)
{
    return find(op, RK_DOC_OUT, 0, path);
}

const struct rk_doc *rk_doc_of_example(enum rk_op op, enum rk_doc_kind kind)
{
    return find(op, kind, 0, NULL);
}

/* Whether a NULL-terminated list of rules allows the operation. */
static bool allows(struct rk_buf *out, const char *const *rules, enum rk_op op)
{
    struct rk_rights rights = {.rule_count = 0};
    for (; *rules != NULL; rules++)
        if (rk_rights_add(&rights, rk_slice_of_string(*rules), NULL) != RK_OK)
            out->is_failed = true;
    bool is_allowed = rk_rights_have(rights.all, op);
    rk_rights_fini(&rights);
    return is_allowed;
}

void rk_doc_print_permission(struct rk_buf *out, const struct rk_op_info *info)
{
    static const char *const roles[] = {"admin", "app", "observer"};
    static const char *const acquire[] = {"lock.acquire", NULL};
    if (info->op == RK_OP_CLUSTER_INFO) {
        rk_buf_append_string(out, "Permission: any valid token.");
        return;
    }
    bool is_implied = info->op != RK_OP_LOCK_ACQUIRE && allows(out, acquire, info->op);
    rk_buf_printf(out, "Permission: `%s`%s. Built-in roles:", info->name,
                  is_implied ? " or `lock.acquire`" : "");
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++)
        if (allows(out, rk_rights_builtin(rk_slice_of_string(roles[i])), info->op))
            rk_buf_printf(out, "%s `%s`", i == 0 ? "" : ",", roles[i]);
    rk_buf_append_string(out, ".");
    if (info->is_noted) rk_buf_append_string(out, " Recorded in the audit log.");
}
