#include "host/hello.h"

#include "host/driver/host_internal.h"
#include "host/node/duplicate.h"
#include "host/node/incumbent.h"

uint64_t rk_host_process_id(const struct rk_host *host)
{
    RK_ASSERT(host->loop.has_time);
    return host->loop.boot_id | 1;
}

enum rk_hello_verdict rk_host_hello_judge(struct rk_host *host, struct rk_host_hello *hello)
{
    return host->loop.is_dead ? RK_HELLO_PENDING : rk_incumbent_judge(host->node, hello);
}

void rk_host_duplicate_encode(const struct rk_host *host, const char *name,
                              struct rk_buf *out)
{
    rk_duplicate_encode(host->node, name, out);
}

void rk_host_duplicate_receive(struct rk_host *host, const struct rk_host_hello *from,
                               struct rk_slice evidence)
{
    if (!host->loop.is_dead) rk_duplicate_receive(host->node, from, evidence);
}
