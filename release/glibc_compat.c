/* Functions from glibc 2.35 and 2.36 that Debian's static libraries use. With these
 * definitions, the released binaries run on glibc 2.34. */
#define _GNU_SOURCE
#include <errno.h>
#include <link.h>
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define HIDDEN __attribute__((visibility("hidden"), used))

/* libevent uses these two for DNS transaction IDs. */
HIDDEN void arc4random_buf(void *out, size_t size)
{
    for (size_t at = 0; at < size;) {
        ssize_t count = getrandom((char *)out + at, size - at, 0);
        if (count < 0 && errno != EINTR) abort();
        if (count > 0) at += (size_t)count;
    }
}

HIDDEN uint32_t arc4random(void)
{
    uint32_t number;
    arc4random_buf(&number, sizeof(number));
    return number;
}

#ifdef DLFO_EH_SEGMENT_TYPE
/* The address to look for comes in dlfo_map_start. */
static int find_segment(struct dl_phdr_info *info, size_t size, void *context)
{
    struct dl_find_object *out = context;
    int is_found = 0;
    (void)size;
    out->dlfo_eh_frame = NULL;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *header = &info->dlpi_phdr[i];
        uintptr_t start = info->dlpi_addr + header->p_vaddr;
        if (header->p_type == DLFO_EH_SEGMENT_TYPE) out->dlfo_eh_frame = (void *)start;
        if (header->p_type == PT_LOAD)
            is_found |= (uintptr_t)out->dlfo_map_start - start < header->p_memsz;
    }
    return is_found;
}

/* For the unwinder of libgcc, which reads only dlfo_eh_frame. */
HIDDEN int _dl_find_object(void *address, struct dl_find_object *out)
{
    *out = (struct dl_find_object){.dlfo_map_start = address};
    return dl_iterate_phdr(find_segment, out) != 0 ? 0 : -1;
}
#endif

#ifdef RK_WRAP_STDERR
/* libevent's archive is compiled for executables. In a shared object, it can only refer to
 * a variable of that object. */
extern FILE *__real_stderr;
HIDDEN FILE *__wrap_stderr;

__attribute__((constructor)) static void copy_stderr(void)
{
    __wrap_stderr = __real_stderr;
}
#endif
