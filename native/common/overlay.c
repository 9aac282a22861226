#define _GNU_SOURCE
#include "overlay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util.h"

/* The kernel's limit on lower layers. */
#define LAYERS_MAX 500

/*
 * mount(2) silently truncates options at one page, and paths may contain commas and colons. Each directory is therefore
 * passed as a descriptor number relative to /proc/self/fd, so 500 layers take only 2,000 bytes.
 */
static int open_layer(const char *path, struct error *err) {
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? error_make(err, errno, "layer directory %s", path) : fd;
}

/*
 * Replaces each directory with an idmapped mount of it. Before Linux 6.15 layers must be attached, so they are stacked
 * on `target`, where the overlay then hides them.
 */
static int map_layers(int *dirs, size_t count, const char *target, const struct userns *userns, struct error *err) {
    for (size_t i = 0; i < count; i++) {
        int tree = open_tree(dirs[i], "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
        if (tree < 0)
            return error_make(err, errno, "cloning the mount of a layer");
        close(dirs[i]);
        dirs[i] = tree;
        if (userns_map_mount(userns, tree, 0, err) < 0)
            return error_wrap(err, "the state directory");
        if (move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) < 0)
            return error_make(err, errno, "attaching an idmapped layer");
    }
    return 0;
}

/* Like map_layers for the upper and work directories. They must be on one mount, so their parent is mapped. */
static int map_writable(int dirs[2], const struct record *record, const struct userns *userns, struct error *err) {
    cleanup_close int parent = openat(dirs[0], "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0)
        return error_make(err, errno, "the parent of %s", record_text(record, 1));
    if (map_layers(&parent, 1, record_text(record, 0), userns, err) < 0)
        return -1;
    for (unsigned int i = 0; i < 2; i++) {
        int dir = openat(parent, basename(record_text(record, 1 + i)), O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (dir < 0)
            return error_make(err, errno, "layer directory %s", record_text(record, 1 + i));
        close(dirs[i]);
        dirs[i] = dir;
    }
    return 0;
}

static bool is_mapped(const struct userns *userns) { return userns != NULL && userns->fd >= 0; }

static int mount_layers(const char *target, const char *options, struct error *err) {
    if (chdir("/proc/self/fd") < 0 || mount("overlay", target, "overlay", 0, options) < 0)
        return error_make(err, errno, "mounting the overlay of the image's layers");
    int root = open(target, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return root < 0 ? error_make(err, errno, "root directory %s", target) : root;
}

int overlay_mount(const struct record *record, bool durable, const struct userns *userns, struct error *err) {
    char options[4096];
    int dirs[LAYERS_MAX + 2], result = -1;
    size_t count = 0, length = 0;
    const char *path;
    for (unsigned int i = 1; (path = record_field(record, i)) != NULL; i++) {
        if (count == LAYERS_MAX + 2) {
            error_make(err, 0, "the image has more than %d layers", LAYERS_MAX);
            goto out;
        }
        dirs[count] = open_layer(path, err);
        if (dirs[count] < 0)
            goto out;
        count++;
    }
    if (count < 3) {
        error_make(err, 0, "the image has no layers");
        goto out;
    }
    if (is_mapped(userns) && (map_writable(dirs, record, userns, err) < 0 ||
                              map_layers(dirs + 2, count - 2, record_text(record, 0), userns, err) < 0))
        goto out;
    /*
     * "volatile" skips syncs for a root that is never mounted again after a host crash. The other three features are
     * disabled regardless of kernel defaults, so that the upper directory is a self-contained layer.
     */
    length = (size_t)snprintf(options, sizeof options,
                              "%sindex=off,metacopy=off,redirect_dir=off,upperdir=%d,workdir=%d,lowerdir=",
                              durable ? "" : "volatile,", dirs[0], dirs[1]);
    for (size_t i = 2; i < count; i++)
        length += (size_t)snprintf(options + length, sizeof options - length, i == 2 ? "%d" : ":%d", dirs[i]);
    result = mount_layers(record_text(record, 0), options, err);
out:
    for (size_t i = 0; i < count; i++)
        close(dirs[i]);
    return result;
}

int overlay_mount_read_only(const char *target, const struct record *record, unsigned int first,
                            const struct userns *userns, struct error *err) {
    char options[4096];
    int dirs[LAYERS_MAX], result = -1;
    size_t count = 0, length = (size_t)snprintf(options, sizeof options, "ro,index=off,metacopy=off,redirect_dir=off");
    if (mkdir(target, 0755) < 0 && errno != EEXIST)
        return error_make(err, errno, "creating %s", target);
    if (record_field(record, first) == NULL)
        return mount("tmpfs", target, "tmpfs", MS_RDONLY, "mode=755") < 0 ? error_make(err, errno, "empty image") : 0;
    /* Without an upper directory the kernel needs two layers, so the empty mount point can serve as the second. */
    for (const char *path; (path = record_field(record, first + (unsigned int)count)) != NULL || count == 1; count++) {
        if (count == LAYERS_MAX) {
            error_make(err, 0, "the image has more than %d layers", LAYERS_MAX);
            goto out;
        }
        if ((dirs[count] = open_layer(path == NULL ? target : path, err)) < 0)
            goto out;
    }
    if (is_mapped(userns) && map_layers(dirs, count, target, userns, err) < 0)
        goto out;
    for (size_t i = 0; i < count; i++)
        length += (size_t)snprintf(options + length, sizeof options - length, i == 0 ? ",lowerdir=%d" : ":%d", dirs[i]);
    result = mount_layers(target, options, err);
out:
    for (size_t i = 0; i < count; i++)
        close(dirs[i]);
    return result < 0 ? -1 : close(result);
}
