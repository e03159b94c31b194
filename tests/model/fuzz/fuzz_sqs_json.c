/* The JSON protocol of SQS. The input: the action, a newline, then the body. */
#include "fuzz_sqs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    if (end == NULL) return 0;
    struct rk_slice name = rk_slice_of(data, (size_t)(end - data));
    const struct rk_sqs_operation *operation = rk_sqs_operation_find(name, false);
    struct rk_sqs_failure failure;
    if (operation == NULL) return 0;
    struct rk_slice body = rk_slice_of(end + 1, size - name.size - 1);
    fuzz_sqs_check(operation, rk_sqs_json_decode(operation, body, &failure), &failure);
    return 0;
}
