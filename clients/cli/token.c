/* token.c - rukun token ..., rukun role ... */
#include "cli.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "base/text/units.h"

/* These print secrets in a form for scripts. False if the response has none. */
static bool print_token(const json_t *response)
{
    const char *token = json_string_value(json_object_get(response, "token"));
    if (token != NULL) printf("%s\n", token);
    return token != NULL;
}

/* The output is meant for eval, so it must contain nothing that a shell interprets. */
static const char *shell_word(const json_t *response, const char *key)
{
    static const char safe[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                               "0123456789._-";
    const char *text = json_string_value(json_object_get(response, key));
    return text != NULL && text[strspn(text, safe)] == '\0' ? text : "";
}

static bool print_access_key(const json_t *response)
{
    printf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n",
           shell_word(response, "access_key_id"),
           shell_word(response, "secret_access_key"));
    return true;
}

static int ask_secret(struct cli *cli, const char *operation, json_t *request,
                      bool (*print)(const json_t *response))
{
    int code = EXIT_DONE;
    char *fields = json_dumps(request, JSON_COMPACT);
    rukun_client *client = fields != NULL ? cli_client(cli, &code) : NULL;
    json_decref(request);
    if (client == NULL) {
        free(fields);
        return fields != NULL ? code : EXIT_ERROR;
    }
    rukun_error err;
    rukun_error_init(&err);
    rukun_text *text = NULL;
    rukun_status status = rukun_call(&text, client, operation, fields, &err);
    free(fields);
    if (status != RUKUN_OK) return cli_fail(&err);
    json_t *answer = json_loadb(rukun_text_data(text), rukun_text_size(text), 0, NULL);
    if (cli->is_json || !print(answer))
        cli_print(cli, operation, rukun_text_data(text), rukun_text_size(text));
    json_decref(answer);
    rukun_text_free(text);
    return EXIT_DONE;
}

/* Of a plain number seconds, as elsewhere, are hardly ever meant here. */
static bool take_life(uint64_t *ms, const char *option, const char *typed)
{
    if (typed == NULL) return true;
    bool is_plain =
        typed[strspn(typed, " .0123456789")] == '\0' && strpbrk(typed, "123456789") != NULL;
    if (!is_plain && rk_duration_parse(ms, typed, 1000) == RK_OK) return true;
    fprintf(rk_stderr(),
            "rukun: invalid value for %s: expected a duration with a unit, such as "
            "90d or 12h\n",
            option);
    return false;
}

static int token_create(struct cli *cli)
{
    uint64_t expires_ms = 0;
    if (!take_life(&expires_ms, "--expires", cli->expires)) return EXIT_USAGE;
    if (expires_ms == 0 && cli->expires != NULL) { /* which would be never */
        fprintf(rk_stderr(),
                "rukun: invalid value for --expires: the minimum is 1ms; omit the "
                "option for no expiry\n");
        return EXIT_USAGE;
    }
    if (cli->role == NULL) {
        fprintf(rk_stderr(),
                "rukun: token create needs --role: admin, observer, app, or a role "
                "from \"rukun role list\"\n");
        return EXIT_USAGE;
    }
    json_t *request = json_pack("{s:s, s:s, s:I}", "name", cli->arguments[0], "role",
                                cli->role, "ttl_ms", (json_int_t)expires_ms);
    if (cli->limits != NULL)
        json_object_set_new(request, "limits", json_string(cli->limits));
    return ask_secret(cli, "token.create", request, print_token);
}

static int token_rotate(struct cli *cli)
{
    uint64_t keep_ms = 0;
    if (!take_life(&keep_ms, "--keep", cli->keep)) return EXIT_USAGE;
    json_t *request = json_pack("{s:s}", "name", cli->arguments[0]);
    if (CLI_HAS(cli, KEEP_MS))
        json_object_set_new(request, "ttl_ms", json_integer((json_int_t)keep_ms));
    return ask_secret(cli, "token.rotate", request, print_token);
}

static int token_aws_credentials(struct cli *cli)
{
    json_t *request = cli->argument_count > 0
                          ? json_pack("{s:s}", "name", cli->arguments[0])
                          : json_object();
    return ask_secret(cli, "token.access_key", request, print_access_key);
}

static int call_name(struct cli *cli, const char *operation)
{
    const struct cli_field fields[] = {{"name", cli->arguments[0], 0, false}};
    char *request = cli_object(fields, 1);
    if (request == NULL) return EXIT_ERROR;
    int code = cli_call(cli, operation, request);
    free(request);
    return code;
}

static int call_list(struct cli *cli, const char *operation)
{
    const struct cli_field fields[] = {{"prefix", cli->prefix, 0, false},
                                       {"limit", NULL, cli->limit, false},
                                       {"after", cli->after, 0, false}};
    char *request = cli_object(fields, 3);
    if (request == NULL) return EXIT_ERROR;
    int code = cli_call(cli, operation, request);
    free(request);
    return code;
}

static int token_revoke(struct cli *cli)
{
    return call_name(cli, "token.revoke");
}

static int token_list(struct cli *cli)
{
    return call_list(cli, "token.list");
}

static int role_set(struct cli *cli)
{
    json_t *rules = json_array();
    for (int i = 1; i < cli->argument_count; i++)
        json_array_append_new(rules, json_string(cli->arguments[i]));
    json_t *request = json_pack("{s:s, s:o}", "name", cli->arguments[0], "rules", rules);
    char *text = request != NULL ? json_dumps(request, JSON_COMPACT) : NULL;
    json_decref(request);
    if (text == NULL) return EXIT_ERROR;
    int code = cli_call(cli, "role.set", text);
    free(text);
    return code;
}

static int role_delete(struct cli *cli)
{
    return call_name(cli, "role.delete");
}

static int role_list(struct cli *cli)
{
    return call_list(cli, "role.list");
}

int cli_audit(struct cli *cli)
{
    return call_list(cli, "audit.list");
}

enum { RULES_MAX = 100 };

const struct cli_command cli_token_commands[] = {
    {"token", "create", "NAME --role ROLE", "create an access token and print it",
     CLI_BIT(ROLE) | CLI_BIT(EXPIRES) | CLI_BIT(LIMITS), 1, 1, false, token_create},
    {"token", "list", "", "list tokens without their secrets",
     CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 0, false, token_list},
    {"token", "rotate", "NAME", "replace the secret of a token and print the new token",
     CLI_BIT(KEEP_MS), 1, 1, false, token_rotate},
    {"token", "revoke", "NAME", "revoke a token and close its connections", 0, 1, 1, false,
     token_revoke},
    {"token", "aws-credentials", "[NAME]",
     "print a token's access key pair for AWS clients", 0, 0, 1, false,
     token_aws_credentials},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};

const struct cli_command cli_role_commands[] = {
    {"role", "set", "NAME RULE ...", "create a role or replace its rules", 0, 2,
     RULES_MAX + 1, false, role_set},
    {"role", "list", "", "list custom roles",
     CLI_BIT(PREFIX) | CLI_BIT(LIMIT) | CLI_BIT(AFTER), 0, 0, false, role_list},
    {"role", "delete", "NAME", "delete a role that no token uses", 0, 1, 1, false,
     role_delete},
    {NULL, NULL, NULL, NULL, 0, 0, 0, false, NULL},
};
