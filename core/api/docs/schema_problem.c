/* The schema of an error response. Its descriptions also appear in errors.md. */
#include "api/docs/schema.h"

static json_t *of_type(const char *type)
{
    return json_pack("{s:s}", "type", type);
}

static json_t *int64(void)
{
    return json_pack("{s:s, s:s}", "type", "integer", "format", "int64");
}

static json_t *codes(void)
{
    json_t *list = json_array();
#define RK_STATUS(name, code, wire, http, retryable, title)                                \
    json_array_append_new(list, json_string(wire));
#include "base/status.def"
#undef RK_STATUS
    return json_pack("{s:s, s:o}", "type", "string", "enum", list);
}

/* The items have the same fields as a list in the response of `op`. */
static json_t *list_like(const struct rk_shape *shape, enum rk_op op, const char *prefix)
{
    return json_pack("{s:s, s:o}", "type", "array", "items",
                     rk_schema_shape(shape, op, prefix));
}

static void add(json_t *properties, const char *name, json_t *schema, const char *text)
{
    json_object_set_new(schema, "description", json_string(text));
    json_object_set_new(properties, name, schema);
}

json_t *rk_schema_problem(void)
{
    json_t *all = json_object();
    add(all, "type", of_type("string"), "`urn:rukun:` followed by the code.");
    add(all, "title", of_type("string"),
        "Short description of the code. The wording can change between versions.");
    add(all, "status", of_type("integer"), "HTTP status.");
    add(all, "code", codes(), "Stable error code for programs to check.");
    add(all, "retryable", of_type("boolean"),
        "Whether the same request can succeed later.");
    add(all, "outcome",
        json_pack("{s:s, s:[s, s]}", "type", "string", "enum", "not_done", "unknown"),
        "`not_done` if the request had no effect, `unknown` if it may have been applied.");
    add(all, "granted", of_type("boolean"),
        "False when `lock.acquire` fails with `held`, `wait_timeout` or `deadlock`.");
    add(all, "detail", of_type("string"),
        "What failed in this request. The wording can change between versions.");
    add(all, "field", of_type("string"),
        "The request field or header that caused the error.");
    add(all, "version", int64(),
        "Current version of the cache entry, after a failed conditional write.");
    add(all, "leader", of_type("string"), "Address of the leader, with `not_leader`.");
    add(all, "retry_after_ms", int64(), "Suggested delay before a retry, in milliseconds.");
    add(all, "holders", list_like(&rk_shape_problem_holder, RK_OP_LOCK_INFO, "holders[]."),
        "The holders of the lock, each with `owner` and `mode`.");
    add(all, "cycle", list_like(&rk_shape_edge, RK_OP_LOCK_GRAPH, "edges[]."),
        "The deadlock cycle. In each item, `owner` waits for `resource` and is blocked by "
        "`by`.");
    return json_pack("{s:s, s:s, s:o, s:[s, s, s, s, s, s]}", "type", "object",
                     "description", "An error, as an RFC 9457 problem document.",
                     "properties", all, "required", "type", "title", "status", "code",
                     "retryable", "outcome");
}
