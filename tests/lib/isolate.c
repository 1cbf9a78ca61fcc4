/* Run a test that starts nodes, apart from other tests.
 *
 *     isolate [--memory] COMMAND...
 *
 * The command gets a network namespace with only a loopback interface, where no
 * other test takes a port or calls a node. Where that is not permitted, it uses
 * the network of the machine. With --memory, its temporary files are in memory
 * if they fit, so that the syncs of other tests do not stall its nodes. */
#include <net/if.h>
#include <sched.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "tests/lib/temp_dir.h"

enum { FILES_MB = 1024 };

static bool write_text(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    if (file == NULL) {
        return false;
    }
    bool is_written = fputs(text, file) >= 0;
    return fclose(file) == 0 && is_written;
}

/* In a new user namespace, keep the ids that the process had. */
static bool keep_ids(unsigned user, unsigned group)
{
    char users[32];
    char groups[32];
    (void)snprintf(users, sizeof users, "%u %u 1", user, user);
    (void)snprintf(groups, sizeof groups, "%u %u 1", group, group);
    return write_text("/proc/self/uid_map", users) &&
           write_text("/proc/self/setgroups", "deny") &&
           write_text("/proc/self/gid_map", groups);
}

static bool start_loopback(void)
{
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && ioctl(fd, SIOCSIFFLAGS, &request) == 0;
}

/* Returns false if the process is in a namespace that it cannot use. */
static bool enter_network(void)
{
    unsigned user = geteuid();
    unsigned group = getegid();
    if (unshare(CLONE_NEWNET) == 0) {
        return start_loopback();
    }
    if (unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0) {
        return keep_ids(user, group) && start_loopback();
    }
    return true;
}

/* Some tests run programs from their temporary directory. */
static void use_memory(void)
{
    const char *parent = temp_dir_memory(FILES_MB);
    struct statvfs about;
    if (parent != NULL && statvfs(parent, &about) == 0 &&
        (about.f_flag & ST_NOEXEC) == 0) {
        (void)setenv("TMPDIR", parent, 1);
    }
}

int main(int argc, char **argv)
{
    int first = 1;
    if (argc > first && strcmp(argv[first], "--memory") == 0) {
        use_memory();
        first++;
    }
    if (argc <= first) {
        (void)fputs("usage: isolate [--memory] COMMAND...\n", stderr);
        return 2;
    }
    if (!enter_network()) {
        perror("cannot set up the network namespace");
        return 1;
    }
    execvp(argv[first], argv + first);
    perror(argv[first]);
    return 1;
}
