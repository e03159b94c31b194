#include "api/docs/operation_docs.h"

#include "api/rights.h"
#include "api/table.h"

#include <stdio.h>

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

#include "api/docs/controls.def"

#include "api/docs/subscriptions.def"

#include "api/docs/consumers.def"

#include "api/docs/jobsets.def"

#include "api/docs/schedules.def"

#include "api/docs/limits.def"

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

void rk_doc_print_permission(struct rk_buf *out, const struct rk_op_info *info)
{
    static const char *const roles[] = {"admin", "app", "observer"};
    if (info->role == RK_ROLE_ANYONE) {
        rk_buf_append_string(out, "Permission: any valid token.");
        if (info->is_noted) rk_buf_append_string(out, " Recorded in the audit log.");
        return;
    }
    rk_buf_printf(out, "Permission: `%s`%s. Built-in roles:", info->name,
                  info->role == RK_ROLE_HOLDER ? " or `lock.acquire`" : "");
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
        struct rk_rights rights = {.rule_count = 0};
        if (rk_rights_builtin(&rights, rk_slice_of_string(roles[i])) &&
            rk_rights_have(rights.all, info->op))
            rk_buf_printf(out, "%s `%s`", i == 0 ? "" : ",", roles[i]);
    }
    rk_buf_append_string(out, ".");
    if (info->is_noted) rk_buf_append_string(out, " Recorded in the audit log.");
}

struct rk_doc_relations rk_doc_relations(const struct rk_field_rule *rule)
{
    struct rk_doc_relations out = {""};
    int size = 0;
    if (rule->needs[1] != 0)
        size = snprintf(out.text, sizeof(out.text), " Requires `%s` or `%s`.",
                        rk_field_infos[rule->needs[0] - 1].name,
                        rk_field_infos[rule->needs[1] - 1].name);
    else if (rule->needs[0] != 0)
        size = snprintf(out.text, sizeof(out.text), " Requires `%s`.",
                        rk_field_infos[rule->needs[0] - 1].name);
    if (rule->excludes != 0)
        (void)snprintf(out.text + size, sizeof(out.text) - (size_t)size,
                       " Not allowed with `%s`.", rk_field_infos[rule->excludes - 1].name);
    return out;
}
