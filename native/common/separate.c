#define _GNU_SOURCE
#include "separate.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <unistd.h>

#include "util.h"

int separate_join(const char *path, int type, struct error *err) {
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 || setns(fd, type) < 0 ? error_make(err, errno, "joining namespace %s", path) : 0;
}

int separate_leave_chroot(struct error *err) {
    /* Joining a mount namespace, even the current one, resets the process's root to the namespace's root. */
    cleanup_close int self = pidfd_open(getpid(), 0);
    if (self < 0 || setns(self, CLONE_NEWNS) < 0)
        return error_make(err, errno, "finding the root of the mount namespace");
    return 0;
}

int separate_mounts(struct error *err) {
    cleanup_close int here = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (here < 0)
        return error_make(err, errno, "opening the daemon's root");
    if (separate_leave_chroot(err) < 0)
        return -1;
    if (mount("", "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return error_make(err, errno, "separating mounts from the host's");
    return fchdir(here) < 0 || chroot(".") < 0 ? error_make(err, errno, "returning to the daemon's root") : 0;
}
