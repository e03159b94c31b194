/* What a node reads of who has not logged in, beside the RPC message (fuzz_rpc): bearer
 * tokens, cookies and AWS signatures. What is found is a part of the input. And
 * what administrators write of others: rules and limits. */
#include "fuzz.h"

#include "rukund/auth/access.h"
#include "rukund/http/credentials.h"
#include "rukund/sqs/auth/sigv4.h"

static void check_part(struct rk_slice part, struct rk_slice of)
{
    if (part.size == 0) return;
    RK_ASSERT(part.data >= of.data && part.data + part.size <= of.data + of.size);
    RK_ASSERT(part.data[0] != ' ' && part.data[part.size - 1] != ' ');
}

static void check_rule(struct rk_slice rule, struct rk_slice name)
{
    struct rk_rights rights = {.rule_count = 0};
    struct rk_api_error error;
    if (rk_rights_add(&rights, rule, &error) == RK_OK) {
        RK_ASSERT(rk_rights_have(rights.all, RK_OP_CLUSTER_INFO));
        for (uint32_t op = 0; op < RK_OP_MAX; op++) {
            bool is_covered = rk_rights_cover(&rights, op, RK_SLICE_EMPTY, name);
            RK_ASSERT(!is_covered || rk_rights_have(rights.all, op) ||
                      rk_rights_have(rights.some, op));
            RK_ASSERT(!is_covered || rk_right_name(op) != NULL);
        }
    }
    rk_rights_fini(&rights);
}

static void check_signature(struct rk_slice input)
{
    struct rk_http_parser request;
    struct rk_arena arena;
    struct rk_buf canonical;
    struct rk_sigv4 signature;
    struct rk_sqs_failure failure = {.error = RK_SQS_E_NONE};
    size_t size = input.size;
    rk_http_parser_init(&request, 16384);
    rk_arena_init(&arena);
    rk_buf_init(&canonical);
    if (rk_http_parse(&request, &input) == RK_HTTP_COMPLETE) {
        enum rk_status status = rk_sigv4_parse(&signature, &request, &arena, &failure);
        RK_ASSERT((status == RK_EAUTH) == (failure.error != RK_SQS_E_NONE));
        RK_ASSERT(signature.region.size <= RK_SIGV4_REGION_MAX);
        if (status == RK_OK) {
            RK_ASSERT(rk_sigv4_check_time(&signature, signature.signed_at, &failure));
            RK_ASSERT(
                !rk_sigv4_check_time(&signature, signature.signed_at - 901, &failure));
            rk_canonical_print(&canonical, &request, &signature.query,
                               signature.signed_headers);
            RK_ASSERT(canonical.size <= 4 * size);
        }
    }
    rk_buf_fini(&canonical);
    rk_arena_fini(&arena);
    rk_http_parser_fini(&request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_reader reader;
    struct rk_limits limits;
    rk_reader_init(&reader, rk_slice_of(data, size));
    struct rk_slice name = fuzz_chunk(&reader);
    struct rk_slice text = rk_slice_of(reader.at, rk_reader_left(&reader));
    check_part(rk_bearer_of(text), text);
    check_part(rk_cookie_find(text, "a"), text);
    check_rule(text, name);
    check_signature(text);
    if (rk_limits_parse(&limits, text) != RK_OK) return 0;
    RK_ASSERT(text.size == 0 || limits.calls + limits.in_flight + limits.connections > 0);
    return 0;
}
