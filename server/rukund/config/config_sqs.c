/* Checks the base of SQS queue URLs. */
#include "rukund/config/config.h"

#include <stdio.h>

enum { URL_MAX = 255 };

enum rk_status rk_config_check_sqs_url(const struct rk_config *config,
                                       char error[RK_CONFIG_ERROR_MAX])
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
    const char *url = config->advertise_sqs;
    size_t scheme_size = strncmp(url, "https://", 8) == 0  ? 8
                         : strncmp(url, "http://", 7) == 0 ? 7
                                                           : 0;
    size_t host_size = strspn(url + scheme_size, allowed);
    const char *rest = url + scheme_size + host_size;
    if (url[0] == '\0' || (scheme_size > 0 && host_size > 0 && strlen(url) <= URL_MAX &&
                           (rest[0] == '\0' || strcmp(rest, "/") == 0)))
        return RK_OK;
    (void)snprintf(error, RK_CONFIG_ERROR_MAX,
                   "advertise-sqs: is not a valid base URL; use "
                   "http://HOST[:PORT] or https://HOST[:PORT]");
    return RK_EINVAL;
}
