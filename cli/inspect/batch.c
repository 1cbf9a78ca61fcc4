/* Splits a batch into its requests; see batch.h. */
#include "cli/inspect/batch.h"

struct bytes inspect_batch_requests(const struct proposal *p)
{
    struct byte_reader r =
        byte_reader(p->effects.list.data, p->effects.list.size);
    for (struct effect e; effects_next(&r, p->argv, &e);) {
        if (e.begins_request) {
            return p->effects.list;
        }
    }
    return p->transaction.is_batch ? p->transaction.commands
                                   : (struct bytes){NULL, 0};
}

/* Read one command or effect, and return whether it begins a request. */
static bool read_item(const struct proposal *p, struct byte_reader *r,
                      bool *is_enclosed)
{
    bool begins = !*is_enclosed;
    struct effect e;
    if (p->kind == PROPOSAL_EFFECTS) {
        return effects_next(r, p->argv, &e) && e.begins_request;
    }
    (void)transaction_next(r, p->argv);
    uint16_t code = command_find(p->argv[0])->code;
    *is_enclosed =
        begins ? code == COMMAND_CODE_MULTI : code != COMMAND_CODE_EXEC;
    return begins;
}

/* Give p the database that is selected after its present commands. */
static void follow_selects(struct proposal *p)
{
    struct byte_reader r =
        byte_reader(p->transaction.commands.data, p->transaction.commands.size);
    unsigned db = p->db;
    while (transaction_next(&r, p->argv) > 0) {
        if (command_is(p->argv[0], "SELECT")) {
            (void)command_parse_db(p->argv[1], &db, NULL);
        }
    }
    p->db = (uint8_t)db;
}

bool inspect_batch_take(struct proposal *p, struct bytes *rest, uint64_t n)
{
    struct byte_reader r = byte_reader(rest->data, rest->size);
    struct bytes part = {rest->data, 0};
    uint32_t n_items = 0, n_begun = 0;
    bool is_enclosed = false;
    if (rest->data != p->transaction.commands.data) {
        follow_selects(p); /* of the requests that were taken last */
    }
    while (byte_left(&r) > 0 &&
           (n_begun += read_item(p, &r, &is_enclosed)) <= n) {
        part.size = rest->size - byte_left(&r);
        n_items++;
    }
    if (p->kind == PROPOSAL_EFFECTS) {
        p->effects.list = part;
        p->effects.n = n_items;
    } else {
        p->transaction.commands = part;
        p->transaction.n_commands = n_items;
    }
    *rest = bytes_after(*rest, part.size);
    return n_begun >= n;
}
