/* The C program of `./dev bench calls`. Arguments: rukun or redis, and the address. */
#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "rukun.h"

enum { SMALL_SIZE = 128, LARGE_SIZE = 1000000 };

static rukun_client *rukun; /* one of these two is NULL */
static redisContext *redis;

static void require(bool condition, const char *what)
{
    if (condition) return;
    (void)fprintf(stderr, "%s failed\n", what);
    exit(1);
}

static void put(const char *key, size_t size)
{
    static char bytes[LARGE_SIZE];
    if (redis != NULL) {
        freeReplyObject(redisCommand(redis, "SET %s %b", key, bytes, size));
        return;
    }
    rukun_message value = {bytes, size, RUKUN_RAW};
    require(rukun_cache_put(rukun, "c", key, &value, NULL, NULL, NULL) == RUKUN_OK, "put");
}

static void get(const char *key)
{
    if (redis != NULL) {
        redisReply *reply = redisCommand(redis, "GET %s", key);
        require(reply != NULL && reply->type == REDIS_REPLY_STRING, "get");
        freeReplyObject(reply);
        return;
    }
    rukun_value *value = NULL;
    require(rukun_cache_get(&value, rukun, "c", key, NULL) == RUKUN_OK && value != NULL,
            "get");
    rukun_value_free(value);
}

int main(int argc, char **argv)
{
    require(argc == 3 && strchr(argv[2], ':') != NULL, "reading the arguments");
    if (strcmp(argv[1], "redis") == 0) {
        redis = redisConnect("127.0.0.1", (int)strtol(strchr(argv[2], ':') + 1, NULL, 10));
        require(redis != NULL && redis->err == 0, "connecting");
    } else {
        rukun_options options;
        rukun_options_init(&options);
        options.endpoints = argv[2];
        require(rukun_client_open(&rukun, &options, NULL) == RUKUN_OK, "connecting");
    }
    put("small", SMALL_SIZE);
    put("large", LARGE_SIZE);
    char name[80], *rest;
    while (fgets(name, sizeof(name), stdin) != NULL && (rest = strchr(name, ' ')) != NULL) {
        *rest = '\0';
        long count = strtol(rest + 1, &rest, 10), pause_ms = strtol(rest, NULL, 10);
        for (long i = 0; i < count; i++) {
            if (strcmp(name, "nothing") != 0) get(name);
            if (pause_ms > 0) (void)usleep((useconds_t)pause_ms * 1000);
        }
        require(puts("ok") >= 0 && fflush(stdout) == 0, "writing");
    }
    return 0;
}
