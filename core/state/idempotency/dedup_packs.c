/* Packs: the compact form of a client's older answers, since machine version 11.
 *
 * A request that waits for long keeps the client's first_unanswered from advancing, so none
 * of its later answers is confirmed. A pack holds a range of them in a few bytes each, and
 * expires as soon as none of their requests can be retried. */
#include "state/idempotency/dedup.h"

#include "base/alloc.h"
#include "state/kernel/relocate.h"

enum {
    UNPACKED_MAX = 2048, /* more than a connection has in flight */
    PACK_STRIDE = 64,    /* a client's answers are examined once per so many */
    PACK_LOOKS = 512,
    PACK_SIZE = 64 << 10, /* a pack ends with the answer that reaches it */
    PACK_BYTES = 224,     /* logical, without the answers */
};

struct rk_pack {
    struct rk_object object;   /* first */
    struct rk_tree_node order; /* in client->packs; the ranges do not overlap */
    struct rk_client *client;
    uint64_t last_seq, until_ms;
    uint32_t size;
    uint8_t answers[]; /* each: varint seq minus the previous one, blob response */
};

_Static_assert(sizeof(struct rk_pack) <= PACK_BYTES, "logical bytes follow memory");

static struct rk_pack *pack_at(struct rk_tree_node *node)
{
    return node != NULL ? RK_CONTAINER(node, struct rk_pack, order) : NULL;
}

static struct rk_tree_key pack_key(const struct rk_tree_node *node)
{
    return (struct rk_tree_key){
        .a = RK_CONTAINER_CONST(node, struct rk_pack, order)->last_seq};
}

static enum rk_status pack_enter(struct rk_pack **out, struct rk_machine *machine,
                                 struct rk_client *client, uint64_t last_seq,
                                 struct rk_slice answers, uint64_t id)
{
    struct rk_pack *pack = rk_calloc(1, sizeof(*pack) + answers.size);
    if (pack == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &pack->object, RK_OBJECT_PACK, id) != RK_OK) {
        rk_free(pack);
        return RK_ENOMEM;
    }
    pack->client = client;
    pack->last_seq = last_seq;
    pack->size = (uint32_t)answers.size;
    memcpy(pack->answers, answers.data, answers.size);
    rk_tree_insert(&client->packs, &pack->order, pack_key);
    rk_object_count(machine, &pack->object, PACK_BYTES + pack->size);
    rk_client_count(machine, client, pack->object.bytes);
    *out = pack;
    return RK_OK;
}

static enum rk_status pack_due(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_object *object)
{
    struct rk_pack *pack = RK_CONTAINER(object, struct rk_pack, object);
    (void)apply;
    rk_client_count(machine, pack->client, -(uint64_t)object->bytes);
    rk_tree_remove(&pack->client->packs, &pack->order, pack_key);
    rk_object_leave(machine, object);
    rk_free(pack);
    return RK_OK;
}

static struct rk_pack *last_pack(const struct rk_client *client)
{
    struct rk_tree_node *node = client->packs.root;
    while (node != NULL && node->right != NULL)
        node = node->right;
    return pack_at(node);
}

static bool is_packable(const struct rk_answer *answer)
{
    return answer->state == RK_ANSWER_GIVEN && !answer->is_kept && answer->held == NULL &&
           answer->until_ms != 0 && answer->seq != UINT64_MAX;
}

enum rk_status rk_client_pack(struct rk_machine *machine, struct rk_client *client)
{
    if (client->answer_count % PACK_STRIDE != 0 ||
        client->answer_count - client->pending_count - client->kept_count < UNPACKED_MAX)
        return RK_OK;

    struct rk_buf *answers = &machine->scratch;
    struct rk_pack *pack = last_pack(client);
    uint64_t after = pack != NULL ? pack->last_seq : 0;
    uint64_t last_seq = 0, until_ms = machine->time_ms;
    rk_buf_reset(answers);
    for (int looks = 0; looks < PACK_LOOKS && answers->size < PACK_SIZE; looks++) {
        struct rk_answer *answer = rk_answer_after(client, after);
        if (answer == NULL) break;
        after = answer->seq;
        if (!is_packable(answer)) continue;
        rk_buf_varint(answers, answer->seq - last_seq);
        rk_buf_blob(answers, rk_slice_of(answer->body, answer->body_size));
        last_seq = answer->seq;
        if (until_ms < answer->until_ms) until_ms = answer->until_ms;
        enum rk_status status = rk_answer_drop(machine, answer);
        if (status != RK_OK) return status;
    }
    if (rk_buf_check(answers) != RK_OK) return RK_ENOMEM;
    if (answers->size == 0) return RK_OK;

    enum rk_status status =
        pack_enter(&pack, machine, client, last_seq, rk_buf_slice(answers), 0);
    return status == RK_OK ? rk_pack_use(machine, pack, until_ms) : status;
}

struct rk_pack *rk_pack_find(const struct rk_client *client, uint64_t seq,
                             struct rk_slice *response)
{
    struct rk_reader reader;
    if (client == NULL || client->packs.root == NULL || seq == 0) return NULL;
    struct rk_pack *pack =
        pack_at(rk_tree_seek(&client->packs, (struct rk_tree_key){.a = seq}, pack_key));
    if (pack == NULL) return NULL;

    rk_reader_init(&reader, rk_slice_of(pack->answers, pack->size));
    for (uint64_t at = 0; at < seq && rk_reader_left(&reader) != 0 && !reader.is_failed;) {
        at += rk_read_varint(&reader);
        *response = rk_read_blob(&reader);
        if (at == seq) return pack;
    }
    return NULL;
}

enum rk_status rk_pack_use(struct rk_machine *machine, struct rk_pack *pack,
                           uint64_t until_ms)
{
    enum rk_status status = rk_object_touch(machine, &pack->object);
    if (pack->until_ms < until_ms) pack->until_ms = until_ms;
    rk_timer_start(machine, &pack->object, machine->time_ms,
                   pack->until_ms - machine->time_ms);
    return status;
}

enum rk_status rk_packs_forget(struct rk_machine *machine, struct rk_client *client,
                               uint32_t max)
{
    enum rk_status status = RK_OK;
    for (; status == RK_OK && max > 0 && client->packs.root != NULL; max--) {
        struct rk_pack *pack = pack_at(rk_tree_first(&client->packs));
        if (pack->last_seq >= client->first_unanswered) break;
        status = rk_object_touch(machine, &pack->object);
        if (status == RK_OK) status = pack_due(machine, NULL, &pack->object);
    }
    return status;
}

static void pack_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    const struct rk_pack *pack = RK_CONTAINER_CONST(object, struct rk_pack, object);
    (void)machine;
    rk_buf_varint(out, pack->client->object.id);
    rk_buf_varint(out, pack->last_seq);
    rk_buf_varint(out, pack->until_ms);
    rk_buf_blob(out, rk_slice_of(pack->answers, pack->size));
}

/* A client's packs were made in the order of their ranges. */
static enum rk_status pack_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_client *client =
        (void *)rk_object_find(machine, RK_OBJECT_CLIENT, rk_read_varint(body));
    uint64_t last_seq = rk_read_varint(body), until_ms = rk_read_varint(body);
    struct rk_slice answers = rk_read_blob(body);
    if (body->is_failed || client == NULL || answers.size == 0 || last_seq == UINT64_MAX)
        return RK_EPROTO;
    struct rk_pack *pack = last_pack(client);
    if (pack != NULL && pack->last_seq >= last_seq) return RK_EPROTO;

    enum rk_status status = pack_enter(&pack, machine, client, last_seq, answers, id);
    if (status != RK_OK) return status;
    pack->until_ms = until_ms;
    *out = &pack->object;
    return RK_OK;
}

static void pack_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_pack *from = RK_CONTAINER(object, struct rk_pack, object);
    struct rk_pack *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_tree(&to->client->packs, &to->order, &from->order, pack_key);
}

const struct rk_object_class rk_pack_classes[] = {
    {RK_OBJECT_PACK, "pack", pack_encode, pack_restore, .due = pack_due,
     .relocate = pack_relocate},
    {0},
};

void rk_client_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_client *from = RK_CONTAINER(object, struct rk_client, object);
    if (from->bytes / PACK_BYTES > RK_RELOCATE_REFERRERS_MAX) return;
    struct rk_client *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->clients, &to->node, &from->node);
    for (struct rk_answer *at = rk_answer_first(to); at != NULL;
         at = rk_answer_after(to, at->seq))
        at->client = to;
    for (struct rk_tree_node *at = rk_tree_first(&to->packs); at != NULL;
         at = rk_tree_next(&to->packs, at, pack_key))
        pack_at(at)->client = to;
}
