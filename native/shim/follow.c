#define _GNU_SOURCE
#include "follow.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>

#include "../common/kernel.h"
#include "../common/resolve.h"
#include "../common/util.h"
#include "mount-table.h"
#include "mounts.h"

/* A mount cannot be unmounted while it is being cloned, so one that a script needs only briefly is left alone. */
#define QUIET_MS 100
#define DELAY_MS_MAX 1000

struct follower {
    char source[PATH_MAX];
    uint64_t top; /* the bind's mount ID, which identifies it even if the container renames a parent directory */
    int container, proc, host_namespace, host_root;
    struct mount_table before, host, inside;
};

static struct mount_table at_creation;

static int open_exactly(const char *path) {
    return sys_openat2(AT_FDCWD, path, O_PATH | O_CLOEXEC, RESOLVE_NO_SYMLINKS);
}

/* Fails if another mount hides it. */
static int open_mount(const struct mount_entry *entry) {
    int found = open_exactly(entry->path);
    if (mount_id_of(found) != entry->id)
        close_fd(&found);
    return found;
}

/* Enters the container's mount namespace, which fails once it has exited, and reads the bind's mounts. */
static void enter(struct follower *self) {
    if (setns(self->container, CLONE_NEWNS) < 0 || mount_table_read(&self->inside, self->proc, NULL, self->top) < 0)
        _exit(1);
}

static void leave(const struct follower *self) {
    if (setns(self->host_namespace, CLONE_NEWNS) < 0 || fchdir(self->host_root) < 0 || chroot(".") < 0)
        _exit(1);
}

/* Mounts that the container has made itself, and the other mounts of its spec, stay. */
static void remove_copies(const struct follower *self) {
    for (size_t i = self->inside.count; i-- > 0;) {
        const struct mount_entry *entry = &self->inside.entries[i];
        if (entry->id == self->top || !entry->read_only || mount_table_has_copy(&self->host, entry) ||
            !mount_table_has_copy(&self->before, entry))
            continue;
        cleanup_close int found = open_mount(entry);
        char link[32];
        snprintf(link, sizeof link, "self/fd/%d", found);
        if (found >= 0 && fchdir(self->proc) == 0)
            umount2(link, MNT_DETACH);
    }
}

static void attach_copy(const struct follower *self, const struct mount_entry *entry, int tree) {
    const struct mount_entry *top = mount_table_find(&self->inside, self->top);
    char path[PATH_MAX];
    if (top == NULL || (size_t)snprintf(path, sizeof path, "%s%s", top->path, entry->below) >= sizeof path)
        return;
    cleanup_close int target = open_exactly(path);
    const struct mount_entry *parent = mount_table_find(&self->inside, mount_id_of(target));
    /* Any other parent is a mount of the container's own, which hides this part of the host. */
    if (parent != NULL && parent->read_only && (parent == top || mount_table_has_copy(&self->host, parent)))
        move_mount(tree, "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH);
}

/* A mount can be cloned only from inside its own namespace. The next change retries one that fails. */
static void add_copy(struct follower *self, const struct mount_entry *entry) {
    cleanup_close int found = open_mount(entry);
    cleanup_close int tree = open_tree(found, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
    close_fd(&found);
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_RDONLY, .propagation = MS_PRIVATE};
    if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &attributes, sizeof attributes) < 0)
        return;
    enter(self);
    attach_copy(self, entry, tree);
    /* The copy has brought the mounts below it. */
    enter(self);
    leave(self);
}

static void follow_unmounts(struct follower *self) {
    const struct mount_table spare = self->before;
    self->before = self->host;
    self->host = spare;
    if (mount_table_read(&self->host, self->proc, self->source, 0) < 0)
        _exit(1);
    enter(self);
    remove_copies(self);
    leave(self);
}

static void follow_mounts(struct follower *self) {
    for (size_t i = 0; i < self->host.count; i++)
        if (!mount_table_has_copy(&self->inside, &self->host.entries[i]))
            add_copy(self, &self->host.entries[i]);
}

/* Returns false after the timeout. Exits with the container. */
static bool wait_for_change(struct pollfd events[2], int timeout_ms) {
    int count = poll(events, 2, timeout_ms);
    if ((count < 0 && errno != EINTR) || events[1].revents != 0)
        _exit(0);
    return count != 0;
}

static void follow(struct follower *self) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_NAME, "tsswarm-follow");
    close_all_but(&self->container, 1);
    self->proc = open("/proc", O_PATH | O_CLOEXEC);
    self->host_namespace = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    self->host_root = open("/", O_PATH | O_CLOEXEC);
    self->host = at_creation;
    mount_table_keep(&self->host, self->source);
    struct pollfd events[] = {
        {.fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC), .events = POLLPRI},
        {.fd = self->container, .events = POLLIN},
    };
    for (;;) {
        const int64_t due_ms = monotonic_ms() + DELAY_MS_MAX;
        do
            follow_unmounts(self);
        while (monotonic_ms() < due_ms && wait_for_change(events, QUIET_MS));
        follow_mounts(self);
        wait_for_change(events, -1);
    }
}

static int start_follower(const struct record *bind, const struct proc *container, struct error *err) {
    struct follower self = {.container = container->pidfd};
    char path[32];
    cleanup_close int source = mount_open_source(bind, err);
    if (source < 0)
        return -1;
    snprintf(path, sizeof path, "/proc/self/fd/%d", source);
    if (readlink(path, self.source, sizeof self.source - 1) < 0)
        return error_make(err, errno, "bind source %s", record_text(bind, 0));
    snprintf(path, sizeof path, "/proc/%d/root", container->pid);
    cleanup_close int root = open(path, O_PATH | O_CLOEXEC);
    cleanup_close int target = resolve_path(root, record_text(bind, 1), RESOLVE_EXISTING, err);
    if (target < 0)
        return -1;
    self.top = mount_id_of(target);
    pid_t pid = fork();
    if (pid == 0)
        follow(&self);
    return pid < 0 ? error_make(err, errno, "following the mounts of %s", self.source) : 0;
}

static bool is_following(const struct record *record) {
    return record->op == PLAN_BIND && record_number(record, 3) == BIND_FOLLOWING;
}

void follow_prepare(const struct plan *plan) {
    struct record record;
    for (size_t at = 0; at_creation.count == 0 && plan_next(plan, &at, &record);)
        if (is_following(&record)) {
            cleanup_close int proc = open("/proc", O_PATH | O_CLOEXEC);
            mount_table_read(&at_creation, proc, "/", 0);
        }
}

int follow_binds(const struct plan *plan, const struct proc *container, struct error *err) {
    struct record record;
    for (size_t at = 0; plan_next(plan, &at, &record);)
        if (is_following(&record) && start_follower(&record, container, err) < 0)
            return -1;
    mount_table_keep(&at_creation, NULL);
    return 0;
}
