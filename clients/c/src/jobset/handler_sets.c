/* handler_sets.c - remembers the sets that a job may need when its handler runs again. */
#include "jobset/jobset.h"

#include <string.h>

#include "base/alloc.h"

static _Thread_local struct rk_handler *current;

struct rk_handler *rk_handler_mark(struct rk_handler *handler)
{
    struct rk_handler *before = current;
    current = handler;
    return before;
}

struct rk_handler *rk_handler_current(void)
{
    return current;
}

void rk_set_names_free(struct rk_list *names)
{
    rk_list_each_safe (at, names) {
        rk_list_remove(at);
        rk_free(RK_CONTAINER(at, struct rk_set_name, link));
    }
}

static struct rk_set_name *names_find(struct rk_list *names, const char *topic,
                                      const char *name)
{
    rk_list_each (at, names) {
        struct rk_set_name *set = RK_CONTAINER(at, struct rk_set_name, link);
        if (strcmp(set->topic, topic) == 0 && strcmp(set->name, name) == 0) return set;
    }
    return NULL;
}

void rk_set_names_remove(struct rk_list *names, const char *topic, const char *name)
{
    struct rk_set_name *set = names_find(names, topic, name);
    if (set != NULL) rk_list_remove(&set->link);
    rk_free(set);
}

bool rk_set_names_add(struct rk_list *names, const char *topic, const char *name)
{
    if (names_find(names, topic, name) != NULL) return true;
    size_t topic_size = strlen(topic) + 1, name_size = strlen(name) + 1;
    struct rk_set_name *set = rk_calloc(1, sizeof(*set) + topic_size + name_size);
    if (set == NULL) return false;
    memcpy(set->topic, topic, topic_size);
    set->name = memcpy(set->topic + topic_size, name, name_size);
    rk_list_push_back(names, &set->link);
    return true;
}

/* Without memory, the set only lacks its protection. */
void rk_set_note_submit(struct rukun_client *client, const char *topic, const char *name)
{
    if (current != NULL) {
        (void)rk_set_names_add(&current->sets, topic, name);
        return;
    }
    struct rk_list *unowned = &client->unowned_sets;
    pthread_mutex_lock(&client->lock);
    rk_set_names_remove(unowned, topic, name);
    (void)rk_set_names_add(unowned, topic, name);
    size_t count = 0;
    rk_list_each (at, unowned)
        count++;
    for (; count > RK_UNOWNED_SETS_MAX; count--) {
        const struct rk_set_name *oldest =
            RK_CONTAINER(rk_list_first(unowned), struct rk_set_name, link);
        rk_set_names_remove(unowned, oldest->topic, oldest->name);
    }
    pthread_mutex_unlock(&client->lock);
}
