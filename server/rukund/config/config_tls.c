#include "rukund/config/config.h"

#include <stdio.h>
#include <string.h>

enum rk_config_tls rk_config_tls(const struct rk_config *config)
{
    if (strcmp(config->tls, "off") == 0) return RK_CONFIG_TLS_OFF;
    if (strcmp(config->tls, "prefer") == 0) return RK_CONFIG_TLS_PREFER;
    if (strcmp(config->tls, "auto") == 0 && config->tls_cert[0] == '\0')
        return RK_CONFIG_TLS_OFF;
    return RK_CONFIG_TLS_REQUIRE;
}

const char *rk_config_open_needs(const struct rk_config *config)
{
    if (rk_config_tls(config) != RK_CONFIG_TLS_REQUIRE)
        return "--tls-cert, --tls-key and --tls-ca (create them with rukun certs) and do "
               "not use --tls off or prefer";
    /* Until there is a first token whoever comes may make it. */
    if (config->admin_token[0] == '\0' && strcmp(config->tokens, "required") != 0 &&
        strcmp(config->tls_clients, "required") != 0)
        return "--admin-token-file, --auth-mode required or --tls-client-auth required";
    return NULL;
}

enum rk_status rk_config_check_tls(const struct rk_config *config,
                                   char error[RK_CONFIG_ERROR_MAX])
{
    const char *problem = NULL;
    bool has_ca = config->tls_ca[0] != '\0', has_peer_ca = config->tls_peer_ca[0] != '\0';
    bool has_peer_files = has_peer_ca || config->tls_peer_cert[0] != '\0';
    bool is_named = strcmp(config->tls_clients, "required") == 0;
    bool has_others = strchr(config->peers, '=') != strrchr(config->peers, '=');
    if (rk_config_tls(config) == RK_CONFIG_TLS_OFF) {
        if (config->tls_cert[0] == '\0' &&
            (has_ca || has_peer_files || config->tls_key[0] != '\0'))
            problem = "tls-cert: required when other TLS files are set";
        else if (is_named)
            problem = "tls-client-auth: client certificates require TLS; set "
                      "tls-cert and do not set tls to off";
    } else if (config->tls_cert[0] == '\0') {
        problem =
            "tls-cert: required when TLS is enabled; create a certificate with rukun certs";
    } else if (!has_ca && !has_peer_ca && has_others) {
        problem = "tls-ca: required to verify the certificates of the other nodes";
    } else if (config->tls_peer_cert[0] == '\0' && config->tls_peer_key[0] != '\0') {
        problem = "tls-peer-cert: required when tls-peer-key is set";
    } else if (!has_ca && (is_named || (config->tls_crl[0] != '\0' && !has_peer_ca))) {
        problem = "tls-ca: required to verify client certificates or to use tls-crl";
    }
    if (problem == NULL) return RK_OK;
    (void)snprintf(error, RK_CONFIG_ERROR_MAX, "%s", problem);
    return RK_EINVAL;
}
