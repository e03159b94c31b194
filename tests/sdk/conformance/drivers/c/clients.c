/* clients.c - connecting, closing and the generic call. */
#include "driver.h"

static rukun_status client_connect(struct command *command)
{
    rukun_options opts;
    rukun_options_init(&opts);
    opts.endpoints = text_of(command, "endpoints");
    opts.token = text_of(command, "token");
    opts.cluster = text_of(command, "cluster");
    opts.token_file = text_of(command, "token_file");
    opts.ca = text_of(command, "ca");
    opts.cert = text_of(command, "cert");
    opts.key = text_of(command, "key");
    opts.name = text_of(command, "name");
    opts.deadline_ms = number_of(command, "deadline_ms", opts.deadline_ms);
    opts.session_ttl_ms = number_of(command, "session_ttl_ms", opts.session_ttl_ms);
    opts.stale_reads = flag_of(command, "stale_reads");
    opts.interrupted = is_interrupted;
    return rukun_client_open(&command->client, &opts, &command->err);
}

static rukun_status client_close(struct command *command)
{
    rukun_client_close(command->client);
    return RUKUN_OK;
}

static rukun_status client_call(struct command *command)
{
    rukun_text *response = NULL;
    rukun_status status = rukun_call(&response, command->client, text_of(command, "method"),
                                     text_of(command, "fields"), &command->err);
    if (status != RUKUN_OK) return status;
    result_set(command, "response", json_string(rukun_text_data(response)));
    rukun_text_free(response);
    return RUKUN_OK;
}

const struct operation client_operations[] = {
    {"connect", client_connect},
    {"close", client_close},
    {"call", client_call},
    {NULL, NULL},
};
