#include "transport/link.h"

#include "base/alloc.h"
#include "base/text/token.h"
#include "net/token_file.h"

#include <stdlib.h>
#include <string.h>

enum {
    REPLY_MS = 5000,     /* that the application has to supply a token */
    CONFIRMED_MS = 1000, /* during which it is not asked again */
};

static enum rk_status set(struct rukun_client *client, struct rk_slice text,
                          rukun_error *err)
{
    struct rk_token *token = &client->transport->token;
    if (text.size >= RK_TOKEN_SIZE)
        return rk_error_set(err, RK_ERANGE,
                            "token: longer than %d bytes; check RUKUN_TOKEN",
                            RK_TOKEN_SIZE - 1);
    pthread_mutex_lock(&client->lock);
    bool is_same = rk_slice_is_equal(text, rk_slice_of_string(token->text));
    if (text.size > 0) memcpy(token->text, text.data, text.size);
    token->text[text.size] = '\0';
    token->version += !is_same;
    token->confirmed_ms = is_same && token->requested_ms != 0 ? rk_now_ms() : 0;
    token->requested_ms = 0;
    pthread_mutex_unlock(&client->lock);
    return RK_OK;
}

static enum rk_status set_typed(struct rukun_client *client, const char *typed,
                                rukun_error *err)
{
    struct rk_slice token;
    const char *why = rk_token_parse(&token, rk_slice_of_string(typed));
    if (why == NULL) return set(client, token, err);
    return rk_error_set(err, RK_EINVAL, "token: the option or RUKUN_TOKEN %s", why);
}

static enum rk_status load(struct rukun_client *client, rukun_error *err)
{
    char token[RK_TOKEN_SIZE_MAX + 1], why[RK_TOKEN_FILE_WHY_SIZE];
    if (!rk_token_file_read(token, client->transport->token.file, why))
        return rk_error_set(err, RK_EINVAL, "token_file: %s", why);
    return set(client, rk_slice_of_string(token), err);
}

enum rk_status rk_token_init(struct rukun_client *client, const rukun_options *opts,
                             rukun_error *err)
{
    const char *typed = opts->token, *file = opts->token_file;
    client->transport->token.version = 1;
    if (file != NULL && (typed != NULL || opts->on_token_needed != NULL))
        return rk_error_set(err, RK_EINVAL, "token_file: cannot be combined with token");
    if (typed == NULL && file == NULL && opts->on_token_needed == NULL) {
        typed = getenv("RUKUN_TOKEN");
        file = rk_token_file_of_environment();
    }
    if (file == NULL) return set_typed(client, typed != NULL ? typed : "", err);
    client->transport->token.file = rk_strdup(file);
    if (client->transport->token.file == NULL)
        return rk_error_set(err, RK_ENOMEM, "out of memory");
    return load(client, err);
}

uint64_t rk_token_current(struct rukun_client *client, char out[RK_TOKEN_SIZE])
{
    struct rk_token *token = &client->transport->token;
    /* The file may be missing or empty while it is replaced. The last token then stays. */
    if (token->file != NULL) (void)load(client, NULL);
    pthread_mutex_lock(&client->lock);
    memcpy(out, token->text, RK_TOKEN_SIZE);
    uint64_t version = token->version;
    pthread_mutex_unlock(&client->lock);
    return version;
}

bool rk_token_can_change(struct rukun_client *client)
{
    return client->transport->token.file != NULL || client->on_token_needed != NULL;
}

bool rk_token_may_be_late(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    bool has_worked = client->transport->failure.has_cluster;
    pthread_mutex_unlock(&client->lock);
    return has_worked && rk_token_can_change(client);
}

bool rk_token_renew(struct rukun_client *client, uint64_t version)
{
    struct rk_token *token = &client->transport->token;
    uint64_t now = rk_now_ms();
    if (token->file != NULL) (void)load(client, NULL);
    pthread_mutex_lock(&client->lock);
    if (token->version == version && client->on_token_needed != NULL &&
        token->requested_ms == 0 && now >= token->confirmed_ms + CONFIRMED_MS) {
        token->requested_ms = now;
        pthread_mutex_unlock(&client->lock);
        client->on_token_needed(client->context, client);
        pthread_mutex_lock(&client->lock);
    }
    if (token->requested_ms != 0 && now >= token->requested_ms + REPLY_MS) {
        token->requested_ms = 0;
        token->confirmed_ms = now;
    }
    bool may_change = token->version != version || token->requested_ms != 0;
    pthread_mutex_unlock(&client->lock);
    return may_change;
}

rukun_status rukun_client_set_token(rukun_client *client, const char *token,
                                    rukun_error *err)
{
    enum rk_status status = rk_client_check(client, err);
    if (status != RK_OK) return (rukun_status)status;
    if (token == NULL) return (rukun_status)rk_error_set(err, RK_EINVAL, "token is NULL");
    return (rukun_status)set_typed(client, token, err);
}
