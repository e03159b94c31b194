/* repeat.c - compares a job's list with the hashes of the set that it has sealed before. */
#include "jobset/jobset.h"

#include <stdlib.h>

#include "api/jobset.h"

static int hash_compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* Appends each of the set's hashes as a uint64_t. */
static enum rk_status hashes_read(struct rk_buf *out, rukun_client *client,
                                  const struct rk_set_repeat *repeat, rukun_error *err)
{
    uint8_t cursor[RK_NAME_MAX];
    struct rk_slice after = RK_SLICE_EMPTY;
    enum rk_status status;
    do {
        struct rk_request request;
        struct rk_call *call = NULL;
        struct rk_reply reply;
        struct rk_arena arena;
        rk_set_request(&request, RK_OP_JOBSET_HASHES, repeat->topic, repeat->name);
        request.after = after;
        if (after.size != 0) RK_SET(&request, AFTER);
        rk_arena_init(&arena);
        status = rk_call_run(&call, client, &request, 0, &arena, &reply, err);
        if (status == RK_OK && reply.after.size > sizeof(cursor))
            status = rk_error_set(err, RK_EPROTO, "the node's cursor is too long");
        for (uint32_t i = 0; status == RK_OK && i < reply.ids.count; i++) {
            uint64_t hash = rk_member_hash_parse(reply.ids.items[i]);
            rk_buf_append(out, &hash, sizeof(hash));
        }
        after = rk_slice_of(cursor, status == RK_OK ? reply.after.size : 0);
        if (after.size != 0) memcpy(cursor, reply.after.data, after.size);
        rk_call_free(call);
        rk_arena_fini(&arena);
    } while (after.size != 0);
    return status == RK_OK && out->is_failed ? rk_error_set(err, RK_ENOMEM, "out of memory")
                                             : status;
}

static void buf_fini(void *context)
{
    rk_buf_fini(context);
}

enum rk_status rk_set_find_new(size_t *out, rukun_client *client,
                               const struct rk_set_repeat *repeat, rukun_error *err)
{
    struct rk_buf known;
    rk_buf_init(&known);
    RK_GUARD(guard, buf_fini, &known);
    enum rk_status status = hashes_read(&known, client, repeat, err);
    size_t count = known.size / sizeof(uint64_t);
    *out = repeat->count;
    if (status != RK_OK || count < repeat->added) return status;
    if (count != 0) qsort(known.data, count, sizeof(uint64_t), hash_compare);
    for (*out = 0; count != 0 && *out < repeat->count; ++*out) {
        uint64_t hash = rk_member_hash_parse(repeat->hashes[*out]);
        if (bsearch(&hash, known.data, count, sizeof(hash), hash_compare) == NULL) break;
    }
    return RK_OK;
}
