/* With --verbose, sums each node's heap by call stack, to show what fills it. */
#include "overload.h"

#include "base/hash.h"

#include <execinfo.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SKIPPED = 2, DEPTH = 5, SITES_MAX = 1 << 14, PRINTED = 12 };

static struct site {
    void *frames[DEPTH];
    uint64_t bytes[SIM_NODES_MAX];
} sites[SITES_MAX];

uint64_t *sites_counter(const struct sim_node *node)
{
    void *frames[SKIPPED + DEPTH] = {0};
    const struct rk_slice stack = rk_slice_of(frames + SKIPPED, sizeof(sites[0].frames));
    (void)backtrace(frames, SKIPPED + DEPTH);
    uint64_t at = rk_hash(stack) % SITES_MAX;
    while (sites[at].frames[0] != NULL &&
           memcmp(sites[at].frames, stack.data, stack.size) != 0)
        at = (at + 1) % SITES_MAX;
    memcpy(sites[at].frames, stack.data, stack.size);
    return &sites[at].bytes[node->at];
}

void sites_print(const struct sim_node *node)
{
    uint64_t below = UINT64_MAX;
    for (int i = 0; node->sim->is_verbose && i < PRINTED; i++) {
        const struct site *largest = NULL;
        uint64_t most = 0;
        for (const struct site *site = sites; site < sites + SITES_MAX; site++) {
            if (site->bytes[node->at] <= most || site->bytes[node->at] >= below) continue;
            largest = site;
            most = site->bytes[node->at];
        }
        if (largest == NULL) return;
        below = most;
        char **names = backtrace_symbols(largest->frames, DEPTH);
        printf("heap of %s: %" PRIu64 " bytes from", node->name, most);
        for (int k = 0; names != NULL && k < DEPTH; k++) {
            const char *offset = strstr(names[k], "(+");
            if (offset != NULL) printf(" %.*s", (int)strcspn(offset + 2, ")"), offset + 2);
        }
        printf("\n");
        free(names);
    }
}
