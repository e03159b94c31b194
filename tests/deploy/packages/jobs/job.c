/* The main job in C: a lock, a message and a cache entry. */
#include <rukun.h>
#include <stdio.h>
#include <string.h>

static int try_lock(rukun_client *client, rukun_error *err)
{
    rukun_lock *lock = NULL;
    if (rukun_lock_acquire(&lock, client, "installed", NULL, err) != RUKUN_OK) return 0;
    int is_done = rukun_lock_fence(lock) > 0 && rukun_lock_release(lock, err) == RUKUN_OK;
    rukun_lock_free(lock);
    return is_done;
}

static int try_queue(rukun_client *client, const rukun_message *message, rukun_error *err)
{
    rukun_deliveries *found = NULL;
    if (rukun_queue_publish(client, "c", message, NULL, NULL, err) != RUKUN_OK ||
        rukun_queue_consume(&found, client, "c", NULL, err) != RUKUN_OK) {
        return 0;
    }
    int is_done = rukun_deliveries_count(found) == 1 &&
                  rukun_queue_ack(client, rukun_delivery_id(found, 0), err) == RUKUN_OK;
    rukun_deliveries_free(found);
    return is_done;
}

static int try_cache(rukun_client *client, const rukun_message *value, rukun_error *err)
{
    rukun_value *found = NULL;
    if (rukun_cache_put(client, NULL, "c", value, NULL, NULL, err) != RUKUN_OK ||
        rukun_cache_get(&found, client, NULL, "c", err) != RUKUN_OK || found == NULL) {
        return 0;
    }
    size_t size = 0;
    const void *data = rukun_value_data(found, &size);
    int is_done = size == value->size && memcmp(data, value->data, size) == 0;
    rukun_value_free(found);
    return is_done;
}

int main(void)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_client *client = NULL;
    rukun_message message = {
        .data = "{\"to\":\"you\"}", .size = 12, .encoding = RUKUN_JSON};
    int is_done = rukun_client_open(&client, NULL, &err) == RUKUN_OK &&
                  try_lock(client, &err) && try_queue(client, &message, &err) &&
                  try_cache(client, &message, &err);
    puts(is_done ? "c done" : err.message);
    rukun_client_free(client);
    return !is_done;
}
