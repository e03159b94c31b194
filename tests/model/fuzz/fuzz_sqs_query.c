/* The Query protocol of SQS and SNS. The input is a form. */
#include "fuzz_sqs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_sqs_form form = {.action = RK_SLICE_EMPTY};
    struct rk_sqs_failure failure;
    struct rk_arena arena;
    rk_arena_init(&arena);
    if (rk_sqs_form_add(&form, rk_slice_of(data, size), &arena, &failure)) {
        const struct rk_sqs_operation *operation =
            rk_sqs_operation_find(form.action, false);
        if (operation == NULL) operation = rk_sqs_operation_find(form.action, true);
        if (operation != NULL)
            fuzz_sqs_check(operation, rk_sqs_query_decode(operation, &form, &failure),
                           &failure);
    } else {
        fuzz_sqs_check_failure(&failure);
    }
    rk_sqs_form_fini(&form);
    rk_arena_fini(&arena);
    return 0;
}
