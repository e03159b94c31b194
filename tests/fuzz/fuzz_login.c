/* What a node reads of who has not logged in, beside the RPC message (fuzz_rpc): bearer
 * tokens and cookies. What is found is a part of the input. And
 * what administrators write of others: rules and limits. */
#include "fuzz.h"

#include "rukund/auth/access.h"
#include "rukund/http/credentials.h"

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
    if (rk_limits_parse(&limits, text) != RK_OK) return 0;
    RK_ASSERT(text.size == 0 || limits.calls + limits.in_flight + limits.connections > 0);
    return 0;
}
