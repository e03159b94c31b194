/* Parameter names are paths such as MessageAttribute.1.Value.DataType. Sorting them by
 * segment makes every subtree a contiguous range, so an index is never used as a size. */
#include "rukund/sqs/wire/query.h"

#include "rukund/sqs/wire/text.h"
#include "rukund/sqs/wire/values.h"
#include "base/text/percent.h"

#include <stdlib.h>
#include <strings.h>

/* No known parameter exceeds these. Other names are ignored, which keeps sorting cheap. */
enum { NAME_SIZE_MAX = 160, NAME_SEGMENTS_MAX = 10 };

/* Parameters whose names had the same prefix, which was removed. */
struct range {
    struct rk_sqs_parameter *items;
    size_t count;
};

/* Returns the part before the separator, and removes both from *text. */
static struct rk_slice cut(struct rk_slice *text, char separator)
{
    if (text->size == 0) return *text;
    const uint8_t *start = text->data, *end = memchr(start, separator, text->size);
    size_t size = end != NULL ? (size_t)(end - start) : text->size;
    size_t used = size + (end != NULL);
    *text = rk_slice_of(start + used, text->size - used);
    return rk_slice_of(start, size);
}

static bool is_word(struct rk_slice text, const char *word)
{
    return text.size == strlen(word) &&
           strncasecmp((const char *)text.data, word, text.size) == 0;
}

static bool unescape(struct rk_slice *text, struct rk_arena *arena,
                     struct rk_sqs_failure *failure)
{
    if (memchr(text->data, '%', text->size) == NULL &&
        memchr(text->data, '+', text->size) == NULL)
        return true;
    enum rk_status status = rk_percent_decode(text, *text, RK_PLUS_IS_SPACE, arena);
    if (status == RK_ENOMEM) return rk_sqs_reject_memory(failure);
    return status == RK_OK || rk_sqs_reject(failure, RK_SQS_E_MALFORMED_QUERY_STRING,
                                            "A parameter has invalid percent-encoding.");
}

static bool may_be_known(struct rk_slice name)
{
    if (name.size > NAME_SIZE_MAX) return false;
    for (int i = 0; i < NAME_SEGMENTS_MAX && name.size > 0; i++)
        (void)cut(&name, '.');
    return name.size == 0;
}

bool rk_sqs_form_add(struct rk_sqs_form *form, struct rk_slice text, struct rk_arena *arena,
                     struct rk_sqs_failure *failure)
{
    for (int count = 1; text.size > 0; count++) {
        struct rk_sqs_parameter parameter = {.value = cut(&text, '&')};
        parameter.name = cut(&parameter.value, '=');
        if (count > RK_SQS_VALUES_MAX) return rk_sqs_reject_count(failure);
        if (!unescape(&parameter.name, arena, failure) ||
            !unescape(&parameter.value, arena, failure))
            return false;
        if (rk_slice_is_equal(parameter.name, RK_SLICE_LITERAL("Action")))
            form->action = parameter.value;
        else if (rk_slice_is_equal(parameter.name, RK_SLICE_LITERAL("Version")))
            form->version = parameter.value;
        else if (may_be_known(parameter.name))
            rk_buf_append(&form->parameters, &parameter, sizeof(parameter));
    }
    return !form->parameters.is_failed || rk_sqs_reject_memory(failure);
}

void rk_sqs_form_fini(struct rk_sqs_form *form)
{
    rk_buf_fini(&form->parameters);
}

/* Shorter segments come first, which puts indexes in numeric order. */
static int compare_names(const void *left, const void *right)
{
    struct rk_slice a = ((const struct rk_sqs_parameter *)left)->name;
    struct rk_slice b = ((const struct rk_sqs_parameter *)right)->name;
    while (a.size > 0 || b.size > 0) {
        struct rk_slice x = cut(&a, '.'), y = cut(&b, '.');
        if (x.size != y.size) return x.size < y.size ? -1 : 1;
        int order = rk_slice_compare(x, y);
        if (order != 0) return order;
    }
    return 0;
}

static struct rk_slice first_segment(struct rk_slice name)
{
    return cut(&name, '.');
}

/* Removes the leading parameters that share their first segment from a non-empty range. */
static struct range take_group(struct range *range, struct rk_slice *segment)
{
    struct range group = {range->items, 0};
    *segment = first_segment(range->items[0].name);
    while (group.count < range->count &&
           rk_slice_is_equal(first_segment(group.items[group.count].name), *segment))
        (void)cut(&group.items[group.count++].name, '.');
    *range = (struct range){range->items + group.count, range->count - group.count};
    return group;
}

static json_t *read_scalar(const struct rk_sqs_member *member, struct rk_slice text,
                           struct rk_sqs_failure *failure)
{
    json_int_t number;
    const char *bytes = text.size > 0 ? (const char *)text.data : "";
    if (member->type == RK_SQS_STRING && rk_sqs_text_is_utf8(text))
        return json_stringn_nocheck(bytes, text.size);
    if (member->type == RK_SQS_INTEGER && rk_sqs_integer_parse(&number, text))
        return json_integer(number);
    if (member->type == RK_SQS_BOOLEAN && (is_word(text, "true") || is_word(text, "false")))
        return json_boolean(text.size == 4);
    if (member->type == RK_SQS_STRING)
        (void)rk_sqs_reject(
            failure,
            strcmp(member->name, "MessageBody") == 0 ? RK_SQS_E_INVALID_MESSAGE_CONTENTS
                                                     : RK_SQS_E_INVALID_PARAMETER_VALUE,
            "The value of the parameter %s is not valid UTF-8.", member->name);
    else
        (void)rk_sqs_reject(failure, RK_SQS_E_INVALID_PARAMETER_VALUE,
                            "Value %.*s for parameter %s is invalid. Reason: Must be %s.",
                            (int)(text.size < 80 ? text.size : 80), bytes, member->name,
                            member->type == RK_SQS_INTEGER ? "an integer"
                                                           : "true or false");
    return NULL;
}

static json_t *read_structure(const struct rk_sqs_member *members, struct range range,
                              struct rk_sqs_failure *failure);

/* NULL without a failure means out of memory, here and below. */
static json_t *read_item(const struct rk_sqs_member *member, struct range range,
                         struct rk_sqs_failure *failure)
{
    if (member->type == RK_SQS_STRUCTURE)
        return read_structure(member->members, range, failure);
    return read_scalar(member, range.count > 0 ? range.items[0].value : RK_SLICE_EMPTY,
                       failure);
}

static bool read_entry(const struct rk_sqs_member *member, struct range range, json_t *map,
                       struct rk_sqs_failure *failure)
{
    struct rk_slice segment, key = RK_SLICE_EMPTY;
    struct range value = {NULL, 0};
    while (range.count > 0) {
        struct range group = take_group(&range, &segment);
        if (is_word(segment, "Value")) value = group;
        if (is_word(segment, "Name") || is_word(segment, "Key")) key = group.items[0].value;
    }
    return rk_sqs_map_put(map, key, read_item(member, value, failure), failure);
}

/* Leaves the parameters of the items in the range, each starting with its index. */
static struct range items_of(const struct rk_sqs_member *member, struct range range)
{
    struct rk_slice segment;
    while (member->item_name == NULL && range.count > 0) {
        struct range group = take_group(&range, &segment);
        if (is_word(segment, "member") || is_word(segment, "entry")) return group;
    }
    /* SDKs send an empty list as its name without a value. */
    if (range.count > 0 && range.items[0].name.size == 0 && range.items[0].value.size == 0)
        return (struct range){range.items + 1, range.count - 1};
    return range;
}

static json_t *read_member(const struct rk_sqs_member *member, struct range range,
                           struct rk_sqs_failure *failure)
{
    if (member->container == RK_SQS_SINGLE) return read_item(member, range, failure);
    bool is_list = member->container == RK_SQS_LIST;
    json_t *all = is_list ? json_array() : json_object();
    for (range = items_of(member, range); all != NULL && range.count > 0;) {
        struct rk_slice index = range.items[0].name;
        struct range item = range;
        /* A single item may lack its index, as in Attribute.Name=X&Attribute.Value=Y. */
        if (index.size > 0 && index.data[0] > '9')
            range.count = 0;
        else
            item = take_group(&range, &index);
        if (is_list ? json_array_append_new(all, read_item(member, item, failure)) == 0
                    : read_entry(member, item, all, failure))
            continue;
        json_decref(all);
        return NULL;
    }
    return all;
}

static json_t *read_structure(const struct rk_sqs_member *members, struct range range,
                              struct rk_sqs_failure *failure)
{
    json_t *object = json_object();
    while (object != NULL && range.count > 0) {
        struct rk_slice name;
        struct range group = take_group(&range, &name);
        const struct rk_sqs_member *member = rk_sqs_member_find(members, name);
        if (member == NULL ||
            json_object_set_new_nocheck(object, member->name,
                                        read_member(member, group, failure)) == 0)
            continue;
        json_decref(object);
        return NULL;
    }
    return object;
}

json_t *rk_sqs_query_decode(const struct rk_sqs_operation *operation,
                            struct rk_sqs_form *form, struct rk_sqs_failure *failure)
{
    struct range all = {(void *)form->parameters.data,
                        form->parameters.size / sizeof(*all.items)};
    if (all.count > 1) qsort(all.items, all.count, sizeof(*all.items), compare_names);
    failure->error = RK_SQS_E_NONE;
    json_t *input = read_structure(operation->input, all, failure);
    if (input == NULL && failure->error == RK_SQS_E_NONE)
        (void)rk_sqs_reject_memory(failure);
    return input;
}
