#include "node/daemon/peer_book.h"

#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/checksum.h"
#include "util/file.h"

static const char magic[9] = "CKVpeers";

const uint8_t *peer_book_find(const struct peer_book *b, uint64_t id)
{
    for (unsigned i = 0; i < b->n; i++) {
        if (b->peers[i].id == id) {
            return b->peers[i].instance;
        }
    }
    return NULL;
}

int peer_book_decode(const void *data, size_t size, struct peer_book *out)
{
    struct byte_reader r;
    struct peer_book b;
    uint32_t n;
    int rc = checksum_open(data, size, magic, PEER_BOOK_VERSION,
                           PEER_BOOK_VERSION, &r);

    if (rc != 0) {
        return rc;
    }
    n = byte_get_u32(&r);
    if (r.failed || n > PEER_BOOK_MAX ||
        byte_left(&r) != n * PEER_BOOK_ENTRY_SIZE) {
        return ERR_CORRUPT;
    }
    memset(&b, 0, sizeof b);
    for (b.n = 0; b.n < n; b.n++) {
        b.peers[b.n].id = byte_get_u64(&r);
        memcpy(b.peers[b.n].instance, byte_get(&r, HANDSHAKE_INSTANCE_SIZE),
               HANDSHAKE_INSTANCE_SIZE);
    }
    *out = b;
    return 0;
}

int peer_book_load(const char *data_dir, struct peer_book *out)
{
    char path[FILE_PATH_MAX];
    size_t size;
    void *data;
    int rc = file_path(path, data_dir, "peers");

    memset(out, 0, sizeof *out);
    rc = rc == 0 ? file_read_all(path, PEER_BOOK_SIZE_MAX, &data, &size) : rc;
    if (rc == ERR_NOTFOUND) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    rc = peer_book_decode(data, size, out);
    free(data);
    return rc;
}
