/* Answers for names that no server is asked for; loaded before the C library. "two.test"
 * has an address where nobody listens, and 127.0.0.1; "slow.test" takes 1 h to be unknown.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int (*function)(const char *, const char *, const struct addrinfo *,
                        struct addrinfo **);

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **found)
{
    function next = (function)dlsym(RTLD_NEXT, "getaddrinfo");
    if (strchr("0123456789:", host[0]) != NULL || hints->ai_flags & AI_NUMERICHOST)
        return next(host, port, hints, found);
    if (strcmp(host, "slow.test") == 0) {
        sleep(3600);
        return EAI_NONAME;
    }
    if (strcmp(host, "two.test") != 0) return EAI_NONAME;
    int error = next("::1", port, hints, found);
    return error != 0 ? error : next("127.0.0.1", port, hints, &(*found)->ai_next);
}
