/* output.c - the client, errors, values in, answers out. */
#include "cli.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"
#include "cli/node/probe.h"
#include "cli/terminal/cell.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/screen.h"
#include "cli/process/spawn.h"
#include "view.h"

rukun_client *cli_client(struct cli *cli, int *code)
{
    if (cli->client != NULL) return cli->client;
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = cli->endpoints;
    options.cluster = cli->cluster;
    options.interrupted = spawn_is_interrupted;
    rukun_error err;
    rukun_error_init(&err);
    if (rukun_client_open(&cli->client, &options, &err) != RUKUN_OK) *code = cli_fail(&err);
    return cli->client;
}

/* The remedy that only the CLI can offer, or an empty string. */
static const char *hint_for(const rukun_error *err)
{
    if (err->code == RUKUN_EAUTH && strstr(err->message, "RUKUN_TOKEN") == NULL)
        return CLI_TOKEN_HINT;
    /* Without a quorum, the library reports the last address that it tried. */
    if (err->code == RUKUN_ECONNECT && strstr(err->message, "RUKUN_") == NULL &&
        strstr(err->message, "rukun doctor") == NULL)
        return " (run \"rukun doctor\" to check the endpoints and the quorum)";
    return "";
}

int cli_fail(const rukun_error *err)
{
    progress_end();
    if (err->code == RUKUN_ECANCELLED && spawn_stops() > 0) return SPAWN_STOPPED;
    fprintf(rk_stderr(), "rukun: %s: %s%s%s\n", rukun_status_name(err->code), err->message,
            hint_for(err),
            err->outcome == RUKUN_OUTCOME_UNKNOWN ? " (outcome unknown)" : "");
    switch (err->code) {
    case RUKUN_ECONNECT:
    case RUKUN_EUNAVAILABLE: return EXIT_UNAVAILABLE;
    case RUKUN_EHELD:
    case RUKUN_ETIMEOUT: return EXIT_BUSY;
    case RUKUN_ELOST: return EXIT_LOST;
    case RUKUN_EINVAL:
    case RUKUN_ERANGE: return EXIT_USAGE;
    default: return EXIT_ERROR;
    }
}

static int call(struct cli *cli, const char *operation, const char *request,
                const char *view)
{
    int code = EXIT_DONE;
    rukun_client *client = cli_client(cli, &code);
    if (client == NULL) return code;
    rukun_error err;
    rukun_error_init(&err);
    rukun_text *text = NULL;
    progress_begin(operation);
    rukun_status status = rukun_call(&text, client, operation, request, &err);
    progress_end();
    if (status != RUKUN_OK) return cli_fail(&err);
    cli_print(cli, view, rukun_text_data(text), rukun_text_size(text));
    rukun_text_free(text);
    return EXIT_DONE;
}

int cli_call(struct cli *cli, const char *operation, const char *request)
{
    return call(cli, operation, request, operation);
}

int cli_call_any(struct cli *cli)
{
    return call(cli, cli->arguments[0], cli->arguments[1], "");
}

char *cli_object(const struct cli_field *fields, int count)
{
    json_t *object = json_object();
    for (int i = 0; i < count; i++) {
        if (fields[i].text != NULL)
            json_object_set_new(object, fields[i].name, json_string(fields[i].text));
        else if (fields[i].number != 0)
            json_object_set_new(object, fields[i].name,
                                json_integer((json_int_t)fields[i].number));
        else if (fields[i].is_true)
            json_object_set_new(object, fields[i].name, json_true());
    }
    char *text = json_dumps(object, JSON_COMPACT);
    json_decref(object);
    return text;
}

int cli_call_with(struct cli *cli, const char *operation, const struct cli_field *fields,
                  int count)
{
    char *request = cli_object(fields, count);
    int code = request != NULL ? cli_call(cli, operation, request) : EXIT_ERROR;
    free(request);
    return code;
}

void cli_print_base64(const unsigned char *data, size_t size)
{
    enum { PIECE = 48 * 1024 }; /* of whole groups of three */
    static unsigned char text[PIECE / 3 * 4 + 1];
    for (size_t at = 0; at < size; at += PIECE) {
        size_t left = size - at < PIECE ? size - at : PIECE;
        (void)fwrite(text, 1, (size_t)EVP_EncodeBlock(text, data + at, (int)left), stdout);
    }
}

void cli_print_object(const struct cli *cli, json_t *object)
{
    char *text = cli->is_json ? json_dumps(object, JSON_COMPACT) : NULL;
    if (text != NULL) cli_print(cli, "", text, strlen(text));
    free(text);
    json_decref(object);
}

void cli_print(const struct cli *cli, const char *operation, const char *json, size_t size)
{
    json_t *response = cli->is_json ? NULL : cell_load(rk_slice_of(json, size));
    if (json_is_object(response)) {
        view_print(cli, operation, response);
    } else {
        screen_write(json, size);
        printf("\n");
    }
    json_decref(response);
}

int cli_report(const struct cli *cli, const char *operation, rukun_status status,
               const rukun_error *err)
{
    static const char ok[] = "{\"ok\":true}";
    if (status != RUKUN_OK) return cli_fail(err);
    cli_print(cli, operation, ok, sizeof(ok) - 1);
    return EXIT_DONE;
}

void cli_print_count(const struct cli *cli, const char *operation, long long count)
{
    char text[64];
    int size = snprintf(text, sizeof(text), "{\"ok\":true,\"count\":%lld}", count);
    cli_print(cli, operation, text, (size_t)size);
}

int cli_misuse(const char *message)
{
    fprintf(rk_stderr(), "rukun: %s\n", message);
    return EXIT_USAGE;
}
