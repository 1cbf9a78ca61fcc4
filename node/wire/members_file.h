/* The file data_dir/members: a copy of the last configuration, for the time
 * when the log is damaged. The replica writes it. Thread: any.
 *
 * Layout (little-endian): "CKVmembr" | u32 version 1 | u64 index |
 * configuration as in the log | u64 XXH3-64 of everything before.
 */
#ifndef NODE_WIRE_MEMBERS_FILE_H
#define NODE_WIRE_MEMBERS_FILE_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

#define LAST_MEMBERS_FILE "members"

enum { LAST_MEMBERS_OVERHEAD = 8 + 4 + 8 + 8 };

/* Read the saved configuration and its log index; blocks the thread. The caller
 * closes *conf. Errors: those of file_read_all and last_members_decode. */
int last_members_load(const char *data_dir, uint64_t *index,
                      struct raft_configuration *conf);

/* Write the content of the file to out, which must have space for size +
 * LAST_MEMBERS_OVERHEAD bytes. */
void last_members_encode(uint64_t index, const void *configuration, size_t size,
                         uint8_t *out);
/* Parse the content of the file. Errors: ERR_CORRUPT, ERR_VERSION,
 * ERR_PROTOCOL, ERR_NOMEM. */
int last_members_decode(const void *data, size_t size, uint64_t *index,
                        struct raft_configuration *conf);

#endif
