/* permissions.h - sim --permissions: no member acts on a permission 5 s after its removal.
 */
#ifndef RK_SIM_PERMISSIONS_H
#define RK_SIM_PERMISSIONS_H

struct sim;

void sim_permissions_config(struct sim *sim);
/* Takes the place of the random faults. */
void sim_permissions_run(struct sim *sim);
#endif
