/* config_file.h - settings as people write and save them: INI files of any editor, values
 * with quotes and remarks. What is not understood is refused, never taken otherwise. */
#ifndef RK_RUKUND_CONFIG_FILE_H
#define RK_RUKUND_CONFIG_FILE_H

#include "base/bytes.h"

enum {
    RK_CONFIG_FILE_MAX = 1 << 20,
    RK_CONFIG_WHY_MAX = 160,
};

enum rk_value_place {
    RK_VALUE_OF_FILE,     /* a remark may stand behind it */
    RK_VALUE_OF_VARIABLE, /* Docker leaves the quotes and remarks of an env file in it */
    RK_VALUE_OF_FLAG,     /* a shell has taken the remarks, orchestrators leave quotes */
};

/* Cuts text, in place, down to the value that is meant: without blanks, quotes and, in a
 * file, a remark around it. RK_EINVAL: why is the end of a sentence that begins with the
 * setting's name. */
RK_MUST_CHECK enum rk_status rk_value_clean(char **text, enum rk_value_place place,
                                            char why[RK_CONFIG_WHY_MAX]);

struct rk_config_reader {
    void *context;
    /* Whether a value may go on in lines below that stand further in. */
    bool (*is_list)(const char *name);
    /* value as it stands in the file. Not RK_OK: reading ends. */
    enum rk_status (*take)(void *context, uint32_t line, const char *section,
                           const char *name, char *value);
};

/* Reads all of it. *line is 0 where the file as a whole is meant. RK_EINVAL, RK_ENOMEM, and
 * what take returned; why is set unless that was it. */
RK_MUST_CHECK enum rk_status rk_config_file_read(const char *path,
                                                 const struct rk_config_reader *reader,
                                                 uint32_t *line,
                                                 char why[RK_CONFIG_WHY_MAX]);
#endif
