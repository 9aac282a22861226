#define _GNU_SOURCE
#include "confine-root.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../common/kernel.h"
#include "../common/util.h"

#define ENTRIES_MAX 64
#define INERT (MS_NOSUID | MS_NODEV | MS_NOEXEC)
/* The new root is assembled on a directory that every host has. */
#define ASSEMBLY "/proc"

static uint64_t attributes_of(const char *kind) {
    if (strcmp(kind, "system") == 0)
        return MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV;
    if (strcmp(kind, "device") == 0)
        return MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC;
    return (strcmp(kind, "rw") == 0 ? 0 : MOUNT_ATTR_RDONLY) | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC;
}

/* Sets `tree` to a detached mount, or to -1 if the entry is skipped. */
static int clone_tree(const char *kind, const char *source, int *tree, struct error *err) {
    bool is_system = strcmp(kind, "system") == 0;
    unsigned int recursive = is_system ? AT_RECURSIVE : 0;
    struct mount_attr attr = {.attr_set = attributes_of(kind)};
    *tree = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | recursive);
    if (*tree < 0 && errno == ENOENT && is_system)
        return 0;
    if (*tree < 0 || mount_setattr(*tree, "", AT_EMPTY_PATH | recursive, &attr, sizeof attr) < 0)
        return error_make(err, errno, "mounting %s", source);
    return 0;
}

/* Runs in the new root, where no path leads outside. */
static int attach(int tree, const char *target, struct error *err) {
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s", target);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0755);
        *slash = '/';
    }
    if (fstat(tree, &st) < 0 ||
        ((S_ISDIR(st.st_mode) ? mkdir(target, 0755) : mknod(target, S_IFREG | 0644, 0)) < 0 && errno != EEXIST) ||
        move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return error_make(err, errno, "mounting on %s", target);
    return close(tree);
}

int confine_root(char **entries, size_t count, struct error *err) {
    int trees[ENTRIES_MAX];
    if (count > ENTRIES_MAX)
        return error_make(err, 0, "more than %d mounts", ENTRIES_MAX);
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        return error_make(err, errno, "making the mounts private");
    for (size_t i = 0; i < count; i++)
        if (clone_tree(entries[3 * i], entries[3 * i + 1], &trees[i], err) < 0)
            return -1;
    if (mount("tmpfs", ASSEMBLY, "tmpfs", INERT, "mode=755,size=1m") < 0 || chdir(ASSEMBLY) < 0 ||
        mkdir("proc", 0755) < 0 || mount("proc", "proc", "proc", INERT | MS_RDONLY, "subset=pid") < 0 ||
        mkdir("tmp", 0755) < 0 || mount("tmpfs", "tmp", "tmpfs", INERT, "size=256m") < 0 ||
        sys_pivot_root(".", ".") < 0 || umount2(".", MNT_DETACH) < 0 || chdir("/") < 0)
        return error_make(err, errno, "creating the root directory");
    for (size_t i = 0; i < count; i++)
        if (trees[i] >= 0 && attach(trees[i], entries[3 * i + 2], err) < 0)
            return -1;
    if (mount(NULL, "/", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | INERT, NULL) < 0)
        return error_make(err, errno, "making the root directory read-only");
    return 0;
}
