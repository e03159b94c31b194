/* process.h - detects forks, including those that run no fork handlers, and keeps a child
 * from holding its parent's connections open. All functions are thread-safe. */
#ifndef RUKUN_PROCESS_H
#define RUKUN_PROCESS_H

#include <stdint.h>

/* The operating system's process ID within a value of rukun_process_id(). */
long rk_process_pid(uint64_t process);

/* Marks a socket to be closed on exec and in the child of a fork. Returns the value to pass
 * to rk_process_socket_remove. */
uint32_t rk_process_socket_add(int fd);
void rk_process_socket_remove(uint32_t slot); /* 0 is allowed */
#endif
