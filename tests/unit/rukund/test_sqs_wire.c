#include "base/alloc.h"
#include "rukund/sqs/wire/json.h"
#include "rukund/sqs/wire/query.h"
#include "rukund/sqs/wire/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define BAD "\xef\xbf\xbd"

static void assert_text(struct rk_buf *text, const char *expected)
{
    rk_buf_u8(text, 0);
    assert_string_equal((const char *)text->data, expected);
    rk_buf_fini(text);
}

static const struct rk_sqs_operation *operation_of(const char *name)
{
    const struct rk_sqs_operation *operation =
        rk_sqs_operation_find(rk_slice_of_string(name), false);
    return operation != NULL ? operation
                             : rk_sqs_operation_find(rk_slice_of_string(name), true);
}

/* A body that starts with '{' is JSON. */
static json_t *decode(const char *action, const char *body, struct rk_sqs_failure *failure)
{
    const struct rk_sqs_operation *operation = operation_of(action);
    struct rk_sqs_form form = {.action = RK_SLICE_EMPTY};
    struct rk_arena arena;
    json_t *input = NULL;
    rk_arena_init(&arena);
    if (body[0] == '{')
        input = rk_sqs_json_decode(operation, rk_slice_of_string(body), failure);
    else if (rk_sqs_form_add(&form, rk_slice_of_string(body), &arena, failure))
        input = rk_sqs_query_decode(operation, &form, failure);
    rk_sqs_form_fini(&form);
    rk_arena_fini(&arena);
    if (input != NULL && rk_sqs_input_check(input, operation, failure)) return input;
    json_decref(input);
    return NULL;
}

static const struct {
    const char *action, *body, *input;
} accepted[] = {
    {"ReceiveMessage",
     "AttributeName.10=c&AttributeName.9=b+%2b&AttributeName.1=a&QueueUrl=q&Other=1&"
     "WaitTimeSeconds=-1&AttributeName.99999999999999999999999=d&MessageAttributeName=All",
     "{\"QueueUrl\":\"q\",\"AttributeNames\":[\"a\",\"b +\",\"c\",\"d\"],"
     "\"WaitTimeSeconds\":-1,\"MessageAttributeNames\":[\"All\"]}"},
    {"SetQueueAttributes", "QueueUrl=q&Attribute.Name=n&Attribute.Value=",
     "{\"QueueUrl\":\"q\",\"Attributes\":{\"n\":\"\"}}"},
    {"SendMessageBatch", "QueueUrl=q&Entries=", "{\"QueueUrl\":\"q\",\"Entries\":[]}"},
    {"SendMessage",
     "QueueUrl=q&MessageBody=%00&MessageAttribute.1.Value.StringValue=v&"
     "MessageAttribute.1.Name=a.b",
     "{\"QueueUrl\":\"q\",\"MessageBody\":\"\\u0000\","
     "\"MessageAttributes\":{\"a.b\":{\"StringValue\":\"v\",\"DataType\":\"\"}}}"},
    {"Subscribe",
     "TopicArn=t&Protocol=sqs&ReturnSubscriptionArn=false&Attributes.entry.1.key=k&"
     "Attributes.entry.1.value=v",
     "{\"TopicArn\":\"t\",\"Protocol\":\"sqs\",\"ReturnSubscriptionArn\":false,"
     "\"Attributes\":{\"k\":\"v\"}}"},
    {"SendMessage",
     "{ \"Other\" : [{\"QueueUrl\":1}] , \"QueueUrl\":\"q\",\"MessageGroupId\":null,\n"
     "\"MessageBody\":\"\\u0000\\ud83d\\ude00\",\"DelaySeconds\":3.0,\"MessageAttributes\":"
     "[]}",
     "{\"QueueUrl\":\"q\",\"MessageBody\":\"\\u0000\\ud83d\\ude00\",\"DelaySeconds\":3,"
     "\"MessageAttributes\":{}}"},
};

/* Each allocation fails in turn, until the request is decoded. */
static void decodes_requests(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(accepted) / sizeof(accepted[0]); i++) {
        struct rk_sqs_failure failure;
        json_t *input = NULL,
               *expected = json_loads(accepted[i].input, JSON_ALLOW_NUL, NULL);
        for (int64_t after = 0; input == NULL; after++) {
            rk_alloc_fail(after, true);
            input = decode(accepted[i].action, accepted[i].body, &failure);
            rk_alloc_fail(-1, false);
            if (input == NULL && failure.error != RK_SQS_E_SERVICE_UNAVAILABLE)
                fail_msg("%s: %s", accepted[i].body, failure.text);
        }
        if (!json_equal(input, expected)) fail_msg("%s", json_dumps(input, 0));
        json_decref(input);
        json_decref(expected);
    }
}

static void skips_a_parameter_whose_name_is_too_long_to_be_known(void **state)
{
    char body[256] = "QueueUrl=q&";
    struct rk_sqs_form form = {.action = RK_SLICE_EMPTY};
    struct rk_sqs_failure failure;
    struct rk_arena arena;
    (void)state;
    memset(body + strlen(body), 'n', 200);
    rk_arena_init(&arena);
    assert_true(rk_sqs_form_add(&form, rk_slice_of_string(body), &arena, &failure));
    assert_int_equal(form.parameters.size, sizeof(struct rk_sqs_parameter));
    rk_sqs_form_fini(&form);
    rk_arena_fini(&arena);
}

static void rejects_bad_requests(void **state)
{
    static const struct {
        const char *action, *body;
        enum rk_sqs_error error;
        const char *text;
    } cases[] = {
        {"ListQueues", "NextToken=%4", RK_SQS_E_MALFORMED_QUERY_STRING, "percent"},
        {"ListQueues", "NextToken=%4g", RK_SQS_E_MALFORMED_QUERY_STRING, "percent"},
        {"ListQueues", "NextToken=%ff", RK_SQS_E_INVALID_PARAMETER_VALUE, "UTF-8"},
        {"ListQueues", "MaxResults=1x", RK_SQS_E_INVALID_PARAMETER_VALUE, "Value 1x"},
        {"ListQueues", "MaxResults=9999999999999999999", RK_SQS_E_INVALID_PARAMETER_VALUE,
         "integer"},
        {"TagQueue", "Tag.1.Key=a%00b", RK_SQS_E_INVALID_PARAMETER_VALUE, "name"},
        {"SendMessage", "MessageBody=%ed%a0%80", RK_SQS_E_INVALID_MESSAGE_CONTENTS,
         "UTF-8"},
        {"DeleteMessageBatch", "{\"QueueUrl\":\"q\",\"Entries\":[{\"Id\":\"a\"}]}",
         RK_SQS_E_MISSING_PARAMETER, "DeleteMessageBatchRequestEntry.1.ReceiptHandle."},
        {"Publish", "Message=m&MessageAttributes.entry.1.Name=a", RK_SQS_E_VALIDATION_ERROR,
         "'messageAttributes.a.member.dataType'"},
        {"ListQueues", "{\"MaxResults\":1.5}", RK_SQS_E_SERIALIZATION, "an integer"},
        {"ListQueues", "{\"NextToken\":{}}", RK_SQS_E_SERIALIZATION, "a string"},
        {"TagQueue", "{\"Tags\":[1]}", RK_SQS_E_SERIALIZATION, "an object"},
        {"ListQueues", "{\"NextToken\":", RK_SQS_E_SERIALIZATION, "not a valid JSON"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_sqs_failure failure;
        assert_null(decode(cases[i].action, cases[i].body, &failure));
        if (failure.error != cases[i].error || strstr(failure.text, cases[i].text) == NULL)
            fail_msg("%s: %s", cases[i].body, failure.text);
    }
}

static void keeps_text_as_text(void **state)
{
    const struct rk_slice bytes =
        RK_SLICE_LITERAL("]]><&\"\\\r\n\t\0\x1f\xc3\xa9\xff\xef\xbf\xbe\xe2\x82");
    struct rk_buf text = {0};
    (void)state;
    rk_sqs_text_to_xml(&text, bytes);
    assert_text(&text,
                "]]&gt;&lt;&amp;&quot;\\&#xD;\n\t" BAD BAD "\xc3\xa9" BAD BAD BAD BAD);
    rk_sqs_text_to_json(&text, bytes);
    assert_text(&text, "\"]]><&\\\"\\\\\\r\\n\\t\\u0000\\u001f\xc3\xa9" BAD
                       "\xef\xbf\xbe" BAD BAD "\"");
}

static void encodes_xml(void **state)
{
    static const char *const cases[][3] = {
        {"ReceiveMessage", "{\"Messages\":[]}", "\"><ReceiveMessageResult/><ResponseMeta"},
        {"DeleteQueue", "{}", "\"><ResponseMetadata><RequestId>id</RequestId>"},
        {"ListQueueTags", "{\"Tags\":{\"<\":\"v\"}}",
         "Result><Tag><Key>&lt;</Key><Value>v</Value></Tag></List"},
        {"ListTopics", "{\"Topics\":[{\"TopicArn\":\"t\"}]}",
         "<Topics><member><TopicArn>t</TopicArn></member></Topics>"},
        {"GetTopicAttributes", "{\"Attributes\":{\"k\":\"v\"}}",
         "<Attributes><entry><key>k</key><value>v</value></entry></Attributes>"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rk_buf text = {0};
        json_t *output = json_loads(cases[i][1], 0, NULL);
        rk_sqs_xml_encode(&text, operation_of(cases[i][0]), output, "id");
        rk_buf_u8(&text, 0);
        if (strstr((char *)text.data, cases[i][2]) == NULL) fail_msg("%s", text.data);
        json_decref(output);
        rk_buf_fini(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decodes_requests),
        cmocka_unit_test(skips_a_parameter_whose_name_is_too_long_to_be_known),
        cmocka_unit_test(rejects_bad_requests),
        cmocka_unit_test(keeps_text_as_text),
        cmocka_unit_test(encodes_xml),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
