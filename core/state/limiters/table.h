/* table.h - inside core/state: the table of stored rate limiters. */
#ifndef RK_STATE_LIMITERS_TABLE_H
#define RK_STATE_LIMITERS_TABLE_H

#include "state/kernel/object.h"

enum { RK_LIMITER_BYTES = 384 }; /* logical, beside the name */

struct rk_limiter_table {
    struct rk_map by_name;
    struct rk_map owners;
};

void rk_limiter_table_init(struct rk_limiter_table *table);
void rk_limiter_table_fini(struct rk_limiter_table *table);
extern const struct rk_op_handler rk_limiter_handlers[];
extern const struct rk_object_class rk_limiter_classes[];
#endif
