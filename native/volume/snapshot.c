#define _GNU_SOURCE
#include "snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "../common/util.h"
#include "fill.h"

#define SUBVOLUME "data"

static int open_subvolume(const char *path, struct error *err) {
    cleanup_close int dir = open_directory(AT_FDCWD, path, err);
    return dir < 0 ? -1 : open_directory(dir, SUBVOLUME, err);
}

static int inspect(int subvolume, struct btrfs_ioctl_get_subvol_info_args *info, struct error *err) {
    return ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_INFO, info) < 0 ? error_make(err, errno, "reading a subvolume") : 0;
}

/* A snapshot contains only an empty directory in place of a nested subvolume. */
static int reject_nested(int live, struct error *err) {
    struct btrfs_ioctl_get_subvol_info_args info;
    struct btrfs_ioctl_search_args search = {.key = {.tree_id = BTRFS_ROOT_TREE_OBJECTID, .nr_items = 1}};
    if (inspect(live, &info, err) < 0)
        return -1;
    search.key.min_objectid = search.key.max_objectid = info.treeid;
    search.key.max_offset = search.key.max_transid = UINT64_MAX;
    search.key.min_type = search.key.max_type = BTRFS_ROOT_REF_KEY;
    if (ioctl(live, BTRFS_IOC_TREE_SEARCH, &search) < 0)
        return error_make(err, errno, "listing subvolumes");
    return search.key.nr_items > 0 ? error_make(err, ENOTEMPTY, "the subvolume contains others") : 0;
}

/* The flush of BTRFS_IOC_SYNC, like that of a snapshot, can skip a file while another write to it is under way. */
static int flush(int live, struct error *err) {
    return syncfs(live) < 0 ? error_make(err, errno, "writing to disk") : 0;
}

static int take(int live, const char *path, struct error *err) {
    cleanup_close int dir = open_directory(AT_FDCWD, path, err);
    struct btrfs_ioctl_vol_args_v2 request = {.fd = live, .flags = BTRFS_SUBVOL_RDONLY, .name = SUBVOLUME};
    if (dir < 0 || reject_nested(live, err) < 0)
        return -1;
    return ioctl(dir, BTRFS_IOC_SNAP_CREATE_V2, &request) < 0 ? error_make(err, errno, "taking a snapshot") : 0;
}

/*
 * A snapshot ends its transaction, so any later write raises the generation once it is flushed. That says nothing about
 * a snapshot of another subvolume, such as the one that a restore has replaced.
 */
static int compare(int live, const struct btrfs_ioctl_get_subvol_info_args *snapshot, struct error *err) {
    struct btrfs_ioctl_get_subvol_info_args now;
    if (inspect(live, &now, err) < 0)
        return -1;
    if (memcmp(now.uuid, snapshot->parent_uuid, sizeof now.uuid) != 0 || now.generation > snapshot->otransid)
        return error_make(err, ESTALE, "the subvolume has changed");
    return 0;
}

static int check(int live, const char *path, struct error *err) {
    cleanup_close int subvolume = open_subvolume(path, err);
    struct btrfs_ioctl_get_subvol_info_args snapshot;
    /* A busy volume has had a commit since, which saves it the flush. */
    if (subvolume < 0 || inspect(subvolume, &snapshot, err) < 0 || compare(live, &snapshot, err) < 0)
        return -1;
    return flush(live, err) < 0 ? -1 : compare(live, &snapshot, err);
}

static int run_step(char **step, struct error *err) {
    cleanup_close int live = open_subvolume(step[1], err);
    if (live < 0)
        return -1;
    if (strcmp(step[0], "flush") == 0)
        return flush(live, err);
    return (strcmp(step[0], "take") == 0 ? take : check)(live, step[2], err);
}

int snapshot_steps(char **args, struct error *err) {
    for (; args[0] != NULL && args[1] != NULL && args[2] != NULL; args += 3)
        if (run_step(args, err) < 0)
            return -1;
    return 0;
}

static void print_uuid(const uint8_t *uuid) {
    for (int i = 0; i < BTRFS_UUID_SIZE; i++)
        printf(i == 4 || i == 6 || i == 8 || i == 10 ? "-%02x" : "%02x", uuid[i]);
}

int snapshot_inspect(char **args, struct error *err) {
    cleanup_close int subvolume = open_subvolume(args[0], err);
    struct btrfs_ioctl_get_subvol_info_args info;
    if (subvolume < 0 || inspect(subvolume, &info, err) < 0)
        return -1;
    printf("> %s ", (info.flags & BTRFS_ROOT_SUBVOL_RDONLY) != 0 ? "ro" : "rw");
    print_uuid(info.uuid);
    printf(" ");
    print_uuid(info.received_uuid);
    printf("\n");
    return 0;
}

int snapshot_delete(char **args, struct error *err) {
    cleanup_close int dir = open_directory(AT_FDCWD, args[0], err);
    struct btrfs_ioctl_vol_args request = {.name = SUBVOLUME};
    if (dir < 0)
        return -1;
    return ioctl(dir, BTRFS_IOC_SNAP_DESTROY, &request) < 0 ? error_make(err, errno, "deleting a subvolume") : 0;
}

int snapshot_commit(char **args, struct error *err) {
    cleanup_close int dir = open_directory(AT_FDCWD, args[0], err);
    if (dir < 0)
        return -1;
    return ioctl(dir, BTRFS_IOC_SYNC) < 0 ? error_make(err, errno, "writing to disk") : 0;
}
