/* json.c - reads one JSON text with Rukun's reader and with Jansson, for callgrind.
 *
 *     bench_json TEXT ROUNDS */
#include "api/encoding/json.h"
#include "base/assert.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

__attribute__((noinline)) static void read_in_place(struct rk_slice text)
{
    struct rk_json json;
    RK_ASSERT(rk_json_open(&json, text) == RK_OK);
    rk_json_close(&json);
}

__attribute__((noinline)) static void read_with_jansson(struct rk_slice text)
{
    json_t *tree =
        json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, NULL);
    RK_ASSERT(tree != NULL);
    json_decref(tree);
}

int main(int argc, char **argv)
{
    RK_ASSERT(argc == 3);
    struct rk_slice text = rk_slice_of(argv[1], strlen(argv[1]));
    for (long rounds = strtol(argv[2], NULL, 10); rounds > 0; rounds--) {
        read_in_place(text);
        read_with_jansson(text);
    }
    return 0;
}
