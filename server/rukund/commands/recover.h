/* recover.h - `rukund recover`: builds a backup from the data directories of stopped nodes,
 * without the log entries that cannot be applied. */
#ifndef RK_RUKUND_RECOVER_H
#define RK_RUKUND_RECOVER_H

/* argv begins after the word. Returns the exit code, as for rk_verify_main. */
int rk_recover_main(int argc, char *const *argv);
#endif
