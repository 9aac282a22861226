#define _GNU_SOURCE
#include "mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "../common/kernel.h"
#include "../common/overlay.h"
#include "../common/resolve.h"
#include "../common/separate.h"
#include "../common/util.h"
#include "devices.h"

static int attach(int tree, int target, const char *path, struct error *err) {
    if (move_mount(tree, "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) == 0)
        return 0;
    struct stat from, to;
    if (fstat(tree, &from) == 0 && fstat(target, &to) == 0 && S_ISDIR(from.st_mode) != S_ISDIR(to.st_mode))
        return error_make(err, 0, "mounting on %s: one of source and target is a directory and the other a file", path);
    return error_make(err, errno, "mounting on %s", path);
}

/* Passes a "key=value" or "flag" option to fsconfig. */
static int configure(int fs, const char *option) {
    char key[64];
    const char *equals = strchr(option, '=');
    if (equals == NULL)
        return fsconfig(fs, FSCONFIG_SET_FLAG, option, NULL, 0);
    size_t length = (size_t)(equals - option);
    if (length >= sizeof key) {
        errno = EINVAL;
        return -1;
    }
    memcpy(key, option, length);
    key[length] = '\0';
    return fsconfig(fs, FSCONFIG_SET_STRING, key, equals + 1, 0);
}

/* Creates a detached mount of a new file system. The options are the record's fields starting at `first`. */
static int make_filesystem(const struct record *record, unsigned int first, unsigned int attributes,
                           struct error *err) {
    const char *type = record_text(record, 0), *source = record_text(record, 1), *option;
    cleanup_close int fs = fsopen(type, FSOPEN_CLOEXEC);
    if (fs < 0)
        return error_make(err, errno, "file system %s", type);
    if (source[0] != '\0' && fsconfig(fs, FSCONFIG_SET_STRING, "source", source, 0) < 0)
        return error_make(err, errno, "source %s of a %s mount", source, type);
    for (unsigned int i = first; (option = record_field(record, i)) != NULL; i++)
        if (configure(fs, option) < 0)
            return error_make(err, errno, "option %s of a %s mount", option, type);
    if (fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        return error_make(err, errno, "creating a %s mount", type);
    int tree = fsmount(fs, FSMOUNT_CLOEXEC, attributes);
    return tree < 0 ? error_make(err, errno, "creating a %s mount", type) : tree;
}

/* Parts of these are later masked by path. A mount that hides a symlink on that path would leave them exposed. */
static int check_kernel_target(int root, const char *type, const char *path, struct error *err) {
    if (strcmp(type, "proc") != 0 && strcmp(type, "sysfs") != 0)
        return 0;
    cleanup_close int found = sys_openat2(root, path, O_PATH | O_CLOEXEC, RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS);
    if (found >= 0 || errno == ENOENT)
        return 0;
    return error_make(err, errno == ELOOP ? 0 : errno, "%s in the image must be a directory, not a symlink", path);
}

int mount_filesystem(int root, const struct record *record, struct error *err) {
    const char *path = record_text(record, 2);
    if (check_kernel_target(root, record_text(record, 0), path, err) < 0)
        return -1;
    cleanup_close int tree = make_filesystem(record, 4, (unsigned int)record_number(record, 3), err);
    if (tree < 0)
        return error_wrap(err, "mounting on %s", path);
    cleanup_close int target = resolve_path(root, path, RESOLVE_MAKE_DIRECTORY, err);
    return target < 0 ? -1 : attach(tree, target, path, err);
}

/* Opens a subpath of a bind source. The contents are untrusted, so symlinks must not escape the source. */
static int open_below(const char *source, const char *below, const char *kind, struct error *err) {
    cleanup_close int dir = open(source, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return error_make(err, errno, "bind source %s", source);
    int found = sys_openat2(dir, below, O_PATH | O_CLOEXEC, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS);
    if (found < 0 && errno == EXDEV)
        return error_make(err, 0, "%s is outside the %s", below, kind);
    return found < 0 ? error_make(err, errno, "%s in the %s", below, kind) : found;
}

static unsigned int recursion_of(const struct record *bind) {
    return record_number(bind, 3) != BIND_ALONE ? AT_RECURSIVE : 0;
}

static int set_read_only(int tree, unsigned int flags) {
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_RDONLY};
    return mount_setattr(tree, "", AT_EMPTY_PATH | flags, &attributes, sizeof attributes);
}

int mount_open_source(const struct record *record, struct error *err) {
    const char *source = record_text(record, 0), *below = record_text(record, 5);
    bool is_image = record->op == PLAN_IMAGE || record_field(record, 6) != NULL;
    if (below[0] != '\0')
        return open_below(source, below, is_image ? "image" : "volume", err);
    /* Without OPEN_TREE_CLONE, this is like O_PATH but triggers an automount. */
    int found = open_tree(AT_FDCWD, source, OPEN_TREE_CLOEXEC);
    if (found < 0 && errno == ENOENT)
        return error_make(err, 0, "bind source path does not exist: %s", source);
    return found < 0 ? error_make(err, errno, "bind source %s", source) : found;
}

int mount_bind_source(const struct record *record, struct error *err) {
    cleanup_close int found = mount_open_source(record, err);
    if (found < 0)
        return -1;
    int tree = open_tree(found, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | recursion_of(record));
    return tree < 0 ? error_make(err, errno, "bind source %s", record_text(record, 0)) : tree;
}

int mount_bind(int root, const struct record *record, int source, const struct userns *userns, struct error *err) {
    const char *path = record_text(record, 1);
    cleanup_close int tree = source;
    struct stat st;
    if (tree < 0)
        return -1;
    if (fstat(tree, &st) < 0)
        return error_make(err, errno, "bind source %s", record_text(record, 0));
    if ((record_number(record, 2) & MOUNT_ATTR_IDMAP) != 0 &&
        userns_map_mount(userns, tree, recursion_of(record), err) < 0)
        return error_wrap(err, "mounting on %s", path);
    bool is_top_only = record_number(record, 3) == BIND_TOP_READ_ONLY;
    struct mount_attr attributes = {
        .attr_set = record_number(record, 2) & ~(uint64_t)(MOUNT_ATTR_IDMAP | (is_top_only ? MOUNT_ATTR_RDONLY : 0)),
        .propagation = record_number(record, 4) != 0 ? record_number(record, 4) : MS_PRIVATE,
    };
    if (mount_setattr(tree, "", AT_EMPTY_PATH | recursion_of(record), &attributes, sizeof attributes) < 0 ||
        (is_top_only && set_read_only(tree, 0) < 0))
        return error_make(err, errno, "options of the bind mount on %s", path);
    enum resolve_create create = S_ISDIR(st.st_mode) ? RESOLVE_MAKE_DIRECTORY : RESOLVE_MAKE_FILE;
    cleanup_close int target = resolve_path(root, path, create, err);
    return target < 0 ? -1 : attach(tree, target, path, err);
}

int mount_layers(int root, const struct record *record, const struct userns *userns, struct error *err) {
    const char *scratch = record_text(record, 0);
    if (overlay_mount_read_only(scratch, record, 6, userns, err) < 0)
        return -1;
    int result = mount_bind(root, record, mount_bind_source(record, err), userns, err);
    if (umount2(scratch, MNT_DETACH) < 0 && result == 0)
        return error_make(err, errno, "unmounting %s", scratch);
    return result;
}

int mount_tree(const struct record *record, const struct userns *userns, struct error *err) {
    const char *target = record_text(record, 0), *source = record_text(record, 1);
    cleanup_close int tree = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree < 0)
        return error_make(err, errno, "layer directory %s", source);
    if (userns_map_mount(userns, tree, 0, err) < 0)
        return error_wrap(err, "the state directory");
    /* Like an overlay, it does not inherit the restrictions of the host's mount, unless the kernel has locked them. */
    struct mount_attr attributes = {.attr_clr = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC};
    if (mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) < 0 && errno != EPERM)
        return error_make(err, errno, "options of the mount of %s", source);
    if (mkdir(target, 0755) < 0 && errno != EEXIST)
        return error_make(err, errno, "creating %s", target);
    if (move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) < 0 ||
        mount("", target, NULL, MS_PRIVATE, NULL) < 0)
        return error_make(err, errno, "mounting %s", source);
    return 0;
}

/* A mount can be cloned only from inside its own namespace. */
int mount_borrowed(int root, const struct record *record, struct error *err) {
    const char *path = record_text(record, 1);
    cleanup_close int own = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    cleanup_close int here = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (own < 0 || here < 0)
        return error_make(err, errno, "opening the current mount namespace");
    if (separate_join(record_text(record, 0), CLONE_NEWNS, err) < 0)
        return -1;
    cleanup_close int found = sys_openat2(AT_FDCWD, path, O_PATH | O_CLOEXEC, RESOLVE_NO_SYMLINKS);
    cleanup_close int tree = found < 0 ? -1 : open_tree(found, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
    if (tree < 0)
        return error_make(err, errno, "%s of the other container", path);
    if (setns(own, CLONE_NEWNS) < 0 || fchdir(here) < 0 || chroot(".") < 0)
        return error_make(err, errno, "returning to the original mount namespace");
    cleanup_close int target = resolve_path(root, path, RESOLVE_MAKE_DIRECTORY, err);
    return target < 0 ? -1 : attach(tree, target, path, err);
}

/*
 * Clones the host's /dev/null as a detached mount, and verifies that it is the null device. A read-only mount still
 * accepts writes to a device, but no change to its owner or mode.
 */
static int clone_null(int null, struct error *err) {
    int tree = open_tree(null, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
    struct stat st;
    if (tree < 0 || set_read_only(tree, 0) < 0)
        return error_make(err, errno, "cloning the /dev/null mount");
    if (fstat(tree, &st) == 0 && is_null_device(&st))
        return tree;
    close(tree);
    return error_make(err, 0, "/dev/null on this host is not the null device");
}

int mount_mask(int root, int null, const char *path, struct error *err) {
    static const char empty[] = "tmpfs\0tmpfs\0size=4k\0nr_inodes=1\0mode=555\0ro";
    static const struct record record = {.op = PLAN_MOUNT, .length = sizeof empty, .payload = empty};
    cleanup_close int target = resolve_path(root, path, RESOLVE_EXISTING, err);
    if (target < 0)
        return err->status == ENOENT || err->status == ENOTDIR ? 0 : -1;
    struct stat st;
    if (fstat(target, &st) < 0)
        return error_make(err, errno, "masking %s", path);
    const unsigned int attributes = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC;
    cleanup_close int tree = S_ISDIR(st.st_mode) ? make_filesystem(&record, 2, attributes, err) : clone_null(null, err);
    if (tree < 0)
        return error_wrap(err, "masking %s", path);
    return attach(tree, target, path, err);
}

int mount_read_only(int root, const char *path, struct error *err) {
    cleanup_close int target = resolve_path(root, path, RESOLVE_EXISTING, err);
    if (target < 0)
        return err->status == ENOENT || err->status == ENOTDIR ? 0 : -1;
    cleanup_close int tree = open_tree(target, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
    if (tree < 0 || set_read_only(tree, AT_RECURSIVE) < 0)
        return error_make(err, errno, "making %s read-only", path);
    return attach(tree, target, path, err);
}

int mount_root_read_only(int root, struct error *err) {
    cleanup_close int target = resolve_path(root, "/", RESOLVE_EXISTING, err);
    if (target < 0)
        return -1;
    return set_read_only(target, 0) < 0 ? error_make(err, errno, "making the root read-only") : 0;
}

int mount_console(int root, int slave, struct error *err) {
    cleanup_close int tree = open_tree(slave, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
    if (tree < 0)
        return error_make(err, errno, "cloning the terminal mount");
    cleanup_close int target = resolve_path(root, "/dev/console", RESOLVE_MAKE_FILE, err);
    return target < 0 ? -1 : attach(tree, target, "/dev/console", err);
}
