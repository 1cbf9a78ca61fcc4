/* Interns the strings of Lua. */
#include "node/script/intern.h"

#include <assert.h>
#include <limits.h>

#include "node/script/vm.h"
#include "util/checksum.h"

/* Lua hashes all bytes of a string up to this size. Such strings keep Lua's
 * hash, so that `pairs` and cjson list them in the same order as in Redis. */
enum { SHORT_MAX = 31 };

static unsigned hash_of(struct vm *v, const char *text, size_t size)
{
    uint64_t hash = 0;

    for (size_t done = 0, n; done < size; done += n) {
        n = vm_work_piece(v, size - done);
        hash = checksum(text + done, n, hash);
    }
    return (unsigned)hash;
}

static struct internal_string **bucket_of(const struct internal_shared *shared,
                                          unsigned hash)
{
    return &shared->buckets[hash & ((unsigned)shared->n_buckets - 1)];
}

static void insert(const struct internal_shared *shared,
                   struct internal_string *s)
{
    struct internal_string **bucket = bucket_of(shared, s->hash);

    s->next = *bucket;
    *bucket = s;
}

/* Double Lua's string table, with pauses. Lua would do so itself when the next
 * string is added, but without pausing. */
static void double_buckets(lua_State *lua, struct internal_shared *shared)
{
    size_t n = (size_t)shared->n_buckets;
    size_t bytes = n * sizeof(void *);

    shared->buckets = internal_resize(lua, shared->buckets, bytes, 2 * bytes);
    shared->n_buckets *= 2;
    for (size_t i = 0; i < n; i++) {
        struct internal_string *rest = shared->buckets[i];

        vm_work(shared->ctx, 1);
        shared->buckets[i] = shared->buckets[n + i] = NULL;
        while (rest != NULL) {
            struct internal_string *s = rest;

            rest = s->next;
            insert(shared, s);
        }
    }
}

static struct internal_string *intern_long(lua_State *lua, const char *text,
                                           size_t size)
{
    struct internal_shared *shared = internal_shared_of(lua);
    struct vm *v = shared->ctx;
    uint8_t color = shared->color & INTERNAL_UNMARKED;
    struct internal_string *s;
    unsigned hash;

    if (size > SCRIPT_STRING_MAX) {
        vm_leave(v, SCRIPT_LIMIT_STRING);
    }
    hash = hash_of(v, text, size);
    for (s = *bucket_of(shared, hash); s != NULL; s = s->next) {
        vm_work(v, 1);
        if (s->hash == hash && s->size == size &&
            memcmp(s->text, text, size) == 0) {
            /* The collector has found this string unreachable, but has not
             * freed it yet. Change its color, so that it is not freed now that
             * it is used again. */
            if ((s->color & INTERNAL_UNMARKED & ~color) != 0) {
                s->color ^= INTERNAL_UNMARKED;
            }
            return s;
        }
    }
    s = internal_resize(lua, NULL, 0, sizeof *s + size + 1);
    *s = (struct internal_string){
        .type = LUA_TSTRING, .color = color, .hash = hash, .size = size};
    vm_copy(v, s->text, text, size);
    s->text[size] = '\0';
    insert(shared, s);
    shared->n_strings++;
    return s;
}

struct internal_string *intern_string(lua_State *lua, const char *text,
                                      size_t size)
{
    struct internal_shared *shared = internal_shared_of(lua);

    /* Do not resize the table while the collector sweeps it, because the
     * collector records its progress as a bucket number. */
    if (shared->n_strings >= (uint32_t)shared->n_buckets &&
        shared->phase != INTERNAL_SWEEPING_STRINGS &&
        shared->n_buckets <= INT_MAX / 2) {
        double_buckets(lua, shared);
    }
    return size <= SHORT_MAX ? internal_intern(lua, text, size)
                             : intern_long(lua, text, size);
}

static const struct internal_string *push(lua_State *lua, const char *text)
{
    lua_pushstring(lua, text);
    return (const void *)(lua_tostring(lua, -1) -
                          sizeof(struct internal_string));
}

void intern_check(lua_State *lua)
{
    static const char text[] = "a string that is too long for Lua's hash";
    const struct internal_shared *shared = internal_shared_of(lua);
    uint32_t n_before = shared->n_strings;
    const struct internal_string *theirs = push(lua, "redis");
    void *ctx;
    lua_Alloc allocate = lua_getallocf(lua, &ctx);
    const struct internal_string *ours;
    unsigned hash;

    assert(shared->allocate == allocate && shared->ctx == ctx);
    assert(shared->n_strings == n_before + 1 && shared->phase == INTERNAL_IDLE);
    assert(*bucket_of(shared, theirs->hash) == theirs);
    assert(theirs->type == LUA_TSTRING && theirs->size == strlen("redis"));
    ours = push(lua, text);
    hash = hash_of(ctx, text, sizeof text - 1);
    assert(ours->hash == hash && ours->color == theirs->color);
    lua_pop(lua, 2);
}
