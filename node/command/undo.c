/* Builds the writes that put the elements of a pop back, when its client cannot
 * get them; see undo.h. */
#include "node/command/undo.h"

#include <assert.h>
#include <stdlib.h>

#include "node/resp/number.h"
#include "util/array.h"

/* The push that undoes an LMPOP or BLMPOP, chosen by its argument LEFT or
 * RIGHT; 0 if numkeys, in argv[at], is invalid. */
static uint16_t side_code(uint32_t argc, const struct bytes *argv, uint32_t at)
{
    int64_t n;

    if (!number_parse(argv[at], &n) || n < 1 || n >= argc - at - 1) {
        return 0;
    }
    return command_is(argv[at + 1 + n], "LEFT") ? COMMAND_CODE_LPUSH
                                                : COMMAND_CODE_RPUSH;
}

uint16_t undo_code_of(const struct command *c, uint32_t argc,
                      const struct bytes *argv)
{
    switch (c->code) {
    case COMMAND_CODE_LPOP:
    case COMMAND_CODE_BLPOP:
        return COMMAND_CODE_LPUSH;
    case COMMAND_CODE_RPOP:
    case COMMAND_CODE_BRPOP:
        return COMMAND_CODE_RPUSH;
    case COMMAND_CODE_LMPOP:
        return side_code(argc, argv, 1);
    case COMMAND_CODE_BLMPOP:
        return side_code(argc, argv, 2);
    case COMMAND_CODE_SPOP:
        return COMMAND_CODE_SADD;
    case COMMAND_CODE_ZPOPMIN:
    case COMMAND_CODE_ZPOPMAX:
    case COMMAND_CODE_ZMPOP:
    case COMMAND_CODE_BZPOPMIN:
    case COMMAND_CODE_BZPOPMAX:
    case COMMAND_CODE_BZMPOP:
        return COMMAND_CODE_ZADD;
    default:
        return 0;
    }
}

/* The reply of a pop begins with the key if the command can take several
 * keys. */
bool undo_names_key(const struct command *pop)
{
    return pop->last_key != 1;
}

static uint32_t texts_per_element(uint16_t code)
{
    return code == COMMAND_CODE_ZADD ? 2 : 1;
}

/* Take the next string or RESP3 score from a reply. False: none is left. */
static bool next_text(struct bytes *rest, struct bytes *text)
{
    const uint8_t *end;

    while (rest->size > 2 &&
           (end = memchr(rest->data + 1, '\r', rest->size - 2)) != NULL) {
        uint8_t mark = rest->data[0]; /* the RESP type */
        int64_t size;

        *text = (struct bytes){rest->data + 1, (size_t)(end - rest->data) - 1};
        *rest = bytes_after(*rest, text->size + 3);
        if (mark == ',') {
            return true;
        }
        if (mark == '$' && number_parse(*text, &size) && size >= 0 &&
            (uint64_t)size + 2 <= rest->size) {
            *text = (struct bytes){rest->data, (size_t)size};
            *rest = bytes_after(*rest, text->size + 2);
            return true;
        }
    }
    return false;
}

uint32_t undo_count(const struct command *pop, uint16_t code,
                    struct bytes reply)
{
    uint32_t n = 0;

    for (struct bytes text; next_text(&reply, &text);) {
        n++;
    }
    return n == 0 ? 0 : (n - undo_names_key(pop)) / texts_per_element(code);
}

static bool add(struct undo *u, struct bytes text)
{
    if (array_reserve(&u->texts, &u->capacity, u->n_texts + 1,
                      sizeof *u->texts) != 0) {
        return false;
    }
    u->texts[u->n_texts++] = text;
    return true;
}

bool undo_parse(struct undo *u, const struct bytes *key, struct bytes reply)
{
    bool is_done = key == NULL || add(u, *key);

    for (struct bytes text; is_done && next_text(&reply, &text);) {
        is_done = add(u, text);
    }
    return is_done;
}

size_t undo_n_elements(const struct undo *u)
{
    return u->n_texts == 0 ? 0 : (u->n_texts - 1) / texts_per_element(u->code);
}

/* Takes the texts from the end, in reverse order. That restores the order of a
 * list, and puts each score before its member, as ZADD needs. */
struct undo_push undo_next(const struct undo *u)
{
    size_t n_max = u->n_texts < UNDO_PUSH_ARGS ? u->n_texts : UNDO_PUSH_ARGS;
    struct undo_push p = {.argv = malloc((3 + n_max) * sizeof *p.argv)};
    uint32_t step = texts_per_element(u->code), n = 0;
    size_t bytes = 0;

    assert(undo_n_elements(u) > 0);
    if (p.argv == NULL) {
        return p;
    }
    p.argv[p.argc++] = bytes_of(command_by_code(u->code)->name);
    p.argv[p.argc++] = u->texts[0];
    if (u->code == COMMAND_CODE_ZADD) {
        p.argv[p.argc++] = bytes_of("NX");
    }
    for (; n + 1 < u->n_texts && n < UNDO_PUSH_ARGS &&
           (bytes < UNDO_PUSH_BYTES || n % step != 0);
         n++) {
        p.argv[p.argc] = u->texts[u->n_texts - 1 - n];
        bytes += p.argv[p.argc++].size;
    }
    p.n_elements = n / step;
    return p;
}

void undo_drop(struct undo *u, uint32_t n_elements)
{
    assert(n_elements <= undo_n_elements(u));
    u->n_texts -= (size_t)n_elements * texts_per_element(u->code);
}

void undo_close(struct undo *u)
{
    free(u->texts);
}
