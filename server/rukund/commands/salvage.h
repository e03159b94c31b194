/* salvage.h - what `rukund recover` does about backlog pages that no directory has. */
#ifndef RK_RUKUND_SALVAGE_H
#define RK_RUKUND_SALVAGE_H

#include "rukund/commands/segments.h"
#include "storage/fs/progress.h"

struct rk_salvage {
    struct rk_segments segments;
    bool may_drop; /* --drop-corrupt */
    uint64_t dropped_count;
    uint64_t checked_bytes;
    const struct rk_progress *progress;
};

/* Prints a line about a lost topic, or with an ID about a lost message. */
void rk_salvage_print(const char *label, struct rk_slice topic, struct rk_slice id);
/* Removes the messages of the page that the store last failed to read, and prints each.
 * The context is a struct rk_salvage. RK_ECORRUPT: the page holds messages and may_drop is
 * false, and the machine must be thrown away. */
enum rk_status rk_salvage_page(void *context, struct rk_machine *machine,
                               struct rk_storage_error *error);
/* Afterwards every segment of the machine can be read whole. The messages in the valid
 * pages of a corrupt segment are repacked. Other pages are treated as above. */
RK_MUST_CHECK enum rk_status rk_salvage_machine(struct rk_salvage *salvage,
                                                struct rk_machine *machine,
                                                struct rk_storage_error *error);

#define RK_SALVAGE_TOKEN "lost-tokens"
/* Gives the empty machine that replaces a lost group 0 an admin token whose secret nobody
 * knows, so that the restored cluster requires authentication. */
RK_MUST_CHECK enum rk_status rk_salvage_require_tokens(struct rk_machine *machine);
#endif
