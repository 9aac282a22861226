/* Reads the part of a mount namespace's table that is at or below one directory. See proc_pid_mountinfo(5). */
#ifndef TSSWARM_MOUNT_TABLE_H
#define TSSWARM_MOUNT_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct mount_entry {
    char *line; /* owns the strings below */
    uint64_t id;
    const char *device, *root;
    const char *path;
    const char *below; /* the path within the table's directory: empty, or starting with "/" */
    bool read_only;
};

struct mount_table {
    struct mount_entry *entries;
    size_t count;
};

/*
 * Replaces `table` with the mounts that this process sees at or below `dir`. If that is NULL, the directory is the
 * mount point of `top`. `proc` is the host's /proc.
 */
int mount_table_read(struct mount_table *table, int proc, const char *dir, uint64_t top);
/* Drops the mounts outside `dir`, or all if it is NULL. */
void mount_table_keep(struct mount_table *table, const char *dir);
const struct mount_entry *mount_table_find(const struct mount_table *table, uint64_t id);
/* Whether the table has the same directory of the same file system at the same relative path. */
bool mount_table_has_copy(const struct mount_table *table, const struct mount_entry *entry);
/* The ID of the mount that `fd` is on, or UINT64_MAX. It does not wait for a file server. */
uint64_t mount_id_of(int fd);

#endif
