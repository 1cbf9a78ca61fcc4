/* machine_workload write KIND                      work in /mnt
 * machine_workload check KIND DEVICE TYPE COPY     mount a state, and print how
 *                                                  many operations it has */
#include "tests/machine/workload/workload.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

void die(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    puts("");
    exit(1);
}

static void must(bool has_succeeded, const char *what)
{
    if (!has_succeeded) {
        die("cannot %s: %s", what, strerror(errno));
    }
}

/* `dmsetup message` would take so long that the next flush could come first. */
void mark(const char *name, unsigned i)
{
    struct {
        struct dm_ioctl head;
        uint64_t sector;
        char text[64];
    } message = {.head = {.version = {DM_VERSION_MAJOR},
                          .data_size = sizeof message,
                          .data_start = sizeof message.head,
                          .name = "cut"}};
    static int control = -1;

    if (control < 0) {
        control = open("/dev/mapper/control", O_RDWR | O_CLOEXEC);
    }
    (void)snprintf(message.text, sizeof message.text, "mark %s=%u", name, i);
    must(ioctl(control, DM_TARGET_MSG, &message) == 0, "write a mark");
}

/* After a power failure, the cache is empty and the boot id is another. */
static void mount_state(const char *device, const char *type)
{
    int disk = open(device, O_RDONLY | O_CLOEXEC);
    FILE *id = fopen("/run/cuts/boot_id", "we");

    must(ioctl(disk, BLKFLSBUF, 0) == 0 && close(disk) == 0, "empty the cache");
    must(id != NULL &&
             fputs("11111111-2222-4333-8444-555555555555\n", id) >= 0 &&
             fclose(id) == 0 && unshare(CLONE_NEWNS) == 0 &&
             mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
             mount("/run/cuts/boot_id", "/proc/sys/kernel/random/boot_id", NULL,
                   MS_BIND, NULL) == 0,
         "change the boot id");
    must(mount(device, "/mnt", type, 0, NULL) == 0, "mount this state");
}

static void print_warnings(void)
{
    FILE *log = fopen(NODE_LOG, "re");
    char line[2048];

    if (log == NULL) {
        return;
    }
    while (fgets(line, sizeof line, log) != NULL) {
        if (strstr(line, "Z info ") == NULL) {
            printf("> %s", line);
        }
    }
    (void)fclose(log);
}

int main(int argc, char **argv)
{
    int status = -1;

    if (argc != 3 && argc != 6) {
        die("usage: see tests/machine/workload/main.c");
    }
    const char *kind = argv[2];
    bool is_library = strstr(kind, "library") != NULL;

    (void)signal(SIGPIPE, SIG_IGN);
    setlinebuf(stdout);
    if (argc == 3) {
        (is_library ? library_write : node_write)(kind);
        return 0;
    }
    unlink(NODE_LOG);
    mount_state(argv[3], argv[4]);
    if (fork() == 0) {
        if (is_library) {
            library_check((unsigned)strtoul(argv[5], NULL, 10));
        } else {
            node_check(kind);
        }
        return 0;
    }
    wait(&status);
    print_warnings();
    /* The next state replaces the disk, so nothing may write to it later. */
    for (unsigned i = 0; umount("/mnt") != 0; i++) {
        must(i < 1000, "unmount");
        usleep(50000);
    }
    return status != 0;
}
