/* tenant.h - the operations of rukun/tenant.h, for both interfaces. See jobs/steps.h. */
#ifndef RUKUN_JOBS_TENANT_H
#define RUKUN_JOBS_TENANT_H

#include "jobs/steps.h"

enum rk_status rk_queue_pause_begin(struct rk_steps *steps, const char *topic,
                                    uint64_t for_ms);
enum rk_status rk_queue_resume_begin(struct rk_steps *steps, const char *topic);
enum rk_status rk_selection_pause_begin(struct rk_steps *steps,
                                        const rukun_selection *selection, uint64_t for_ms);
enum rk_status rk_selection_resume_begin(struct rk_steps *steps,
                                         const rukun_selection *selection);
enum rk_status rk_set_plan_begin(struct rk_steps *steps, const char *topic,
                                 const char *tenant, const rukun_plan_opts *opts);
enum rk_status rk_remove_plan_begin(struct rk_steps *steps, const char *topic,
                                    const char *tenant);

/* The result is steps->number. */
enum rk_status rk_selection_redrive_begin(struct rk_steps *steps,
                                          const rukun_selection *selection, const char *to);
enum rk_status rk_selection_remove_begin(struct rk_steps *steps,
                                         const rukun_selection *selection,
                                         const rukun_remove_opts *opts);

/* The result is steps->list. */
enum rk_status rk_selection_peek_begin(struct rk_steps *steps,
                                       const rukun_selection *selection,
                                       const rukun_peek_opts *opts);
enum rk_status rk_tenant_counts_begin(struct rk_steps *steps, const char *topic,
                                      const char *tenant);
enum rk_status rk_blocked_groups_begin(struct rk_steps *steps, const char *topic,
                                       const rukun_list_opts *opts);
#endif
