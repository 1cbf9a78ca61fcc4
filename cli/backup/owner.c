/* Lets root create files as the owner of a directory; see owner.h. */
#include "cli/backup/owner.h"

#include <grp.h>
#include <linux/capability.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

void owner_adopt(const char *dir)
{
    struct __user_cap_header_struct self = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct rights[_LINUX_CAPABILITY_U32S_3];
    struct stat st;
    if (geteuid() == 0 && stat(dir, &st) == 0 && st.st_uid != 0 &&
        syscall(SYS_capget, &self, rights) == 0) {
        (void)setfsgid(st.st_gid);
        (void)setfsuid(st.st_uid); /* this drops root's rights on files */
        (void)syscall(SYS_capset, &self, rights);
    }
}

void owner_become(const char *dir)
{
    /* With an invalid id, these calls only return the present one. */
    uid_t user = (uid_t)setfsuid((uid_t)-1);
    gid_t group = (gid_t)setfsgid((gid_t)-1);
    struct stat st;
    if (user != geteuid() && stat(dir, &st) == 0 && st.st_uid == user &&
        (setgroups(0, NULL) != 0 || setgid(group) != 0 || setuid(user) != 0)) {
        perror("warning: cannot write the copy as the owner of its directory");
    }
}

/* A change of the ids cancels PR_SET_PDEATHSIG, so it must not be left to
 * exec. */
void owner_leave(int signal_number)
{
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
    (void)prctl(PR_SET_PDEATHSIG, signal_number);
}
