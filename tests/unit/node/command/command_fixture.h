/* Runs commands on a store and checks their replies byte for byte. */
#ifndef TESTS_UNIT_NODE_COMMAND_COMMAND_FIXTURE_H
#define TESTS_UNIT_NODE_COMMAND_COMMAND_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/command.h"

/* The initial clock of env. */
static const uint64_t NOW_MS = 1700000000000;

struct fixture {
    struct command_env env;
    struct buffer reply;
    bool resp3; /* replies are in RESP3 */
};

/* A test with a fixture as its state. The store is empty. */
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int setup(void **state);
int teardown(void **state);

/* Run commands as in entries of this level. The default is LEVEL_3. */
void use_level(struct fixture *f, unsigned level);
/* Check and run a command. Its reply is in f->reply. */
void run_args(struct fixture *f, uint32_t argc, const struct bytes *argv);
/* The same for an inline command. */
void run(struct fixture *f, const char *line);
bool reply_is(const struct fixture *f, const char *want, size_t size);
/* Failures contain `line`. */
void assert_reply(const struct fixture *f, const char *line, const char *want);
/* The reply starts with `want`. */
void assert_reply_prefix(const struct fixture *f, const char *want);
/* Run an inline command and check its reply. */
void check(struct fixture *f, const char *line, const char *want);
/* Check that the reply starts with `want`, and that nothing has changed. */
void check_refused(struct fixture *f, const char *line, const char *want);
/* Set k to a value of an unknown type, and check that each of these commands is
 * rejected. NULL ends the list. */
void check_other_type(struct fixture *f, const char *const *lines);
/* Check that the last argument, a pattern, can have 4096 bytes, with this
 * reply, but not more. */
void check_pattern_limit(struct fixture *f, uint32_t argc, struct bytes *argv,
                         const char *want);
/* The expiry of an existing key; 0: none. */
uint64_t expire_ms_of(const struct fixture *f, const char *key);

#define OK "+OK\r\n"
#define NONE "$-1\r\n"
#define SYNTAX "-ERR syntax error\r\n"
#define NOT_INTEGER "-ERR value is not an integer or out of range\r\n"
#define WRONG_TYPE                                                             \
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
#define TOO_LARGE                                                              \
    "-ERR string exceeds maximum allowed size (proto-max-bulk-len)\r\n"
#define TOO_MUCH_WORK "-ERR command or transaction visits too many elements"
#define TOO_MANY "-ERR command or transaction creates too many elements"
#define TOO_LONG "-ERR reply is longer"
#define ARITY_TEXT(name) "wrong number of arguments for '" name "' command\r\n"
#define ARITY(name) "-ERR " ARITY_TEXT(name)

#endif
