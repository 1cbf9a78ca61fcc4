/* The Lua state of an engine with its limits, as the libraries use it.
 *
 * When a script reaches a limit, vm_leave jumps out of Lua with longjmp. That
 * can happen in any allocation and in vm_work. The Lua state is never used
 * again, so nothing is cleaned up. To avoid leaks, C functions must keep their
 * memory in the arena (struct vm_text) or in struct vm. */
#ifndef NODE_SCRIPT_VM_H
#define NODE_SCRIPT_VM_H

#include <setjmp.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "node/script/arena.h"
#include "node/script/script.h"

enum {
    /* One unit of work is one Lua instruction, or processing this many
     * bytes. */
    VM_WORK_BYTES = 16,
    /* The units of work between two calls of the host's `pace`. */
    VM_PACE_WORK = 100,
    VM_PIECE_BYTES = 256 * 1024
};

struct vm {
    struct arena arena;
    /* The main Lua thread, which has the same address in all images. */
    lua_State *main;
    struct buffer command_reply; /* receives the reply of script_host.call */
    /* The remaining fields are valid only during one call. */
    const struct script_host *host;
    jmp_buf exit;
    /* The limit for which vm_leave jumped to `exit`. */
    enum script_result limit;
    uintptr_t stack_start;
    uint64_t work, next_pace;
    int hook_period; /* the instructions between two calls of the hook */
    /* Allocating a larger block than this shortens hook_period. */
    size_t block_max;
    size_t allocated; /* the bytes of all allocated blocks, including garbage */
    /* When `allocated` exceeds start_at, Lua's incremental collector is
     * started. When it exceeds collect_at, a complete collection runs. SIZE_MAX
     * means never. */
    size_t start_at, collect_at;
    bool resp3;      /* the script has called redis.setresp(3) */
    uint64_t random; /* the 48-bit state of math.random */
};

/* Reset the limits and counters for a new call. The caller must then call
 * setjmp on v->exit. */
void vm_begin(struct vm *v, const struct script_host *host);
/* Empty the heap, and create a Lua state in it that has no libraries yet. Its
 * garbage collector is stopped. */
void vm_create(struct vm *v);
/* Call this after compiling and before running a script. From then on, the
 * garbage collector may run. */
void vm_start(struct vm *v);
/* Collect no more garbage in this call. */
void vm_stop_collector(struct vm *v);
void vm_leave(struct vm *v, enum script_result limit) __attribute__((noreturn));
/* Call the host's `pace` now, and end the script if it has exceeded its time or
 * its instructions. */
void vm_pace(struct vm *v);

static inline struct vm *vm_of(lua_State *lua)
{
    void *v;

    (void)lua_getallocf(lua, &v);
    return v;
}

/* Count work, and call the host's `pace` when that is due. So this may pause,
 * or end the script by longjmp. */
static inline void vm_work(struct vm *v, size_t work)
{
    v->work += work;
    if (v->work >= v->next_pace) {
        vm_pace(v);
    }
}

/* For loops over a long string with `rest` bytes left: return the size of the
 * next piece to process, and count that piece as work. */
static inline size_t vm_work_piece(struct vm *v, size_t rest)
{
    size_t size = rest < VM_PIECE_BYTES ? rest : VM_PIECE_BYTES;

    vm_work(v, size / VM_WORK_BYTES);
    return size;
}

/* memcpy that counts as work. */
void vm_copy(struct vm *v, void *to, const void *from, size_t size);

/* Count one operation that C code asks of Lua, such as a callback or a table
 * lookup. It costs as much as the slowest instruction, which grows with the
 * largest string or table. */
static inline void vm_work_call(struct vm *v)
{
    vm_work(v, (size_t)(VM_PACE_WORK / v->hook_period));
}

/* Count the bytes of all string arguments as work, and end the script if their
 * sum exceeds the heap limit. Functions with any number of arguments need this,
 * because a script can pass the same long string many times. */
void vm_work_arguments(lua_State *lua);

/* Whether the C stack is too deep to recurse further. Every recursive C
 * function must check this. */
bool vm_stack_is_full(const struct vm *v);

/* Like luaL_error, but declared as not returning. */
void vm_error(lua_State *lua, const char *format, ...)
    __attribute__((noreturn, format(printf, 2, 3)));
/* Add functions to the table on top. NULL ends the list. */
void vm_set_functions(lua_State *lua, const luaL_Reg *functions);
/* Convert a number to an integer by truncating it. NaN and numbers out of range
 * give INT64_MIN, as in Redis on x86-64. */
int64_t vm_integer(lua_Number n);
/* Get an integer argument. A value outside the range of int becomes INT_MIN or
 * INT_MAX. */
int vm_check_int(lua_State *lua, int arg);
int vm_optional_int(lua_State *lua, int arg, int otherwise);

enum { VM_NUMBER_MAX = 32 };
/* As "%.*g" with 1 to 17 digits, but faster for integers. */
size_t vm_format_number(char text[VM_NUMBER_MAX], lua_Number n, int digits);

/* Get the string at a stack index. A number there is converted to a string in
 * place. Any other type gives an empty string. */
struct bytes vm_bytes(lua_State *lua, int index);
struct bytes vm_check_bytes(lua_State *lua, int arg);
void vm_push_bytes(lua_State *lua, struct bytes b);

/* A string that is being built. Unlike luaL_Buffer, this struct is small, and
 * always occupies exactly one slot of the Lua stack, which vm_text_init
 * pushes. */
struct vm_text {
    lua_State *lua;
    int slot;
    uint8_t *data;
    size_t size, capacity;
    uint8_t first[128];
};

void vm_text_init(struct vm_text *t, lua_State *lua);
/* Lengthen the string by `size` bytes, and return their address for the caller
 * to fill. */
uint8_t *vm_text_extend(struct vm_text *t, size_t size);
void vm_text_add(struct vm_text *t, const void *data, size_t size);
/* Append the string or number on top, and pop it. */
void vm_text_add_top(struct vm_text *t);
void vm_text_push(const struct vm_text *t);

static inline void vm_text_byte(struct vm_text *t, int byte)
{
    *vm_text_extend(t, 1) = (uint8_t)byte;
}

#endif
