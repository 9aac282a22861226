/*
 * tsswarm-volume COMMAND ...: runs slow volume operations in a process that can be killed. Prints "ok", or an errno and
 * a message, on stdout. One line that starts with "> " can come first.
 *   fill DATA BESIDE LASTING SCRATCH PATH LAYER...
 *     See fill.h. LASTING is 0 or 1.
 *   fill-subpath DATA SUBPATH LASTING SCRATCH PATH LAYER...
 *     The same for a directory in DATA. Does nothing if SUBPATH cannot be opened as one: the shim mounts it or reports why.
 *   mkdir DATA SUBPATH
 *     Creates a directory in DATA and its parents, unless the path exists.
 *   mount SOURCE TARGET TYPE FLAGS
 *     Does nothing if TARGET is already a mount point. File system options are passed in $MOUNT_DATA, because they can
 *     contain passwords and other users can see arguments.
 *   unmount TARGET [everywhere]
 *     Removes all mounts from TARGET, optionally also in other mount namespaces.
 *   subvolume ..., copy ..., remove ...
 *     See tree.h.
 *   project-check ..., project-limit ..., qgroup-enable ..., qgroup-limit ..., qgroup-sweep ...
 *     See project-quota.h and qgroup.h.
 *   snapshots ..., btrfs-inspect ..., btrfs-delete ..., btrfs-sync ..., paused ...
 *     See snapshot.h and pause.h.
 *   confine ..., guard ..., thaw ...
 *     See confine.h, guard.h and thaw.h.
 * These commands print errors on stderr instead:
 *   measure ..., scan ..., prune ...
 *     See manifest.h.
 *   sync DIR
 *     Writes the file system that contains DIR to disk.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../common/kernel.h"
#include "../common/resolve.h"
#include "../common/util.h"
#include "confine.h"
#include "fill.h"
#include "guard.h"
#include "manifest.h"
#include "pause.h"
#include "project-quota.h"
#include "qgroup.h"
#include "snapshot.h"
#include "thaw.h"
#include "tree.h"

static int fill(char **args, struct error *err) {
    cleanup_close int data = open_directory(AT_FDCWD, args[0], err);
    cleanup_close int beside = data < 0 ? -1 : open_directory(AT_FDCWD, args[1], err);
    const struct fill fill = {
        .data = data,
        .beside = beside,
        .shared = strcmp(args[0], args[1]) == 0,
        .lasting = args[2][0] == '1',
        .scratch = args[3],
        .path = args[4],
        .layers = args + 5,
    };
    return beside < 0 && !(fill.shared && err->status == EACCES) ? -1 : fill_volume(&fill, err);
}

/* The volume's contents are untrusted, so symlinks must not escape it. */
static int fill_subpath(char **args, struct error *err) {
    cleanup_close int volume = open(args[0], O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (volume < 0)
        return error_make(err, errno, "directory %s", args[0]);
    cleanup_close int data =
        sys_openat2(volume, args[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS);
    const struct fill fill = {
        .data = data,
        .beside = data,
        .shared = true,
        .lasting = args[2][0] == '1',
        .scratch = args[3],
        .path = args[4],
        .layers = args + 5,
    };
    return data < 0 ? 0 : fill_volume(&fill, err);
}

static int make_subpath(char **args, struct error *err) {
    cleanup_close int volume = open(args[0], O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (volume < 0)
        return error_make(err, errno, "directory %s", args[0]);
    cleanup_close int made = resolve_path(volume, args[1], RESOLVE_MAKE_DIRECTORY, err);
    return made < 0 ? error_make(err, err->status, "creating %s in the volume", args[1]) : 0;
}

/* Returns -1 on error. */
static int is_mounted(const char *path, struct error *err) {
    struct statx found;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &found) < 0)
        return error_make(err, errno, "directory %s", path);
    return (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

static int mount_on(char **args, struct error *err) {
    const char *source = args[0], *target = args[1], *type = args[2], *data = getenv("MOUNT_DATA");
    unsigned long flags = strtoul(args[3], NULL, 10), more = flags & ~(unsigned long)(MS_BIND | MS_REC);
    int mounted = is_mounted(target, err);
    if (mounted != 0)
        return mounted < 0 ? -1 : 0;
    if (mount(source, target, type, flags, data) < 0) {
        if (errno == ENODEV)
            return error_make(err, 0, "the kernel does not support file system %s; load its module (modprobe %s)", type,
                              type);
        return error_make(err, errno, "mounting %s", source);
    }
    /* The kernel applies other flags to a bind mount only on a remount. */
    if ((flags & MS_BIND) != 0 && more != 0 && mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | more, NULL) < 0) {
        int status = errno;
        umount2(target, MNT_DETACH | UMOUNT_NOFOLLOW);
        return error_make(err, status, "options of %s", source);
    }
    return 0;
}

/*
 * A private bind of a parent directory keeps its own copy of a mount, and so the device in use. The kernel removes such
 * copies when their mount point is replaced. That fails if it has files, which then stay. A bind of the mount point
 * itself gets no mount after that.
 */
static void release_copies(const char *target) {
    char fresh[PATH_MAX];
    struct stat st;
    if ((size_t)snprintf(fresh, sizeof fresh, "%s.new", target) >= sizeof fresh || lstat(target, &st) < 0 ||
        (mkdir(fresh, st.st_mode & 07777) < 0 && errno != EEXIST))
        return;
    if (chown(fresh, st.st_uid, st.st_gid) < 0 || rename(fresh, target) < 0)
        rmdir(fresh);
}

static int unmount(char **args, struct error *err) {
    int mounted, count = 0;
    for (; (mounted = is_mounted(args[0], err)) > 0; count++)
        if (umount2(args[0], MNT_DETACH | UMOUNT_NOFOLLOW) < 0)
            return error_make(err, errno, "unmounting %s", args[0]);
    if (mounted == 0 && count > 0 && args[1] != NULL)
        release_copies(args[0]);
    return mounted;
}

static int sync_disk(char **args, struct error *err) {
    cleanup_close int dir = open_directory(AT_FDCWD, args[0], err);
    if (dir < 0)
        return -1;
    return syncfs(dir) < 0 ? error_make(err, errno, "writing to disk") : 0;
}

static const struct command {
    const char *name;
    int count; /* minimum number of arguments */
    int (*run)(char **args, struct error *err);
    bool uses_stderr;
} COMMANDS[] = {
    {"fill", 5, fill, false},
    {"fill-subpath", 5, fill_subpath, false},
    {"mkdir", 2, make_subpath, false},
    {"mount", 4, mount_on, false},
    {"unmount", 1, unmount, false},
    {"subvolume", 2, tree_subvolume, false},
    {"copy", 3, tree_copy, false},
    {"remove", 2, tree_remove, false},
    {"project-check", 1, project_check, false},
    {"project-limit", 3, project_limit, false},
    {"qgroup-enable", 1, qgroup_enable, false},
    {"qgroup-limit", 2, qgroup_limit, false},
    {"qgroup-sweep", 1, qgroup_sweep, false},
    {"snapshots", 3, snapshot_steps, false},
    {"btrfs-inspect", 1, snapshot_inspect, false},
    {"btrfs-delete", 1, snapshot_delete, false},
    {"btrfs-sync", 1, snapshot_commit, false},
    {"paused", 2, pause_for_snapshots, false},
    {"measure", 1, manifest_measure, true},
    {"scan", 1, manifest_scan, true},
    {"prune", 3, manifest_prune, true},
    {"sync", 1, sync_disk, true},
};

int main(int argc, char **argv) {
    struct rlimit files;
    struct error err;
    prctl(PR_SET_NAME, "tsswarm-volume");
    if (argc == 3 && strcmp(argv[1], "guard") == 0)
        return guard(argv[2]);
    /* Exit with the daemon. The next daemon cleans up any partial work. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    umask(0);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    if (argc > 7 && strcmp(argv[1], "confine") == 0)
        return confine(argv + 2);
    if (argc > 2 && strcmp(argv[1], "thaw") == 0)
        return thaw(argv + 2);
    for (size_t i = 0; argc > 1 && i < sizeof COMMANDS / sizeof *COMMANDS; i++) {
        if (strcmp(argv[1], COMMANDS[i].name) != 0 || argc - 2 < COMMANDS[i].count)
            continue;
        int result = COMMANDS[i].run(argv + 2, &err);
        if (result < 0 && COMMANDS[i].uses_stderr)
            fprintf(stderr, "%s\n", err.text);
        else if (result < 0)
            printf("%d %s\n", err.status, err.text);
        else if (!COMMANDS[i].uses_stderr)
            printf("ok\n");
        return result < 0;
    }
    fprintf(stderr, "usage: tsswarm-volume fill|fill-subpath|mkdir|mount|unmount|subvolume|copy|remove|"
                    "project-*|qgroup-*|snapshots|btrfs-*|paused|confine|guard|thaw|measure|scan|prune|sync ...\n");
    return 2;
}
