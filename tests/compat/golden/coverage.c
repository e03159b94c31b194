/* Checks that a recorded workload has covered every operation, field and object kind. */
#include "workload.h"

#include "api/table.h"
#include "state/caches/caches.h"

#include <inttypes.h>
#include <stdio.h>

enum { EVICTED_MIN = 20, FAILURES_MIN = 3 };

static uint32_t lacks(const struct workload *workload, const struct rk_op_info *info)
{
    uint32_t count = 0;
    if (workload->done[info->op] == 0) {
        (void)fprintf(stderr, "%s never succeeds\n", info->name);
        count++;
    }
    for (uint32_t i = 0; i < info->rule_count; i++) {
        const struct rk_field_rule *rule = &info->rules[i];
        if (!rk_field_is_tracked(rule->field) ||
            rk_fields_have(workload->fields[info->op], rule->field))
            continue;
        (void)fprintf(stderr, "%s lacks its field %s\n", info->name,
                      rk_rule_info(rule)->name);
        count++;
    }
    return count;
}

static bool is_of_zero(const struct rk_op_info *info)
{
    return info->group == RK_GROUP_ZERO || info->op == RK_OP_CALL_CANCEL ||
           info->op == RK_OP_CALL_CLOSE;
}

static bool is_of_group(const struct workload *workload, uint32_t kind)
{
    if (workload->machine->classes[kind] == NULL) return false;
    if (kind == RK_OBJECT_SWEEP) return false; /* of more entries than a history here has */
    if (kind == RK_OBJECT_JOB_DROP) return false;     /* likewise, of more jobs */
    if (kind == RK_OBJECT_FORWARDING) return false;   /* likewise */
    if (kind == RK_OBJECT_SET_MARKERS) return false;  /* likewise, of more job sets */
    if (kind == RK_OBJECT_PACK) return false;         /* likewise, of more responses */
    if (kind == RK_OBJECT_OUTBOX_ENTRY) return false; /* only before version 11 */
    if (kind < RK_OBJECT_LAST_BACKUP) return true;
    bool is_zero =
        kind < RK_OBJECT_TOPIC || (kind >= RK_OBJECT_TOKEN && kind < RK_OBJECT_SEGMENT);
    return is_zero == (workload->group == 0);
}

bool workload_has_all_kinds(const struct workload *workload)
{
    bool has[RK_OBJECT_KIND_MAX] = {false};
    rk_list_each (link, &workload->machine->objects)
        has[RK_CONTAINER(link, struct rk_object, link)->kind] = true;
    for (uint32_t kind = RK_OBJECT_META + 1; kind < RK_OBJECT_KIND_MAX; kind++)
        if (is_of_group(workload, kind) && !has[kind]) return false;
    return true;
}

/* Answers that show that the history got to where such answers are given. */
static uint32_t lacks_answers(const struct workload *workload)
{
    static const enum rk_status zero[] = {RK_EHELD,     RK_ETIMEOUT, RK_EDEADLOCK,
                                          RK_ENOTOWNER, RK_ESESSION, RK_ECANCELLED};
    static const enum rk_status data[] = {RK_ESTALE, RK_EGONE,  RK_EVERSION, RK_EBUSY,
                                          RK_EFENCE, RK_EEXIST, RK_EVOID};
    const enum rk_status *wanted = workload->group == 0 ? zero : data;
    size_t wanted_count = workload->group == 0 ? sizeof(zero) / sizeof(zero[0])
                                               : sizeof(data) / sizeof(data[0]);
    uint64_t evicted = workload->machine->gone.cache_evicted;
    uint32_t count = 0;
    for (size_t i = 0; i < wanted_count; i++) {
        if (workload->answered[-wanted[i]] > 0) continue;
        (void)fprintf(stderr, "nothing is ever answered with %s\n",
                      rk_status_text(wanted[i]));
        count++;
    }
    rk_list_each (link, &workload->machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind == RK_OBJECT_CACHE)
            evicted += RK_CONTAINER_CONST(object, struct rk_cache, object)->evicted;
    }
    if (workload->group != 0 && evicted < EVICTED_MIN) {
        (void)fprintf(stderr, "only %" PRIu64 " entries are ever evicted\n", evicted);
        count++;
    }
    if (workload->group != 0 && workload->failures < FAILURES_MIN) {
        (void)fprintf(stderr, "no message fails more than %u times\n", workload->failures);
        count++;
    }
    return count;
}

uint32_t workload_gaps(const struct workload *workload)
{
    uint32_t count = lacks_answers(workload);
    for (uint32_t op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info == NULL || !workload_can(workload, info->op)) continue;
        bool is_both = op == RK_OP_DUE || op == RK_OP_ELAPSED || op == RK_OP_BIRTH ||
                       op == RK_OP_MACHINE_VERSION;
        if (is_both || is_of_zero(info) == (workload->group == 0))
            count += lacks(workload, info);
    }
    for (uint32_t kind = RK_OBJECT_META + 1; kind < RK_OBJECT_KIND_MAX; kind++) {
        if (!is_of_group(workload, kind) || workload->kinds[kind]) continue;
        (void)fprintf(stderr, "no %s ever\n", workload->machine->classes[kind]->name);
        count++;
    }
    return count;
}
