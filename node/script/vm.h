/* The Lua state of an engine with its limits, as the libraries use it.
 *
 * A limit leaves Lua by longjmp, from any allocation or vm_work. The state is
 * never used again, so nothing is unwound. C functions must therefore keep
 * their memory in the arena (struct vm_text) or in struct vm. */
#ifndef NODE_SCRIPT_VM_H
#define NODE_SCRIPT_VM_H

#include <setjmp.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "node/script/arena.h"
#include "node/script/script.h"

enum {
    /* The unit of work is an instruction, or this many bytes processed. */
    VM_WORK_BYTES = 16,
    VM_PACE_WORK = 100, /* between two calls of `pace` */
    VM_PIECE_BYTES = 256 * 1024
};

struct vm {
    struct arena arena;
    lua_State *main;             /* at the same address in all images */
    struct buffer command_reply; /* of script_host.call */
    /* The rest belongs to one call. */
    const struct script_host *host;
    jmp_buf exit;
    enum script_result limit; /* why `exit` was taken */
    uintptr_t stack_start;
    uint64_t work, next_pace;
    int hook_period;  /* instructions */
    size_t block_max; /* a larger block shortens hook_period */
    size_t allocated; /* bytes in blocks, with garbage */
    /* Values of `allocated` that start Lua's collector, and a complete
     * collection. SIZE_MAX: none. */
    size_t start_at, collect_at;
    bool resp3;      /* redis.setresp */
    uint64_t random; /* the 48 bits of math.random */
};

/* Begin a call. The caller then sets v->exit. */
void vm_begin(struct vm *v, const struct script_host *host);
/* Replace the heap by a new state without libraries, whose collector is
 * stopped. */
void vm_create(struct vm *v);
/* Compiling is over: from now on the collector may start. */
void vm_start(struct vm *v);
/* Collect no more garbage in this call. */
void vm_stop_collector(struct vm *v);
void vm_leave(struct vm *v, enum script_result limit) __attribute__((noreturn));
void vm_pace(struct vm *v);

static inline struct vm *vm_of(lua_State *lua)
{
    void *v;

    (void)lua_getallocf(lua, &v);
    return v;
}

/* Count work. May pause, or leave. */
static inline void vm_work(struct vm *v, size_t work)
{
    v->work += work;
    if (v->work >= v->next_pace) {
        vm_pace(v);
    }
}

/* The size of the next piece of a long string, which is counted as work. */
static inline size_t vm_work_piece(struct vm *v, size_t rest)
{
    size_t size = rest < VM_PIECE_BYTES ? rest : VM_PIECE_BYTES;

    vm_work(v, size / VM_WORK_BYTES);
    return size;
}

/* memcpy that counts as work. */
void vm_copy(struct vm *v, void *to, const void *from, size_t size);

/* Count a call from C, which can take as long as the slowest instruction. */
static inline void vm_work_call(struct vm *v)
{
    vm_work(v, (size_t)(VM_PACE_WORK / v->hook_period));
}

/* For functions with any number of arguments, which may all be one long string:
 * count their bytes as work, and leave if they exceed the limit of the heap. */
void vm_work_arguments(lua_State *lua);

/* Every recursion in C checks this. */
bool vm_stack_is_full(const struct vm *v);

/* luaL_error, for compilers that must know that it does not return. */
void vm_error(lua_State *lua, const char *format, ...)
    __attribute__((noreturn, format(printf, 2, 3)));
/* Add functions to the table on top. NULL ends the list. */
void vm_set_functions(lua_State *lua, const luaL_Reg *functions);
/* Truncate. NaN and numbers out of range give INT64_MIN, as Redis on x86-64. */
int64_t vm_integer(lua_Number n);
/* An argument, saturated at the range of int. */
int vm_check_int(lua_State *lua, int arg);
int vm_optional_int(lua_State *lua, int arg, int otherwise);

enum { VM_NUMBER_MAX = 32 };
/* As "%.*g" with 1 to 17 digits, but faster for integers. */
size_t vm_format_number(char text[VM_NUMBER_MAX], lua_Number n, int digits);

/* The string or number at an index, which becomes a string; else empty. */
struct bytes vm_bytes(lua_State *lua, int index);
struct bytes vm_check_bytes(lua_State *lua, int arg);
void vm_push_bytes(lua_State *lua, struct bytes b);

/* A string that is being built. Unlike luaL_Buffer, it is small and occupies
 * exactly one slot of the Lua stack, which vm_text_init pushes. */
struct vm_text {
    lua_State *lua;
    int slot;
    uint8_t *data;
    size_t size, capacity;
    uint8_t first[128];
};

void vm_text_init(struct vm_text *t, lua_State *lua);
/* Append `size` bytes that the caller then writes. */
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
