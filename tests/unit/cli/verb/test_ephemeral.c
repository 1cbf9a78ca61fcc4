/* Which mounts end with their container. scripts/compose-check uses real ones.
 */
#include "tests/unit/cli/printed.h"

#include "cli/verb/ephemeral.h"

#define ID "0f3a9c1e5b7d2f480f3a9c1e5b7d2f480f3a9c1e5b7d2f480f3a9c1e5b7d2f48"
#define DISK " rw,relatime - ext4 /dev/vda rw\n"
#define MEMORY " rw,nosuid - tmpfs tmpfs rw\n"

static void test_ephemeral_mounts_of_the_container_are_temporary(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        bool is_temporary;
    } rows[] = {
        {"9 1 0:5 / /tmp" MEMORY, true},
        {"9 1 0:5 / /dev/shm" MEMORY, true},
        {"9 1 8:0 /var/lib/docker/volumes/" ID "/_data /var/tmp" DISK, true},
        {"9 1 8:0 /var/lib/docker/volumes/kv_node1/_data /nodes/1" DISK, false},
        {"9 1 8:0 /var/lib/docker/volumes/cafe/_data /var/tmp" DISK, false},
        {"9 1 8:0 /mnt/large /var/tmp" DISK, false},
        {"9 1 8:1 / /tmp" DISK, false},
        {"9 1 0:5 /work /tmp" MEMORY, false},
        {"9 1 0:5 / /files" MEMORY, false},
        {"", false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (ephemeral_mount_is_temporary(rows[i].line) !=
            rows[i].is_temporary) {
            fail_msg("wrong verdict: %s", rows[i].line);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ephemeral_mounts_of_the_container_are_temporary),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
