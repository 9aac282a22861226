#define _GNU_SOURCE
#include "userns.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/securebits.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "separate.h"
#include "sync.h"
#include "util.h"

static const struct {
    int flag;
    const char *name;
} OWNED[USERNS_OWNED_COUNT] = {{CLONE_NEWNET, "net"}, {CLONE_NEWIPC, "ipc"}, {CLONE_NEWUTS, "uts"}};

static int become_root(struct error *err) {
    if (setgroups(0, NULL) < 0 || setresgid(0, 0, 0) < 0 || setresuid(0, 0, 0) < 0)
        return error_make(err, errno, "becoming root in the user namespace");
    /* Changing user reset this to fs.suid_dumpable. */
    prctl(PR_SET_DUMPABLE, 0);
    return 0;
}

/*
 * Runs in a short-lived helper. The other namespaces are created last, because their files in /proc, /sys and
 * /dev/mqueue get their owner then.
 */
static int hold_namespaces(int sync, const char *path, int flags, struct error *err) {
    if (path != NULL && separate_join(path, CLONE_NEWUSER, err) < 0)
        return -1;
    if (path == NULL && unshare(CLONE_NEWUSER) < 0)
        return errno == ENOSPC ? error_make(err, 0, "new user namespace: raise the sysctl user.max_user_namespaces")
                               : error_make(err, errno, "new user namespace");
    if (sync_send(sync, SYNC_READY) < 0 || sync_await(sync, SYNC_GO) < 0)
        return 0;
    if (become_root(err) < 0)
        return -1;
    if (unshare(flags) < 0)
        return error_make(err, errno, "new namespaces");
    if (sync_send(sync, SYNC_READY) == 0)
        sync_await(sync, SYNC_GO);
    return 0;
}

static int await_helper(int sync, struct error *err) {
    struct pollfd readable = {.fd = sync, .events = POLLIN};
    struct sync_message message;
    int passed, result;
    do
        poll(&readable, 1, -1);
    while ((result = sync_receive(sync, &message, &passed)) < 0);
    if (result == 0)
        return error_make(err, 0, "the process that creates the user namespace exited");
    return message.type == SYNC_READY ? 0 : error_make(err, 0, "%s", message.text);
}

static int write_map(pid_t pid, const char *file, uint32_t first, uint32_t size, struct error *err) {
    char path[48], line[48];
    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, file);
    snprintf(line, sizeof line, "0 %u %u", first, size);
    return write_file(path, line, err);
}

static int open_namespace(pid_t pid, const char *name, struct error *err) {
    char path[48];
    snprintf(path, sizeof path, "/proc/%d/ns/%s", (int)pid, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 ? error_make(err, errno, "opening %s", path) : fd;
}

static int take_namespaces(struct userns *userns, pid_t helper, int sync, bool is_new, struct error *err) {
    if (await_helper(sync, err) < 0)
        return -1;
    if (is_new && (write_map(helper, "uid_map", userns->uid, userns->size, err) < 0 ||
                   write_map(helper, "gid_map", userns->gid, userns->size, err) < 0))
        return -1;
    /* If the helper has exited, await_helper reports it. */
    sync_send(sync, SYNC_GO);
    if (await_helper(sync, err) < 0 || (userns->fd = open_namespace(helper, "user", err)) < 0)
        return -1;
    for (int i = 0; i < USERNS_OWNED_COUNT; i++)
        if ((userns->owned_flags & OWNED[i].flag) != 0 &&
            (userns->owned[i] = open_namespace(helper, OWNED[i].name, err)) < 0)
            return -1;
    return 0;
}

int userns_open(struct userns *userns, const struct plan *plan, struct error *err) {
    struct record record, namespaces;
    int ours, theirs;
    *userns = (struct userns){.fd = -1, .owned = {-1, -1, -1}};
    if (!plan_find(plan, PLAN_USERNS, &record))
        return 0;
    userns->uid = (uid_t)record_number(&record, 0);
    userns->gid = (gid_t)record_number(&record, 1);
    userns->size = (uint32_t)record_number(&record, 2);
    const char *path = record_field(&record, 3);
    if (plan_find(plan, PLAN_NAMESPACES, &namespaces))
        userns->owned_flags = (int)(record_number(&namespaces, 0) & (CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS));
    if (sync_pair(&ours, &theirs, err) < 0)
        return -1;
    pid_t helper = fork();
    if (helper == 0) {
        close_all_but(&theirs, 1);
        if (hold_namespaces(theirs, path, userns->owned_flags, err) < 0)
            sync_send_failure(theirs, 1, err);
        _exit(0);
    }
    int status = errno;
    close(theirs);
    int result = helper < 0 ? error_make(err, status, "forking a helper process for the user namespace")
                            : take_namespaces(userns, helper, ours, path == NULL, err);
    close(ours);
    if (helper > 0)
        waitpid(helper, NULL, 0);
    return result;
}

void userns_close_owned(struct userns *userns) {
    for (int i = 0; i < USERNS_OWNED_COUNT; i++)
        close_fd(&userns->owned[i]);
}

int userns_own_new_files(const struct userns *userns, struct error *err) {
    if (userns->fd < 0)
        return 0;
    /* The host's root has no ID on an idmapped mount, so it cannot create files there. */
    if (prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) < 0)
        return error_make(err, errno, "keeping capabilities");
    setfsuid(userns->uid);
    setfsgid(userns->gid);
    prctl(PR_SET_DUMPABLE, 0);
    /* These calls report no errors, but return the current ID. */
    if ((uid_t)setfsuid((uid_t)-1) != userns->uid || (gid_t)setfsgid((gid_t)-1) != userns->gid)
        return error_make(err, EPERM, "creating files as the container's root");
    return 0;
}

int userns_prepare(const struct userns *userns, struct error *err) {
    for (int i = 0; i < USERNS_OWNED_COUNT; i++)
        if (userns->owned[i] >= 0 && setns(userns->owned[i], OWNED[i].flag) < 0)
            return error_make(err, errno, "joining the new %s namespace", OWNED[i].name);
    return userns_own_new_files(userns, err);
}

int userns_enter(const struct userns *userns, struct error *err) {
    if (userns->fd < 0)
        return 0;
    /* This also resets the securebits. */
    return setns(userns->fd, CLONE_NEWUSER) < 0 ? error_make(err, errno, "joining the user namespace")
                                                : become_root(err);
}

int userns_map_mount(const struct userns *userns, int tree, unsigned int flags, struct error *err) {
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP, .userns_fd = (uint64_t)userns->fd};
    if (userns->fd < 0 || mount_setattr(tree, "", AT_EMPTY_PATH | flags, &attributes, sizeof attributes) == 0)
        return 0;
    if (errno != EINVAL && errno != EPERM)
        return error_make(err, errno, "idmapped mount");
    return error_make(err, 0,
                      "its file system does not support idmapped mounts, which a user namespace needs; "
                      "use ext4, XFS or btrfs, or --userns host");
}
