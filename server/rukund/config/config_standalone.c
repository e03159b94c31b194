/* Defaults for a node that listens on all addresses and has no peers, as in one container.
 */
#include "rukund/config/config.h"

#include "base/alloc.h"
#include "rukund/config/settings.h"

#include <string.h>
#include <unistd.h>

enum { SQS_PORT = 7700 };

bool rk_config_standalone_peer(char out[RK_ADDRESS_MAX], const struct rk_config *config)
{
    struct rk_address address;
    if (config->node_count > 0 || config->advertise_peer[0] != '\0' ||
        rk_address_parse(&address, config->peer) != RK_OK || !rk_address_is_any(&address) ||
        address.port == 0 || gethostname(address.host, sizeof(address.host)) != 0)
        return false;
    /* A container's IP address or a loopback address could lead a client to another
     * cluster. */
    rk_address_print(out, &address);
    return rk_address_parse(&address, out) == RK_OK && !rk_address_is_any(&address);
}

enum rk_status rk_config_standalone_sqs(struct rk_config *config)
{
    char text[RK_ADDRESS_MAX];
    struct rk_address address;
    const char *source = config->sources[rk_setting_find("sqs") - rk_settings];
    if (!config->insecure || strcmp(source, "default") != 0 ||
        !rk_config_standalone_peer(text, config) ||
        rk_address_parse(&address, config->http) != RK_OK)
        return RK_OK;
    address.port = SQS_PORT;
    rk_address_print(text, &address);
    char *copy = rk_strdup(text);
    if (copy == NULL) return RK_ENOMEM;
    rk_free(config->sqs);
    config->sqs = copy;
    return RK_OK;
}
