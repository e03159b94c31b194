/* Copies of a machine: by snapshot, as a restored backup, and through the change feed. */
#include "generative.h"

#include "base/alloc.h"
#include "state/contents.h"
#include "state/kernel/object.h"

struct stored {
    uint64_t id;
    struct rk_slice record; /* owned */
};

struct memory_store segments;

static void expect_ok(enum rk_status status, const char *what)
{
    if (status != RK_OK) fail("%s fails: %s", what, rk_status_text(status));
}

uint64_t state_hash(struct rk_machine *machine)
{
    uint64_t hash = 0;
    expect_ok(rk_machine_hash(machine, &hash), "hashing the state");
    return hash;
}

static struct rk_machine *empty_like(const struct rk_machine *model)
{
    struct rk_machine *machine = NULL;
    const struct rk_machine_options options = {
        .struct_size = sizeof(options), .group = model->group, .step_max = model->step_max};
    expect_ok(rk_machine_new(&machine, &options), "making a machine");
    memory_store_attach(&segments, machine);
    return machine;
}

struct rk_machine *state_restore(const struct rk_machine *model, struct rk_slice records,
                                 uint64_t index)
{
    struct rk_machine *machine = empty_like(model);
    struct rk_reader reader;
    rk_reader_init(&reader, records);
    while (rk_reader_left(&reader) != 0) {
        struct rk_slice record = rk_read_blob(&reader);
        if (rk_machine_restore(machine, record) != RK_OK)
            fail("a snapshot cannot be restored: a record of kind \"%s\" is rejected",
                 rk_machine_record_name(machine, record));
    }
    if (rk_machine_restore_finish(machine, index) != RK_OK)
        fail("a snapshot cannot be restored: its records do not fit together");
    return machine;
}

struct rk_machine *state_copy(struct rk_machine *machine)
{
    struct rk_buf records;
    bool is_done = false;
    rk_buf_init(&records);
    expect_ok(rk_machine_snapshot_begin(machine), "starting a snapshot");
    expect_ok(rk_machine_snapshot_step(machine, &records, SIZE_MAX, &is_done),
              "a snapshot");
    rk_machine_snapshot_end(machine);
    struct rk_machine *copy =
        state_restore(machine, rk_buf_slice(&records), machine->index);
    rk_buf_fini(&records);
    if (state_hash(copy) != state_hash(machine)) fail("a restored state has another hash");
    return copy;
}

static enum rk_status fill(void *context, const struct rk_content *content)
{
    uint64_t number = 0;
    return rk_machine_fill(context, content, &number);
}

void check_backup(struct rk_machine *machine)
{
    struct rk_machine *retired = state_copy(machine);
    expect_ok(rk_machine_retire(retired), "restoring a backup");
    rk_machine_free(state_copy(retired));
    struct rk_machine *migrated = empty_like(machine);
    rk_machine_fill_begin(migrated, retired->index, retired->time_ms);
    expect_ok(rk_machine_contents(retired, fill, migrated), "a migration");
    rk_machine_free(state_copy(migrated));
    rk_machine_free(migrated);
    rk_machine_free(retired);
}

static void store_remove(struct store *store, size_t at)
{
    rk_free((void *)(uintptr_t)store->records[at].record.data);
    store->count--;
    memmove(&store->records[at], &store->records[at + 1],
            (store->count - at) * sizeof(struct stored));
}

static void store_put(struct store *store, const struct rk_machine_change *change)
{
    size_t at = store->count;
    while (at > 0 && store->records[at - 1].id >= change->id)
        at--;
    if (at < store->count && store->records[at].id == change->id) store_remove(store, at);
    if (change->record.size == 0) return;
    store->records =
        rk_realloc_array(store->records, store->count + 1, sizeof(struct stored));
    void *copy = rk_memdup(change->record.data, change->record.size);
    if (store->records == NULL || copy == NULL) fail("the test is out of memory");
    memmove(&store->records[at + 1], &store->records[at],
            (store->count - at) * sizeof(struct stored));
    store->records[at] =
        (struct stored){change->id, rk_slice_of(copy, change->record.size)};
    store->count++;
}

void store_update(struct store *store, struct rk_machine *machine)
{
    struct rk_buf changes;
    struct rk_reader reader;
    struct rk_machine_change change;
    rk_buf_init(&changes);
    expect_ok(rk_machine_changes_put(machine, &changes), "reading the change feed");
    rk_machine_changes_taken(machine);
    rk_reader_init(&reader, rk_buf_slice(&changes));
    while (rk_machine_change_read(&reader, &change))
        store_put(store, &change);
    rk_buf_fini(&changes);
}

void check_store(const struct store *store, struct rk_machine *machine)
{
    struct rk_buf records;
    rk_buf_init(&records);
    for (size_t i = 0; i < store->count; i++)
        rk_buf_blob(&records, store->records[i].record);
    struct rk_machine *copy =
        state_restore(machine, rk_buf_slice(&records), machine->index);
    if (state_hash(copy) != state_hash(machine)) fail("the change feed missed a change");
    rk_machine_free(copy);
    rk_buf_fini(&records);
}

void store_fini(struct store *store)
{
    while (store->count > 0)
        store_remove(store, store->count - 1);
    rk_free(store->records);
}
