#include "rukund/auth/access_internal.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "base/text/token.h"
#include "rukund/sys/hide.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdio.h>

enum { DOUBT_US = 1000000, FILES_CHECK_US = 1000000, FILE_TOKEN_MIN = 32 };

bool rk_access_hash(uint8_t out[RK_TOKEN_HASH_SIZE], struct rk_slice token)
{
    return SHA256(token.data, token.size, out) != NULL;
}

const struct rk_machine *rk_access_machine(const struct rk_access *access)
{
    return rk_host_machine(access->options.host, 0);
}

uint32_t rk_access_token_count(const struct rk_access *access)
{
    const struct rk_machine *machine = rk_access_machine(access);
    return machine != NULL ? rk_machine_token_count(machine) : 0;
}

/* --- what a token allows ------------------------------------------------------------- */

/* A rule that this program does not know allows nothing here. */
enum rk_status rk_access_role(const struct rk_access *access, struct rk_rights *rights,
                              struct rk_slice role)
{
    const struct rk_machine *machine = rk_access_machine(access);
    struct rk_reader rules;
    if (rk_rights_builtin(rights, role)) return RK_OK;
    if (machine == NULL || !rk_machine_role(machine, role, &rules)) return RK_OK;
    while (rk_reader_left(&rules) > 0)
        if (rk_rights_add(rights, rk_read_blob(&rules), NULL) == RK_ENOMEM)
            return RK_ENOMEM;
    return RK_OK;
}

static uint64_t hash_of_role(const struct rk_access *access, struct rk_slice role)
{
    struct rk_reader rules;
    const struct rk_machine *machine = rk_access_machine(access);
    uint64_t hash = rk_hash(role);
    if (rk_rights_builtin(NULL, role) || machine == NULL ||
        !rk_machine_role(machine, role, &rules))
        return hash;
    return rk_hash_seeded(rk_slice_of(rules.at, rk_reader_left(&rules)), hash);
}

static void set_text(char out[RK_ACCESS_NAME_MAX + 1], struct rk_slice text)
{
    size_t size = text.size < RK_ACCESS_NAME_MAX ? text.size : RK_ACCESS_NAME_MAX;
    if (size > 0) memcpy(out, text.data, size);
    out[size] = '\0';
}

/* Without memory it allows less than it should, and the next change tries again. */
static void set_role(const struct rk_access *access, struct rk_who *who,
                     struct rk_slice role)
{
    rk_rights_fini(&who->rights);
    set_text(who->role, role);
    who->rules_hash = hash_of_role(access, role);
    if (rk_access_role(access, &who->rights, role) == RK_ENOMEM) who->rules_hash = 0;
}

/* --- logins -------------------------------------------------------------------------- */

void rk_access_hold(struct rk_login *login, void (*ended)(struct rk_login *login))
{
    login->ended = ended;
    login->narrowed = NULL;
    rk_list_push_back(&login->who->logins, &login->link);
}

void rk_access_logout(struct rk_login *login)
{
    if (login->is_connection) login->who->connections--;
    if (login->is_stream) login->who->streams--;
    login->is_connection = login->is_stream = false;
    rk_list_remove(&login->link);
}

bool rk_access_is_open(const struct rk_access *access)
{
    return access->anyone.is_known;
}

/* Those with an older secret than `least`, or with an access key whose key is gone. */
static bool end_logins(struct rk_access *access, struct rk_who *who, uint32_t least)
{
    struct rk_list ending;
    rk_list_init(&ending);
    rk_list_each_safe (link, &who->logins) {
        const struct rk_login *login = RK_CONTAINER(link, struct rk_login, link);
        if (least != UINT32_MAX && (login->secret >= least || login->is_certified) &&
            rk_access_has_key(access, login->key))
            continue;
        rk_list_remove(link);
        rk_list_push_back(&ending, link);
    }
    if (rk_list_is_empty(&ending)) return false;
    while (!rk_list_is_empty(&ending)) {
        struct rk_login *login = RK_CONTAINER(ending.next, struct rk_login, link);
        rk_access_logout(login);
        login->who = &access->nobody;
        if (login->ended != NULL) login->ended(login);
    }
    return true;
}

struct rk_who *rk_access_who(struct rk_access *access, const struct rk_token_view *token)
{
    struct rk_map_node *node = rk_map_find(&access->whos, token->name);
    struct rk_who *who = node != NULL ? RK_CONTAINER(node, struct rk_who, node) : NULL;
    if (who != NULL && who->id == token->id) return who;
    if (who !=
        NULL) { /* logins end in rk_access_run only: their callbacks enter the host */
        rk_map_remove(&access->whos, node);
        rk_list_push_back(&access->replaced, &who->replaced);
    }
    who = rk_calloc(1, sizeof(*who));
    if (who == NULL) return NULL;
    who->id = token->id;
    who->serial = token->serial;
    who->expires = token->expires_at != 0;
    rk_list_init(&who->logins);
    set_text(who->name, token->name);
    who->node.key = rk_slice_of_string(who->name);
    who->is_known = true;
    set_role(access, who, token->role);
    /* Checked when it was made; what a later version made of it bounds nothing here. */
    if (rk_limits_parse(&who->limits, token->limits) != RK_OK)
        who->limits = (struct rk_limits){0, 0, 0};
    if (rk_map_insert(&access->whos, &who->node) == RK_OK) {
        who->caller = rk_callers_take(&access->options.metrics->tokens, token->name);
        return who;
    }
    rk_rights_fini(&who->rights);
    rk_free(who);
    return NULL;
}

static void who_free(struct rk_access *access, struct rk_who *who)
{
    if (rk_list_is_linked(&who->replaced))
        rk_list_remove(&who->replaced);
    else
        rk_map_remove(&access->whos, &who->node);
    rk_caller_leave(&access->options.metrics->tokens, who->caller);
    rk_rights_fini(&who->rights);
    who->is_gone = true;
    if (who->in_flight == 0) rk_free(who);
}

static bool is_equal(const uint8_t *a, const uint8_t *b)
{
    return a != NULL && CRYPTO_memcmp(a, b, RK_TOKEN_HASH_SIZE) == 0;
}

enum match { MATCH_NONE, MATCH_FAILED, MATCH_FILE, MATCH_PRESENT, MATCH_FORMER };

static enum match match_token(const struct rk_access *access, struct rk_slice token,
                              struct rk_token_view *view)
{
    const struct rk_machine *machine = rk_access_machine(access);
    uint8_t hash[RK_TOKEN_HASH_SIZE];
    size_t size = token.size;
    while (size > 0 && token.data[size - 1] != '.')
        size--;
    bool is_named = size >= 2 && machine != NULL &&
                    rk_machine_token(machine, rk_slice_of(token.data, size - 1), view);
    if (!is_named && (!access->has_file || token.size < FILE_TOKEN_MIN)) return MATCH_NONE;
    if (!rk_access_hash(hash, token)) return MATCH_FAILED;
    if (access->has_file && is_equal(access->file_hash, hash)) return MATCH_FILE;
    if (!is_named) return MATCH_NONE;
    if (is_equal(view->hash, hash)) return MATCH_PRESENT;
    return is_equal(view->former, hash) ? MATCH_FORMER : MATCH_NONE;
}

bool rk_access_is_token(const struct rk_access *access, struct rk_slice text)
{
    struct rk_token_view view;
    return match_token(access, text, &view) != MATCH_NONE;
}

static enum rk_status login_by_token(struct rk_access *access, struct rk_login *out,
                                     struct rk_slice token)
{
    struct rk_token_view view = {.id = 0};
    enum match match = match_token(access, token, &view);
    if (match == MATCH_NONE) return RK_EAUTH;
    if (match == MATCH_FAILED) return RK_ENOMEM;
    if (match == MATCH_FILE) {
        out->who = &access->of_file;
        return RK_OK;
    }
    out->who = rk_access_who(access, &view);
    out->secret = match == MATCH_PRESENT ? view.secret : view.secret - 1;
    return out->who != NULL ? RK_OK : RK_ENOMEM;
}

enum rk_status rk_access_login(struct rk_access *access, struct rk_login *out,
                               struct rk_slice token, bool is_last)
{
    *out = (struct rk_login){.who = &access->anyone, .fd = -1};
    /* What was applied before a restart may be known again only a little later. */
    if (!access->is_sure && !is_last && rk_access_machine(access) != NULL) return RK_EBUSY;
    if (token.size == 0) return RK_OK;
    enum rk_status status = login_by_token(access, out, token);
    return status == RK_EAUTH ? rk_access_login_failed(access, is_last) : status;
}

enum rk_status rk_access_login_failed(struct rk_access *access, bool is_last)
{
    /* Where none is needed callers may carry theirs already, and others some of a proxy. */
    bool is_free = access->anyone.is_known;
    if (is_free && rk_access_token_count(access) == 0) return RK_OK;
    if (!is_last) return RK_EBUSY;
    if (is_free) access->options.metrics->login_failures++;
    return is_free ? RK_OK : RK_EAUTH;
}

enum rk_status rk_access_login_tls(struct rk_access *access, struct rk_login *out,
                                   const struct rk_tls_link *tls, bool is_last)
{
    char name[RK_TLS_SUBJECT_MAX];
    struct rk_token_view view;
    rk_tls_subject(tls, name);
    enum rk_status status = rk_access_login(access, out, RK_SLICE_EMPTY, is_last);
    if (status != RK_OK || name[0] == '\0') return status;
    const struct rk_machine *machine = rk_access_machine(access);
    if (machine == NULL || !rk_machine_token(machine, rk_slice_of_string(name), &view))
        return is_last || access->anyone.is_known ? RK_OK : RK_EBUSY;
    out->who = rk_access_who(access, &view);
    out->secret = view.secret; /* it has none, and outlives a rotation */
    out->is_certified = true;
    return out->who != NULL ? RK_OK : RK_ENOMEM;
}

void rk_access_refuse(struct rk_access *access, int fd, bool is_certain,
                      struct rk_reply *reply)
{
    access->options.metrics->login_failures++;
    rk_access_failed(access, fd);
    if (!is_certain)
        rk_reply_problem(reply, RK_OP_NONE, RK_EUNAVAILABLE, NULL,
                         "cannot verify the token: this node does not know it and cannot "
                         "reach the leader; retry, or use another node");
    else
        rk_reply_problem(reply, RK_OP_NONE, RK_EAUTH, NULL,
                         "invalid token: it is unknown, expired or revoked; ask an "
                         "administrator for a new one");
}

/* --- changes ------------------------------------------------------------------------- */

/* Loads the new rules of the token's role. True if it has lost a permission. */
static bool reload_role(const struct rk_access *access, struct rk_who *who,
                        struct rk_slice role)
{
    struct rk_rights before = who->rights;
    struct rk_slice prefix;
    uint32_t op;
    who->rights = (struct rk_rights){.rule_count = 0};
    set_role(access, who, role);
    bool has_lost = !rk_rights_include(&who->rights, &before, &op, &prefix);
    rk_rights_fini(&before);
    return has_lost;
}

static void notify_narrowed(struct rk_who *who)
{
    struct rk_list pending;
    rk_list_init(&pending);
    rk_list_splice_back(&pending, &who->logins);
    while (!rk_list_is_empty(&pending)) {
        struct rk_login *login = RK_CONTAINER(pending.next, struct rk_login, link);
        rk_list_remove(&login->link);
        rk_list_push_back(&who->logins, &login->link);
        if (login->narrowed != NULL) login->narrowed(login);
    }
}

static bool refresh_who(struct rk_access *access, struct rk_who *who)
{
    const struct rk_machine *machine = rk_access_machine(access);
    struct rk_token_view view;
    /* A revocation and a new token with the same name may arrive together, also in a
     * snapshot. */
    if (machine == NULL || !rk_machine_token(machine, who->node.key, &view) ||
        view.id != who->id) {
        bool has_ended = end_logins(access, who, UINT32_MAX);
        who_free(access, who);
        return has_ended;
    }
    if (!rk_slice_is_equal(view.role, rk_slice_of_string(who->role))) {
        set_role(access, who, view.role);
        return end_logins(access, who, UINT32_MAX);
    }
    bool has_ended =
        end_logins(access, who, view.former != NULL ? view.secret - 1 : view.secret);
    if (who->rules_hash == hash_of_role(access, view.role) ||
        !reload_role(access, who, view.role))
        return has_ended;
    who->narrowed_refresh = access->refresh_count;
    notify_narrowed(who);
    return true;
}

/* Other machines reach this node, and it lets in whoever comes. */
static bool is_exposed(const struct rk_config *config)
{
    const char *const doors[] = {config->http, config->rpc, config->sqs};
    if (config->insecure || strcmp(config->tls_clients, "required") == 0) return false;
    for (size_t i = 0; i < sizeof(doors) / sizeof(doors[0]); i++) {
        struct rk_address address;
        if (rk_address_parse(&address, doors[i]) == RK_OK &&
            !rk_address_is_loopback(&address))
            return true;
    }
    return false;
}

/* Who comes without a token may do all, or nothing. */
static bool refresh_anyone(struct rk_access *access)
{
    const struct rk_config *config = access->options.config;
    const char *mode = config->tokens;
    bool is_open =
        access->is_optional || (strcmp(mode, "auto") == 0 && !access->has_file &&
                                !is_exposed(config) && rk_access_token_count(access) == 0);
    if (!is_open) rk_access_keys_check(access);
    if (is_open == access->anyone.is_known) return false;
    access->anyone.is_known = is_open;
    rk_rights_fini(&access->anyone.rights);
    if (is_open) set_role(access, &access->anyone, RK_SLICE_LITERAL("admin"));
    return end_logins(access, &access->anyone, UINT32_MAX);
}

/* has_ended: the caller has ended some logins already. */
static bool refresh(struct rk_access *access, bool has_ended)
{
    struct rk_map_cursor cursor;
    access->refresh_count++;
    has_ended |= refresh_anyone(access);
    /* From now on callers show theirs. */
    if (!access->anyone.is_known || rk_access_token_count(access) > 0) rk_hide_memory();
    rk_list_each_safe (link, &access->replaced)
        has_ended |= refresh_who(access, RK_CONTAINER(link, struct rk_who, replaced));
    rk_map_each (node, &access->whos, &cursor)
        has_ended |= refresh_who(access, RK_CONTAINER(node, struct rk_who, node));
    if (has_ended && !access->is_optional)
        access->options.restrict_calls(access->options.context,
                                       access->confirmation.until_ms);
    return rk_access_waits_recheck(access) || has_ended;
}

void rk_access_doubt(struct rk_access *access, struct rk_doubt *doubt)
{
    rk_reactor_touch(access->options.reactor);
    access->files_check_us = 0; /* the client may have the new content of a file */
    doubt->asked = rk_host_fresh_ask(access->options.host, 0);
    doubt->after_us = rk_clock_us() + rk_access_penalty_us(access, doubt->fd);
    doubt->until_us = rk_clock_us() + DOUBT_US;
    rk_list_push_back(&access->doubts, &doubt->link);
}

/* After a start the first answer of the others, or their silence, makes it sure. */
static void look_sure(struct rk_access *access)
{
    struct rk_host *host = access->options.host;
    if (access->asked == 0) {
        access->asked = rk_host_fresh_ask(host, 0);
        access->sure_us = rk_clock_us() + DOUBT_US;
    }
    access->is_sure = access->asked != 0 && (rk_host_fresh_seen(host, 0) >= access->asked ||
                                             rk_clock_us() >= access->sure_us);
}

/* True if one was settled: its call may have entered the host. */
static bool settle(struct rk_access *access)
{
    bool has_some = false;
    uint64_t seen = rk_host_fresh_seen(access->options.host, 0), now_us = rk_clock_us();
    rk_list_each_safe (link, &access->doubts) {
        struct rk_doubt *doubt = RK_CONTAINER(link, struct rk_doubt, link);
        doubt->is_answered |= doubt->asked != 0 && doubt->asked <= seen;
        if (now_us < doubt->after_us || (!doubt->is_answered && now_us < doubt->until_us))
            continue;
        rk_list_remove(link);
        doubt->settled(doubt);
        has_some = true;
    }
    return has_some;
}

/* What a replaced token or a removed key authorized ends as after a revocation. */
static bool reload_files(struct rk_access *access)
{
    uint8_t hash[RK_TOKEN_HASH_SIZE];
    uint64_t now_us = access->options.reactor->start_us;
    if (now_us < access->files_check_us) return false;
    access->files_check_us = now_us + FILES_CHECK_US;
    memcpy(hash, access->file_hash, sizeof(hash));
    bool is_reloaded = rk_secret_file_check(&access->token_file);
    is_reloaded |= rk_secret_file_check(&access->key_file);
    if (!is_reloaded) return false;
    bool has_ended = end_logins(access, &access->of_file,
                                is_equal(hash, access->file_hash) ? 0 : UINT32_MAX);
    return refresh(access, has_ended);
}

void rk_access_reload(struct rk_access *access)
{
    rk_secret_file_mark_changed(&access->token_file);
    rk_secret_file_mark_changed(&access->key_file);
    access->files_check_us = 0;
}

bool rk_access_run(struct rk_access *access)
{
    const struct rk_machine *machine = rk_access_machine(access);
    uint64_t version = machine != NULL ? rk_machine_rights_version(machine) : 0;
    bool has_ended = reload_files(access);
    if (version != access->version) {
        access->version = version;
        has_ended |= refresh(access, false);
    }
    has_ended |= rk_access_age_run(access);
    if (!access->is_sure && machine != NULL) look_sure(access);
    if (!rk_list_is_empty(&access->doubts)) has_ended |= settle(access);
    if (!rk_list_is_empty(&access->notes)) has_ended |= rk_access_notes_run(access);
    return rk_access_first_run(access) || has_ended;
}

/* --- life ---------------------------------------------------------------------------- */

static enum rk_status take_token(void *context, struct rk_slice content,
                                 char why[RK_PEM_WHY_MAX])
{
    struct rk_access *access = context;
    struct rk_slice token;
    const char *cause = rk_token_of_file(&token, content);
    if (cause == NULL && token.size < FILE_TOKEN_MIN)
        cause = "must contain exactly one token of 32 to 255 characters";
    if (cause != NULL) {
        (void)snprintf(why, RK_PEM_WHY_MAX, "%s", cause);
        return RK_EINVAL;
    }
    uint8_t hash[RK_TOKEN_HASH_SIZE];
    if (!rk_access_hash(hash, token)) return RK_ENOMEM;
    memcpy(access->file_hash, hash, sizeof(hash));
    access->has_file = true;
    return RK_OK;
}

enum rk_status rk_access_new(struct rk_access **out,
                             const struct rk_access_options *options)
{
    struct rk_access *access = rk_calloc(1, sizeof(*access));
    if (access == NULL) return RK_ENOMEM;
    access->options = *options;
    access->is_optional = strcmp(options->config->tokens, "optional") == 0;
    rk_map_init(&access->whos);
    rk_list_init(&access->replaced);
    rk_list_init(&access->delegations);
    rk_list_init(&access->waits);
    rk_arena_init(&access->filtered);
    rk_list_init(&access->doubts);
    rk_list_init(&access->secrets);
    rk_list_init(&access->notes);
    rk_list_init(&access->anyone.logins);
    rk_list_init(&access->nobody.logins);
    rk_list_init(&access->of_file.logins);
    access->of_file.is_known = true;
    set_text(access->of_file.name, RK_SLICE_LITERAL("admin-token"));
    access->of_file.caller =
        rk_callers_take(&options->metrics->tokens, RK_SLICE_LITERAL("admin-token"));
    access->anyone.caller = rk_callers_take(&options->metrics->tokens, RK_SLICE_EMPTY);
    set_role(access, &access->of_file, RK_SLICE_LITERAL("admin"));
    access->token_file =
        (struct rk_secret_file){.title = "the admin token file (--admin-token-file)",
                                .log = options->log,
                                .context = access,
                                .take = take_token};
    enum rk_status status =
        rk_secret_file_open(&access->token_file, options->config->admin_token);
    if (status == RK_OK) status = rk_access_keys_load(access);
    if (status != RK_OK) {
        rk_access_free(access);
        return status;
    }
    (void)refresh(access, false);
    *out = access;
    return RK_OK;
}

void rk_access_free(struct rk_access *access)
{
    struct rk_map_cursor cursor;
    if (access == NULL) return;
    rk_access_forget(access, NULL);
    rk_access_notes_free(access);
    rk_map_each (node, &access->whos, &cursor)
        who_free(access, RK_CONTAINER(node, struct rk_who, node));
    rk_list_each_safe (link, &access->replaced)
        who_free(access, RK_CONTAINER(link, struct rk_who, replaced));
    rk_arena_fini(&access->filtered);
    rk_map_fini(&access->whos);
    rk_rights_fini(&access->anyone.rights);
    rk_rights_fini(&access->of_file.rights);
    rk_secret_file_close(&access->token_file);
    rk_secret_file_close(&access->key_file);
    OPENSSL_cleanse(&access->keys, sizeof(access->keys));
    rk_free(access);
}
