/* Commands of an AOF; see aof_command.h. */
#include "cli/data/aof_command.h"

#include <string.h>
#include <strings.h>

#include "node/command/command.h"
#include "node/rdb/rdb_value.h"

/* Whether the word is in a list separated by spaces, where "X*" is a prefix. */
static bool is_one_of(struct bytes word, const char *list)
{
    while (*list != '\0') {
        size_t size = strcspn(list, " *");
        if ((list[size] == '*' ? word.size >= size : word.size == size) &&
            strncasecmp((const char *)word.data, list, size) == 0) {
            return true;
        }
        list += size + strspn(list + size, " *");
    }
    return false;
}

/* The position of one of the options from first on; 0 if there is none. */
static uint32_t find_option(uint32_t argc, const struct bytes *argv,
                            uint32_t first, const char *options)
{
    for (uint32_t i = argc; i-- > first;) {
        if (is_one_of(argv[i], options)) {
            return i;
        }
    }
    return 0;
}

bool aof_command_is_ignored(struct bytes name)
{
    return memchr(name.data, '.', name.size) != NULL ||
           is_one_of(name, "AR* PH* VADD VREM VSETATTR FUNCTION SCRIPT PUBLISH "
                           "SPUBLISH PFCOUNT REPLCONF");
}

uint32_t aof_command_written_key(uint32_t argc, const struct bytes *argv)
{
    if (argc < 2) {
        return 0;
    }
    if (is_one_of(argv[0], "SORT GEORADIUS GEORADIUSBYMEMBER")) {
        uint32_t at = find_option(argc - 1, argv, 2, "STORE STOREDIST");
        return at == 0 ? 0 : at + 1;
    }
    return is_one_of(argv[0], "H* X* GEOADD GEOSEARCHSTORE PFADD PFMERGE");
}

bool aof_command_restores_module(uint32_t argc, const struct bytes *argv)
{
    return argc > 3 && is_one_of(argv[0], "RESTORE RESTORE-ASKING") &&
           argv[3].size > 0 && argv[3].data[0] != RDB_STRING &&
           rdb_value_kind(argv[3].data[0]) == RDB_NONE;
}

bool aof_command_needs_clock(uint32_t argc, const struct bytes *argv)
{
    if (is_one_of(argv[0], "SET GETEX")) {
        uint32_t first = command_is(argv[0], "SET") ? 3 : 2;
        return find_option(argc, argv, first, "EX PX") != 0;
    }
    if (is_one_of(argv[0], "RESTORE RESTORE-ASKING")) {
        return find_option(argc, argv, 4, "ABSTTL") == 0;
    }
    return is_one_of(argv[0], "SETEX PSETEX EXPIRE PEXPIRE X*");
}
