/* config.h - the settings of a node: settings.def filled from flags, environment and file.
 *
 * A flag wins over the environment, the environment over the file, the file over the
 * default. A name is spelt --redis-url, `redis-url = ...`, RUKUND_REDIS_URL. */
#ifndef RK_RUKUND_CONFIG_H
#define RK_RUKUND_CONFIG_H

#include "base/bytes.h"
#include "host/host.h"
#include "rukund/sys/address.h"

#include <stdio.h>

enum { RK_CONFIG_ERROR_MAX = 512 };

enum rk_config_action {
    RK_CONFIG_RUN,
    RK_CONFIG_HELP,
    RK_CONFIG_VERSION,
    RK_CONFIG_CHECK,     /* --check-config: print the settings and end */
    RK_CONFIG_REFERENCE, /* --print-reference: docs/reference/configuration.md */
    RK_CONFIG_METRICS,   /* --print-metrics-reference: docs/reference/metrics.md */
    RK_CONFIG_MAN,       /* --print-man: the manual page rukund(8) */
    RK_CONFIG_FILE,      /* --print-config: a file with all defaults, commented out */
};

struct rk_config_peer {
    char name[RK_NODE_NAME_MAX + 1];
    char peer[RK_ADDRESS_MAX];
};

struct rk_config {
#define RK_TEXT(field, name, fallback, arg, help)           char *field;
#define RK_UINT(field, name, fallback, min, max, arg, help) uint64_t field;
#define RK_SWITCH(field, name, fallback, help)              bool field;
#define RK_CHOICE(field, name, fallback, words, help)       char *field;
#include "rukund/config/settings.def"
#undef RK_TEXT
#undef RK_UINT
#undef RK_SWITCH
#undef RK_CHOICE
    enum rk_config_action action;
    /* For each setting: "default", "file", "environment" or "flag". The array is owned. */
    const char **sources;
    struct rk_config_peer nodes[RK_HOST_PEERS_MAX]; /* parsed peers */
    uint32_t node_count;
};

/* Reads everything and checks it. error gets one line for RK_EINVAL; RK_ENOMEM. Always
 * followed by rk_config_fini. argv[0] is skipped. */
RK_MUST_CHECK enum rk_status rk_config_load(struct rk_config *config, int argc,
                                            char *const *argv, char *const *environment,
                                            char error[RK_CONFIG_ERROR_MAX]);
void rk_config_fini(struct rk_config *config);

/* RK_EINVAL: a variable looks like a setting, but would be ignored. `error` names it. */
RK_MUST_CHECK enum rk_status rk_config_check_variables(char *const *environment,
                                                       char error[RK_CONFIG_ERROR_MAX]);
/* Why a node without data must not start with these `peers`, or NULL. A node with data
 * takes its members from there. */
const char *rk_config_bootstrap_error(const struct rk_config *config);

enum rk_placement_setting rk_config_placement(const struct rk_config *config);

enum rk_config_tls { RK_CONFIG_TLS_OFF, RK_CONFIG_TLS_PREFER, RK_CONFIG_TLS_REQUIRE };

/* config_tls.c: what `tls` comes to, and whether the settings for it go together. */
enum rk_config_tls rk_config_tls(const struct rk_config *config);
RK_MUST_CHECK enum rk_status rk_config_check_tls(const struct rk_config *config,
                                                 char error[RK_CONFIG_ERROR_MAX]);
/* Checks --advertise-sqs. RK_EINVAL, with the reason in `error`. */
RK_MUST_CHECK enum rk_status rk_config_check_sqs_url(const struct rk_config *config,
                                                     char error[RK_CONFIG_ERROR_MAX]);

/* A standalone node has a wildcard peer address, and neither `peers` nor `advertise-peer`.
 * Returns whether this is one, and its peer address with the machine's host name. */
bool rk_config_standalone_peer(char out[RK_ADDRESS_MAX], const struct rk_config *config);
/* Gives an insecure standalone node an SQS address, unless `sqs` was set. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_config_standalone_sqs(struct rk_config *config);

/* What an address that others reach lacks yet; NULL: nothing. */
const char *rk_config_open_needs(const struct rk_config *config);

/* --help, the effective settings as a file, and the reference in Markdown. */
void rk_config_print_help(struct rk_buf *out);
/* has_secrets: passwords, too. */
void rk_config_print(struct rk_buf *out, const struct rk_config *config, bool has_secrets);
void rk_config_print_reference(struct rk_buf *out);

/* config_pages.c: what an installed node comes with. */
void rk_config_print_man(struct rk_buf *out);
void rk_config_print_file(struct rk_buf *out);
#endif
