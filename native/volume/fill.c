#define _GNU_SOURCE
#include "fill.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../src/overlay.h"
#include "../src/resolve.h"
#include "../src/separate.h"
#include "../src/util.h"
#include "copy.h"

/* What is being copied, and what was copied whole and is not in place yet: agent/volume/content.ts knows that name. */
#define FILLING ".tsswarm-filling"
#define FILLED ".tsswarm-filled"
#define PAYLOAD_MAX (1u << 20)

int open_folder(int dir, const char *path, struct error *err) {
    int fd = openat(dir, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? error_make(err, errno, "folder %s", path) : fd;
}

/* The root of the image in a mount namespace of our own, which goes with this process. */
static int mount_image(const struct fill *fill, struct error *err) {
    static const char *const parts[] = {"root", "upper", "work"};
    static char payload[PAYLOAD_MAX];
    if (unshare(CLONE_NEWNS) < 0)
        return error_make(err, errno, "a mount namespace");
    if (separate_mounts(err) < 0)
        return -1;
    size_t length = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        length += (size_t)snprintf(payload + length, sizeof payload - length, "%s/%s", fill->scratch, parts[i]) + 1;
    for (char **layer = fill->layers; *layer != NULL && length < sizeof payload; layer++)
        length += (size_t)snprintf(payload + length, sizeof payload - length, "%s", *layer) + 1;
    if (length >= sizeof payload)
        return error_make(err, 0, "the image has too many layers");
    const struct record record = {.op = PLAN_OVERLAY, .length = (uint32_t)length, .payload = payload};
    return overlay_mount(&record, false, err);
}

/* 1 when it was copied, 0 when the image has nothing there. */
static int copy_from_image(const struct fill *fill, int target, struct error *err) {
    cleanup_close int root = mount_image(fill, err);
    if (root < 0)
        return -1;
    cleanup_close int found = resolve_path(root, fill->path, RESOLVE_EXISTING, err);
    struct stat st;
    if (found < 0)
        return err->status == ENOENT || err->status == ENOTDIR ? 0 : -1;
    if (fstat(found, &st) < 0 || !S_ISDIR(st.st_mode))
        return error_make(err, 0, "%s is a file in the image, and a volume is a folder", fill->path);
    cleanup_close int from = open_folder(found, ".", err);
    return from < 0 || copy_folder(from, target, err) < 0 ? -1 : 1;
}

/* 1 when a whole copy is there. Without one nothing stays: a full disk is not to stay full. */
static int make_copy(const struct fill *fill, struct error *err) {
    if (remove_entry(fill->beside, FILLING, err) < 0)
        return -1;
    if (mkdirat(fill->beside, FILLING, 0755) < 0)
        return error_make(err, errno, "making a folder in the volume");
    cleanup_close int filling = open_folder(fill->beside, FILLING, err);
    int result = filling < 0 ? -1 : copy_from_image(fill, filling, err);
    if (result > 0 && ((fill->lasting && syncfs(filling) < 0) ||
                       renameat(fill->beside, FILLING, fill->beside, FILLED) < 0))
        result = error_make(err, errno, "writing the volume to the disk");
    struct error ignored;
    if (result <= 0)
        remove_entry(fill->beside, FILLING, &ignored);
    return result;
}

int fill_folder(const struct fill *fill, struct error *err) {
    struct stat st;
    if (fstatat(fill->beside, FILLED, &st, AT_SYMLINK_NOFOLLOW) < 0) {
        int wanted = fill->path[0] == '\0' ? 0 : holds_only(fill->data, FILLING, err);
        int copied = wanted <= 0 ? wanted : make_copy(fill, err);
        if (copied <= 0)
            return copied;
    }
    cleanup_close int filled = open_folder(fill->beside, FILLED, err);
    return filled < 0 || move_folder(filled, fill->data, err) < 0 ? -1 : remove_entry(fill->beside, FILLED, err);
}
