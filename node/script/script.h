/* Runs Lua scripts as Redis 7.0 does, in a sandbox. It knows neither the store
 * nor Raft: commands, time and the server log belong to a host.
 *
 * Each call starts from a fresh heap, so nothing that a script changes in Lua
 * survives it. README.md describes the design.
 *
 * An engine runs one call at a time, on one thread. A call may be paused inside
 * a callback of the host; until it returns, only the sizes of the engine may be
 * used on that engine. All arguments are borrowed until the call returns, also
 * during a pause. */
#ifndef NODE_SCRIPT_SCRIPT_H
#define NODE_SCRIPT_SCRIPT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/resp/limit.h"
#include "util/byte.h"

enum {
    SCRIPT_SHA_SIZE = 40, /* hexadecimal digits */
    SCRIPT_SOURCE_MAX = 4 * 1024 * 1024,
    SCRIPT_HEAP_DEFAULT = 128 * 1024 * 1024,
    SCRIPT_STRING_MAX = 1024 * 1024 * 1024, /* positions must fit an int */
    SCRIPT_IMAGES_MAX = 32 * 1024 * 1024,   /* bytes of compiled scripts */
    /* The C stack that script_compile and script_run need at most, also with a
     * sanitizer. It includes 256 KiB for the callbacks of the host. A script
     * that nests deeper gets a Lua error. */
    SCRIPT_STACK_BYTES = 1024 * 1024
};

#define SCRIPT_ERROR_TIME                                                      \
    "ERR script exceeded its time limit and had no effect" LIMIT_MARK_TIME

/* From a first line such as `#!lua flags=no-writes,allow-oom`. The host
 * enforces them. */
enum script_flag {
    SCRIPT_SHEBANG = 1 << 0, /* the script has such a line */
    SCRIPT_NO_WRITES = 1 << 1,
    SCRIPT_ALLOW_OOM = 1 << 2,
    SCRIPT_ALLOW_STALE = 1 << 3,
    SCRIPT_NO_CLUSTER = 1 << 4,
    SCRIPT_ALLOW_CROSS_SLOT_KEYS = 1 << 5
};

/* All results but SCRIPT_DONE of script_compile append exactly one reply. */
enum script_result {
    SCRIPT_DONE,    /* it ran; the reply may be an error of the script */
    SCRIPT_INVALID, /* it does not compile, and nothing ran */
    /* Limits. The reply is an error that says that the script had no effect, so
     * the host must undo its writes. */
    SCRIPT_LIMIT_TIME,   /* `pace` returned false, or instructions_max */
    SCRIPT_LIMIT_HEAP,   /* heap_max */
    SCRIPT_LIMIT_STRING, /* SCRIPT_STRING_MAX */
    SCRIPT_LIMIT_REPLY,  /* reply_max */
    SCRIPT_NO_MEMORY,    /* the system has refused memory */
    SCRIPT_STOPPED       /* `call` returned false */
};

enum script_log_level {
    SCRIPT_LOG_DEBUG,
    SCRIPT_LOG_VERBOSE,
    SCRIPT_LOG_NOTICE,
    SCRIPT_LOG_WARNING
};

enum script_permission {
    SCRIPT_ALLOWED,
    SCRIPT_DENIED,
    SCRIPT_UNKNOWN_COMMAND
};

/* The callbacks always return to their caller. argc is at least 1. */
struct script_host {
    void *ctx;
    /* Run a command, and write one reply to the empty buffer: RESP2, or with
     * resp3 RESP3, whose nulls may have the form of RESP2. A refusal (unknown
     * command, arity, rights) is an error reply. May pause like `pace`.
     * False: a limit ends the script. An error in `reply` then becomes the
     * reply of the script; without one, a general text does. */
    bool (*call)(void *ctx, uint32_t argc, const struct bytes *argv, bool resp3,
                 struct buffer *reply);
    /* For redis.acl_check_cmd. The arity has not been checked. */
    enum script_permission (*may_call)(void *ctx, uint32_t argc,
                                       const struct bytes *argv);
    /* Called about every 100 instructions, or after as much work in a library
     * or the compiler. May switch to another stack and return later. False: the
     * time is up. */
    bool (*pace)(void *ctx);
    /* For redis.log. The text has any bytes, at most 1,024. */
    void (*log)(void *ctx, enum script_log_level level, struct bytes text);
    uint64_t instructions_max; /* with the work of libraries; 0: no limit */
    uint64_t reply_max;        /* bytes of the script's reply; 0: no limit */
    /* Bytes of Lua's heap; 0: SCRIPT_HEAP_DEFAULT. The engine reserves
     * addresses for the largest value so far, and drops its images when that
     * grows. */
    uint64_t heap_max;
    /* Seeds math.random, together with the number of the engine's calls. */
    uint64_t random;
};

struct script_engine;

/* One small allocation; the heap is mapped at first use. NULL: no memory. */
struct script_engine *script_engine_new(void);
/* NULL is allowed. No call may be in progress. */
void script_engine_free(struct script_engine *e);
/* Bytes of the images and of the heap that is in memory. */
size_t script_engine_memory(const struct script_engine *e);
/* Bytes of that heap alone. */
size_t script_engine_heap(const struct script_engine *e);
/* Drop the images, for SCRIPT FLUSH. This only frees memory. */
void script_engine_clear(struct script_engine *e);

/* The SHA-1 of the source in lower case, with a NUL. */
void script_sha(struct bytes source, char hex[SCRIPT_SHA_SIZE + 1]);
/* *flags: enum script_flag. False after appending an error reply. */
bool script_flags(struct bytes source, unsigned *flags, struct buffer *reply);

/* Check a script, with its size and first line, and cache its image. `sha` has
 * the 40 digits of script_sha, and needs no NUL. Uses only `pace`,
 * instructions_max and heap_max of the host. SCRIPT_DONE appends no reply. */
enum script_result script_compile(struct script_engine *e, const char *sha,
                                  struct bytes source,
                                  const struct script_host *host,
                                  struct buffer *reply);
/* Run a script, after compiling it if its image is not cached. The source is
 * not read after the first `call`. argv has n_keys keys, then n_args arguments.
 * resp3: the protocol of the client. Nulls always have the form of RESP2, for
 * resp3_convert. */
enum script_result script_run(struct script_engine *e, const char *sha,
                              struct bytes source, uint32_t n_keys,
                              uint32_t n_args, const struct bytes *argv,
                              const struct script_host *host, bool resp3,
                              struct buffer *reply);

#endif
