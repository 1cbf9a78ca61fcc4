/* Replacements for the functions of Lua's library `string` that could run too
 * long without a pause: those with patterns (Lua 5.1 reference manual, 5.4.1),
 * `rep`, `lower` and `upper`. Matching backtracks, so each step counts as work.
 * A pattern ends at its first NUL. */
#include <ctype.h>

#include "node/script/libraries.h"

enum { CAPTURES_MAX = 32, CAPTURE_OPEN = -1, CAPTURE_POSITION = -2 };

struct matcher {
    lua_State *lua;
    struct vm *vm;
    const uint8_t *start, *end; /* the string that is searched */
    int n_captures;
    struct {
        int32_t offset, size; /* 32 bits suffice because of SCRIPT_STRING_MAX */
    } captures[CAPTURES_MAX];
};

/* ---- single characters ---- */

/* Does c match `%letter`? */
static bool in_class(uint8_t c, uint8_t letter)
{
    bool found;

    switch (letter | 0x20) {
    case 'a':
        found = isalpha(c);
        break;
    case 'c':
        found = iscntrl(c);
        break;
    case 'd':
        found = isdigit(c);
        break;
    case 'l':
        found = islower(c);
        break;
    case 'p':
        found = ispunct(c);
        break;
    case 's':
        found = isspace(c);
        break;
    case 'u':
        found = isupper(c);
        break;
    case 'w':
        found = isalnum(c);
        break;
    case 'x':
        found = isxdigit(c);
        break;
    case 'z':
        found = c == 0;
        break;
    default:
        return c == letter;
    }
    return found == ((letter & 0x20) != 0);
}

/* The character, class or set at the start of a pattern. */
static struct bytes first_item(const struct matcher *m, const uint8_t *pattern)
{
    size_t n = 1;

    if (pattern[0] == '%') {
        if (pattern[n++] == '\0') {
            vm_error(m->lua, "malformed pattern (ends with '%%')");
        }
    } else if (pattern[0] == '[') {
        /* A "]" at this position is a member of the set, not its end. */
        size_t first = pattern[1] == '^' ? 2 : 1;

        for (n = first; n == first || pattern[n] != ']';) {
            if (pattern[n] == '\0') {
                vm_error(m->lua, "malformed pattern (missing ']')");
            }
            n += pattern[n] == '%' && pattern[n + 1] != '\0' ? 2 : 1;
        }
        n++;
        vm_work(m->vm, n);
    }
    return (struct bytes){pattern, n};
}

static bool in_set(uint8_t c, struct bytes set)
{
    bool is_negated = set.data[1] == '^';
    const uint8_t *close = set.data + set.size - 1;
    bool found = false;

    for (const uint8_t *p = set.data + 1 + is_negated; p < close && !found;) {
        if (p[0] == '%') {
            found = in_class(c, p[1]);
            p += 2;
        } else if (p[1] == '-' && p + 2 < close) {
            found = p[0] <= c && c <= p[2];
            p += 3;
        } else {
            found = *p++ == c;
        }
    }
    return found != is_negated;
}

static bool item_matches(const struct matcher *m, struct bytes item,
                         const uint8_t *at)
{
    vm_work(m->vm, item.size);
    if (at == m->end) {
        return false;
    }
    if (item.data[0] == '%') {
        return in_class(*at, item.data[1]);
    }
    if (item.data[0] == '[') {
        return in_set(*at, item);
    }
    return item.data[0] == '.' || item.data[0] == *at;
}

/* ---- matching: each function returns the end of its match, or NULL ---- */

static const uint8_t *match(struct matcher *m, const uint8_t *at,
                            const uint8_t *pattern);

/* Match an item that has a quantifier (*, +, - or ?), and then the rest of the
 * pattern. */
static const uint8_t *match_repeated(struct matcher *m, const uint8_t *at,
                                     struct bytes item)
{
    uint8_t quantifier = item.data[item.size];
    const uint8_t *rest = item.data + item.size + 1;
    const uint8_t *end;
    ptrdiff_t n = 0;

    if (quantifier == '-') {
        while ((end = match(m, at, rest)) == NULL &&
               item_matches(m, item, at)) {
            at++;
        }
        return end;
    }
    while ((quantifier != '?' || n == 0) && item_matches(m, item, at + n)) {
        n++;
    }
    for (end = NULL; end == NULL && n >= (quantifier == '+'); n--) {
        end = match(m, at + n, rest);
    }
    return end;
}

/* Open or close a capture at a parenthesis, and then match the rest of the
 * pattern. */
static const uint8_t *match_capture(struct matcher *m, const uint8_t *at,
                                    const uint8_t *pattern)
{
    int32_t offset = (int32_t)(at - m->start);
    int i = m->n_captures;
    const uint8_t *end;

    if (pattern[0] == '(') {
        bool is_position = pattern[1] == ')';

        if (i == CAPTURES_MAX) {
            vm_error(m->lua, "too many captures");
        }
        m->captures[i].offset = offset;
        m->captures[i].size = is_position ? CAPTURE_POSITION : CAPTURE_OPEN;
        m->n_captures++;
        end = match(m, at, pattern + 1 + is_position);
        m->n_captures -= end == NULL;
        return end;
    }
    do {
        if (--i < 0) {
            vm_error(m->lua, "invalid pattern capture");
        }
    } while (m->captures[i].size != CAPTURE_OPEN);
    m->captures[i].size = offset - m->captures[i].offset;
    end = match(m, at, pattern + 1);
    if (end == NULL) {
        m->captures[i].size = CAPTURE_OPEN;
    }
    return end;
}

/* Match %bxy: text from an x to the y that balances it, as in "%b()". */
static const uint8_t *match_balanced(const struct matcher *m, const uint8_t *at,
                                     const uint8_t *pair)
{
    size_t depth = 1;

    if (pair[0] == '\0' || pair[1] == '\0') {
        vm_error(m->lua, "unbalanced pattern");
    }
    if (at == m->end || *at != pair[0]) {
        return NULL;
    }
    for (at++; at < m->end && depth > 0; at++) {
        vm_work(m->vm, 1);
        if (*at == pair[1]) {
            depth--;
        } else if (*at == pair[0]) {
            depth++;
        }
    }
    return depth == 0 ? at : NULL;
}

/* Match %1 to %9: the same text that capture i has matched. */
static const uint8_t *match_again(const struct matcher *m, const uint8_t *at,
                                  int i)
{
    int32_t size;

    if (i < 0 || i >= m->n_captures || m->captures[i].size == CAPTURE_OPEN) {
        vm_error(m->lua, "invalid capture index");
    }
    size = m->captures[i].size;
    if (size < 0 || size > m->end - at) {
        return NULL;
    }
    vm_work(m->vm, (size_t)size / VM_WORK_BYTES);
    return memcmp(at, m->start + m->captures[i].offset, (size_t)size) == 0
               ? at + size
               : NULL;
}

/* Match %f[set]: the previous character is not in the set, but the next is. */
static bool is_frontier(const struct matcher *m, const uint8_t *at,
                        struct bytes set)
{
    return !in_set(at > m->start ? at[-1] : 0, set) &&
           in_set(at < m->end ? *at : 0, set);
}

static const uint8_t *match(struct matcher *m, const uint8_t *at,
                            const uint8_t *pattern)
{
    if (vm_stack_is_full(m->vm)) {
        vm_error(m->lua, "pattern too complex");
    }
    while (at != NULL && pattern[0] != '\0') {
        uint8_t escaped = pattern[0] == '%' ? pattern[1] : 0;
        struct bytes item;

        vm_work(m->vm, 1);
        if (pattern[0] == '(' || pattern[0] == ')') {
            return match_capture(m, at, pattern);
        }
        if (pattern[0] == '$' && pattern[1] == '\0') {
            return at == m->end ? at : NULL;
        }
        if (escaped == 'b') {
            at = match_balanced(m, at, pattern + 2);
            pattern += 4;
        } else if (isdigit(escaped)) {
            at = match_again(m, at, escaped - '1');
            pattern += 2;
        } else if (escaped == 'f') {
            if (pattern[2] != '[') {
                vm_error(m->lua, "missing '[' after '%%f' in pattern");
            }
            item = first_item(m, pattern + 2);
            at = is_frontier(m, at, item) ? at : NULL;
            pattern += 2 + item.size;
        } else {
            item = first_item(m, pattern);
            pattern += item.size;
            if (*pattern == '*' || *pattern == '+' || *pattern == '-' ||
                *pattern == '?') {
                return match_repeated(m, at, item);
            }
            at = item_matches(m, item, at) ? at + 1 : NULL;
        }
    }
    return at;
}

static void matcher_init(struct matcher *m, lua_State *lua,
                         struct bytes subject)
{
    m->lua = lua;
    m->vm = vm_of(lua);
    m->start = subject.data;
    m->end = subject.data + subject.size;
}

/* The first match at or after an offset. Its data is NULL if there is none. */
static struct bytes search(struct matcher *m, size_t offset,
                           const uint8_t *pattern, bool is_anchored)
{
    for (; offset <= (size_t)(m->end - m->start); offset++) {
        const uint8_t *at = m->start + offset;
        const uint8_t *end;

        vm_work(m->vm, 1);
        m->n_captures = 0;
        end = match(m, at, pattern);
        if (end != NULL) {
            return (struct bytes){at, (size_t)(end - at)};
        }
        if (is_anchored) {
            break;
        }
    }
    return (struct bytes){NULL, 0};
}

/* Push capture i. If the pattern has no captures, capture 0 is the whole
 * match. */
static void push_capture(const struct matcher *m, int i, struct bytes whole)
{
    if (i >= m->n_captures) {
        if (i > 0) {
            vm_error(m->lua, "invalid capture index");
        }
        vm_push_bytes(m->lua, whole);
    } else if (m->captures[i].size == CAPTURE_OPEN) {
        vm_error(m->lua, "unfinished capture");
    } else if (m->captures[i].size == CAPTURE_POSITION) {
        lua_pushinteger(m->lua, m->captures[i].offset + 1);
    } else {
        vm_push_bytes(m->lua, (struct bytes){m->start + m->captures[i].offset,
                                             (size_t)m->captures[i].size});
    }
}

static int push_captures(const struct matcher *m, struct bytes whole, int n_min)
{
    int n = m->n_captures > n_min ? m->n_captures : n_min;

    luaL_checkstack(m->lua, n, "too many captures");
    for (int i = 0; i < n; i++) {
        push_capture(m, i, whole);
    }
    return n;
}

/* ---- the library ---- */

static int find_or_match(lua_State *lua, bool is_find)
{
    struct bytes subject = vm_check_bytes(lua, 1);
    struct bytes pattern = vm_check_bytes(lua, 2);
    int64_t first = vm_optional_int(lua, 3, 1);
    bool is_anchored = pattern.data[0] == '^';
    size_t offset;
    struct matcher m;
    struct bytes found;

    first += first < 0 ? (int64_t)subject.size + 1 : 0;
    offset = first > 0 ? (size_t)first - 1 : 0;
    offset = offset < subject.size ? offset : subject.size;
    matcher_init(&m, lua, subject);
    if (is_find && (lua_toboolean(lua, 4) ||
                    !strpbrk((const char *)pattern.data, "^$*+?.([%-"))) {
        m.n_captures = 0;
        found.data = memmem(subject.data + offset, subject.size - offset,
                            pattern.data, pattern.size);
        found.size = pattern.size;
        vm_work(m.vm, (size_t)((found.data != NULL ? found.data : m.end) -
                               (m.start + offset)) /
                          VM_WORK_BYTES);
    } else {
        found = search(&m, offset, pattern.data + is_anchored, is_anchored);
    }
    if (found.data == NULL) {
        lua_pushnil(lua);
        return 1;
    }
    if (!is_find) {
        return push_captures(&m, found, 1);
    }
    lua_pushinteger(lua, found.data - m.start + 1);
    lua_pushinteger(lua, found.data + found.size - m.start);
    return 2 + push_captures(&m, found, 0);
}

static int string_find(lua_State *lua)
{
    return find_or_match(lua, true);
}

static int string_match(lua_State *lua)
{
    return find_or_match(lua, false);
}

/* The offset at which the search continues: an empty match skips a byte. */
static size_t offset_after(const struct matcher *m, struct bytes found)
{
    return (size_t)(found.data - m->start) + (found.size > 0 ? found.size : 1);
}

/* The iterator that string.gmatch returns. Its upvalues are the string, the
 * pattern, and the offset at which to continue. */
static int next_match(lua_State *lua)
{
    struct matcher m;
    struct bytes found;

    matcher_init(&m, lua, vm_bytes(lua, lua_upvalueindex(1)));
    found = search(&m, (size_t)lua_tointeger(lua, lua_upvalueindex(3)),
                   vm_bytes(lua, lua_upvalueindex(2)).data, false);
    if (found.data == NULL) {
        return 0;
    }
    lua_pushinteger(lua, (lua_Integer)offset_after(&m, found));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&m, found, 1);
}

static int string_gmatch(lua_State *lua)
{
    (void)vm_check_bytes(lua, 1);
    (void)vm_check_bytes(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

static void add_template(const struct matcher *m, struct bytes found,
                         struct vm_text *out)
{
    struct bytes text = vm_bytes(m->lua, 3);

    for (size_t i = 0; i < text.size; i++) {
        bool is_escaped = text.data[i] == '%';
        /* If the replacement ends with a single %, this reads the NUL after the
         * string and adds it, as Lua 5.1 does. */
        uint8_t c = text.data[i += is_escaped];

        vm_work(m->vm, 1);
        if (!is_escaped || !isdigit(c)) {
            vm_text_byte(out, c);
        } else if (c == '0') {
            vm_text_add(out, found.data, found.size);
        } else {
            push_capture(m, c - '1', found);
            vm_text_add_top(out);
        }
    }
}

static void add_replacement(const struct matcher *m, struct bytes found,
                            struct vm_text *out)
{
    lua_State *lua = m->lua;

    if (lua_isstring(lua, 3)) {
        add_template(m, found, out);
        return;
    }
    vm_work_call(m->vm);
    if (lua_istable(lua, 3)) {
        push_capture(m, 0, found);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(m, found, 1), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        vm_text_add(out, found.data, found.size);
    } else if (lua_isstring(lua, -1)) {
        vm_text_add_top(out);
    } else {
        vm_error(lua, "invalid replacement value (a %s)",
                 luaL_typename(lua, -1));
    }
}

static int string_gsub(lua_State *lua)
{
    struct bytes subject = vm_check_bytes(lua, 1);
    const uint8_t *pattern = vm_check_bytes(lua, 2).data;
    int n_max = vm_optional_int(lua, 4, INT32_MAX);
    bool is_anchored = pattern[0] == '^';
    const uint8_t *copied = subject.data;
    size_t offset = 0;
    int n = 0;
    struct matcher m;
    struct vm_text out;

    luaL_argcheck(lua,
                  lua_isstring(lua, 3) || lua_istable(lua, 3) ||
                      lua_isfunction(lua, 3),
                  3, "string/function/table expected");
    matcher_init(&m, lua, subject);
    vm_text_init(&out, lua);
    for (; n < n_max && !(is_anchored && n > 0); n++) {
        struct bytes found =
            search(&m, offset, pattern + is_anchored, is_anchored);

        if (found.data == NULL) {
            break;
        }
        vm_text_add(&out, copied, (size_t)(found.data - copied));
        add_replacement(&m, found, &out);
        copied = found.data + found.size;
        offset = offset_after(&m, found);
    }
    vm_text_add(&out, copied, (size_t)(m.end - copied));
    vm_text_push(&out);
    lua_pushinteger(lua, n);
    return 2;
}

static int string_rep(lua_State *lua)
{
    struct bytes piece = vm_check_bytes(lua, 1);
    int n = vm_check_int(lua, 2);
    uint64_t size = n > 0 ? (uint64_t)n * piece.size : 0;
    struct vm_text out;

    if (size > vm_of(lua)->arena.limit) {
        vm_leave(vm_of(lua), SCRIPT_LIMIT_HEAP);
    }
    vm_text_init(&out, lua);
    (void)vm_text_extend(&out, (size_t)size);
    vm_copy(vm_of(lua), out.data, piece.data, size > 0 ? piece.size : 0);
    for (size_t done = piece.size; done < out.size; done *= 2) {
        size_t more = done < out.size - done ? done : out.size - done;

        vm_copy(vm_of(lua), out.data + done, out.data, more);
    }
    vm_text_push(&out);
    return 1;
}

/* Change the case of the 26 letters from `first` on: 'A' for lower, 'a' for
 * upper. Lua's own functions are replaced, because they need five times the
 * size of a long result in memory. */
static int change_case(lua_State *lua, uint8_t first)
{
    struct bytes text = vm_check_bytes(lua, 1);
    struct vm_text out;
    uint8_t *to;

    vm_text_init(&out, lua);
    to = vm_text_extend(&out, text.size);
    for (size_t i = 0; i < text.size;) {
        size_t end = i + vm_work_piece(vm_of(lua), text.size - i);

        for (; i < end; i++) {
            uint8_t c = text.data[i];

            to[i] = (uint8_t)(c - first) < 26 ? c ^ 0x20 : c;
        }
    }
    vm_text_push(&out);
    return 1;
}

static int string_lower(lua_State *lua)
{
    return change_case(lua, 'A');
}

static int string_upper(lua_State *lua)
{
    return change_case(lua, 'a');
}

void lib_string_replace(lua_State *lua)
{
    static const luaL_Reg replaced[] = {{"find", string_find},
                                        {"match", string_match},
                                        {"gmatch", string_gmatch},
                                        {"gfind", string_gmatch},
                                        {"gsub", string_gsub},
                                        {"rep", string_rep},
                                        {"lower", string_lower},
                                        {"upper", string_upper},
                                        {NULL, NULL}};

    vm_set_functions(lua, replaced);
}
