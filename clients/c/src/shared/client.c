#include "shared/client.h"

#include <unistd.h>

void rk_client_retain(struct rukun_client *client)
{
    atomic_fetch_add(&client->references, 1);
}

void rk_client_release(struct rukun_client *client)
{
    if (atomic_fetch_sub(&client->references, 1) == 1) client->destroy(client);
}

enum rk_status rk_client_check(const struct rukun_client *client, rukun_error *err)
{
    if (client == NULL) return rk_error_set(err, RK_EINVAL, "client is NULL");
    if (client->process != rukun_process_id())
        return rk_error_set(err, RK_EFORK,
                            "client was opened in process %ld and used in process %ld; "
                            "open a new client after "
                            "fork()",
                            rk_process_pid(client->process), (long)getpid());
    return RK_OK;
}

void rk_client_wake(struct rukun_client *client)
{
    rk_wakeup_signal(&client->wakeup);
}

bool rk_client_is_closing(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    bool result = client->is_closing;
    pthread_mutex_unlock(&client->lock);
    return result;
}
