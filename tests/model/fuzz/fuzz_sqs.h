/* fuzz_sqs.h - what the targets of both SQS protocols check of a decoder's result. */
#ifndef RK_TESTS_FUZZ_FUZZ_SQS_H
#define RK_TESTS_FUZZ_FUZZ_SQS_H

#include "fuzz.h"

#include "rukund/sqs/wire/json.h"
#include "rukund/sqs/wire/query.h"
#include "rukund/sqs/wire/text.h"

/* Jansson's parser is the independent judge of our JSON. */
static inline json_t *fuzz_sqs_load(struct rk_buf *text)
{
    json_t *value = json_loadb((const char *)text->data, text->size, JSON_ALLOW_NUL, NULL);
    RK_ASSERT(value != NULL);
    rk_buf_fini(text);
    return value;
}

/* No input can add markup to the XML of an error, or break its JSON. */
static inline void fuzz_sqs_check_failure(const struct rk_sqs_failure *failure)
{
    struct rk_buf text = {0};
    size_t bracket_count = 0;
    RK_ASSERT(rk_sqs_error_info(failure->error)->status == 400);
    rk_sqs_xml_encode_error(&text, failure, false, "id");
    RK_ASSERT(rk_slice_is_utf8(rk_buf_slice(&text)));
    for (size_t i = 0; i < text.size; i++) {
        RK_ASSERT(text.data[i] >= ' ' || text.data[i] == '\n' || text.data[i] == '\t');
        bracket_count += text.data[i] == '<';
    }
    RK_ASSERT(bracket_count == 14);
    rk_buf_reset(&text);
    rk_sqs_json_encode_error(&text, failure);
    json_decref(fuzz_sqs_load(&text));
}

/* Takes the input's reference. An accepted input survives a round trip through JSON. */
static inline void fuzz_sqs_check(const struct rk_sqs_operation *operation, json_t *input,
                                  struct rk_sqs_failure *failure)
{
    struct rk_buf text = {0};
    if (input == NULL || !rk_sqs_input_check(input, operation, failure)) {
        fuzz_sqs_check_failure(failure);
    } else {
        rk_sqs_json_encode(&text, input);
        json_t *loaded = fuzz_sqs_load(&text);
        RK_ASSERT(json_equal(input, loaded));
        json_decref(loaded);
    }
    json_decref(input);
}
#endif
