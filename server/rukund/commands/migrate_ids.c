#include "rukund/commands/migrate_ids.h"

#include <stdlib.h>

/* The message `old + i` has the number `number + i * step`. */
struct run {
    uint64_t old, number;
    uint32_t count, step;
};

static struct run *runs_of(const struct rk_migrate_ids *ids, size_t *count)
{
    *count = ids->runs.size / sizeof(struct run);
    return (struct run *)(void *)ids->runs.data;
}

void rk_migrate_ids_fini(struct rk_migrate_ids *ids)
{
    rk_buf_fini(&ids->runs);
}

static bool run_extend(struct run *run, uint64_t old, uint64_t number)
{
    if (old != run->old + run->count || run->count == UINT32_MAX) return false;
    if (run->count == 1) run->step = (uint32_t)(number - run->number);
    if (number != run->number + (uint64_t)run->count * run->step) return false;
    run->count++;
    return true;
}

enum rk_status rk_migrate_ids_add(struct rk_migrate_ids *ids, uint64_t old, uint64_t number)
{
    size_t count = 0;
    struct run *runs = runs_of(ids, &count);
    if (count > 0 && run_extend(&runs[count - 1], old, number)) return RK_OK;
    const struct run run = {old, number, 1, 0};
    ids->is_sorted = false;
    rk_buf_append(&ids->runs, &run, sizeof(run));
    return rk_buf_check(&ids->runs);
}

static int by_old(const void *a, const void *b)
{
    uint64_t left = ((const struct run *)a)->old, right = ((const struct run *)b)->old;
    return left < right ? -1 : left > right;
}

static int by_range(const void *key, const void *item)
{
    uint64_t old = *(const uint64_t *)key;
    const struct run *run = item;
    return old < run->old ? -1 : old - run->old >= run->count;
}

uint64_t rk_migrate_ids_find(struct rk_migrate_ids *ids, uint64_t old)
{
    size_t count = 0;
    struct run *runs = runs_of(ids, &count);
    if (count == 0) return 0;
    if (!ids->is_sorted) qsort(runs, count, sizeof(*runs), by_old);
    ids->is_sorted = true;
    const struct run *run = bsearch(&old, runs, count, sizeof(*runs), by_range);
    return run != NULL ? run->number + (old - run->old) * run->step : 0;
}
