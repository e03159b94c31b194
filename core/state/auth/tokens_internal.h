/* tokens_internal.h - tokens and roles as objects, for the two files about them. */
#ifndef RK_STATE_TOKENS_INTERNAL_H
#define RK_STATE_TOKENS_INTERNAL_H

#include "state/kernel/names.h"
#include "state/kernel/object.h"
#include "state/tokens.h"

struct rk_tokens {
    struct rk_map tokens, roles; /* by name */
    struct rk_names token_names, role_names;
    uint32_t lasting_admins;   /* tokens that administer and do not end */
    struct rk_list notes;      /* of the audit, the oldest first */
    uint32_t note_counts[2];   /* by enum pool of audit.c */
    struct rk_map note_series; /* struct series of audit.c */
    uint64_t version, restricted_index;
};

struct rk_token {
    struct rk_object object; /* its timer: the end of the former secret, or its own */
    struct rk_map_node node;
    struct rk_name_node order;
    uint64_t created_at, rotated_at;
    uint64_t life_ms, expires_at; /* 0: without end */
    uint64_t former_until;        /* 0: there is only one secret */
    uint64_t serial; /* log index of its creation; 0 before machine version 6 */
    uint32_t secret;
    uint8_t hash[RK_TOKEN_HASH_SIZE], former[RK_TOKEN_HASH_SIZE];
    uint8_t name_size, role_size, limits_size;
    uint8_t name[RK_TOKEN_NAME_MAX], role[RK_TOKEN_NAME_MAX];
    uint8_t limits[RK_TOKEN_LIMITS_MAX]; /* a text for the nodes */
};

struct rk_role {
    struct rk_object object;
    struct rk_map_node node;
    struct rk_name_node order;
    uint32_t token_count;
    struct rk_buf rules; /* a blob each */
    uint8_t name_size;
    uint8_t name[RK_TOKEN_NAME_MAX];
};

/* --- tokens.c */
struct rk_token *rk_token_find(const struct rk_machine *machine, struct rk_slice name);
struct rk_role *rk_role_find(const struct rk_machine *machine, struct rk_slice name);
static inline struct rk_slice rk_token_role(const struct rk_token *token)
{
    return rk_slice_of(token->role, token->role_size);
}
void rk_tokens_changed(struct rk_machine *machine, uint64_t index, bool may_restrict);
bool rk_token_name_is_valid(struct rk_slice name);
bool rk_role_is_builtin(struct rk_slice name);
/* NULL without memory; zeroed but for the names. */
struct rk_token *rk_token_make(struct rk_slice name, struct rk_slice role);
void rk_token_set_limits(struct rk_token *token, struct rk_slice limits);
struct rk_role *rk_role_make(struct rk_slice name);
void rk_role_free(struct rk_role *role);
/* An object that was entered becomes known by its name, and counts. */
RK_MUST_CHECK enum rk_status rk_token_index(struct rk_machine *machine,
                                            struct rk_token *token);
RK_MUST_CHECK enum rk_status rk_role_index(struct rk_machine *machine,
                                           struct rk_role *role);
enum rk_status rk_token_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object);

/* --- audit.c */
void rk_audit_fini(struct rk_tokens *tokens);

/* --- tokens_record.c */
enum rk_status rk_tokens_query(struct rk_machine *machine, const struct rk_request *request,
                               uint64_t now, struct rk_arena *arena,
                               struct rk_reply *reply);

/* --- for the machine */

void rk_tokens_init(struct rk_tokens *tokens);
void rk_tokens_fini(struct rk_tokens *tokens);
extern const struct rk_op_handler rk_token_handlers[], rk_audit_handlers[];
extern const struct rk_object_class rk_token_classes[], rk_audit_classes[];
#endif
