/* Tokens and roles as lists and as records of snapshots. */
#include "state/auth/tokens_internal.h"

#include "base/alloc.h"
#include "state/calendar.h"

static void token_line(const struct rk_machine *machine, const struct rk_token *token,
                       struct rk_right_out *out)
{
    *out = (struct rk_right_out){
        .name = token->node.key,
        .role = rk_token_role(token),
        .created_at = rk_calendar_timestamp(machine, token->created_at),
        .rotated_at = rk_calendar_timestamp(machine, token->rotated_at),
        .expires_at = rk_calendar_timestamp(machine, token->expires_at),
        .former_until = rk_calendar_timestamp(machine, token->former_until),
        .limits = rk_slice_of(token->limits, token->limits_size)};
}

static enum rk_status role_line(const struct rk_role *role, struct rk_arena *arena,
                                struct rk_right_out *out)
{
    struct rk_reader rules;
    uint32_t count = 0;
    rk_reader_init(&rules, rk_buf_slice(&role->rules));
    for (; rk_reader_left(&rules) > 0; count++)
        (void)rk_read_blob(&rules);
    *out = (struct rk_right_out){.name = role->node.key};
    out->rules.items = rk_arena_calloc(arena, count + 1, sizeof(*out->rules.items));
    if (out->rules.items == NULL) return RK_ENOMEM;
    rk_reader_init(&rules, rk_buf_slice(&role->rules));
    while (out->rules.count < count)
        out->rules.items[out->rules.count++] = rk_read_blob(&rules);
    return RK_OK;
}

enum rk_status rk_tokens_query(struct rk_machine *machine, const struct rk_request *request,
                               uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    bool is_roles = request->op == RK_OP_ROLE_LIST;
    const struct rk_names *names =
        is_roles ? &machine->tokens->role_names : &machine->tokens->token_names;
    uint64_t limit = rk_list_limit(request);
    struct rk_slice after = request->after;
    struct rk_name_node *node;
    reply->rights = rk_arena_calloc(arena, limit, sizeof(*reply->rights));
    if (reply->rights == NULL) return RK_ENOMEM;
    while ((node = rk_names_next(names, request->prefix, after)) != NULL) {
        if (reply->right_count == limit) {
            reply->after = after;
            break;
        }
        struct rk_right_out *line = &reply->rights[reply->right_count++];
        after = node->name;
        if (!is_roles)
            token_line(machine, RK_CONTAINER(node, struct rk_token, order), line);
        else if (role_line(RK_CONTAINER(node, struct rk_role, order), arena, line) != RK_OK)
            return RK_ENOMEM;
    }
    return RK_OK;
}

/* --- records ------------------------------------------------------------------------- */

static void token_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    const struct rk_token *token = RK_CONTAINER_CONST(object, struct rk_token, object);
    (void)machine;
    rk_buf_blob(out, token->node.key);
    rk_buf_blob(out, rk_token_role(token));
    rk_buf_varint(out, token->created_at);
    rk_buf_varint(out, token->rotated_at);
    rk_buf_varint(out, token->life_ms);
    rk_buf_varint(out, token->expires_at);
    rk_buf_varint(out, token->secret);
    rk_buf_append(out, token->hash, sizeof(token->hash));
    rk_buf_blob(out, rk_slice_of(token->limits, token->limits_size));
    rk_buf_varint(out, token->former_until);
    if (token->former_until != 0) rk_buf_append(out, token->former, sizeof(token->former));
    if (token->serial != 0) rk_buf_varint(out, token->serial);
}

static void hash_read(struct rk_reader *body, uint8_t out[RK_TOKEN_HASH_SIZE])
{
    struct rk_slice hash = rk_read_bytes(body, RK_TOKEN_HASH_SIZE);
    if (hash.size == RK_TOKEN_HASH_SIZE) memcpy(out, hash.data, hash.size);
}

static enum rk_status token_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body), role = rk_read_blob(body);
    bool is_known = rk_role_is_builtin(role) || rk_role_find(machine, role) != NULL;
    if (!rk_token_name_is_valid(name) || !is_known || rk_token_find(machine, name) != NULL)
        return RK_EPROTO;
    struct rk_token *token = rk_token_make(name, role);
    if (token == NULL) return RK_ENOMEM;
    token->created_at = rk_read_varint(body);
    token->rotated_at = rk_read_varint(body);
    token->life_ms = rk_read_varint(body);
    token->expires_at = rk_read_varint(body);
    token->secret = (uint32_t)rk_read_varint(body);
    hash_read(body, token->hash);
    struct rk_slice limits = rk_read_blob(body);
    if (limits.size > RK_TOKEN_LIMITS_MAX) body->is_failed = true;
    rk_token_set_limits(token, limits);
    token->former_until = rk_read_varint(body);
    if (token->former_until != 0) hash_read(body, token->former);
    if (rk_reader_left(body) > 0) token->serial = rk_read_varint(body);
    enum rk_status status = body->is_failed ? RK_EPROTO : RK_OK;
    if (status == RK_OK)
        status = rk_object_enter(machine, &token->object, RK_OBJECT_TOKEN, id);
    if (status != RK_OK) {
        rk_free(token);
        return status;
    }
    *out = &token->object;
    return rk_token_index(machine, token);
}

static void role_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    const struct rk_role *role = RK_CONTAINER_CONST(object, struct rk_role, object);
    (void)machine;
    rk_buf_blob(out, role->node.key);
    rk_buf_blob(out, rk_buf_slice(&role->rules));
}

static bool are_blobs(struct rk_slice rules)
{
    struct rk_reader reader;
    rk_reader_init(&reader, rules);
    while (rk_reader_left(&reader) > 0 && !reader.is_failed)
        (void)rk_read_blob(&reader);
    return !reader.is_failed;
}

static enum rk_status role_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_slice name = rk_read_blob(body), rules = rk_read_blob(body);
    if (body->is_failed || !rk_token_name_is_valid(name) || rk_role_is_builtin(name) ||
        !are_blobs(rules) || rk_role_find(machine, name) != NULL)
        return RK_EPROTO;
    struct rk_role *role = rk_role_make(name);
    if (role == NULL) return RK_ENOMEM;
    rk_buf_append_slice(&role->rules, rules);
    enum rk_status status = rk_buf_check(&role->rules);
    if (status == RK_OK)
        status = rk_object_enter(machine, &role->object, RK_OBJECT_ROLE, id);
    if (status != RK_OK) {
        rk_role_free(role);
        return status;
    }
    *out = &role->object;
    return rk_role_index(machine, role);
}

static void role_object_free(struct rk_object *object)
{
    rk_role_free(RK_CONTAINER(object, struct rk_role, object));
}

static enum rk_status tokens_restored(struct rk_machine *machine)
{
    rk_tokens_changed(machine, machine->index, true);
    return RK_OK;
}

const struct rk_object_class rk_token_classes[] = {
    {RK_OBJECT_TOKEN, "token", token_encode, token_restore, .due = rk_token_due,
     .restored = tokens_restored},
    {RK_OBJECT_ROLE, "role", role_encode, role_restore, .free = role_object_free},
    {0},
};
