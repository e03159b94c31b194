#include "state/auth/tokens_internal.h"

#include "base/alloc.h"

enum { RIGHT_BYTES = 256 }; /* logical, beside names and rules */

void rk_tokens_init(struct rk_tokens *tokens)
{
    rk_map_init(&tokens->tokens);
    rk_map_init(&tokens->roles);
    rk_list_init(&tokens->notes);
    rk_map_init(&tokens->note_series);
}

void rk_tokens_fini(struct rk_tokens *tokens)
{
    rk_map_fini(&tokens->tokens);
    rk_map_fini(&tokens->roles);
    rk_audit_fini(tokens);
}

/* --- what nodes ask ------------------------------------------------------------------ */

struct rk_token *rk_token_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->tokens->tokens, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_token, node) : NULL;
}

struct rk_role *rk_role_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->tokens->roles, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_role, node) : NULL;
}

bool rk_machine_token(const struct rk_machine *machine, struct rk_slice name,
                      struct rk_token_view *out)
{
    const struct rk_token *token = rk_token_find(machine, name);
    if (token == NULL) return false;
    *out = (struct rk_token_view){
        .name = token->node.key,
        .role = rk_token_role(token),
        .limits = rk_slice_of(token->limits, token->limits_size),
        .id = token->object.id,
        .serial = token->serial,
        .life_ms = token->life_ms,
        .expires_at = token->expires_at,
        .secret = token->secret,
        .hash = token->hash,
        .former = token->former_until != 0 ? token->former : NULL,
        .former_until = token->former_until,
    };
    return true;
}

uint32_t rk_machine_token_count(const struct rk_machine *machine)
{
    return (uint32_t)machine->tokens->tokens.count;
}

bool rk_machine_role(const struct rk_machine *machine, struct rk_slice name,
                     struct rk_reader *rules)
{
    const struct rk_role *role = rk_role_find(machine, name);
    if (role == NULL) return false;
    rk_reader_init(rules, rk_buf_slice(&role->rules));
    return true;
}

uint64_t rk_machine_rights_version(const struct rk_machine *machine)
{
    return machine->tokens->version;
}

uint64_t rk_machine_restricted_index(const struct rk_machine *machine)
{
    return machine->tokens->restricted_index;
}

void rk_tokens_changed(struct rk_machine *machine, uint64_t index, bool may_restrict)
{
    machine->tokens->version = index;
    if (may_restrict) machine->tokens->restricted_index = index;
}

/* --- tokens -------------------------------------------------------------------------- */

/* The roles of api/rights.h, as they stand for ever. */
bool rk_role_is_builtin(struct rk_slice role)
{
    return rk_slice_is_equal(role, RK_SLICE_LITERAL("admin")) ||
           rk_slice_is_equal(role, RK_SLICE_LITERAL("observer")) ||
           rk_slice_is_equal(role, RK_SLICE_LITERAL("app"));
}

static bool is_lasting_admin(const struct rk_token *token)
{
    return token->expires_at == 0 &&
           rk_slice_is_equal(rk_token_role(token), RK_SLICE_LITERAL("admin"));
}

bool rk_token_name_is_valid(struct rk_slice name)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                  "0123456789._-";
    if (name.size == 0 || name.size > RK_TOKEN_NAME_MAX) return false;
    for (size_t i = 0; i < name.size; i++)
        if (memchr(letters, name.data[i], sizeof(letters) - 1) == NULL) return false;
    return true;
}

static enum rk_status refuse_name(struct rk_apply *apply)
{
    return rk_refuse(apply->reply, RK_ERROR(BAD_NAME), RK_TOKEN_NAME_MAX);
}

static bool hash_parse(uint8_t out[RK_TOKEN_HASH_SIZE], struct rk_slice text)
{
    return text.size == (size_t)2 * RK_TOKEN_HASH_SIZE &&
           rk_hex_decode(out, RK_TOKEN_HASH_SIZE, text, RK_HEX_LOWER);
}

/* What the answer tells of a token. */
static enum rk_status show(struct rk_apply *apply, const struct rk_token *token)
{
    char *text = rk_arena_alloc(apply->arena, (size_t)2 * RK_TOKEN_HASH_SIZE);
    if (text == NULL) return RK_ENOMEM;
    rk_hex_encode(text, token->hash, RK_TOKEN_HASH_SIZE, RK_HEX_LOWER);
    apply->reply->hash = rk_slice_of(text, (size_t)2 * RK_TOKEN_HASH_SIZE);
    apply->reply->ttl_ms = token->life_ms;
    return RK_OK;
}

static void count_role(struct rk_machine *machine, const struct rk_token *token, int by)
{
    struct rk_role *role = rk_role_find(machine, rk_token_role(token));
    if (role != NULL) role->token_count += (uint32_t)by;
    if (is_lasting_admin(token)) machine->tokens->lasting_admins += (uint32_t)by;
}

/* The token has name and role, and is in the table of objects. */
enum rk_status rk_token_index(struct rk_machine *machine, struct rk_token *token)
{
    token->node.key = rk_slice_of(token->name, token->name_size);
    token->order.name = token->node.key;
    enum rk_status status = rk_map_insert(&machine->tokens->tokens, &token->node);
    if (status != RK_OK) return status;
    rk_names_insert(&machine->tokens->token_names, &token->order);
    count_role(machine, token, 1);
    rk_object_count(machine, &token->object,
                    RIGHT_BYTES + token->name_size + token->role_size);
    return RK_OK;
}

struct rk_token *rk_token_make(struct rk_slice name, struct rk_slice role)
{
    struct rk_token *token = rk_calloc(1, sizeof(*token));
    if (token == NULL) return NULL;
    token->name_size = (uint8_t)name.size;
    memcpy(token->name, name.data, name.size);
    token->role_size = (uint8_t)role.size;
    memcpy(token->role, role.data, role.size);
    return token;
}

void rk_token_set_limits(struct rk_token *token, struct rk_slice limits)
{
    token->limits_size =
        (uint8_t)(limits.size < RK_TOKEN_LIMITS_MAX ? limits.size : RK_TOKEN_LIMITS_MAX);
    if (token->limits_size > 0) memcpy(token->limits, limits.data, token->limits_size);
}

/* One timer for both ends: the nearer one. */
static void token_arm(struct rk_machine *machine, struct rk_token *token)
{
    uint64_t at = token->expires_at;
    if (at == 0 || (token->former_until != 0 && token->former_until < at))
        at = token->former_until;
    if (at != 0)
        rk_timer_start_at(machine, &token->object, at);
    else if (rk_timer_is_armed(&token->object))
        rk_timer_stop(machine, &token->object);
}

/* False: the answer says why not. */
static bool may_create(const struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_slice role = request->role;
    bool lasts = request->ttl_ms == 0;
    if (!rk_token_name_is_valid(request->name))
        (void)refuse_name(apply);
    else if (rk_token_find(machine, request->name) != NULL)
        (void)rk_refuse(apply->reply, RK_ERROR(TOKEN_EXISTS), (int)request->name.size,
                        (const char *)request->name.data);
    else if (!rk_token_name_is_valid(role) ||
             (!rk_role_is_builtin(role) && rk_role_find(machine, role) == NULL))
        (void)rk_refuse(apply->reply, RK_ERROR(NO_ROLE));
    else if (machine->tokens->lasting_admins == 0 &&
             (!lasts || !rk_slice_is_equal(role, RK_SLICE_LITERAL("admin"))))
        (void)rk_refuse(apply->reply, RK_ERROR(FIRST_TOKEN));
    else if (machine->tokens->tokens.count == RK_TOKENS_MAX)
        (void)rk_refuse(apply->reply, RK_ERROR(TOKENS_MAX), RK_TOKENS_MAX);
    else
        return true;
    return false;
}

static enum rk_status refuse_hash(struct rk_apply *apply)
{
    return rk_refuse(apply->reply, RK_ERROR(BAD_HASH));
}

static enum rk_status apply_create(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    uint8_t hash[RK_TOKEN_HASH_SIZE];
    if (!may_create(machine, apply)) return RK_OK;
    if (!hash_parse(hash, request->hash)) return refuse_hash(apply);
    struct rk_token *token = rk_token_make(request->name, request->role);
    if (token == NULL) return RK_ENOMEM;
    memcpy(token->hash, hash, sizeof(hash));
    rk_token_set_limits(token, request->limits);
    token->created_at = apply->now;
    token->life_ms = request->ttl_ms;
    token->expires_at = request->ttl_ms != 0 ? apply->now + request->ttl_ms : 0;
    token->secret = 1;
    if (machine->version >= 6) token->serial = apply->index;
    if (rk_object_enter(machine, &token->object, RK_OBJECT_TOKEN, 0) != RK_OK) {
        rk_free(token);
        return RK_ENOMEM;
    }
    enum rk_status status = rk_token_index(machine, token);
    if (status != RK_OK) return status;
    token_arm(machine, token);
    /* The first token ends anonymous access. */
    rk_tokens_changed(machine, apply->index, machine->tokens->tokens.count == 1);
    return show(apply, token);
}

static struct rk_token *token_named(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_token *token = rk_token_find(machine, apply->request->name);
    if (token == NULL) (void)rk_refuse(apply->reply, RK_ERROR(NO_TOKEN));
    return token;
}

/* The life of a token begins again with each secret. */
static enum rk_status apply_rotate(struct rk_machine *machine, struct rk_apply *apply)
{
    uint64_t ttl_ms = apply->request->ttl_ms;
    uint8_t hash[RK_TOKEN_HASH_SIZE];
    struct rk_token *token = token_named(machine, apply);
    if (token == NULL) return RK_OK;
    if (!hash_parse(hash, apply->request->hash)) return refuse_hash(apply);
    bool ends_secret = ttl_ms == 0 || token->former_until != 0;
    enum rk_status status = rk_object_touch(machine, &token->object);
    if (status != RK_OK) return status;
    memcpy(token->former, token->hash, sizeof(hash));
    memcpy(token->hash, hash, sizeof(hash));
    token->secret++;
    token->rotated_at = apply->now;
    token->former_until = ttl_ms != 0 ? apply->now + ttl_ms : 0;
    if (token->life_ms != 0) token->expires_at = apply->now + token->life_ms;
    token_arm(machine, token);
    rk_tokens_changed(machine, apply->index, ends_secret);
    return show(apply, token);
}

static enum rk_status token_end(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_token *token)
{
    enum rk_status status = rk_object_touch(machine, &token->object);
    if (status != RK_OK) return status;
    count_role(machine, token, -1);
    rk_names_remove(&machine->tokens->token_names, &token->order);
    rk_map_remove(&machine->tokens->tokens, &token->node);
    rk_object_leave(machine, &token->object);
    rk_free(token);
    rk_tokens_changed(machine, apply->index, true);
    return RK_OK;
}

static enum rk_status apply_revoke(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_token *token = token_named(machine, apply);
    if (token == NULL) return RK_OK;
    if (is_lasting_admin(token) && machine->tokens->lasting_admins == 1)
        return rk_refuse(apply->reply, RK_ERROR(LAST_ADMIN), (int)token->name_size,
                         (const char *)token->name);
    apply->reply->ok = true;
    return token_end(machine, apply, token);
}

enum rk_status rk_token_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object)
{
    struct rk_token *token = RK_CONTAINER(object, struct rk_token, object);
    if (token->former_until == 0 ||
        (token->expires_at != 0 && token->expires_at <= token->former_until))
        return token_end(machine, apply, token);
    token->former_until = 0;
    token_arm(machine, token);
    rk_tokens_changed(machine, apply->index, true);
    return RK_OK;
}

/* --- roles --------------------------------------------------------------------------- */

static void rules_take(struct rk_buf *out, const struct rk_strings *rules)
{
    rk_buf_reset(out);
    for (uint32_t i = 0; i < rules->count; i++)
        rk_buf_blob(out, rules->items[i]);
}

static void role_count(struct rk_machine *machine, struct rk_role *role)
{
    rk_object_count(machine, &role->object,
                    (uint32_t)(RIGHT_BYTES + role->name_size + role->rules.size));
}

enum rk_status rk_role_index(struct rk_machine *machine, struct rk_role *role)
{
    role->node.key = rk_slice_of(role->name, role->name_size);
    role->order.name = role->node.key;
    enum rk_status status = rk_map_insert(&machine->tokens->roles, &role->node);
    if (status != RK_OK) return status;
    rk_names_insert(&machine->tokens->role_names, &role->order);
    role_count(machine, role);
    return RK_OK;
}

struct rk_role *rk_role_make(struct rk_slice name)
{
    struct rk_role *role = rk_calloc(1, sizeof(*role));
    if (role == NULL) return NULL;
    rk_buf_init(&role->rules);
    role->name_size = (uint8_t)name.size;
    memcpy(role->name, name.data, name.size);
    return role;
}

void rk_role_free(struct rk_role *role)
{
    rk_buf_fini(&role->rules);
    rk_free(role);
}

static enum rk_status apply_set(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_role *role = rk_role_find(machine, request->name);
    if (!rk_token_name_is_valid(request->name)) return refuse_name(apply);
    if (rk_role_is_builtin(request->name))
        return rk_refuse(apply->reply, RK_ERROR(ROLE_BUILT_IN));
    if (role == NULL && machine->tokens->roles.count == RK_ROLES_MAX)
        return rk_refuse(apply->reply, RK_ERROR(ROLES_MAX), RK_ROLES_MAX);
    enum rk_status status = RK_OK;
    if (role != NULL) {
        status = rk_object_touch(machine, &role->object);
    } else {
        role = rk_role_make(request->name);
        if (role == NULL) return RK_ENOMEM;
        status = rk_object_enter(machine, &role->object, RK_OBJECT_ROLE, 0);
        if (status != RK_OK) rk_role_free(role);
        if (status == RK_OK) status = rk_role_index(machine, role);
    }
    if (status != RK_OK) return status;
    rules_take(&role->rules, &request->rules);
    role_count(machine, role);
    rk_tokens_changed(machine, apply->index, role->token_count != 0);
    apply->reply->ok = true;
    return rk_buf_check(&role->rules);
}

static enum rk_status apply_delete(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_role *role = rk_role_find(machine, apply->request->name);
    if (role == NULL) return rk_refuse(apply->reply, RK_ERROR(NO_OWN_ROLE));
    if (role->token_count != 0)
        return rk_refuse(apply->reply, RK_ERROR(ROLE_IN_USE), role->token_count);
    enum rk_status status = rk_object_touch(machine, &role->object);
    if (status != RK_OK) return status;
    rk_names_remove(&machine->tokens->role_names, &role->order);
    rk_map_remove(&machine->tokens->roles, &role->node);
    rk_object_leave(machine, &role->object);
    rk_role_free(role);
    rk_tokens_changed(machine, apply->index, false);
    apply->reply->ok = true;
    return RK_OK;
}

const struct rk_op_handler rk_token_handlers[] = {
    {RK_OP_TOKEN_CREATE, apply_create, NULL}, {RK_OP_TOKEN_ROTATE, apply_rotate, NULL},
    {RK_OP_TOKEN_REVOKE, apply_revoke, NULL}, {RK_OP_TOKEN_LIST, NULL, rk_tokens_query},
    {RK_OP_ROLE_SET, apply_set, NULL},        {RK_OP_ROLE_DELETE, apply_delete, NULL},
    {RK_OP_ROLE_LIST, NULL, rk_tokens_query}, {RK_OP_NONE, NULL, NULL},
};
