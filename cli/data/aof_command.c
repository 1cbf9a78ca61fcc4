/* Commands of an AOF; see aof_command.h. */
#include "cli/data/aof_command.h"

#include <string.h>

#include "node/command/command.h"
#include "node/rdb/rdb_value.h"

/* Return the position of the last argument, from `first` on, that is one of the
 * options; 0: none. */
static uint32_t find_option(uint32_t argc, const struct bytes *argv,
                            uint32_t first, const char *options)
{
    for (uint32_t i = argc; i-- > first;) {
        if (command_is_among(argv[i], options)) {
            return i;
        }
    }
    return 0;
}

bool aof_command_is_ignored(struct bytes name)
{
    return memchr(name.data, '.', name.size) != NULL ||
           command_is_among(
               name, "AR* PH* VADD VREM VSETATTR FUNCTION SCRIPT PUBLISH "
                     "SPUBLISH PFCOUNT REPLCONF");
}

uint32_t aof_command_written_key(uint32_t argc, const struct bytes *argv)
{
    return argc > 1 && command_is_among(argv[0], "H* X*");
}

/* Remove n arguments at the position `at`. Returns the new number of
 * arguments. */
static uint32_t remove_arguments(uint32_t argc, struct bytes *argv, uint32_t at,
                                 uint32_t n)
{
    memmove(argv + at, argv + at + n, (argc - at - n) * sizeof(*argv));
    return argc - n;
}

/* Remove the options of XADD and XTRIM that a node refuses. Redis logs "~" as
 * "=" with the exact result, but keeps LIMIT, which is invalid with "=".
 * KEEPREF of Redis 8.2 only names what a node always does. */
static uint32_t simplify_trim(uint32_t argc, struct bytes *argv)
{
    uint32_t i = 2, limit = 0;
    bool is_exact = false;
    while (i < argc) {
        if (command_is(argv[i], "KEEPREF")) {
            argc = remove_arguments(argc, argv, i, 1);
        } else if (command_is(argv[i], "NOMKSTREAM")) {
            i++;
        } else if (i + 1 < argc && command_is(argv[i], "LIMIT")) {
            limit = i;
            i += 2;
        } else if (i + 1 < argc && command_is_among(argv[i], "MAXLEN MINID")) {
            is_exact = bytes_is(argv[i + 1], "=");
            i += is_exact || bytes_is(argv[i + 1], "~") ? 3 : 2;
        } else {
            break;
        }
    }
    return is_exact && limit != 0 ? remove_arguments(argc, argv, limit, 2)
                                  : argc;
}

/* Rewrite HSETEX without an expiry as HSET; Redis 8 logs HINCRBYFLOAT in that
 * form. The conditions FNX and FXX can be dropped, because Redis logs the
 * command only if they held. */
static uint32_t simplify_hsetex(uint32_t argc, struct bytes *argv)
{
    uint32_t i = 2;
    while (i < argc && command_is_among(argv[i], "KEEPTTL FNX FXX")) {
        i++;
    }
    if (i + 2 >= argc || !command_is(argv[i], "FIELDS")) {
        return argc;
    }
    argv[0] = bytes_of("HSET");
    return remove_arguments(argc, argv, 2, i);
}

uint32_t aof_command_simplify(uint32_t argc, struct bytes *argv,
                              bool fields_expire)
{
    if (command_is(argv[0], "XADD") || command_is(argv[0], "XTRIM")) {
        return simplify_trim(argc, argv);
    }
    return !fields_expire && command_is(argv[0], "HSETEX")
               ? simplify_hsetex(argc, argv)
               : argc;
}

bool aof_command_restores_module(uint32_t argc, const struct bytes *argv)
{
    return argc > 3 && command_is_among(argv[0], "RESTORE RESTORE-ASKING") &&
           argv[3].size > 0 && argv[3].data[0] != RDB_STRING &&
           rdb_value_kind(argv[3].data[0]) == RDB_NONE;
}

bool aof_command_needs_clock(uint32_t argc, const struct bytes *argv)
{
    if (command_is_among(argv[0], "SET GETEX")) {
        uint32_t first = command_is(argv[0], "SET") ? 3 : 2;
        return find_option(argc, argv, first, "EX PX") != 0;
    }
    if (command_is_among(argv[0], "RESTORE RESTORE-ASKING")) {
        return !bytes_is(argv[2], "0") &&
               find_option(argc, argv, 4, "ABSTTL") == 0;
    }
    if (command_is_among(argv[0], "HSETEX HGETEX")) {
        return find_option(4, argv, 2, "EX PX") != 0; /* before the fields */
    }
    if (command_is(argv[0], "MSETEX")) {
        uint32_t n = command_effects(command_find(argv[0]), argc, argv).keys.n;
        return find_option(argc, argv, 2 + 2 * n, "EX PX") != 0;
    }
    return command_is_among(argv[0],
                            "SETEX PSETEX EXPIRE PEXPIRE HEXPIRE HPEXPIRE X*");
}
