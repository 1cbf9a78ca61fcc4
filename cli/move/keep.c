/* `concordctl import --keep-copy`: ends a move whose source is gone, and lets
 * the cluster accept writes.
 *
 * No server of the source may be running. A master would accept writes that the
 * cluster never gets, and a replica can have later writes or become a
 * master. */
#include "cli/move/gate.h"
#include "cli/move/move.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"

enum {
    CONNECT_MS = 5000,
    /* By default, an idle Redis sends PING to its replicas every 10 s. */
    QUIET_MS = 12000,
    POLL_MS = 100
};

static int check_copy(struct move *m)
{
    if (m->state.phase == STORE_SOURCE_NONE) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "the cluster has no copy of a source; check "
                         "--endpoints");
    }
    if (m->state.position.id[0] == '\0') {
        return move_fail(
            m, EXIT_CODE_REFUSED,
            "the copy is incomplete; to keep this part, run `concordctl export "
            "FILE`, then --abort --discard-copy, then `concordctl "
            "import FILE`");
    }
    return EXIT_CODE_OK;
}

/* Only connect: a server that is busy, or refuses the login, is not gone. */
static int check_gone(struct move *m, const struct endpoint *address)
{
    static const struct credentials none;
    struct transfer *t = &m->transfer;
    char text[ENDPOINT_TEXT_MAX];
    struct conn c;
    int code = move_code_of(conn_open_as(
        &c, address, &none, clock_now_ms() + CONNECT_MS, &t->info));

    conn_close(&c);
    if (code == EXIT_CODE_OK) {
        return move_fail(m, EXIT_CODE_REFUSED,
                         "%s still accepts connections; stop that server, or "
                         "run --finish if it has all data",
                         endpoint_format(text, address));
    }
    if (code != EXIT_CODE_UNREACHABLE) {
        return code;
    }
    progress_note(&t->progress, "import: %s%s", t->info.message,
                  t->info.code == ERR_AGAIN
                      ? "; it may only be frozen or cut off, so make sure that "
                        "it stays down"
                      : "");
    return EXIT_CODE_OK;
}

/* A --follow can use a server that the user has not named here, or still hold
 * the last writes of the source. So check that neither `run` nor `step`
 * changes. */
static int check_quiet(struct move *m)
{
    const uint64_t run = m->state.run, step = m->state.step;
    const int64_t end_ms = clock_now_ms() + QUIET_MS;
    int code = EXIT_CODE_OK;

    progress_note(&m->transfer.progress,
                  "import: checking for %d s that nothing more arrives",
                  QUIET_MS / 1000);
    while (code == EXIT_CODE_OK && clock_now_ms() < end_ms) {
        clock_pause(POLL_MS, end_ms);
        code = clock_interrupted()
                   ? move_fail(m, EXIT_CODE_INTERRUPTED, "interrupted")
                   : move_read(m);
        if (m->state.run != run || m->state.step != step) {
            return move_fail(
                m, EXIT_CODE_REFUSED,
                "--follow is still copying; run --finish with its addresses, "
                "or retry when it has passed on its last writes");
        }
    }
    return code;
}

static int release(struct move *m)
{
    const struct endpoint_list *servers = &m->origin.addresses;
    int code = check_copy(m);

    if (code == EXIT_CODE_OK) {
        /* The user must name every server whose writes --finish has stopped. */
        code = move_code_of(gate_check_undo_addresses(&m->origin, m->state.undo,
                                                      &m->transfer.info));
    }
    for (size_t i = 0; code == EXIT_CODE_OK && i < servers->n_items; i++) {
        code = check_gone(m, &servers->items[i]);
    }
    code = code == EXIT_CODE_OK ? check_quiet(m) : code;
    return code == EXIT_CODE_OK ? move_call(m, "RELEASE", 0, NULL, NULL) : code;
}

int move_keep(struct move *m)
{
    bool was_finished = move_is_finished(m);
    int code = was_finished ? EXIT_CODE_OK : release(m);
    char keys[TEXT_NUMBER_MAX];

    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (m->state.failure[0] != '\0') {
        progress_note(&m->transfer.progress,
                      "import: warning: the copy had diverged: %s",
                      m->state.failure);
    }
    if (verb_wants_json(m->in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_bool(&w, "finished", true);
        json_uint(&w, "keys", m->state.n_keys);
        json_bool(&w, "diverged", m->state.failure[0] != '\0');
        json_close(&w, '}');
    } else if (was_finished) {
        puts("the cluster already accepts writes");
    } else {
        printf("kept %s keys; the last writes of the source may be missing\n"
               "the cluster accepts writes; do not start the source again\n",
               text_count(keys, m->state.n_keys));
    }
    return EXIT_CODE_OK;
}
