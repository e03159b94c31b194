/* msgpack.c - the CPU time that three msgpack readers need for the same RPC requests.
 *
 *     bench_msgpack < REQUESTS
 *
 * Each reader frames a request, visits its fields, finds the bytes of each user value, and
 * checks the value for duplicate keys. The rest of decoding is the same for all, and is
 * left out. Prints nanoseconds per request as JSON. tests/bench/msgpack drives it. */
#include "api/encoding/in.h"
#include "api/encoding/unpack.h"
#include "base/assert.h"

#include <stdio.h>
#include <time.h>

enum { ROUNDS = 15, KEYS_MAX = 64 };

static msgpack_zone zone;
static msgpack_sbuffer repacked;
static uint64_t value_size; /* of all values in a round: the readers must agree on it */

static bool is_value(struct rk_slice key)
{
    return rk_slice_is_equal(key, RK_SLICE_LITERAL("data")) ||
           rk_slice_is_equal(key, RK_SLICE_LITERAL("value"));
}

static void add_key(struct rk_slice *keys, uint32_t count, struct rk_slice key)
{
    RK_ASSERT(count < KEYS_MAX);
    for (uint32_t i = 0; i < count; i++)
        RK_ASSERT(!rk_slice_is_equal(keys[i], key));
    keys[count] = key;
}

static void visit_in_place(const struct rk_in *in)
{
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    rk_in_walk_init(&walk, in);
    while (rk_in_next(&walk, &key, &item)) {
        if (is_value(key)) {
            RK_ASSERT(rk_msgpack_check_keys(item.raw) == RK_OK);
            value_size += item.raw.size;
        } else if (item.type == RK_IN_ARRAY || item.type == RK_IN_MAP) {
            visit_in_place(&item);
        }
    }
}

/* As in rukund: the five items of the envelope, then the parameter. */
static void read_in_place(struct rk_slice request)
{
    struct rk_api_error error;
    struct rk_in in;
    for (int i = 0; i < 5; i++) {
        RK_ASSERT(rk_in_head(&in, request.data, request.size) == RK_OK);
        size_t size = in.type == RK_IN_ARRAY ? in.head_size : in.raw.size;
        request = rk_slice_of(request.data + size, request.size - size);
    }
    RK_ASSERT(rk_in_open_msgpack(&in, request, &error) == RK_OK);
    visit_in_place(&in);
}

static void visit_tree(const msgpack_object *object, bool is_in_value)
{
    struct rk_slice keys[KEYS_MAX];
    if (object->type == MSGPACK_OBJECT_ARRAY)
        for (uint32_t i = 0; i < object->via.array.size; i++)
            visit_tree(&object->via.array.ptr[i], is_in_value);
    for (uint32_t i = 0; object->type == MSGPACK_OBJECT_MAP && i < object->via.map.size;
         i++) {
        const msgpack_object_kv *pair = &object->via.map.ptr[i];
        struct rk_slice key = rk_slice_of(pair->key.via.str.ptr, pair->key.via.str.size);
        bool begins_value = !is_in_value && is_value(key);
        if (is_in_value) add_key(keys, i, key);
        visit_tree(&pair->val, is_in_value || begins_value);
        if (!begins_value) continue;
        msgpack_sbuffer_clear(&repacked);
        RK_ASSERT(msgpack_pack_object(&(msgpack_packer){&repacked, msgpack_sbuffer_write},
                                      pair->val) == 0);
        value_size += repacked.size;
    }
}

/* msgpack-c's usual way. A tree does not have the bytes of a value, so they are packed
 * again.
 */
static void read_tree(struct rk_slice request)
{
    msgpack_object root;
    msgpack_zone_clear(&zone);
    RK_ASSERT(msgpack_unpack((const char *)request.data, request.size, NULL, &zone,
                             &root) == MSGPACK_UNPACK_SUCCESS);
    visit_tree(&root, false);
}

/* Returns the content if the object at *at is a string. */
static struct rk_slice visit_items(struct rk_slice request, size_t *at, bool is_in_value)
{
    struct rk_slice keys[KEYS_MAX];
    uint8_t code = request.data[*at];
    if ((code & 0xe0) != 0x80 && (code & 0xfc) != 0xdc) {
        msgpack_object item;
        RK_ASSERT(
            msgpack_unpack((const char *)request.data, request.size, at, &zone, &item) > 0);
        return item.type == MSGPACK_OBJECT_STR
                   ? rk_slice_of(item.via.str.ptr, item.via.str.size)
                   : RK_SLICE_EMPTY;
    }
    struct rk_in in;
    RK_ASSERT(rk_in_head(&in, request.data + *at, request.size - *at) == RK_OK);
    *at += in.head_size;
    for (uint32_t i = 0; i < in.count; i++) {
        struct rk_slice key = visit_items(request, at, is_in_value);
        if (in.type == RK_IN_ARRAY) continue;
        bool begins_value = !is_in_value && is_value(key);
        size_t start = *at;
        if (is_in_value) add_key(keys, i, key);
        (void)visit_items(request, at, is_in_value || begins_value);
        if (begins_value) value_size += *at - start;
    }
    return RK_SLICE_EMPTY;
}

/* msgpack-c for each scalar. This keeps the bytes of a value, and has no depth limit. */
static void read_items(struct rk_slice request)
{
    size_t at = 0;
    (void)visit_items(request, &at, false);
}

static double cpu_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static double measure(struct rk_slice input, void (*reader)(struct rk_slice))
{
    double start = cpu_ns(), count = 0;
    value_size = 0;
    for (; input.size > 0; count++) {
        struct rk_msgpack_scan scan = {0};
        RK_ASSERT(rk_msgpack_scan(&scan, input, RK_ANSWER_MAX) == RK_OK);
        reader(rk_slice_of(input.data, scan.at));
        input = rk_slice_of(input.data + scan.at, input.size - scan.at);
    }
    return (cpu_ns() - start) / count;
}

int main(void)
{
    void (*const readers[])(struct rk_slice) = {read_in_place, read_tree, read_items};
    double best[3];
    char part[4096];
    struct rk_buf input;
    rk_buf_init(&input);
    for (size_t size; (size = fread(part, 1, sizeof(part), stdin)) > 0;)
        rk_buf_append(&input, part, size);
    RK_ASSERT(rk_buf_check(&input) == RK_OK && msgpack_zone_init(&zone, 1 << 20));
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < 3; i++) {
            uint64_t expected = value_size;
            double ns = measure(rk_buf_slice(&input), readers[i]);
            RK_ASSERT(i == 0 || value_size == expected);
            if (round == 0 || ns < best[i]) best[i] = ns;
        }
    }
    printf("{\"in_place\": %.0f, \"tree\": %.0f, \"items\": %.0f}\n", best[0], best[1],
           best[2]);
    msgpack_zone_destroy(&zone);
    msgpack_sbuffer_destroy(&repacked);
    rk_buf_fini(&input);
    return 0;
}
