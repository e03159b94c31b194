#include "state/queues/tenants/controls.h"

#include "api/table.h"
#include "base/alloc.h"
#include "state/kernel/relocate.h"
#include "state/kernel/snapshot.h"
#include "state/queues/tenants/flow.h"

_Static_assert(sizeof(struct rk_control) <= RK_CONTROL_BYTES,
               "logical bytes follow memory");

enum { GROUP_KEY_SIZE = sizeof(((struct rk_control *)0)->group_key) };

/* --- the table */

static struct rk_slice group_key(uint8_t out[GROUP_KEY_SIZE], struct rk_digest digest)
{
    out[0] = '\0';
    memcpy(out + 1, &digest, sizeof(digest));
    return rk_slice_of(out, GROUP_KEY_SIZE);
}

/* Both are empty for the whole topic. */
static struct rk_control_line selector_of(struct rk_slice name)
{
    struct rk_control_line selector = {0};
    (void)rk_control_name_parse(&selector, name);
    return selector;
}

static struct rk_slice key_of(uint8_t out[GROUP_KEY_SIZE], struct rk_slice name)
{
    const struct rk_control_line selector = selector_of(name);
    return selector.group.size != 0 ? group_key(out, rk_digest_of(selector.group))
                                    : selector.tenant;
}

static struct rk_control *find_any(const struct rk_topic *topic, struct rk_slice key)
{
    struct rk_map_node *node =
        topic->controls != NULL ? rk_map_find(&topic->controls->by_key, key) : NULL;
    return node != NULL ? RK_CONTAINER(node, struct rk_control, node) : NULL;
}

static struct rk_control *find(const struct rk_topic *topic, struct rk_slice key)
{
    struct rk_control *control = find_any(topic, key);
    return control != NULL && !rk_control_is_dropped(control, topic) ? control : NULL;
}

struct rk_control *rk_control_find(const struct rk_topic *topic, struct rk_slice name)
{
    uint8_t key[GROUP_KEY_SIZE];
    return topic->controls != NULL ? find(topic, key_of(key, name)) : NULL;
}

struct rk_control *rk_control_of_tenant(const struct rk_topic *topic,
                                        struct rk_slice tenant)
{
    return tenant.size != 0 ? find(topic, tenant) : NULL;
}

struct rk_control *rk_control_of_group(const struct rk_topic *topic,
                                       struct rk_digest digest)
{
    uint8_t key[GROUP_KEY_SIZE];
    return find(topic, group_key(key, digest));
}

static struct rk_topic *topic_of(const struct rk_machine *machine,
                                 const struct rk_control *control)
{
    return (void *)rk_object_find(machine, RK_OBJECT_TOPIC, control->topic_id);
}

/* NULL if it is not that of a tenant, or the tenant does not exist. */
static struct rk_tenant *tenant_of(const struct rk_topic *topic,
                                   const struct rk_control *control)
{
    const struct rk_slice name = selector_of(control->name_node.name).tenant;
    return name.size != 0 ? rk_tenant_find(topic, name) : NULL;
}

static bool is_listed(const struct rk_topic *topic, const struct rk_control *control)
{
    return control->name_node.name.size != 0 && !rk_control_is_dropped(control, topic);
}

static bool has_plan(const struct rk_limits *plan)
{
    return plan->in_flight_max != 0 || plan->rate.max != 0;
}

/* sign is 1 to add it to the topic's counts, or UINT64_MAX. */
static void count(struct rk_topic *topic, const struct rk_control *control, uint64_t sign)
{
    if (!is_listed(topic, control)) return;
    topic->controls->plan_count += sign * has_plan(&control->plan);
    topic->controls->pause_count += sign * control->is_paused;
    topic->controls->group_count += sign * (control->node.key.data == control->group_key);
}

void rk_controls_free(struct rk_controls *controls)
{
    if (controls != NULL) rk_map_fini(&controls->by_key);
    rk_free(controls);
}

static enum rk_status table_ensure(struct rk_topic *topic)
{
    if (topic->controls != NULL) return RK_OK;
    topic->controls = rk_calloc(1, sizeof(*topic->controls));
    if (topic->controls == NULL) return RK_ENOMEM;
    rk_map_init(&topic->controls->by_key);
    rk_list_init(&topic->controls->all);
    return RK_OK;
}

/* Enters a control without a plan or a pause. RK_EPROTO: its name is taken. */
static enum rk_status control_enter(struct rk_control **out, struct rk_machine *machine,
                                    struct rk_topic *topic, struct rk_slice name,
                                    uint64_t id)
{
    if (table_ensure(topic) != RK_OK) return RK_ENOMEM;
    struct rk_controls *controls = topic->controls;
    struct rk_control *control = rk_calloc(1, sizeof(*control) + name.size);
    if (control == NULL) return RK_ENOMEM;
    if (name.size != 0) memcpy(control->name, name.data, name.size);
    control->name_node.name = rk_slice_of(control->name, name.size);
    control->node.key = key_of(control->group_key, control->name_node.name);
    enum rk_status status = rk_map_insert(&controls->by_key, &control->node);
    if (status == RK_OK) {
        status = rk_object_enter(machine, &control->object, RK_OBJECT_CONTROL, id);
        if (status != RK_OK) rk_map_remove(&controls->by_key, &control->node);
    }
    if (status != RK_OK) {
        rk_free(control);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    control->topic_id = topic->object.id;
    rk_object_count(machine, &control->object, (uint32_t)(RK_CONTROL_BYTES + name.size));
    rk_list_push_back(&controls->all, &control->link);
    if (is_listed(topic, control)) rk_names_insert(&controls->names, &control->name_node);
    count(topic, control, 1);
    struct rk_tenant *tenant = tenant_of(topic, control);
    if (tenant != NULL) tenant->control = control;
    *out = control;
    return RK_OK;
}

static enum rk_status control_remove(struct rk_machine *machine, struct rk_topic *topic,
                                     struct rk_control *control)
{
    struct rk_controls *controls = topic->controls;
    enum rk_status status = rk_object_touch(machine, &control->object);
    if (status != RK_OK) return status;
    struct rk_tenant *tenant = tenant_of(topic, control);
    if (tenant != NULL) tenant->control = NULL;
    count(topic, control, UINT64_MAX);
    if (is_listed(topic, control)) rk_names_remove(&controls->names, &control->name_node);
    rk_map_remove(&controls->by_key, &control->node);
    rk_list_remove(&control->link);
    rk_object_leave(machine, &control->object);
    rk_free(control);
    if (!rk_list_is_empty(&controls->all)) return RK_OK;
    rk_controls_free(controls);
    topic->controls = NULL;
    return RK_OK;
}

static void control_assign(struct rk_topic *topic, struct rk_control *control,
                           const struct rk_control_state *state)
{
    count(topic, control, UINT64_MAX);
    control->plan = state->plan;
    control->is_paused = state->is_paused;
    count(topic, control, 1);
}

/* --- changes */

struct rk_control_state rk_control_state_of(const struct rk_topic *topic,
                                            struct rk_slice name)
{
    const struct rk_control *control = rk_control_find(topic, name);
    if (control == NULL)
        return (struct rk_control_state){.is_paused = name.size == 0 && topic->is_paused};
    return (struct rk_control_state){control->plan, control->is_paused,
                                     rk_control_resume_at(control)};
}

static enum rk_status store(struct rk_machine *machine, struct rk_topic *topic,
                            struct rk_slice name, const struct rk_control_state *state)
{
    uint8_t key[GROUP_KEY_SIZE];
    struct rk_control *control = find_any(topic, key_of(key, name));
    bool is_needed =
        name.size != 0 ? state->is_paused || has_plan(&state->plan) : state->resume_at != 0;
    enum rk_status status = RK_OK;
    if (control != NULL && (!is_needed || rk_control_is_dropped(control, topic))) {
        status = control_remove(machine, topic, control);
        control = NULL;
    }
    if (status != RK_OK || !is_needed) return status;
    status = control != NULL ? rk_object_touch(machine, &control->object)
                             : control_enter(&control, machine, topic, name, 0);
    if (status != RK_OK) return status;
    control_assign(topic, control, state);
    if (state->resume_at != 0)
        rk_timer_start_at(machine, &control->object, state->resume_at);
    else
        rk_timer_stop(machine, &control->object);
    return RK_OK;
}

enum rk_status rk_control_set(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_topic *topic, struct rk_slice name,
                              struct rk_control_state state)
{
    const struct rk_control_line selector = selector_of(name);
    enum rk_status status = store(machine, topic, name, &state);
    if (status != RK_OK) return status;
    struct rk_tenant *tenant =
        selector.tenant.size != 0 ? rk_tenant_find(topic, selector.tenant) : NULL;
    if (name.size == 0)
        topic->is_paused = state.is_paused;
    else if (tenant != NULL)
        status = rk_tenant_reconsider(machine, tenant);
    else if (selector.group.size != 0 && state.is_paused)
        rk_group_block(machine, topic, rk_digest_of(selector.group));
    else if (selector.group.size != 0)
        status = rk_group_unblock(machine, apply, topic, rk_digest_of(selector.group));
    if (state.is_paused) return status;
    rk_topic_watch(machine, topic);
    rk_topic_tell_ready(apply, topic);
    return status;
}

static enum rk_status control_due(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_object *object)
{
    struct rk_control *control = RK_CONTAINER(object, struct rk_control, object);
    struct rk_topic *topic = topic_of(machine, control);
    uint8_t name[RK_CONTROL_NAME_MAX]; /* the control may be freed */
    size_t size = control->name_node.name.size;
    if (rk_control_is_dropped(control, topic)) return RK_OK;
    memcpy(name, control->name, size);
    enum rk_status status = rk_object_touch(machine, &topic->object);
    if (status != RK_OK) return status;
    return rk_control_set(machine, apply, topic, rk_slice_of(name, size),
                          (struct rk_control_state){.plan = control->plan});
}

void rk_controls_drop(struct rk_topic *topic)
{
    struct rk_controls *controls = topic->controls;
    if (controls == NULL) return;
    controls->names.root = NULL;
    controls->plan_count = controls->pause_count = controls->group_count = 0;
}

enum rk_status rk_controls_sweep(struct rk_machine *machine, struct rk_topic *topic,
                                 bool *has_more)
{
    enum rk_status status = RK_OK;
    for (uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
         status == RK_OK && topic->controls != NULL; left--) {
        struct rk_control *oldest =
            RK_CONTAINER(topic->controls->all.next, struct rk_control, link);
        if (!rk_control_is_dropped(oldest, topic)) break;
        if (left == 0) {
            *has_more = true;
            break;
        }
        status = control_remove(machine, topic, oldest);
    }
    return status;
}

/* --- queue.controls */

static struct rk_control_line line_of(const struct rk_machine *machine,
                                      const struct rk_control *control)
{
    struct rk_control_line line = selector_of(control->name_node.name);
    uint64_t resume_at = rk_control_resume_at(control);
    line.in_flight_max = control->plan.in_flight_max;
    line.rate_max = control->plan.rate.max;
    if (line.rate_max != 0)
        line.rate_period_ms = rk_period_ms(control->plan.rate.period_ms);
    line.paused = control->is_paused;
    if (resume_at != 0) line.resume_at = rk_calendar_time(machine, resume_at);
    return line;
}

enum rk_status rk_queue_controls(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_topic *topic = rk_topic_find(machine, request->topic);
    if (topic == NULL) return rk_topic_refuse_unknown(reply);
    reply->is_bulk = true;
    if (topic->controls == NULL) return RK_OK;
    uint64_t limit = rk_list_limit(request);
    reply->controls = rk_arena_calloc(arena, limit, sizeof(*reply->controls));
    if (reply->controls == NULL) return RK_ENOMEM;
    if (rk_request_has_selector(request)) {
        uint8_t name[RK_CONTROL_NAME_MAX];
        const struct rk_control *control =
            rk_control_find(topic, rk_control_name(name, request));
        if (control != NULL)
            reply->controls[reply->control_count++] = line_of(machine, control);
        return RK_OK;
    }
    struct rk_names_walk walk;
    struct rk_name_node *node, *last = NULL;
    rk_names_walk_begin(&walk, &topic->controls->names, RK_SLICE_EMPTY, request->after);
    while ((node = rk_names_walk_next(&walk)) != NULL && reply->control_count < limit) {
        reply->controls[reply->control_count++] =
            line_of(machine, RK_CONTAINER(node, struct rk_control, name_node));
        last = node;
    }
    if (node != NULL && last != NULL) reply->after = last->name;
    return RK_OK;
}

/* --- records */

static void control_encode(const struct rk_machine *machine, const struct rk_object *object,
                           struct rk_buf *out)
{
    (void)machine;
    const struct rk_control *control = (const void *)object;
    rk_buf_varint(out, control->topic_id);
    rk_buf_blob(out, control->name_node.name);
    rk_buf_varint(out, control->plan.in_flight_max);
    rk_buf_varint(out, control->plan.rate.max);
    rk_buf_varint(out, control->plan.rate.period_ms);
    rk_buf_u8(out, control->is_paused);
}

static enum rk_status control_restore(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    struct rk_topic *topic =
        (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_read_varint(body));
    const struct rk_slice name = rk_read_blob(body);
    struct rk_control_state state = {0};
    state.plan.in_flight_max = rk_read_varint(body);
    state.plan.rate.max = rk_read_varint(body);
    state.plan.rate.period_ms = rk_read_varint(body);
    state.is_paused = rk_record_flags(body, 1) != 0;
    if (topic == NULL || !rk_control_is_valid(name, &state)) return RK_EPROTO;
    struct rk_control *control;
    enum rk_status status = control_enter(&control, machine, topic, name, id);
    if (status != RK_OK) return status;
    control_assign(topic, control, &state);
    *out = &control->object;
    return RK_OK;
}

bool rk_control_is_valid(struct rk_slice name, const struct rk_control_state *state)
{
    struct rk_control_line selector = {0};
    if (name.size != 0 && !rk_control_name_parse(&selector, name)) return false;
    if (selector.tenant.size == 0) return state->is_paused && !has_plan(&state->plan);
    return state->plan.in_flight_max <= RK_FLOW_MAX &&
           state->plan.rate.max <= RK_FLOW_MAX &&
           rk_period_is_valid(state->plan.rate.period_ms);
}

static void control_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_control *from = RK_CONTAINER(object, struct rk_control, object);
    struct rk_topic *topic = topic_of(move->machine, from);
    if (rk_control_is_dropped(from, topic)) return;
    struct rk_control *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&topic->controls->by_key, &to->node, &from->node);
    rk_relink_names(&topic->controls->names, &to->name_node, &from->name_node);
    rk_relink_list(&to->link, &from->link);
    struct rk_tenant *tenant = tenant_of(topic, to);
    if (tenant != NULL) tenant->control = to;
}

const struct rk_object_class rk_control_classes[] = {
    {RK_OBJECT_CONTROL, "control", control_encode, control_restore, .due = control_due,
     .relocate = control_relocate},
    {0},
};
