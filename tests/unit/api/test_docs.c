/* What is in docs/ is what the table prints; `rk_api_docs yaml`, `reference`, `errors`
 * and `engines` regenerate it. */
#include "body.h"

#include "api/docs/operation_docs.h"
#include "api/docs/schema.h"

static void compare(const char *name, void (*print)(struct rk_buf *out))
{
    char path[512];
    snprintf(path, sizeof(path), "%s/%s", RK_DOCS_DIR, name);
    FILE *file = fopen(path, "rb");
    if (file == NULL) fail_msg("%s is missing", path);
    struct rk_buf stored, made;
    rk_buf_init(&stored);
    rk_buf_init(&made);
    char part[4096];
    for (size_t size; (size = fread(part, 1, sizeof(part), file)) > 0;)
        rk_buf_append(&stored, part, size);
    fclose(file);
    print(&made);
    assert_int_equal(rk_buf_check(&made), RK_OK);
    if (!rk_slice_is_equal(rk_buf_slice(&stored), rk_buf_slice(&made)))
        fail_msg("%s is not what rk_api_docs prints", name);
    rk_buf_fini(&stored);
    rk_buf_fini(&made);
}

static void test_the_stored_documents_are_current(void **state)
{
    (void)state;
    compare("api_spec.yaml", rk_api_print_yaml);
    compare("reference/api.md", rk_api_print_reference);
    compare("reference/errors.md", rk_api_print_errors);
    compare("reference/engines.md", rk_api_print_engines);
}

static void test_openapi_refers_to_what_it_holds(void **state)
{
    (void)state;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_api_print_openapi(&out);
    json_t *root =
        json_loadb((const char *)out.data, out.size, JSON_REJECT_DUPLICATES, NULL);
    assert_non_null(root);
    const json_t *schemas = json_object_get(json_object_get(root, "components"), "schemas");
    body_each_op(info)
    {
        assert_non_null(json_object_get(json_object_get(root, "paths"), info->path));
        assert_non_null(json_object_get(schemas, info->name));
    }
    const char *at = (const char *)out.data;
    rk_buf_u8(&out, 0);
    at = (const char *)out.data;
    static const char begin[] = "\"$ref\":\"#/components/";
    while ((at = strstr(at, begin)) != NULL) {
        at += sizeof(begin) - 1;
        const char *slash = strchr(at, '/'), *quote = strchr(at, '"');
        assert_true(slash != NULL && quote != NULL && slash < quote);
        char kind[32] = "", name[64] = "";
        assert_true(slash - at < 32 && quote - slash < 64);
        memcpy(kind, at, (size_t)(slash - at));
        memcpy(name, slash + 1, (size_t)(quote - slash - 1));
        const json_t *list = json_object_get(json_object_get(root, "components"), kind);
        if (json_object_get(list, name) == NULL) fail_msg("%s/%s", kind, name);
    }
    json_decref(root);
    rk_buf_fini(&out);
}

/* Generated clients know what is required only from the schema. */
static void test_openapi_requires_fields_with_several_names(void **state)
{
    (void)state;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_api_print_openapi(&out);
    json_t *root = json_loadb((const char *)out.data, out.size, 0, NULL);
    const json_t *schemas = json_object_get(json_object_get(root, "components"), "schemas");
    json_t *all_of = json_object_get(json_object_get(schemas, "cache.put"), "allOf");
    json_t *wanted = json_pack("{s:[{s:[s]}, {s:[s]}, {s:[s]}]}", "oneOf", "required",
                               "key", "required", "k", "required", "entries");
    assert_int_equal(json_array_size(all_of), 2); /* value, key */
    assert_true(json_equal(json_array_get(all_of, 1), wanted));
    json_decref(wanted);
    json_decref(root);
    rk_buf_fini(&out);
}

static void check_descriptions(const char *place, const json_t *schema)
{
    const char *name;
    json_t *field;
    json_object_foreach(json_object_get(schema, "properties"), name, field)
    {
        if (json_string_length(json_object_get(field, "description")) == 0)
            fail_msg("%s: describe %s in core/api/docs/", place, name);
        check_descriptions(place, field);
        check_descriptions(place, json_object_get(field, "items"));
    }
}

static void test_every_field_has_a_description(void **state)
{
    (void)state;
    json_t *root = rk_schema_openapi(), *schema;
    const char *name;
    assert_non_null(root);
    json_object_foreach(json_object_get(json_object_get(root, "components"), "schemas"),
                        name, schema)
    {
        check_descriptions(name, schema);
    }
    json_decref(root);
}

static void test_every_operation_has_examples(void **state)
{
    (void)state;
    body_each_op(info)
    {
        json_t *request =
            json_loads(rk_doc_of_example(info->op, RK_DOC_REQUEST)->text, 0, NULL);
        json_t *response =
            json_loads(rk_doc_of_example(info->op, RK_DOC_RESPONSE)->text, 0, NULL);
        if (request == NULL || response == NULL)
            fail_msg("%s: add an example request and response in core/api/docs/",
                     info->name);
        json_decref(request);
        json_decref(response);
    }
}

static bool has_request_field(struct rk_rules list, int field)
{
    for (uint32_t i = 0; i < list.count; i++) {
        int own = list.rules[i].field;
        if (own == field ||
            (own == RK_FIELD_UNIQUE && has_request_field(rk_rules_unique, field)) ||
            ((own == RK_FIELD_RESOURCES || own == RK_FIELD_PUBLISH ||
              own == RK_FIELD_ON_COMPLETE || own == RK_FIELD_ENTRIES) &&
             has_request_field(rk_item_rules(&list.rules[i]), field)))
            return true;
    }
    return false;
}

static bool has_response_field(const struct rk_shape *shape, const char *path)
{
    for (uint32_t i = 0; i < shape->count; i++) {
        const struct rk_part *part = &shape->parts[i];
        if (strncmp(path, part->name, part->name_size) != 0) continue;
        const char *rest = path + part->name_size;
        if (rest[0] == '\0') return true;
        if (strncmp(rest, "[].", 3) == 0) rest += 3;
        if (part->shape != NULL && has_response_field(part->shape, rest)) return true;
    }
    return false;
}

static void test_every_description_has_a_field(void **state)
{
    (void)state;
    enum rk_op op = RK_OP_NONE;
    for (const struct rk_doc *row = rk_docs; row->kind != RK_DOC_END; row++) {
        if (row->kind == RK_DOC_OPERATION) op = (enum rk_op)row->id;
        const struct rk_op_info *info = rk_op_info(op);
        struct rk_rules list =
            info == NULL ? rk_rules_call : (struct rk_rules){info->rules, info->rule_count};
        if ((row->kind == RK_DOC_IN && !has_request_field(list, row->id)) ||
            (row->kind == RK_DOC_OUT && !has_response_field(rk_reply_shape(op), row->path)))
            fail_msg("operation %d has no field for the description \"%s\"", op, row->text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_stored_documents_are_current),
        cmocka_unit_test(test_every_field_has_a_description),
        cmocka_unit_test(test_every_operation_has_examples),
        cmocka_unit_test(test_every_description_has_a_field),
        cmocka_unit_test(test_openapi_refers_to_what_it_holds),
        cmocka_unit_test(test_openapi_requires_fields_with_several_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
