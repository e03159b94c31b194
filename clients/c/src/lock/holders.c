/* holders.c - lists the holders of a lock. */
#include "jobs/jobs.h"

rukun_status rukun_lock_holders(rukun_list **out, rukun_client *client,
                                const char *resource, rukun_error *err)
{
    struct rk_call *call = NULL;
    enum rk_status status = rk_name_call(&call, client, RK_OP_LOCK_INFO, resource, err);
    return rk_wait_list(out, status, call, err);
}
