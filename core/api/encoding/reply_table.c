/* The shapes of responses, for the code that reads them at run time. */
#include "api/reply_shapes_private.h"

static const struct rk_part problem_holder_parts[] = {HOLDER(TEXT, owner, ALWAYS),
                                                      HOLDER(MODE, mode, ALWAYS)};
const struct rk_shape rk_shape_problem_holder = {"problem_holder", problem_holder_parts,
                                                 COUNT_OF(problem_holder_parts),
                                                 sizeof(struct rk_holder), 0};
const struct rk_shape rk_shape_edge = {"edge", parts_edge, COUNT_OF(parts_edge),
                                       sizeof(struct rk_wait_edge), 0};

static const struct rk_shape reply_shapes[RK_OP_MAX] = {
#define RK_OPERATION(id, number, area, verb, ...)                                          \
    [number] = {area "." verb, reply_##id, COUNT_OF(reply_##id), sizeof(struct rk_reply),  \
                0},
#include "api/operations.def"
};

const struct rk_shape *rk_reply_shape(enum rk_op op)
{
    static const struct rk_shape none = {.name = "none"};
    return (unsigned)op < RK_OP_MAX ? &reply_shapes[op] : &none;
}
