#include "rukund/commands/salvage.h"

#include "base/assert.h"
#include "rukund/sys/log.h"
#include "state/tokens.h"

#include <inttypes.h>
#include <stdio.h>

/* Other failures, such as missing permissions, say nothing about the data. */
static bool is_loss(enum rk_status status)
{
    return status == RK_ENOENT || status == RK_ECORRUPT || status == RK_EIO;
}

void rk_salvage_print(const char *label, struct rk_slice topic, struct rk_slice id)
{
    struct rk_buf name;
    rk_buf_init(&name);
    rk_json_string(&name, topic);
    if (rk_buf_check(&name) == RK_OK) topic = rk_buf_slice(&name);
    (void)printf("%s topic %.*s", label, (int)topic.size, (const char *)topic.data);
    if (id.size != 0) (void)printf(" id %.*s", (int)id.size, (const char *)id.data);
    (void)printf("\n");
    rk_buf_fini(&name);
}

static void on_dropped(void *context, struct rk_slice topic, struct rk_slice id)
{
    struct rk_salvage *salvage = context;
    salvage->dropped_count++;
    if (salvage->may_drop) rk_salvage_print("dropped:", topic, id);
}

enum rk_status rk_salvage_page(void *context, struct rk_machine *machine,
                               struct rk_storage_error *error)
{
    struct rk_salvage *salvage = context;
    const struct rk_segments *segments = &salvage->segments;
    const char *why = segments->error.message;
    if (!is_loss(segments->read_status))
        return rk_storage_fail(error, segments->read_status, "%s", why);
    enum rk_status status =
        rk_machine_discard_page(machine, &segments->failed_page, on_dropped, salvage);
    if (status != RK_OK)
        return rk_storage_fail(error, status, "cannot drop the messages of a page: %s",
                               why);
    if (salvage->may_drop || salvage->dropped_count == 0) return RK_OK;
    return rk_storage_fail(error, RK_ECORRUPT,
                           "%.250s; add the data directory of another node, or pass "
                           "--drop-corrupt to drop the unreadable messages",
                           why);
}

/* Moves the messages back into memory, which removes the segment, and spills again. */
static enum rk_status repack(struct rk_machine *machine, uint64_t number)
{
    struct rk_backlog_totals totals;
    struct rk_buf request;
    rk_buf_init(&request);
    rk_compact_request(number, &request);
    enum rk_status status = rk_segments_apply(machine, &request);
    rk_buf_fini(&request);
    while (status == RK_OK) {
        rk_machine_backlog_totals(machine, &totals);
        if (totals.all.spillable_bytes <= RK_SEGMENTS_HOT_BYTES) break;
        status = rk_machine_spill(machine, RK_SPILL_BYTES_MAX);
    }
    return status == RK_ENOENT ? RK_OK : status;
}

static enum rk_status segment_salvage(struct rk_salvage *salvage,
                                      struct rk_machine *machine, uint64_t number,
                                      struct rk_storage_error *error)
{
    const struct rk_segment_store store = rk_segments_store(&salvage->segments);
    struct rk_page_id page;
    for (uint32_t at = 0; rk_machine_segment_page(machine, number, at, &page); at++) {
        if (store.page(store.context, &page) != NULL) continue;
        enum rk_status status = rk_salvage_page(salvage, machine, error);
        if (status != RK_OK) return status;
    }
    enum rk_status status = repack(machine, number);
    if (status == RK_OK) return RK_OK;
    return rk_storage_fail(error, status, "cannot repack segment %" PRIu64 ": %s", number,
                           rk_status_text(status));
}

/* These directories may have a page that the running nodes lacked. */
static enum rk_status loss_revoke(struct rk_machine *machine, uint64_t number,
                                  struct rk_storage_error *error)
{
    struct rk_buf request;
    rk_buf_init(&request);
    rk_segment_found_request(number, &request);
    enum rk_status status = rk_segments_apply(machine, &request);
    rk_buf_fini(&request);
    return status == RK_OK ? RK_OK : rk_storage_fail(error, status, "out of memory");
}

enum rk_status rk_salvage_machine(struct rk_salvage *salvage, struct rk_machine *machine,
                                  struct rk_storage_error *error)
{
    enum rk_status status = RK_OK;
    struct rk_segment_info info = {0};
    struct rk_buf image;
    rk_buf_init(&image);
    while (status == RK_OK && rk_machine_next_segment(machine, info.id.number, &info)) {
        if (info.is_lost) status = loss_revoke(machine, info.id.number, error);
        if (status == RK_OK)
            status = rk_segments_read(&salvage->segments, &image, &info.id, error);
        if (is_loss(status))
            status = segment_salvage(salvage, machine, info.id.number, error);
        salvage->checked_bytes += info.id.size;
        rk_progress_report(salvage->progress, "checking segments", salvage->checked_bytes,
                           0);
    }
    rk_buf_fini(&image);
    return status;
}

static enum rk_status request_apply(struct rk_machine *machine,
                                    const struct rk_request *request)
{
    struct rk_buf encoded;
    rk_buf_init(&encoded);
    rk_request_encode(&encoded, request);
    enum rk_status status = rk_segments_apply(machine, &encoded);
    rk_buf_fini(&encoded);
    return status;
}

enum rk_status rk_salvage_require_tokens(struct rk_machine *machine)
{
    char hash[2 * RK_TOKEN_HASH_SIZE]; /* of no known secret */
    memset(hash, '0', sizeof(hash));
    struct rk_request version, token;
    rk_request_init(&version, RK_OP_MACHINE_VERSION);
    version.number = RK_MACHINE_VERSION_SERVED;
    RK_SET(&version, NUMBER);
    rk_request_init(&token, RK_OP_TOKEN_CREATE);
    token.name = RK_SLICE_LITERAL(RK_SALVAGE_TOKEN);
    token.role = RK_SLICE_LITERAL("admin");
    token.hash = rk_slice_of(hash, sizeof(hash));
    RK_SET(&token, NAME);
    RK_SET(&token, ROLE);
    RK_SET(&token, HASH);
    enum rk_status status = request_apply(machine, &version);
    if (status == RK_OK) status = request_apply(machine, &token);
    RK_ASSERT(status != RK_OK || rk_machine_token_count(machine) == 1);
    return status;
}
