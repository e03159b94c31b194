#include "rukund/runtime/refusals.h"

#include <inttypes.h>

enum {
    SAMPLE_MS = 10000,
    SUSTAINED_INTERVALS = 3, /* with a refusal, so that one burst is no finding */
};

enum reason { CONNECTIONS, LOGINS, PUBLISHES };
static const char *const member_names[RK_REFUSAL_REASONS] = {
    "refused_connections", "refused_logins", "refused_publishes"};

void rk_refusals_sample(struct rk_refusals *refusals, const struct rk_metrics *metrics,
                        uint64_t now_ms)
{
    if (now_ms < refusals->next_ms) return;
    refusals->next_ms = now_ms - now_ms % SAMPLE_MS + SAMPLE_MS;
    uint64_t *newest = refusals->totals[0];
    memmove(refusals->totals[1], newest,
            sizeof(refusals->totals) - sizeof(refusals->totals[0]));
    newest[CONNECTIONS] = metrics->strangers_refused;
    newest[LOGINS] = metrics->login_failures;
    newest[PUBLISHES] = 0;
    for (const struct rk_list *link = metrics->protocols.next; link != &metrics->protocols;
         link = link->next) {
        const struct rk_protocol_metrics *protocol =
            RK_CONTAINER_CONST(link, struct rk_protocol_metrics, link);
        newest[CONNECTIONS] += protocol->refused;
        newest[PUBLISHES] += protocol->calls[RK_OP_QUEUE_PUBLISH][-RK_EBUSY];
    }
}

void rk_refusals_print(struct rk_buf *out, const struct rk_refusals *refusals)
{
    const uint64_t(*totals)[RK_REFUSAL_REASONS] = refusals->totals;
    for (int reason = 0; reason < RK_REFUSAL_REASONS; reason++) {
        int intervals = 0;
        for (int i = 1; i < RK_REFUSAL_SAMPLES; i++)
            intervals += totals[i - 1][reason] > totals[i][reason];
        if (intervals >= SUSTAINED_INTERVALS)
            rk_buf_printf(out, ",\"%s\":%" PRIu64, member_names[reason],
                          totals[0][reason] - totals[RK_REFUSAL_SAMPLES - 1][reason]);
    }
}
