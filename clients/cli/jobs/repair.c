/* repair.c - rukun queue repair. */
#include "cli/cli.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/secrets/stderr.h"

/* The data bypasses jansson, which would round its numbers. */
static void append_request(struct rk_buf *out, const char *topic, const char *id,
                           const rukun_message *data)
{
    json_t *job = json_pack("{s:s, s:[s]}", "topic", topic, "ids", id);
    char *members = json_dumps(job, JSON_COMPACT | JSON_EMBED);
    if (members == NULL) out->is_failed = true;
    rk_buf_append_string(out, "{");
    rk_buf_append_string(out, members != NULL ? members : "");
    free(members);
    json_decref(job);
    if (data->encoding == RUKUN_JSON) {
        rk_buf_append_string(out, ",\"data\":");
        rk_buf_append(out, data->data, data->size);
    } else {
        rk_buf_append_string(out, ",\"data_base64\":\"");
        if (rk_buf_reserve(out, data->size / 3 * 4 + 5) == RK_OK)
            out->size +=
                (size_t)EVP_EncodeBlock(out->data + out->size, data->data, (int)data->size);
        rk_buf_append_string(out, "\"");
    }
    rk_buf_append(out, "}", 2);
}

/* Returns whether the job was repaired. err->code is RUKUN_OK if the topic lacks it. */
static bool repair_in(const struct cli *cli, const char *topic, const rukun_message *data,
                      rukun_error *err)
{
    struct rk_buf request;
    rk_buf_init(&request);
    append_request(&request, topic, cli->arguments[1], data);
    json_t *response = NULL;
    if (request.is_failed) {
        err->code = RUKUN_ENOMEM;
        (void)snprintf(err->message, sizeof(err->message), "out of memory");
    } else {
        response = cli_ask(cli, "queue.redrive", (const char *)request.data, err);
    }
    bool is_repaired = json_number_value(json_object_get(response, "count")) > 0;
    json_decref(response);
    rk_buf_fini(&request);
    return is_repaired;
}

static bool belongs_to_topic(const struct cli *cli)
{
    rukun_error ignored;
    json_t *request = json_pack("{s:s}", "id", cli->arguments[1]);
    char *text = json_dumps(request, JSON_COMPACT);
    json_t *job = text != NULL ? cli_ask(cli, "queue.job", text, &ignored) : NULL;
    const char *topic = json_string_value(json_object_get(job, "topic"));
    bool belongs = topic != NULL && strcmp(topic, cli->arguments[0]) == 0;
    json_decref(job);
    free(text);
    json_decref(request);
    return belongs;
}

/* A job that has failed can be in the topic's dead_topic, among those of other topics. */
static int repair(const struct cli *cli, const rukun_message *data)
{
    rukun_error err, ignored;
    rukun_error_init(&err);
    bool is_repaired = repair_in(cli, cli->arguments[0], data, &err);
    if (!is_repaired && (err.code == RUKUN_OK || err.code == RUKUN_ENOENT)) {
        json_t *info = cli_ask_topic(cli, "queue.info", cli->arguments[0], &ignored);
        const char *dead_topic = json_string_value(json_object_get(info, "dead_topic"));
        if (dead_topic != NULL && belongs_to_topic(cli))
            is_repaired = repair_in(cli, dead_topic, data, &err);
        json_decref(info);
    }
    if (is_repaired) {
        cli_print_count(cli, "queue.repair", 1);
        return EXIT_DONE;
    }
    if (err.code != RUKUN_OK) return cli_fail(&err);
    fprintf(
        rk_stderr(),
        "rukun: job %s was not repaired: it is in flight, has ended or belongs to another "
        "topic, or its topic is full; see rukun queue job %s\n",
        cli->arguments[1], cli->arguments[1]);
    return EXIT_ERROR;
}

int cli_queue_repair(struct cli *cli)
{
    struct rk_buf data;
    rukun_encoding encoding = RUKUN_JSON;
    rk_buf_init(&data);
    int code = cli_value(&data, &encoding, cli, 2);
    if (code == EXIT_DONE && cli_client(cli, &code) != NULL)
        code = repair(cli, &(rukun_message){data.data, data.size, encoding});
    rk_buf_fini(&data);
    return code;
}
