#define _GNU_SOURCE
#include "view.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "../common/separate.h"
#include "../common/util.h"
#include "root.h"

static int enter_bare_root(struct error *err) {
    /* This descriptor stays open for the life of the process. */
    int bare = open_tree(AT_FDCWD, "/", OPEN_TREE_CLONE);
    return bare < 0 || fchdir(bare) < 0 ? error_make(err, errno, "cloning the container's root mount") : 0;
}

static int copy_mounts(struct error *err) {
    return unshare(CLONE_NEWNS) < 0 ? error_make(err, errno, "new mount namespace") : 0;
}

int view_running(const char *path, struct error *err) {
    if (separate_join(path, CLONE_NEWNS, err) < 0 || copy_mounts(err) < 0 || separate_mounts(err) < 0)
        return -1;
    /* Ignore errors, because a privileged container may have unmounted these itself. */
    umount2("/proc", MNT_DETACH | UMOUNT_NOFOLLOW);
    umount2("/sys", MNT_DETACH | UMOUNT_NOFOLLOW);
    return enter_bare_root(err);
}

int view_stopped(const struct plan *plan, struct error *err) {
    struct userns userns;
    if (userns_open(&userns, plan, err) < 0 || userns_prepare(&userns, err) < 0 || copy_mounts(err) < 0)
        return -1;
    /* Changing the file system user cleared the parent death signal. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    cleanup_close int root = root_build(plan, &userns, err);
    return root < 0 || root_enter(plan, root, err) < 0 ? -1 : enter_bare_root(err);
}
