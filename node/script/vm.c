/* The allocator, garbage collection and limits of a script's Lua state.
 *
 * Work is counted in Lua instructions or their equivalent in bytes. */
#include "node/script/vm.h"

#include <assert.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>

#include "node/resp/number.h"
#include "node/script/intern.h"

enum {
    /* vm_stack_is_full allows half of SCRIPT_STACK_BYTES. One quarter is left
     * for the host's callbacks, and one for the 200 nested C calls that Lua
     * itself allows without that check. */
    STACK_CHECKED_BYTES = SCRIPT_STACK_BYTES / 2,
    /* The collector starts only above this heap size. In a smaller heap,
     * garbage costs nothing, because the next call overwrites the heap with an
     * image. */
    COLLECTOR_START_BYTES = ARENA_KEPT_BYTES / 4 * 3,
    /* The most bytes that Lua instructions may read between two calls of
     * `pace`. */
    BYTES_PER_CHECK = 128 * 1024 * 1024
};

void vm_leave(struct vm *v, enum script_result limit)
{
    v->limit = limit;
    /* The target is always an older frame of the same stack, which
     * _FORTIFY_SOURCE requires. The host's callbacks may switch stacks, but
     * they have returned by now. */
    longjmp(v->exit, 1);
}

void vm_pace(struct vm *v)
{
    const struct script_host *host = v->host;

    v->next_pace = v->work + VM_PACE_WORK;
    if ((host->instructions_max != 0 && v->work > host->instructions_max) ||
        !host->pace(host->ctx)) {
        vm_leave(v, SCRIPT_LIMIT_TIME);
    }
}

void vm_copy(struct vm *v, void *to, const void *from, size_t size)
{
    for (size_t done = 0, n; done < size; done += n) {
        n = vm_work_piece(v, size - done);
        memcpy((uint8_t *)to + done, (const uint8_t *)from + done, n);
    }
}

/* Schedule the next complete collection for when a quarter of the free heap has
 * been used. The free space counts as at least 1/8 of the limit, so that an
 * almost full heap is not collected after every allocation. */
static void plan_collection(struct vm *v, size_t used)
{
    size_t limit = v->arena.limit;
    size_t space = used < limit ? limit - used : 0;

    v->collect_at = used + (space > limit / 8 ? space : limit / 8) / 4;
}

/* Run a complete collection if allocating `size` bytes would pass collect_at.
 * Call it only where Lua itself could collect. Lua's incremental collector is
 * not enough: it takes one short step for an allocation of any size, so a few
 * dozen long strings would fill the heap with garbage. */
static void collect_if_due(lua_State *lua, struct vm *v, size_t size)
{
    const struct internal_shared *shared = internal_shared_of(lua);

    if (v->allocated + size <= v->collect_at) {
        return;
    }
    /* If a cycle is in progress, finish it and run another, because the first
     * does not free objects that it has already marked. */
    for (int n = shared->phase == INTERNAL_IDLE ? 1 : 2; n > 0; n--) {
        do {
            internal_collect_step(lua);
            vm_work(v, VM_PACE_WORK);
        } while (shared->phase != INTERNAL_IDLE);
    }
    plan_collection(v, v->allocated + size);
}

static void hook(lua_State *lua, lua_Debug *event)
{
    struct vm *v = vm_of(lua);
    int period = lua_gethookcount(lua);

    (void)event;
    /* Each coroutine has its own hook count, so update the count of the running
     * one. */
    if (period != v->hook_period) {
        (void)lua_sethook(lua, hook, LUA_MASKCOUNT, v->hook_period);
    }
    v->work += (uint64_t)period;
    vm_pace(v);
    collect_if_due(lua, v, 0);
}

/* React to the allocation of a block: call the hook more often if the block is
 * large, and start the collector when that is due. This runs inside the
 * allocator, so it must not allocate or collect itself. */
static void adapt_to_block(struct vm *v, size_t size)
{
    bool needs_hook = v->allocated > v->collect_at;

    /* Call the hook more often as blocks get larger, because a single
     * instruction can read a whole block, as when it compares two strings. */
    if (size > v->block_max) {
        v->hook_period =
            size < BYTES_PER_CHECK ? (int)(BYTES_PER_CHECK / size) : 1;
        v->block_max = BYTES_PER_CHECK / (size_t)v->hook_period;
        needs_hook = true;
    }
    if (needs_hook) {
        (void)lua_sethook(v->main, hook, LUA_MASKCOUNT, 1);
    }
    if (v->allocated > v->start_at) {
        v->start_at = SIZE_MAX;
        (void)lua_gc(v->main, LUA_GCRESTART, 0);
    }
}

static void *allocate(void *ctx, void *block, size_t old_size, size_t size)
{
    struct vm *v = ctx;
    void *moved = NULL;

    if (block != NULL && arena_resize(&v->arena, block, old_size, size)) {
        moved = block;
    } else if (size > 0 && (moved = arena_allocate(&v->arena, size)) == NULL) {
        vm_leave(v, v->arena.is_starved ? SCRIPT_NO_MEMORY : SCRIPT_LIMIT_HEAP);
    } else if (block != NULL) {
        vm_copy(v, moved, block, old_size < size ? old_size : size);
        arena_release(&v->arena, block, old_size);
    }
    v->allocated += size - old_size;
    if (size > old_size) {
        adapt_to_block(v, size);
    }
    /* Counting each allocation as work also adds pauses to the collector and to
     * Lua's own functions that build strings. */
    vm_work(v, 1 + size / VM_WORK_BYTES);
    return moved;
}

/* Called for an error outside lua_pcall. Ends only the script; by default, Lua
 * would exit the process. */
static int panic(lua_State *lua)
{
    vm_leave(vm_of(lua), SCRIPT_NO_MEMORY);
}

void vm_begin(struct vm *v, const struct script_host *host)
{
    v->host = host;
    v->stack_start = (uintptr_t)__builtin_frame_address(0);
    v->work = 0;
    v->next_pace = VM_PACE_WORK;
    v->hook_period = VM_PACE_WORK;
    v->block_max = v->start_at = v->collect_at = SIZE_MAX;
    v->allocated = 0;
    v->resp3 = false;
}

void vm_create(struct vm *v)
{
    lua_State *lua;

    if (!arena_reset(&v->arena)) {
        vm_leave(v, SCRIPT_NO_MEMORY);
    }
    lua = lua_newstate(allocate, v);
    assert(lua != NULL && (v->main == NULL || v->main == lua));
    v->main = lua;
    (void)lua_gc(lua, LUA_GCSTOP, 0);
    (void)lua_atpanic(lua, panic);
    intern_check(lua);
    (void)lua_sethook(lua, hook, LUA_MASKCOUNT, VM_PACE_WORK);
}

void vm_start(struct vm *v)
{
    v->allocated = arena_used(&v->arena);
    v->start_at = COLLECTOR_START_BYTES;
    plan_collection(v, v->allocated);
    v->block_max = BYTES_PER_CHECK / VM_PACE_WORK;
    /* The size of the image is an upper bound of its largest block. */
    adapt_to_block(v, v->allocated);
}

void vm_stop_collector(struct vm *v)
{
    v->start_at = v->collect_at = SIZE_MAX;
    (void)lua_gc(v->main, LUA_GCSTOP, 0);
}

void vm_work_arguments(lua_State *lua)
{
    struct vm *v = vm_of(lua);
    size_t size = 0;

    for (int i = lua_gettop(lua); i > 0; i--) {
        size += lua_type(lua, i) == LUA_TSTRING ? lua_objlen(lua, i) : 0;
        if (size > v->arena.limit) {
            vm_leave(v, SCRIPT_LIMIT_HEAP);
        }
    }
    vm_work(v, size / VM_WORK_BYTES);
}

bool vm_stack_is_full(const struct vm *v)
{
    return (uintptr_t)__builtin_frame_address(0) + STACK_CHECKED_BYTES <
           v->stack_start;
}

void vm_error(lua_State *lua, const char *format, ...)
{
    va_list args;

    luaL_where(lua, 1);
    va_start(args, format);
    (void)lua_pushvfstring(lua, format, args);
    va_end(args);
    lua_concat(lua, 2);
    (void)lua_error(lua);
    __builtin_unreachable();
}

void vm_set_functions(lua_State *lua, const luaL_Reg *functions)
{
    luaL_register(lua, NULL, functions);
}

int64_t vm_integer(lua_Number n)
{
    return n >= -0x1p63 && n < 0x1p63 ? (int64_t)n : INT64_MIN;
}

/* The linker puts this in place of Lua's cast, whose result for a number out of
 * range depends on the processor. */
lua_Integer vm_cast(lua_State *lua, int index) __asm__("__wrap_lua_tointeger");
lua_Integer vm_cast(lua_State *lua, int index)
{
    return vm_integer(lua_tonumber(lua, index));
}

int vm_check_int(lua_State *lua, int arg)
{
    lua_Integer n = luaL_checkinteger(lua, arg);

    if (n > INT_MAX) {
        return INT_MAX;
    }
    return n < INT_MIN ? INT_MIN : (int)n;
}

int vm_optional_int(lua_State *lua, int arg, int otherwise)
{
    return lua_isnoneornil(lua, arg) ? otherwise : vm_check_int(lua, arg);
}

size_t vm_format_number(char text[VM_NUMBER_MAX], lua_Number n, int digits)
{
    if (digits >= 14 && fabs(n) < 1e14 && n == (lua_Number)(int64_t)n &&
        (n != 0 || !signbit(n))) {
        return number_format(text, (int64_t)n);
    }
    return (size_t)snprintf(text, VM_NUMBER_MAX, "%.*g", digits, n);
}

struct bytes vm_bytes(lua_State *lua, int index)
{
    size_t size;
    const char *data = lua_tolstring(lua, index, &size);

    return data != NULL ? (struct bytes){(const uint8_t *)data, size}
                        : bytes_of("");
}

struct bytes vm_check_bytes(lua_State *lua, int arg)
{
    size_t size;
    const char *data = luaL_checklstring(lua, arg, &size);

    return (struct bytes){(const uint8_t *)data, size};
}

void vm_push_bytes(lua_State *lua, struct bytes b)
{
    collect_if_due(lua, vm_of(lua), b.size);
    lua_pushlstring(lua, b.size > 0 ? (const char *)b.data : "", b.size);
}

void vm_text_init(struct vm_text *t, lua_State *lua)
{
    lua_pushnil(lua);
    t->lua = lua;
    t->slot = lua_gettop(lua);
    t->data = t->first;
    t->size = 0;
    t->capacity = sizeof t->first;
}

static void grow(struct vm_text *t, size_t more)
{
    struct vm *v = vm_of(t->lua);
    uint8_t *data;

    if (more > v->arena.limit) {
        vm_leave(v, SCRIPT_LIMIT_HEAP);
    }
    if (more > SCRIPT_STRING_MAX || t->size + more > SCRIPT_STRING_MAX) {
        vm_leave(v, SCRIPT_LIMIT_STRING);
    }
    /* Add some spare space, so that appending a few bytes after a long string
     * does not double the buffer. */
    more += more / 64;
    t->capacity = t->size + (more > t->size ? more : t->size);
    luaL_checkstack(t->lua, 1, "string");
    collect_if_due(t->lua, v, t->capacity);
    data = lua_newuserdata(t->lua, t->capacity);
    vm_copy(v, data, t->data, t->size);
    lua_replace(t->lua, t->slot);
    t->data = data;
}

uint8_t *vm_text_extend(struct vm_text *t, size_t size)
{
    if (size > t->capacity - t->size) {
        grow(t, size);
    }
    t->size += size;
    return t->data + t->size - size;
}

void vm_text_add(struct vm_text *t, const void *data, size_t size)
{
    uint8_t *to = vm_text_extend(t, size);

    if (size <= sizeof t->first) {
        memcpy(to, data, size);
    } else {
        vm_copy(vm_of(t->lua), to, data, size);
    }
}

void vm_text_add_top(struct vm_text *t)
{
    struct bytes text = vm_bytes(t->lua, -1);

    vm_text_add(t, text.data, text.size);
    lua_pop(t->lua, 1);
}

void vm_text_push(const struct vm_text *t)
{
    vm_push_bytes(t->lua, (struct bytes){t->data, t->size});
}
